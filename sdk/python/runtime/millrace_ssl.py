"""Stands in for the module ``ssl``, which many packages import. The host does TLS, and always verifies certificates."""

import socket
from enum import IntEnum, IntFlag
from pathlib import Path
from typing import Any, NamedTuple, NoReturn

from millrace_channels import OPEN

from millrace import services

# urllib3 warns about any other beginning, and refuses older versions.
OPENSSL_VERSION = "OpenSSL is absent: the host does TLS"
OPENSSL_VERSION_INFO = (3, 0, 0, 0, 0)
OPENSSL_VERSION_NUMBER = 0x30000000
HAS_SNI = HAS_NEVER_CHECK_COMMON_NAME = HAS_TLSv1_2 = HAS_TLSv1_3 = True
HAS_ALPN = HAS_NPN = HAS_SSLv2 = HAS_SSLv3 = HAS_TLSv1 = HAS_TLSv1_1 = False
PROTOCOL_SSLv23 = PROTOCOL_TLS = 2
PROTOCOL_TLSv1_2, PROTOCOL_TLS_CLIENT, PROTOCOL_TLS_SERVER = 5, 16, 17
SSL_ERROR_SSL, SSL_ERROR_WANT_READ, SSL_ERROR_WANT_WRITE, SSL_ERROR_EOF = 1, 2, 3, 8

# The host chooses all of these.
OP_ALL = OP_IGNORE_UNEXPECTED_EOF = OP_LEGACY_SERVER_CONNECT = OP_NO_COMPRESSION = OP_NO_RENEGOTIATION = OP_NO_TICKET = 0
OP_NO_SSLv2 = OP_NO_SSLv3 = OP_NO_TLSv1 = OP_NO_TLSv1_1 = 0
VERIFY_DEFAULT = VERIFY_X509_PARTIAL_CHAIN = VERIFY_X509_STRICT = VERIFY_X509_TRUSTED_FIRST = 0
Options = _SSLMethod = int

TLSVersion = IntEnum("TLSVersion", "MINIMUM_SUPPORTED TLSv1 TLSv1_1 TLSv1_2 TLSv1_3 MAXIMUM_SUPPORTED")
Purpose = IntEnum("Purpose", "SERVER_AUTH CLIENT_AUTH")
VerifyFlags = IntFlag("VerifyFlags", {"VERIFY_DEFAULT": 0, "VERIFY_X509_STRICT": 32, "VERIFY_X509_PARTIAL_CHAIN": 1 << 19})
VerifyMode = IntEnum("VerifyMode", "CERT_NONE CERT_OPTIONAL CERT_REQUIRED", start=0)
CERT_NONE, CERT_OPTIONAL, CERT_REQUIRED = VerifyMode

_SECRET = "secret:"
"""A file name with this prefix stands for a secret, which then never enters the component."""


class SSLError(OSError):
    """A connection has failed."""


class SSLCertVerificationError(SSLError, ValueError):
    """Never raised: the host's failures are plain ``SSLError``s."""


CertificateError = SSLCertVerificationError


class SSLWantReadError(SSLError):
    """A socket that does not block has nothing to read."""


class SSLWantWriteError(SSLError):
    """Never raised: sending blocks."""


class SSLSyscallError(SSLError):
    """Never raised; ``asyncio`` names it."""


class SSLEOFError(SSLError):
    """Never raised; clients name it."""


class SSLZeroReturnError(SSLError):
    """Never raised; clients name it."""


class SSLObject:
    """Never created; clients name it."""


class SSLSession:
    """Never created; clients name it."""


class MemoryBIO:
    """Only ``wrap_bio`` takes it, which fails; clients name it."""


class SSLSocket(socket.socket):
    """A socket whose connection the host encrypts. The handshake happens as soon as it is connected."""

    context: "SSLContext"
    server_hostname: str | None

    def connect(self, address: Any) -> None:
        super().connect(address)
        self._start_tls()

    def _start_tls(self) -> None:
        channel, name = OPEN[self.fileno()], self.server_hostname
        try:
            if channel.arrived:
                # They would pass for bytes that TLS has protected.
                raise ConnectionError("the server has sent unencrypted bytes before the TLS handshake")
            if self.context.check_hostname and name and name.lower() != (host := self.getpeername()[0]).lower():
                raise ConnectionError(f"the certificate can be checked only for {host}, not for {name}: connect to {name}")
            channel.connection.start_tls(**self.context._for_host())
        except OSError as error:
            self.close()
            raise SSLError(SSL_ERROR_SSL, str(error)) from None

    def _would_block(self) -> OSError:
        return SSLWantReadError(SSL_ERROR_WANT_READ, "The operation did not complete (read)")

    def do_handshake(self, block: bool = False) -> None:
        """The handshake is over."""

    def pending(self) -> int:
        """Returns the number of bytes that can be read at once."""
        return len(OPEN[self.fileno()].arrived) if self.fileno() in OPEN else 0

    def read(self, size: int = 1024, buffer: Any = None) -> bytes | int:
        """Like ``recv``, or ``recv_into`` with a buffer."""
        return self.recv(size) if buffer is None else self.recv_into(buffer, min(size, len(buffer)))

    def write(self, data: Any) -> int:
        """Like ``send``."""
        return self.send(data)

    def _unknown(self, *_args: object, **_named: object) -> None:
        """The host does not tell."""

    cipher = get_channel_binding = selected_alpn_protocol = version = _unknown

    def getpeercert(self, binary_form: bool = False) -> NoReturn:
        """Fails: the host keeps the certificate."""
        raise SSLError(SSL_ERROR_SSL, "a connector cannot see the server's certificate, which the host has verified")


class SSLContext:
    """The certificates for ``wrap_socket``. Other settings have no effect, and HTTP requests use none."""

    options = verify_flags = 0
    check_hostname = True
    verify_mode = CERT_REQUIRED
    minimum_version, maximum_version = TLSVersion.TLSv1_2, TLSVersion.MAXIMUM_SUPPORTED

    def __init__(self, protocol: int = PROTOCOL_TLS_CLIENT) -> None:
        self.protocol = protocol
        # Files are read only for a handshake: HTTP clients name large ones, which are never needed.
        self._authorities: list[Path | str] = []
        self._identity: dict[str, Path] = {}

    def _ignore(self, *_args: object, **_named: object) -> None:
        """The host has its own authorities and ciphers."""

    load_default_certs = set_default_verify_paths = set_alpn_protocols = set_ciphers = _ignore

    def load_verify_locations(self, cafile: Any = None, capath: Any = None, cadata: Any = None) -> None:
        """Trusts the authorities of a file or a text in PEM, instead of the host's."""
        self._authorities += [Path(path) for path in (cafile, capath) if path] + ([cadata] if cadata else [])

    def load_cert_chain(self, certfile: Any, keyfile: Any = None, password: Any = None) -> None:
        """Sets the client certificate."""
        if not services.is_connector:
            raise SSLError("only the sockets of connectors have client certificates")
        if password and not (isinstance(password, str) and password.startswith(_SECRET)):
            raise SSLError(f"the password of a key has to be a secret: write '{_SECRET}NAME'")
        given = {"certificate": certfile, "key": keyfile, "key_password": password}
        self._identity = {name: Path(path) for name, path in given.items() if path}

    def _for_host(self) -> dict[str, Any]:
        """Returns the host's option ``tls``."""
        options: dict[str, Any] = {name: _content(path) for name, path in self._identity.items()}
        if authorities := [_content(given) for given in self._authorities]:
            if len(authorities) > 1 and not all(isinstance(given, str) for given in authorities):
                raise SSLError("a secret cannot be combined with other CA certificates: put them all into it")
            options["authorities"] = authorities[0] if len(authorities) == 1 else "\n".join(authorities)
            options["accept_any_name"] = not self.check_hostname
        return options

    def wrap_socket(
        self,
        sock: socket.socket,
        server_side: bool = False,
        do_handshake_on_connect: bool = True,
        suppress_ragged_eofs: bool = True,
        server_hostname: str | None = None,
        session: object = None,
    ) -> SSLSocket:
        """Takes over a socket, and encrypts its connection."""
        if server_side:
            raise SSLError("a connector can open only client sockets")
        timeout = sock.gettimeout()
        wrapped = SSLSocket(sock.family, fileno=sock.detach())
        wrapped.context, wrapped.server_hostname = self, server_hostname
        wrapped.settimeout(timeout)
        if OPEN[wrapped.fileno()].peer is not None:
            wrapped._start_tls()
        return wrapped

    def wrap_bio(self, *_args: object, **_named: object) -> NoReturn:
        """Fails: the host encrypts only its own connections."""
        raise SSLError("a component has no TLS of its own: use wrap_socket in a connector, or urllib or requests")


def _content(given: Path | str) -> Any:
    """Returns the text of a file, or the reference to a secret."""
    if not isinstance(given, Path):
        if not isinstance(given, str):
            raise SSLError("certificates have to be PEM text")
        return given
    return {"secret": str(given).removeprefix(_SECRET)} if str(given).startswith(_SECRET) else given.read_text()


class DefaultVerifyPaths(NamedTuple):
    """Where OpenSSL would look for authorities. The host has them instead."""

    cafile: None = None
    capath: None = None
    openssl_cafile_env: str = "SSL_CERT_FILE"
    openssl_cafile: str = ""
    openssl_capath_env: str = "SSL_CERT_DIR"
    openssl_capath: str = ""


get_default_verify_paths = DefaultVerifyPaths


def create_default_context(purpose: object = None, *, cafile: Any = None, capath: Any = None, cadata: Any = None) -> SSLContext:
    """Returns a context."""
    context = SSLContext()
    context.load_verify_locations(cafile, capath, cadata)
    return context


# Scripts pick between these to turn verification off. The host verifies nonetheless.
_create_default_https_context = _create_unverified_context = create_default_context
