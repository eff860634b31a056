"""Java's rules for a peer's certificates (PKIXValidator, EndEntityChecker), on top of OpenSSL's.

Java trusts every certificate in a trust store, whether it is a root CA, an intermediate CA or the peer's own, and
ignores its expiry and purpose. It also accepts SHA-1 and RSA keys of 1024 bits. Python has no verification callback, so
matching Java takes two steps. First, context.py relaxes OpenSSL's checks. After the handshake, `PeerRules` rejects the
peers that OpenSSL has accepted but Java would not.

A trusted certificate that issues others needs CA:TRUE, and keyCertSign if it has a key usage, unless it is of X.509
version 1. A node warns about RSA-1024 and SHA-1 in its own or a peer's certificate, and about RSASSA-PSS in its own.

Every certificate of a PEM trust store is trusted. In JKS and PKCS12, only the trusted entries and each private key's
own certificate are. A listener offers one key of each type, and chooses among several as Java does.
"""

import datetime
import hashlib
from collections.abc import Sequence
from typing import Final

from pykbroker.broker.security.tls import der
from pykbroker.broker.security.tls.certificate import DIGITAL_SIGNATURE, KEY_CERT_SIGN, Certificate, pem
from pykbroker.isolation.kit import get_logger

LOG = get_logger(__name__)

_MAX_CHAIN_LENGTH: Final = 10  # the default of Java's jdk.tls.maxCertificateChainLength
_MIN_BITS: Final = 1024  # the smallest key size that Java's jdk.certpath.disabledAlgorithms allows
_MIN_EC_BITS: Final = 224
_MIN_STRONG_BITS: Final = 2048
_JAVA_CURVES: Final = (None, "secp256r1", "secp384r1", "secp521r1")
# The extensions that Java accepts as critical: key usage, alternative names, basic and name constraints, the four
# policy extensions, and extended key usage.
_JAVA_CRITICAL_EXTENSIONS: Final = frozenset(f"2.5.29.{number}" for number in (15, 17, 19, 30, 32, 33, 36, 54, 37))
_TLS_PURPOSES: Final = ("1.3.6.1.5.5.7.3.1", "1.3.6.1.5.5.7.3.2")  # serverAuth, clientAuth


def anchor_file(trusted: Sequence[Certificate], *, unrestricted: bool) -> bytes:
    """Returns a CA file in which OpenSSL trusts each certificate for TLS, whatever its extended key usage says.

    If `unrestricted` is true, the file starts with a copy of each CA that has no constraints, and OpenSSL uses that
    copy as the issuer. The copy's invalid signature is harmless, because OpenSSL does not check the signatures of
    trusted certificates. The originals remain, for peers that present a CA certificate as their own.
    """
    purposes = der.encode(der.SEQUENCE, der.encode(der.SEQUENCE, *map(der.encode_oid, _TLS_PURPOSES)))
    copies = [anchor.as_unrestricted_ca() for anchor in trusted if unrestricted and _issuer_fault(anchor) is None]
    originals = [anchor.encoded for anchor in trusted]
    return b"".join(pem(encoded + purposes, "TRUSTED CERTIFICATE") for encoded in (*copies, *originals))


def disabled_algorithm(certificate: Certificate, *, is_anchor: bool) -> str | None:
    """Describes the key or signature algorithm that Java rejects, if any. A trust anchor's signature is not checked."""
    bits, minimum = certificate.key_bits, _MIN_EC_BITS if certificate.key_type == "EC" else _MIN_BITS
    if bits is not None and bits < minimum:
        key = certificate.curve or f"{bits} bits"
        return (
            f"{certificate.subject} has a weak {certificate.key_type} key ({key}); at least {minimum} bits are required"
        )
    if not is_anchor and certificate.weak_digest not in (None, "SHA-1"):
        return (
            f"{certificate.subject} is signed with {certificate.weak_digest}, which is disabled; sign it with SHA-256"
        )
    return None


def weaknesses(certificate: Certificate, *, is_anchor: bool) -> list[str]:
    """Lists the weak algorithms in `certificate` that Java accepts but OpenSSL rejects by default."""
    problems = []
    if certificate.key_type != "EC" and (certificate.key_bits or _MIN_STRONG_BITS) < _MIN_STRONG_BITS:
        problems.append(f"{certificate.subject} has a weak {certificate.key_type} key ({certificate.key_bits} bits)")
    if not is_anchor and certificate.weak_digest is not None:
        problems.append(f"{certificate.subject} is signed with {certificate.weak_digest}")
    return problems


class PeerRules:
    """Checks the chains that OpenSSL has verified for one context. `trusted` is None for the system's CAs."""

    def __init__(self, trusted: Sequence[Certificate] | None, *, checks_clients: bool) -> None:
        self._trusted = None if trusted is None else {anchor.encoded for anchor in trusted}
        self._checks_clients = checks_clients
        self._accepted: set[bytes] = set()

    def check(self, own: bytes, chain: Sequence[bytes], now: datetime.datetime) -> None:
        """Raises ValueError, with the reason, unless Java accepts the peer whose certificate is `own`.

        `chain` leads from that certificate to the trusted one. It is empty if the peer has resumed a session.
        """
        fingerprint = hashlib.sha256(own).digest()
        if not chain:
            # OpenSSL caches a TLS session before this check runs, so a rejected peer could try to resume the session.
            if fingerprint not in self._accepted:
                raise ValueError("the certificate was rejected in the TLS session that is being resumed")
            return
        is_pinned = self._trusted is not None and own in self._trusted
        *path, anchor = map(Certificate, [own] if is_pinned else chain)
        if fault := self._fault(path, anchor, now):
            raise ValueError(fault)
        if fingerprint not in self._accepted:
            self._accepted.add(fingerprint)
            weak = [text for member in (*path, anchor) for text in weaknesses(member, is_anchor=member is anchor)]
            if weak:
                peer = "client" if self._checks_clients else "server"
                LOG.warning(
                    "Accepted a %s with a weak certificate, as Java does: %s. Replace it.", peer, "; ".join(weak)
                )

    def _fault(self, path: list[Certificate], anchor: Certificate, now: datetime.datetime) -> str | None:
        for member in (*path, anchor):
            if fault := disabled_algorithm(member, is_anchor=member is anchor):
                return fault
        for member in path:
            if not member.is_valid_at(now):
                return (
                    f"certificate {'has expired' if now > member.not_after else 'is not yet valid'}: {member.subject}"
                )
            if member.weak_digest is not None and self._trusted is None:
                return f"{member.subject} is signed with {member.weak_digest}, which requires its CA in a trust store"
        if not path:
            return None
        return _issuer_fault(anchor) or (_client_fault(path, anchor) if self._checks_clients else None)


def _issuer_fault(anchor: Certificate) -> str | None:
    """Returns why Java would not accept the trusted certificate as an issuer, or None if it would."""
    if anchor.version < 3:
        return None
    if not anchor.is_ca:
        return f"its trusted issuer {anchor.subject} is not a CA, because it lacks basicConstraints CA:TRUE"
    if not anchor.allows(KEY_CERT_SIGN):
        return f"its trusted issuer {anchor.subject} lacks keyCertSign in its key usage"
    return None


def _client_fault(path: list[Certificate], anchor: Certificate) -> str | None:
    """Returns why Java would reject a client's chain although OpenSSL accepts it, or None if Java accepts it too."""
    if len(path) > _MAX_CHAIN_LENGTH:
        return f"its chain has more than {_MAX_CHAIN_LENGTH} certificates"
    if not path[0].allows(DIGITAL_SIGNATURE):
        return f"{path[0].subject} lacks digitalSignature in its key usage"
    for member in (*path, anchor):
        if member.curve not in _JAVA_CURVES:
            return f"{member.subject} has a key on the curve {member.curve}; use P-256, P-384 or P-521"
    for member in path:
        for oid, extension in member.extensions.items():
            if extension.is_critical and oid not in _JAVA_CRITICAL_EXTENSIONS:
                return f"{member.subject} has the unsupported critical extension {oid}"
    return None
