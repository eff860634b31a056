"""Generates a throw-away CA and the broker's certificate in a data directory, for users who have no certificates.

The files are not in a subdirectory, because Kafka would take that for a partition. The CA is kept until it nears
expiry, so that clients keep trusting it. The certificate is reissued when it nears expiry or lacks a host name.
"""

import datetime
import ipaddress
import os
from collections.abc import Iterable
from hashlib import sha256
from typing import Final, NamedTuple

from cryptography import x509
from cryptography.exceptions import InvalidSignature
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat, load_pem_private_key
from cryptography.x509.oid import ExtendedKeyUsageOID, NameOID

from pykbroker.broker.security.private_file import write
from pykbroker.broker.security.tls.distinguished_names import rfc2253
from pykbroker.isolation.kit import get_logger

LOG: Final = get_logger(__name__)
AUTHORITY: Final = "ca.pem"
AUTHORITY_KEY: Final = "ca-key.pem"
CERTIFICATE: Final = "server.pem"  # the file also contains the private key
BROKER_NAME: Final = "pykbroker"  # the common name in the broker's certificate
MAX_NAME_BYTES: Final = 64  # the limit for a common name in RFC 5280
# A certificate that expires within this time is regenerated at startup.
_SPARE: Final = datetime.timedelta(days=30)
_CA_VALIDITY: Final = datetime.timedelta(days=3650)
_CERTIFICATE_VALIDITY: Final = datetime.timedelta(days=800)  # Apple's TLS libraries reject more than 825 days
_CLOCKS_DIFFER: Final = datetime.timedelta(days=1)


class _Signer(NamedTuple):
    certificate: x509.Certificate
    key: ec.EllipticCurvePrivateKey


def provide_certificate(directory: str, hosts: Iterable[str], now_ms: int) -> None:
    """Ensures that `directory` has ca.pem, and a server.pem signed by it for all `hosts`. Raises OSError."""
    now = datetime.datetime.fromtimestamp(now_ms / 1000, datetime.UTC)
    names = list(dict.fromkeys(map(_name, hosts)))
    signer = _known_authority(directory, now)
    if signer is None:
        _warn_of_replacement(directory, now)
        signer = _new_authority(now)
        write(os.path.join(directory, AUTHORITY_KEY), _key_pem(signer.key))
        write(os.path.join(directory, AUTHORITY), _pem(signer.certificate), mode=0o644)
    elif _serves(directory, signer, names, now):
        return
    key = ec.generate_private_key(ec.SECP256R1())
    write(os.path.join(directory, CERTIFICATE), _key_pem(key) + _pem(_sign(signer, key, BROKER_NAME, names, now)))


def provide_client_certificate(directory: str, name: str, now_ms: int) -> str:
    """Returns the path of a PEM file with a key and a certificate for CN=`name`, signed by the CA in `directory`.

    Raises OSError, and ValueError for an invalid name or a missing CA.
    """
    if not 1 <= len(name.encode()) <= MAX_NAME_BYTES:
        raise ValueError(f"{name!r} cannot be the name in a certificate: use 1 to {MAX_NAME_BYTES} bytes")
    now = datetime.datetime.fromtimestamp(now_ms / 1000, datetime.UTC)
    signer = _known_authority(directory, now)
    if signer is None:
        raise ValueError(f"the CA in {directory} is missing or expires soon: restart the broker to get a new one")
    # The file name is a hash of the CA and `name`. It thus changes with the CA, and is valid for any `name`.
    digest = sha256(_pem(signer.certificate) + name.encode()).hexdigest()
    path = os.path.join(directory, f"client-{digest[:16]}.pem")
    known = _certificate(path)
    if known is None or not _is_still_valid(known, now):
        key = ec.generate_private_key(ec.SECP256R1())
        write(path, _key_pem(key) + _pem(_sign(signer, key, name, [], now)))
    return path


def client_subject(name: str) -> str:
    """Returns the certificate subject for `name`, in the form that principals use. Raises ValueError."""
    return rfc2253(_subject(name).public_bytes())


def _known_authority(directory: str, now: datetime.datetime) -> _Signer | None:
    """Returns the CA stored in `directory`, or None if it is missing, invalid or about to expire."""
    certificate = _certificate(os.path.join(directory, AUTHORITY))
    try:
        with open(os.path.join(directory, AUTHORITY_KEY), "rb") as file:
            key = load_pem_private_key(file.read(), None)
    except (FileNotFoundError, ValueError, TypeError):
        return None
    if certificate is None or not _is_still_valid(certificate, now) or not isinstance(key, ec.EllipticCurvePrivateKey):
        return None
    return _Signer(certificate, key) if certificate.public_key() == key.public_key() else None


def _warn_of_replacement(directory: str, now: datetime.datetime) -> None:
    """Logs why an earlier CA cannot be used, because clients with a copy of it will reject the broker."""
    path, key = os.path.join(directory, AUTHORITY), os.path.join(directory, AUTHORITY_KEY)
    if not os.path.exists(path):
        return
    if not os.path.exists(key):
        reason = f"its key {os.path.realpath(key)} is missing"  # `up` stores the key in the home directory
    elif (certificate := _certificate(path)) is not None and not _is_still_valid(certificate, now):
        reason = "it expires soon, or is not valid now"
    else:
        reason = "its certificate or key is damaged"
    advice = "Restart your clients, and give the new file to each that has a copy or a truststore of the old one"
    LOG.warning("Replacing the CA in %s, because %s. %s", path, reason, advice)


def _serves(directory: str, signer: _Signer, names: list[x509.GeneralName], now: datetime.datetime) -> bool:
    """Returns whether the stored server certificate is still valid, is signed by `signer`, and covers `names`."""
    certificate = _certificate(os.path.join(directory, CERTIFICATE))
    if certificate is None or not _is_still_valid(certificate, now):
        return False
    try:
        certificate.verify_directly_issued_by(signer.certificate)
        has = certificate.extensions.get_extension_for_class(x509.SubjectAlternativeName).value
    except (InvalidSignature, ValueError, x509.ExtensionNotFound):  # the certificate was not issued by this CA
        return False
    return set(names) <= set(has)


def _certificate(path: str) -> x509.Certificate | None:
    """Loads a PEM certificate. Returns None if the file is missing or damaged."""
    try:
        with open(path, "rb") as file:
            return x509.load_pem_x509_certificate(file.read())
    except (FileNotFoundError, ValueError):
        return None


def _is_still_valid(certificate: x509.Certificate, now: datetime.datetime) -> bool:
    return certificate.not_valid_before_utc <= now < certificate.not_valid_after_utc - _SPARE


def _new_authority(now: datetime.datetime) -> _Signer:
    key = ec.generate_private_key(ec.SECP256R1())
    # The name is random, because a client that trusts two CAs with the same name would confuse them.
    subject = _subject(f"pykbroker's throw-away authority {x509.random_serial_number() % 1_000_000:06d}")
    usage = x509.KeyUsage(
        digital_signature=False, content_commitment=False, key_encipherment=False, data_encipherment=False,
        key_agreement=False, key_cert_sign=True, crl_sign=True, encipher_only=False, decipher_only=False,
    )  # fmt: skip
    builder = (
        _builder(subject, subject, key, now, _CA_VALIDITY)
        .add_extension(x509.BasicConstraints(ca=True, path_length=0), critical=True)
        .add_extension(usage, critical=True)
    )
    return _Signer(builder.sign(key, hashes.SHA256()), key)


def _sign(
    signer: _Signer, key: ec.EllipticCurvePrivateKey, name: str, hosts: list[x509.GeneralName], now: datetime.datetime
) -> x509.Certificate:
    """Returns a certificate for CN=`name`. If `hosts` is empty, it is valid only as a client certificate."""
    validity = min(_CERTIFICATE_VALIDITY, signer.certificate.not_valid_after_utc - now)
    issued_by = x509.AuthorityKeyIdentifier.from_issuer_public_key(signer.key.public_key())
    # A broker's certificate also needs clientAuth, because brokers connect to each other.
    uses = x509.ExtendedKeyUsage(
        [*([ExtendedKeyUsageOID.SERVER_AUTH] if hosts else []), ExtendedKeyUsageOID.CLIENT_AUTH]
    )
    builder = (
        _builder(_subject(name), signer.certificate.subject, key, now, validity)
        .add_extension(x509.BasicConstraints(ca=False, path_length=None), critical=True)
        .add_extension(uses, critical=False)
        .add_extension(issued_by, critical=False)
    )
    if hosts:
        builder = builder.add_extension(x509.SubjectAlternativeName(hosts), critical=False)
    return builder.sign(signer.key, hashes.SHA256())


def _builder(
    subject: x509.Name,
    issuer: x509.Name,
    key: ec.EllipticCurvePrivateKey,
    now: datetime.datetime,
    validity: datetime.timedelta,
) -> x509.CertificateBuilder:
    return (
        x509.CertificateBuilder()
        .subject_name(subject)
        .issuer_name(issuer)
        .public_key(key.public_key())
        .serial_number(x509.random_serial_number())
        .not_valid_before(now - _CLOCKS_DIFFER)
        .not_valid_after(now + validity)
        .add_extension(x509.SubjectKeyIdentifier.from_public_key(key.public_key()), critical=False)
    )


def _subject(name: str) -> x509.Name:
    return x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, name)])


def _name(host: str) -> x509.GeneralName:
    try:
        return x509.IPAddress(ipaddress.ip_address(host.partition("%")[0]))
    except ValueError:
        return x509.DNSName(host if host.isascii() else host.encode("idna").decode())


def _pem(certificate: x509.Certificate) -> bytes:
    return certificate.public_bytes(Encoding.PEM)


def _key_pem(key: ec.EllipticCurvePrivateKey) -> bytes:
    return key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption())
