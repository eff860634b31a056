"""Password-based encryption and integrity, as PKCS12 files and PKCS #8 keys use them (RFC 7292, RFC 8018)."""

import hashlib
import hmac
import secrets
from collections.abc import Iterator
from typing import Final

from cryptography.hazmat.primitives.ciphers import BlockCipherAlgorithm, Cipher, algorithms, modes
from cryptography.hazmat.primitives.padding import PKCS7

from pykbroker.broker.security.tls import der, rc2

MAX_ITERATIONS: Final = 5_000_000  # the same limit on key derivation iterations as in Java
_PBKDF2: Final = "1.2.840.113549.1.5.12"
_PBES2: Final = "1.2.840.113549.1.5.13"
_PBMAC1: Final = "1.2.840.113549.1.5.14"
_HMAC_SHA256: Final = "1.2.840.113549.2.9"
_AES_256: Final = "2.16.840.1.101.3.4.1.42"
_DIGESTS: Final = {
    "1.3.14.3.2.26": "sha1",
    "1.2.840.113549.2.5": "md5",
    **{
        f"2.16.840.1.101.3.4.2.{number}": name
        for number, name in enumerate(("sha256", "sha384", "sha512", "sha224", "sha512_224", "sha512_256"), 1)
    },
}
_HMACS: Final = {
    f"1.2.840.113549.2.{number}": name
    for number, name in enumerate(("sha1", "sha224", "sha256", "sha384", "sha512", "sha512_224", "sha512_256"), 7)
}
# Maps each OID to its cipher and key size in bytes.
_PBES2_CIPHERS: Final = {
    "2.16.840.1.101.3.4.1.2": ("AES", 16),
    "2.16.840.1.101.3.4.1.22": ("AES", 24),
    _AES_256: ("AES", 32),
    "1.2.840.113549.3.7": ("3DES", 24),
}
_PKCS12_CIPHERS: Final = {
    "1.2.840.113549.1.12.1.3": ("3DES", 24),
    "1.2.840.113549.1.12.1.4": ("3DES", 16),
    "1.2.840.113549.1.12.1.5": ("RC2", 16),
    "1.2.840.113549.1.12.1.6": ("RC2", 5),
}
_KEY, _IV, _MAC_KEY = 1, 2, 3  # the purpose ids of PKCS12's key derivation


class Unsupported(Exception):
    """The data is protected in a way that this module does not implement."""


def decrypt(identifier: der.Element, data: bytes, password: str) -> bytes | None:
    """Decrypts `data` to a DER sequence. Returns None if the password is wrong. Raises Unsupported, ValueError."""
    for cipher, key, iv in _keys(identifier, password):
        padded = rc2.decrypt(key, iv, data) if cipher == "RC2" else _decrypt_cbc(cipher, key, iv, data)
        unpadder = PKCS7(8 * len(iv)).unpadder()
        try:
            (content,) = der.elements(unpadder.update(padded) + unpadder.finalize())
        except ValueError:
            # The key is wrong, because the decrypted bytes are not valid DER. Try the next encoding of the password.
            continue
        if content.tag == der.SEQUENCE:
            return content.encoded
    return None


def mac_matches(mac_data: der.Element, content: bytes, password: str) -> bool:
    """Checks the MacData of a PKCS12 file. Raises Unsupported, ValueError."""
    digest_info, salt, *count = mac_data.children()
    identifier, expected = digest_info.children()
    oid, parameters = der.algorithm(identifier)
    if oid == _PBMAC1:
        derivation, scheme = parameters.children()
        digest = _known(_HMACS, der.algorithm(scheme)[0])
        keys = [_pbkdf2(derivation, password, None)]
    else:
        digest = _known(_DIGESTS, oid)
        iterations, size = _iterations(count[0]) if count else 1, hashlib.new(digest).digest_size
        keys = [_derive(digest, secret, salt.content, iterations, _MAC_KEY, size) for secret in _secrets(password)]
    return any(hmac.compare_digest(hmac.digest(key, content, digest), expected.content) for key in keys)


def encrypt_key(key: bytes, random_password: str) -> bytes:
    """Returns a PKCS #8 key as an EncryptedPrivateKeyInfo. The password is not stretched, so it must be random."""
    salt, iv = secrets.token_bytes(16), secrets.token_bytes(16)
    iterations = 1024  # OpenSSL's FIPS provider requires at least 1000
    secret = hashlib.pbkdf2_hmac("sha256", random_password.encode(), salt, iterations)
    padder, encryptor = PKCS7(128).padder(), Cipher(algorithms.AES(secret), modes.CBC(iv)).encryptor()
    encrypted = encryptor.update(padder.update(key) + padder.finalize()) + encryptor.finalize()
    stretching = der.encode(der.OCTET_STRING, salt), der.encode(der.INTEGER, iterations.to_bytes(2))
    derivation = _identifier(_PBKDF2, der.encode(der.SEQUENCE, *stretching, _identifier(_HMAC_SHA256, b"\x05\0")))
    scheme = der.encode(der.SEQUENCE, derivation, _identifier(_AES_256, der.encode(der.OCTET_STRING, iv)))
    return der.encode(der.SEQUENCE, _identifier(_PBES2, scheme), der.encode(der.OCTET_STRING, encrypted))


def _identifier(oid: str, parameters: bytes) -> bytes:
    return der.encode(der.SEQUENCE, der.encode_oid(oid), parameters)


def _keys(identifier: der.Element, password: str) -> Iterator[tuple[str, bytes, bytes]]:
    """Yields the cipher, key and IV for each encoding of the password."""
    oid, parameters = der.algorithm(identifier)
    if oid == _PBES2:
        derivation, scheme = parameters.children()
        oid, iv = der.algorithm(scheme)
        cipher, size = _known(_PBES2_CIPHERS, oid)
        yield cipher, _pbkdf2(derivation, password, size), iv.content
        return
    cipher, size = _known(_PKCS12_CIPHERS, oid)
    salt, count = parameters.children()
    for secret in _secrets(password):
        inputs = "sha1", secret, salt.content, _iterations(count)
        yield cipher, _derive(*inputs, _KEY, size), _derive(*inputs, _IV, 8)


def _known[T](table: dict[str, T], oid: str) -> T:
    if oid not in table:
        raise Unsupported(f"it is protected with the unsupported algorithm {oid}")
    return table[oid]


def _iterations(count: der.Element) -> int:
    iterations = int.from_bytes(count.content)
    if not 0 < iterations <= MAX_ITERATIONS:
        raise Unsupported(f"its iteration count is not between 1 and {MAX_ITERATIONS:,}")
    return iterations


def _secrets(password: str) -> list[bytes]:
    """Returns the possible encodings of a password. Some programs encode an empty password with a NUL, some without."""
    terminated = password.encode("utf-16-be") + b"\0\0"
    return [terminated] if password else [terminated, b""]


def _pbkdf2(derivation: der.Element, password: str, size: int | None) -> bytes:
    oid, parameters = der.algorithm(derivation)
    digest = _known({_PBKDF2: "sha1"}, oid)
    salt, count, *optional = parameters.children()
    for field in optional:
        if field.tag == der.SEQUENCE:
            digest = _known(_HMACS, der.algorithm(field)[0])
        elif size is None:
            size = int.from_bytes(field.content[-2:])
    return hashlib.pbkdf2_hmac(digest, password.encode(), salt.content, _iterations(count), size)


def _derive(digest: str, secret: bytes, salt: bytes, iterations: int, purpose: int, size: int) -> bytes:
    """Derives `size` bytes as in RFC 7292, appendix B.2."""
    empty = hashlib.new(digest)
    width = empty.block_size
    state, derived = _fill(salt, width) + _fill(secret, width), b""
    while len(derived) < size:
        value = bytes([purpose]) * width + state
        for _ in range(iterations):
            step = empty.copy()
            step.update(value)
            value = step.digest()
        derived += value
        addend = int.from_bytes(_fill(value, width)) + 1
        sums = (int.from_bytes(state[start : start + width]) + addend for start in range(0, len(state), width))
        state = b"".join(total.to_bytes(width + 1)[1:] for total in sums)
    return derived[:size]


def _fill(data: bytes, width: int) -> bytes:
    """Repeats `data` up to the next multiple of `width`."""
    size = -(-len(data) // width) * width
    return (data * (size // max(len(data), 1) + 1))[:size]


def _decrypt_cbc(cipher: str, key: bytes, iv: bytes, data: bytes) -> bytes:
    decryptor = Cipher(algorithms.AES(key) if cipher == "AES" else _triple_des(key), modes.CBC(iv)).decryptor()
    return decryptor.update(data) + decryptor.finalize()


def _triple_des(key: bytes) -> BlockCipherAlgorithm:
    try:
        from cryptography.hazmat.decrepit.ciphers.algorithms import TripleDES
    except ImportError:  # cryptography 42 has TripleDES only in its old location
        from cryptography.hazmat.primitives.ciphers.algorithms import TripleDES  # type: ignore[attr-defined,no-redef,unused-ignore]
    return TripleDES((key * 2)[:24])
