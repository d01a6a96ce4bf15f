"""Adds the key derivation functions that ``hashlib`` has only with OpenSSL, and OpenSSL's names of the hashes.

The services derive the keys.
"""

import hashlib
import json
import operator
from base64 import b64decode, b64encode
from typing import Any

from millrace import services

_HASHES = ("md5", "sha1", "sha224", "sha256", "sha384", "sha512")

_OPENSSL_NAMES = {
    "sha-1": "sha1",
    "blake2b512": "blake2b",
    "blake2s256": "blake2s",
    **{f"{prefix}-{bits}": f"sha{bits}" for prefix in ("sha", "sha2") for bits in (224, 256, 384, 512)},
    **{f"sha3-{bits}": f"sha3_{bits}" for bits in (224, 256, 384, 512)},
    **{f"{prefix}{bits}": f"shake_{bits}" for prefix in ("shake", "shake-") for bits in (128, 256)},
}

_SCRYPT_BLOCK_BYTES = 128
_SCRYPT_DEFAULT_BYTES_MAX = 32 * 1024 * 1024
"""OpenSSL's limit, if ``maxmem`` is 0."""


def pbkdf2_hmac(hash_name: str, password: Any, salt: Any, iterations: int, dklen: int | None = None) -> bytes:
    """Derives a key by PBKDF2. By default, the key is as long as the hash."""
    name = hash_name.lower().replace("sha-", "sha")
    if name not in _HASHES:
        raise ValueError(f"unsupported hash type {hash_name}: Millrace's pbkdf2_hmac supports {', '.join(_HASHES)}")

    length = hashlib.new(name).digest_size if dklen is None else _positive("dklen", dklen)
    return _derive("pbkdf2", password, salt, hash=name, rounds=_positive("iterations", iterations), length=length)


def scrypt(password: Any, *, salt: Any, n: int, r: int, p: int, maxmem: int = 0, dklen: int = 64) -> bytes:
    """Derives a key by scrypt."""
    n, r, p = _positive("n", n), _positive("r", r), _positive("p", p)
    if n < 2 or n.bit_count() != 1:
        raise ValueError("n must be a power of 2.")

    needed_bytes = _SCRYPT_BLOCK_BYTES * r * (n + p + 2)
    if needed_bytes > (maxmem or _SCRYPT_DEFAULT_BYTES_MAX):
        raise ValueError(f"memory limit exceeded: these parameters of scrypt need maxmem={needed_bytes}")

    return _derive("scrypt", password, salt, n=n, r=r, p=p, length=_positive("dklen", dklen))


def _positive(name: str, number: int) -> int:
    if operator.index(number) < 1:
        raise ValueError(f"{name} must be greater than 0.")
    return operator.index(number)


def _derive(function: str, password: Any, salt: Any, **parameters: int | str) -> bytes:
    arguments = {"password": b64encode(password).decode(), "salt": b64encode(salt).decode(), **parameters}
    try:
        answer = services.request(json.dumps({"crypto": {function: arguments}}))
    except services.ServiceError as error:
        raise ValueError(str(error)) from None
    return b64decode(json.loads(answer))


def install() -> None:
    """Adds the functions and the names to ``hashlib``."""
    names = vars(hashlib)
    names.update(pbkdf2_hmac=pbkdf2_hmac, scrypt=scrypt)
    names["__all__"] += ("pbkdf2_hmac", "scrypt")

    constructors = names["__builtin_constructor_cache"]
    for alias, name in _OPENSSL_NAMES.items():
        constructors[alias] = constructors[alias.upper()] = names[name]
