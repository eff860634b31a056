"""Reads Java's legacy JKS key stores, for which no maintained library exists. Returns keys as unencrypted PKCS #8."""

import hashlib
import hmac
from collections.abc import Iterator
from typing import NamedTuple

from pykbroker.broker.security.tls.der import elements

MAGIC = b"\xfe\xed\xfe\xed"
_KEY, _CERTIFICATE = 1, 2
_DIGEST = 20  # bytes in a SHA-1 digest, the only hash that JKS uses
_SIGNATURE = b"Mighty Aphrodite"


class WrongPassword(ValueError):
    """The password does not decrypt the store or one of its keys."""


class JksEntry(NamedTuple):
    """A key with its chain, or a trusted certificate without a key. All DER."""

    key: bytes | None
    chain: list[bytes]
    alias: str = ""

    def __repr__(self) -> str:
        return "<JksEntry>"  # omit the fields, because the key is a secret


class _Reader:
    def __init__(self, data: bytes) -> None:
        self._data = data
        self._position = len(MAGIC)

    def take(self, count: int) -> bytes:
        end = self._position + count
        if end > len(self._data):
            raise ValueError("the key store is truncated")
        taken = self._data[self._position : end]
        self._position = end
        return taken

    def number(self, size: int = 4) -> int:
        return int.from_bytes(self.take(size))

    def text(self) -> str:
        return self.take(self.number(2)).decode("utf-8", "replace")


def read_jks(data: bytes, password: str | None, key_password: str | None) -> list[JksEntry]:
    """Returns the entries of a JKS file. Raises ValueError.

    Without `password`, the integrity check is skipped, as in Java. Without `key_password`, keys are not decrypted.
    """
    if password is not None:
        digest = hashlib.sha1(_secret(password) + _SIGNATURE + data[:-_DIGEST]).digest()
        if not hmac.compare_digest(digest, data[-_DIGEST:]):
            raise WrongPassword("keystore password was incorrect, or the file is damaged")
    return list(_entries(_Reader(data[:-_DIGEST]), key_password))


def _entries(reader: _Reader, key_password: str | None) -> Iterator[JksEntry]:
    version = reader.number()
    for _ in range(reader.number()):
        kind, alias = reader.number(), reader.text()
        reader.take(8)  # skip the creation date
        key = None
        if kind == _KEY:
            closed = reader.take(reader.number())
            key = None if key_password is None else _open_key(closed, key_password)
            certificates = reader.number()
        elif kind == _CERTIFICATE:
            certificates = 1
        else:
            raise ValueError(f"entry {alias} is of the unknown kind {kind}")
        yield JksEntry(key, [_certificate(reader, version) for _ in range(certificates)], alias)


def _certificate(reader: _Reader, version: int) -> bytes:
    if version > 1:
        reader.text()  # skip the certificate type, "X.509"
    return reader.take(reader.number())


def _secret(password: str) -> bytes:
    return password.encode("utf-16-be")


def _open_key(closed: bytes, password: str) -> bytes:
    """Decrypts a key with Sun's proprietary cipher, whose key stream is chained SHA-1 digests of the password."""
    (outer,) = elements(closed)
    _, wrapped = elements(outer.content)
    secret = _secret(password)
    salt, data, check = (
        wrapped.content[:_DIGEST],
        wrapped.content[_DIGEST:-_DIGEST],
        wrapped.content[-_DIGEST:],
    )
    stream, last = b"", salt
    while len(stream) < len(data):
        last = hashlib.sha1(secret + last).digest()
        stream += last
    key = bytes(a ^ b for a, b in zip(data, stream, strict=False))
    if not hmac.compare_digest(hashlib.sha1(secret + key).digest(), check):
        raise WrongPassword("the key's password was incorrect: check ssl.key.password")
    return key
