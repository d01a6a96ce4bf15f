"""Stands in for the module ``ssl``, which many packages import. The host does TLS, and always verifies certificates."""

from enum import IntEnum
from typing import NoReturn

# urllib3 warns about any other beginning, and refuses older versions.
OPENSSL_VERSION = "OpenSSL is absent: the host does TLS"
OPENSSL_VERSION_INFO = (3, 0, 0, 0, 0)
OPENSSL_VERSION_NUMBER = 0x30000000
HAS_SNI = HAS_NEVER_CHECK_COMMON_NAME = True
CERT_NONE, CERT_OPTIONAL, CERT_REQUIRED = range(3)
PROTOCOL_TLS, PROTOCOL_TLS_CLIENT = 2, 16
OP_NO_COMPRESSION = OP_NO_TICKET = OP_NO_SSLv2 = OP_NO_SSLv3 = VERIFY_X509_PARTIAL_CHAIN = VERIFY_X509_STRICT = 0

TLSVersion = IntEnum("TLSVersion", "MINIMUM_SUPPORTED TLSv1 TLSv1_1 TLSv1_2 TLSv1_3 MAXIMUM_SUPPORTED")


class SSLError(OSError):
    """A connection has failed."""


class SSLWantReadError(SSLError):
    """Never raised; ``asyncio`` names it."""


class SSLSyscallError(SSLError):
    """Never raised; ``asyncio`` names it."""


class SSLContext:
    """Settings that have no effect. Whatever would need them fails."""

    options = verify_flags = 0

    def __init__(self, protocol: int = PROTOCOL_TLS_CLIENT) -> None:
        self.protocol = protocol

    def _ignore(self, *_args: object, **_named: object) -> None:
        """The host has its own authorities and ciphers."""

    def _refuse(self, *_args: object, **_named: object) -> NoReturn:
        raise SSLError("a component has neither sockets nor client certificates: send requests with urllib or requests")

    load_default_certs = load_verify_locations = set_alpn_protocols = set_ciphers = _ignore
    load_cert_chain = wrap_bio = wrap_socket = _refuse


def create_default_context(*_args: object, **_named: object) -> SSLContext:
    """Returns a context."""
    return SSLContext()
