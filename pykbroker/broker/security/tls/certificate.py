"""The fields of an X.509 certificate that trust decisions need.

The parser of `cryptography` rejects some certificates that Java and OpenSSL accept, such as those with a negative
serial number, so these fields are read directly. OpenSSL checks all signatures.
"""

import base64
import datetime
from collections.abc import Sequence
from typing import Final, NamedTuple

from cryptography.hazmat.primitives.asymmetric.ec import get_curve_for_oid
from cryptography.x509 import ObjectIdentifier

from pykbroker.broker.security.tls import der
from pykbroker.broker.security.tls.distinguished_names import rfc2253

SUBJECT_KEY_ID: Final = "2.5.29.14"
KEY_USAGE: Final = "2.5.29.15"
BASIC_CONSTRAINTS: Final = "2.5.29.19"
_AUTHORITY_KEY_ID: Final = "2.5.29.35"
_READ_EXTENSIONS: Final = (SUBJECT_KEY_ID, KEY_USAGE, BASIC_CONSTRAINTS, _AUTHORITY_KEY_ID)
# Bits in the first byte of keyUsage.
DIGITAL_SIGNATURE: Final = 0x80
KEY_CERT_SIGN: Final = 0x04

_RSASSA_PSS: Final = "1.2.840.113549.1.1.10"
_KEY_TYPES: Final = {
    "1.2.840.113549.1.1.1": "RSA",
    _RSASSA_PSS: "RSASSA-PSS",
    "1.2.840.10040.4.1": "DSA",
    "1.2.840.10045.2.1": "EC",
}
# The OIDs of signature algorithms, and of the digests that the parameters of RSASSA-PSS may name.
_SHA1: Final = "1.3.14.3.2.26"
_WEAK_DIGESTS: Final = {
    **dict.fromkeys(("1.2.840.113549.1.1.4", "1.2.840.113549.2.5"), "MD5"),
    **dict.fromkeys(("1.2.840.113549.1.1.5", "1.2.840.10045.4.1", "1.2.840.10040.4.3"), "SHA-1"),
    **dict.fromkeys(("1.3.14.3.2.29", _SHA1), "SHA-1"),
}
_STRONG_RSA: Final = frozenset(f"1.2.840.113549.1.1.{number}" for number in range(11, 17))
# OID prefixes of ECDSA with SHA-2, of NIST's signature algorithms, and of EdDSA.
_STRONG_ARCS: Final = ("1.2.840.10045.4.3.", "2.16.840.1.101.3.4.", "1.3.101.")
_VERSION: Final = 0xA0
_EXTENSIONS: Final = 0xA3
_UTC_TIME: Final = 0x17
_GENERALIZED_TIME: Final = 0x18


class Extension(NamedTuple):
    is_critical: bool
    value: bytes


class Certificate:
    """A parsed certificate. `subject` and `issuer` are RFC 2253 names. `key_bits` is None for fixed-size key types."""

    def __init__(self, encoded: bytes) -> None:
        """Parses DER. Raises ValueError."""
        body, signed_with, signature = der.sequence(encoded)
        fields = body.children()
        self.encoded = der.encode(der.SEQUENCE, body.encoded, signed_with.encoded, signature.encoded)
        self.version = int.from_bytes(fields.pop(0).only_child().content) + 1 if body.content[:1] == b"\xa0" else 1
        _, _, issuer, validity, subject, key, *optional = fields
        self.subject, self.issuer = rfc2253(subject.encoded), rfc2253(issuer.encoded)
        self.not_before, self.not_after = map(_time, validity.children())
        self.extensions = _extensions(optional)
        self.weak_digest = _weak_digest(signed_with)
        key_algorithm, key_value = key.children()
        self.public_key, self.key_algorithm = key.encoded, key_algorithm.encoded
        self.key_type, self.key_bits, self.curve = _key(key_algorithm, key_value)
        values = {oid: _value(self.extensions[oid]) for oid in _READ_EXTENSIONS if oid in self.extensions}
        constraints = values[BASIC_CONSTRAINTS].children() if BASIC_CONSTRAINTS in values else []
        self.is_ca = any(field.tag == der.BOOLEAN and any(field.content) for field in constraints)
        self._key_usage = int.from_bytes(values[KEY_USAGE].content[1:2]) if KEY_USAGE in values else None
        self.key_id = values[SUBJECT_KEY_ID].content if SUBJECT_KEY_ID in values else None
        authority = values[_AUTHORITY_KEY_ID].children() if _AUTHORITY_KEY_ID in values else []
        self._issuer_key_id = next((field.content for field in authority if field.tag == 0x80), None)
        self._fields, self._signature = fields, signed_with.encoded + signature.encoded

    @property
    def is_self_issued(self) -> bool:
        return self.subject.lower() == self.issuer.lower()

    def allows(self, usage: int) -> bool:
        """Returns whether keyUsage is absent or has the bit `usage`."""
        return self._key_usage is None or bool(self._key_usage & usage)

    def is_valid_at(self, now: datetime.datetime) -> bool:
        return self.not_before <= now <= self.not_after

    def names_as_issuer(self, other: Certificate) -> bool:
        """Returns whether this certificate names `other` as its issuer, by name and key id. Ignores the signature."""
        if self.issuer.lower() != other.subject.lower():
            return False
        return None in (self._issuer_key_id, other.key_id) or self._issuer_key_id == other.key_id

    def as_unrestricted_ca(self) -> bytes:
        """Returns a DER copy of this certificate that is a CA without constraints or expiry.

        Its signature is invalid.
        """
        serial, signed_with, issuer, _, subject, key = (field.encoded for field in self._fields[:6])
        always = der.encode(_UTC_TIME, b"700101000000Z"), der.encode(_GENERALIZED_TIME, b"99991231235959Z")
        values = {oid: self.extensions[oid].value for oid in (SUBJECT_KEY_ID,) if oid in self.extensions}
        values[BASIC_CONSTRAINTS] = der.encode(der.SEQUENCE, der.encode(der.BOOLEAN, b"\xff"))
        extensions = (
            der.encode(der.SEQUENCE, der.encode_oid(oid), der.encode(der.OCTET_STRING, value))
            for oid, value in values.items()
        )
        body = (
            der.encode(_VERSION, der.encode(der.INTEGER, b"\x02")),
            *(serial, signed_with, issuer, der.encode(der.SEQUENCE, *always), subject, key),
            der.encode(_EXTENSIONS, der.encode(der.SEQUENCE, *extensions)),
        )
        return der.encode(der.SEQUENCE, der.encode(der.SEQUENCE, *body), self._signature)


def pem(encoded: bytes, label: str = "CERTIFICATE") -> bytes:
    return f"-----BEGIN {label}-----\n{base64.encodebytes(encoded).decode()}-----END {label}-----\n".encode()


def from_pem(text: bytes) -> list[Certificate]:
    """Parses one or more PEM certificates, in the form that this module's pem() writes."""
    return [Certificate(base64.b64decode(body)) for body in text.split(b"-----")[2::4]]


def chain_of(certificate: Certificate, candidates: Sequence[Certificate]) -> list[Certificate]:
    """Returns `certificate`, followed by its issuers among `candidates`."""
    chain = [certificate]
    while not chain[-1].is_self_issued:
        issuer = next((other for other in candidates if chain[-1].names_as_issuer(other) and other not in chain), None)
        if issuer is None:
            break
        chain.append(issuer)
    return chain


def _value(extension: Extension) -> der.Element:
    (element,) = der.elements(extension.value)
    return element


def _time(element: der.Element) -> datetime.datetime:
    text = element.content.decode("ascii")
    if element.tag == _UTC_TIME:
        text = ("19" if text >= "50" else "20") + text
    return datetime.datetime.fromisoformat(f"{text[:8]}T{text[8:].removesuffix('Z')}").replace(tzinfo=datetime.UTC)


def _extensions(optional: list[der.Element]) -> dict[str, Extension]:
    extensions = {}
    for field in optional:
        for extension in field.only_child().children() if field.tag == _EXTENSIONS else ():
            oid, *critical, value = extension.children()
            is_critical = any(any(flag.content) for flag in critical)
            extensions[der.object_identifier(oid.content)] = Extension(is_critical, value.content)
    return extensions


def _weak_digest(signed_with: der.Element) -> str | None:
    """Returns the name of the signature's digest if it may be weak, or None if it is known to be strong."""
    oid, parameters = der.algorithm(signed_with)
    if oid == _RSASSA_PSS:
        digests = [der.algorithm(field.only_child())[0] for field in parameters.children() if field.tag == 0xA0]
        oid = digests[0] if digests else _SHA1
    if oid in _STRONG_RSA or oid.startswith(_STRONG_ARCS):
        return None
    return _WEAK_DIGESTS.get(oid, f"the algorithm {oid}")


def _key(identifier: der.Element, value: der.Element) -> tuple[str, int | None, str | None]:
    """Returns the type, the size and the curve of a public key."""
    oid, parameters = der.algorithm(identifier)
    kind = _KEY_TYPES.get(oid, oid)
    if kind == "EC":
        try:
            curve = get_curve_for_oid(ObjectIdentifier(der.object_identifier(parameters.content)))
        except (LookupError, ValueError):
            return kind, 0, "an unknown curve"
        return kind, curve().key_size, curve().name
    if oid not in _KEY_TYPES:
        return kind, None, None
    modulus, *_ = parameters.children() if kind == "DSA" else der.sequence(value.content[1:])
    return kind, int.from_bytes(modulus.content).bit_length(), None
