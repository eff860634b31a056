"""Trust stores, key stores and peers, with Java's verdict on each. compat_tests/security checks these against Kafka.

The files in data/stores were written by Java's KeyStore, or by `openssl pkcs12 -export` if their name says so. Their CA
has issued broker.pem, client.pem and second.pem. Each key entry has the CA in its chain.
"""

import datetime
import itertools
import ssl
from collections.abc import Callable
from functools import cache
from pathlib import Path
from typing import Final, NamedTuple

from cryptography import x509
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec, padding, rsa
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat
from cryptography.x509.oid import ExtendedKeyUsageOID

from pykbroker.broker.security.tls import der
from pykbroker.broker.security.tls.certificate import pem
from tests.support.certificates import NOW, name

STORES: Final = Path(__file__).parent / "data" / "stores"
PSS: Final = der.encode(der.SEQUENCE, der.encode_oid("1.2.840.113549.1.1.10"))
CA: Final = x509.BasicConstraints(ca=True, path_length=None)
NO_CA: Final = x509.BasicConstraints(ca=False, path_length=None)
SERVER_AUTH: Final = x509.ExtendedKeyUsage([ExtendedKeyUsageOID.SERVER_AUTH])
CLIENT_AUTH: Final = x509.ExtendedKeyUsage([ExtendedKeyUsageOID.CLIENT_AUTH])
UNKNOWN: Final = x509.UnrecognizedExtension(x509.ObjectIdentifier("1.3.6.1.4.1.32473.1"), b"\x05\0")
_OLD_DIGESTS: Final = {"sha1": (hashes.SHA1, "1.2.840.113549.1.1.5"), "md5": (hashes.MD5, "1.2.840.113549.1.1.4")}


class Issued(NamedTuple):
    key: object
    subject: x509.Name
    key_pem: str
    pem: str
    chain: str  # without the root

    @property
    def identity(self) -> str:
        return self.key_pem + self.chain


class Case(NamedTuple):
    """One handshake and its expected outcome.

    `settings` configure the side under test, and `peer` is the key and chain of the other side. `rejection` is part of
    our error, or None if the handshake succeeds. `presents` is the subject that the peer sees.
    """

    settings: dict[str, str]
    peer: str
    rejection: str | None = None
    is_server: bool = True
    presents: str | None = None
    java_differs: bool = False


def usage(*names: str) -> x509.KeyUsage:
    known = "digital_signature content_commitment key_encipherment data_encipherment key_agreement key_cert_sign"
    return x509.KeyUsage(*(each in names for each in known.split()), False, False, False)


@cache
def rsa_key(bits: int, number: int = 0) -> rsa.RSAPrivateKey:
    """Returns a different key for each `number`. `cryptography` does not generate keys below 1024 bits."""
    if bits >= 1024:
        return rsa.generate_private_key(65537, bits)
    primes = (n for n in itertools.count((3 << bits // 2 - 2) + 1, 2) if pow(2, n - 1, n) == 1)
    p, q = next(primes), next(primes)
    d = pow(65537, -1, (p - 1) * (q - 1))
    public = rsa.RSAPublicNumbers(65537, p * q)
    return rsa.RSAPrivateNumbers(p, q, d, d % (p - 1), d % (q - 1), pow(q, -1, p), public).private_key()


def issue(common_name, issuer=None, *extensions, key=None, days=1, digest="sha256", is_v1=False, is_pss=False):
    """Returns a certificate with exactly these extensions, all critical. SHA-1 and MD5 require an RSA issuer."""
    key = key or ec.generate_private_key(ec.SECP256R1())
    signer, subject = issuer.key if issuer else key, name(common_name)
    start, end = (NOW + datetime.timedelta(days=offset) for offset in (-9, days))
    builder = x509.CertificateBuilder(
        issuer.subject if issuer else subject, subject, key.public_key(), x509.random_serial_number(), start, end
    )
    for extension in extensions:
        builder = builder.add_extension(extension, critical=True)
    is_rsa = isinstance(signer, rsa.RSAPrivateKey)
    scheme = padding.PSS(padding.MGF1(hashes.SHA256()), 32) if digest == "pss" else padding.PKCS1v15()
    draft = builder.sign(signer, hashes.SHA256(), rsa_padding=scheme if is_rsa else None)
    # The builder offers neither version 1, nor old digests, nor RSASSA-PSS keys.
    fields = [field.encoded for field in der.sequence(draft.tbs_certificate_bytes)]
    private = [
        field.encoded for field in der.sequence(key.private_bytes(Encoding.DER, PrivateFormat.PKCS8, NoEncryption()))
    ]
    algorithm, oid = _OLD_DIGESTS.get(digest, (hashes.SHA256, None))
    if oid:
        fields[2] = der.encode(der.SEQUENCE, der.encode_oid(oid), b"\x05\0")
    if is_pss:
        fields[6], private[1] = der.encode(der.SEQUENCE, PSS, der.sequence(fields[6])[1].encoded), PSS
    body = der.encode(der.SEQUENCE, *(fields[1:7] if is_v1 else fields))
    signature = signer.sign(body, scheme, algorithm()) if is_rsa else signer.sign(body, ec.ECDSA(algorithm()))
    text = pem(der.encode(der.SEQUENCE, body, fields[2], der.encode(0x03, b"\0", signature))).decode()
    is_intermediate = issuer is not None and issuer.subject != name("root")
    key_pem = pem(der.encode(der.SEQUENCE, *private), "PRIVATE KEY").decode()
    return Issued(key, subject, key_pem, text, text + (issuer.chain if is_intermediate else ""))


def stored(file: str) -> str:
    return (STORES / file).read_text()


def trusting(*anchors: Issued) -> dict[str, str]:
    return {"ssl.truststore.type": "PEM", "ssl.truststore.certificates": "".join(anchor.pem for anchor in anchors)}


def java_store(role: str, file: str, password: str | None = "secret") -> dict[str, str]:
    settings = {
        "location": str(STORES / file),
        "type": "JKS" if file.endswith("jks") else "PKCS12",
        "password": password,
    }
    return {f"ssl.{role}.{setting}": value for setting, value in settings.items() if value is not None}


def pem_key(identity: str) -> dict[str, str]:
    return {"ssl.keystore.type": "PEM", "ssl.keystore.key": identity, "ssl.keystore.certificate.chain": identity}


def _anchor_cases(add: Callable[..., None]) -> None:
    def under(title, root, rejection=None, *extensions, **options):
        add(title, trusting(root), issue("localhost", root, *extensions, **options).identity, rejection)

    root = issue("root", None, CA)
    middle = issue("middle", root, CA)
    leaf, sibling = issue("localhost", middle, NO_CA), issue("localhost", middle, NO_CA)
    add("root", trusting(root), leaf.identity)
    add("root, and the intermediate is not sent", trusting(root), leaf.key_pem + leaf.pem, "local issuer")
    add("another root of the same name", trusting(issue("root", None, CA)), leaf.identity, "signature")
    add("intermediate only", trusting(middle), leaf.identity)
    add("intermediate only, and the root is sent", trusting(middle), leaf.identity + root.pem)
    add("intermediate only, peer of the root", trusting(middle), issue("localhost", root).identity, "local issuer")
    add("own certificate only", trusting(leaf), leaf.key_pem + leaf.pem)
    add("own certificate only, whole chain sent", trusting(leaf), leaf.identity + root.pem)
    add("own certificate of a sibling", trusting(sibling), leaf.identity, "local issuer")
    add("issued by a trusted leaf", trusting(leaf), issue("localhost", leaf).identity, "CA")
    for title, own in {
        "self-signed": issue("localhost"),
        "self-signed CA": issue("localhost", None, CA, usage("key_cert_sign", "digital_signature")),
        "self-signed v1": issue("localhost", is_v1=True),
        "self-signed with SHA-1": issue("localhost", key=rsa_key(2048), digest="sha1"),
        "expired self-signed": issue("localhost", days=-1),
        "expired": issue("localhost", root, days=-1),
        "serverAuth": issue("localhost", root, SERVER_AUTH),
        "clientAuth": issue("localhost", root, CLIENT_AUTH),
    }.items():
        add(f"own certificate: {title}", trusting(issue("localhost"), own), own.identity)
    add("self-signed look-alike", trusting(issue("localhost", None, CA)), issue("localhost", None, CA).identity, "self")
    expired = issue("root", None, CA, days=-1)
    under("expired anchor", expired)
    under("expired anchor, expired peer", expired, "has expired", days=-1)
    late = issue("localhost", issue("middle", expired, CA, days=-1))
    add("expired anchor, expired intermediate", trusting(expired), late.identity, "has expired")
    under("expired peer", root, "has expired", days=-1)
    under("anchor for serverAuth", issue("root", None, CA, SERVER_AUTH))
    under("anchor for clientAuth", issue("root", None, CA, CLIENT_AUTH))
    under("v1 anchor", issue("root", is_v1=True))
    under("v1 peer", root, is_v1=True)
    under("anchor without extensions", issue("root"), "CA")
    under("anchor with CA:FALSE", issue("root", None, NO_CA), "CA")
    under("anchor with keyCertSign only", issue("root", None, usage("key_cert_sign")), "CA")
    under("anchor without keyCertSign", issue("root", None, CA, usage("digital_signature")), "")
    under("peer with an unknown critical extension", root, "critical extension", UNKNOWN)
    for title, extensions in {"CA:FALSE": [NO_CA], "keyCertSign only": [usage("key_cert_sign")]}.items():
        peer = issue("localhost", issue("middle", root, *extensions))
        add(f"intermediate with {title}", trusting(root), peer.identity, "CA")
    old = issue("root", None, CA, key=rsa_key(2048, 1), digest="md5")
    under("anchor signed with MD5", old)
    add("anchor signed with MD5 is sent", trusting(old), issue("localhost", old).identity + old.pem)
    under("peer signed with SHA-1", old, digest="sha1")
    under("peer signed with RSASSA-PSS", old, digest="pss")
    under("peer signed with MD5", old, "signed with MD5", digest="md5")
    weak = issue("localhost", issue("middle", old, CA, digest="md5"))
    add("intermediate signed with MD5", trusting(old), weak.identity, "signed with MD5")
    under("peer with RSA-1024", root, key=rsa_key(1024))
    under("peer with RSA-768", root, "weak RSA key", key=rsa_key(768))
    under("peer with an RSASSA-PSS key", root, key=rsa_key(2048), is_pss=True)
    under("anchor with RSA-1024", issue("root", None, CA, key=rsa_key(1024)))
    under("anchor with RSA-768", issue("root", None, CA, key=rsa_key(768)), "weak RSA key")
    under("anchor on P-192", issue("root", None, CA, key=ec.generate_private_key(ec.SECP192R1())), "weak EC key")


def _client_cases(add: Callable[..., None]) -> None:
    def under(title, root, rejection=None, *extensions, **options):
        add(title, trusting(root), issue("client", root, *extensions).identity, rejection, **options)

    root = issue("root", None, CA)
    under("client for serverAuth", root, "purpose", SERVER_AUTH)
    under("client for serverAuth under such an anchor", issue("root", None, CA, SERVER_AUTH), "purpose", SERVER_AUTH)
    under("client for keyAgreement", root, "digitalSignature", usage("key_agreement"))
    points = x509.CRLDistributionPoints([x509.DistributionPoint([x509.DNSName("localhost")], None, None, None)])
    under("client with critical CRL distribution points", root, "critical extension", points)
    under("anchor on secp256k1", issue("root", None, CA, key=ec.generate_private_key(ec.SECP256K1())), "secp256k1")
    under("anchor with an unknown critical extension", issue("root", None, CA, UNKNOWN))
    under("v1 anchor that is not self-signed", issue("middle", root, is_v1=True))
    elsewhere = x509.SubjectAlternativeName([x509.DNSName("other.test")])
    names = x509.NameConstraints([x509.DNSName("example.test")], None)
    under("anchor with name constraints", issue("root", None, CA, names), None, elsewhere)
    peer = issue("client", issue("middle", root, CA, names), elsewhere)
    add("intermediate with name constraints", trusting(root), peer.identity, "subtree")
    short = issue("root", None, x509.BasicConstraints(ca=True, path_length=0))
    add("anchor with a path length", trusting(short), issue("client", issue("middle", short, CA)).identity)
    middle = issue("middle", root, CA, SERVER_AUTH)
    peer = issue("client", middle)
    add("trusted intermediate for serverAuth", trusting(root, middle), peer.identity)
    # The ssl module cannot switch off OpenSSL's check of purposes.
    add("untrusted intermediate for serverAuth", trusting(root), peer.identity, "purpose", java_differs=True)
    pinned = issue("client", root, SERVER_AUTH)
    add(
        "own certificate for serverAuth and its CA",
        trusting(root, pinned),
        pinned.identity,
        "purpose",
        java_differs=True,
    )
    shared = issue("localhost", None, CA)
    add(
        "one self-signed CA for both sides",
        trusting(shared) | pem_key(shared.identity),
        shared.identity,
        presents="localhost",
    )
    anything = x509.ExtendedKeyUsage([ExtendedKeyUsageOID.ANY_EXTENDED_KEY_USAGE])
    under("client for anyExtendedKeyUsage", root, "purpose", anything, java_differs=True)


def _trust_store_cases(add: Callable[..., None]) -> None:
    broker, second, client = stored("broker.pem"), stored("second.pem"), stored("client.pem")
    for file in ("key.p12", "key.jks", "openssl.p12"):
        add(f"{file} trusts its key", java_store("truststore", file), broker)
        add(f"{file} does not trust the CA", java_store("truststore", file), client, "local issuer")
    for file in ("two-keys.p12", "two-keys.jks"):
        add(f"{file} trusts the first key", java_store("truststore", file), broker)
        add(f"{file} trusts the second key", java_store("truststore", file), second)
        add(f"{file} does not trust the CA", java_store("truststore", file), client, "local issuer")
    for file in ("key-and-ca.p12", "key-and-ca.jks", "java8.p12", "key-password.p12"):
        add(f"{file} trusts the CA", java_store("truststore", file), client)
    for file in ("empty-password.p12", "empty-password.jks", "java8-empty-password.p12"):
        add(f"{file} trusts the CA", java_store("truststore", file, ""), client)
    for file in ("key-and-ca.jks", "clear-certificates.p12"):
        add(f"{file} without a password", java_store("truststore", file, None), client)
        add(f"{file} with a wrong password", java_store("truststore", file, "wrong"), client, "password")
    add("key-and-ca.p12 without a password", java_store("truststore", "key-and-ca.p12", None), client, "no password")
    text = stored("ca.pem").replace(" CERTIFICATE", " TRUSTED CERTIFICATE")
    add("PEM with another label", {"ssl.truststore.type": "PEM", "ssl.truststore.certificates": text}, client)
    add("PEM with a key", {"ssl.truststore.type": "PEM", "ssl.truststore.location": str(STORES / "client.pem")}, client)


def _key_store_cases(add: Callable[..., None]) -> None:
    def presenting(title, settings, subject="localhost", rejection=None, **options):
        trust = java_store("truststore", "key-and-ca.jks")
        add(f"key store: {title}", trust | settings, stored("client.pem"), rejection, presents=subject, **options)

    for file in ("key.p12", "java8.p12", "openssl.p12"):
        presenting(file, java_store("keystore", file))
    for file in ("empty-password.p12", "empty-password.jks", "java8-empty-password.p12", "openssl-empty-password.p12"):
        presenting(file, java_store("keystore", file, ""))
    presenting("no password", java_store("keystore", "empty-password.p12", None), None, "password is missing")
    for file in ("two-keys.p12", "two-keys.jks"):
        presenting(file, java_store("keystore", file), "localhost")
    presenting("the order of aliases", java_store("keystore", "self-signed-first.jks"), "other")
    separate = java_store("keystore", "key-password.p12")
    presenting("key password", separate | {"ssl.key.password": "other"})
    presenting("key password is missing", separate, None, "ssl.key.password")
    # The store's password opens the key, so the wrong ssl.key.password is ignored.
    presenting(
        "needless key password", java_store("keystore", "key.p12") | {"ssl.key.password": "x"}, java_differs=True
    )
    root = issue("root", None, CA, key=rsa_key(2048, 1))
    presenting("RSA-1024", pem_key(issue("localhost", root, key=rsa_key(1024)).identity))
    presenting("SHA-1", pem_key(issue("localhost", root, digest="sha1").identity))
    presenting("signed with RSASSA-PSS", pem_key(issue("localhost", root, digest="pss").identity))
    presenting("RSASSA-PSS key", java_store("keystore", "pss.p12"))


@cache
def cases() -> dict[str, Case]:
    table: dict[str, Case] = {}

    def listener(title, settings, peer, rejection=None, **options):
        own = {} if "ssl.keystore.type" in settings else pem_key(stored("broker.pem"))
        table[f"listener: {title}"] = Case(settings | own | {"ssl.client.auth": "required"}, peer, rejection, **options)

    def client(title, settings, peer, rejection=None, **options):
        table[f"client: {title}"] = Case(settings, peer, rejection, is_server=False, **options)

    def both(*arguments):
        listener(*arguments)
        client(*arguments)

    _anchor_cases(both)
    _trust_store_cases(both)
    _client_cases(listener)
    _key_store_cases(listener)
    for file, password in (("openssl-ca.p12", "secret"), ("java8-empty-password.p12", None)):
        listener(f"{file} trusts nothing", java_store("truststore", file, password), stored("client.pem"), "issuer")
    short = issue("root", None, x509.BasicConstraints(ca=True, path_length=0))
    deep = issue("localhost", issue("middle", short, CA))
    client("anchor with a path length", trusting(short), deep.identity, "path length", java_differs=True)
    # Unlike Java, we trust the unmarked certificates: the store has no other use, and no client gains access.
    client("openssl-ca.p12", java_store("truststore", "openssl-ca.p12"), stored("broker.pem"), java_differs=True)
    return table


def peer_context(case: Case, folder: Path) -> ssl.SSLContext:
    """Returns the other side, which accepts everything and always presents its certificate."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT if case.is_server else ssl.PROTOCOL_TLS_SERVER)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    context.set_ciphers("DEFAULT:@SECLEVEL=0")
    (folder / "peer.pem").write_text(case.peer)
    context.load_cert_chain(folder / "peer.pem")
    return context


def common_name(certificate: bytes | None) -> str:
    assert certificate is not None
    return x509.load_der_x509_certificate(certificate).subject.rfc4514_string().removeprefix("CN=")
