"""Handshakes with Java's rules for stores, trust anchors and weak algorithms."""

import contextlib
import socket
import ssl
import tempfile
from concurrent.futures import ThreadPoolExecutor

import pytest

from pykbroker.broker.config.broker_config import BrokerConfig
from pykbroker.broker.config.errors import ConfigError
from pykbroker.broker.config.listener_config import ListenerConfig
from pykbroker.broker.security.tls import der
from pykbroker.broker.security.tls.context import client_context, server_context
from pykbroker.broker.security.tls.pkcs12 import read_pkcs12
from tests.broker.security.tls.trust_cases import (
    CA,
    STORES,
    Case,
    cases,
    common_name,
    issue,
    java_store,
    peer_context,
    pem_key,
    rsa_key,
    stored,
    trusting,
)

pytestmark = pytest.mark.slow
VERSIONS = [ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3]


def context_for(settings, *, is_server=True):
    config = ListenerConfig(BrokerConfig({"ssl.endpoint.identification.algorithm": ""} | settings), "SECURE")
    return server_context(config) if is_server else client_context(config)


def trusting_context(path, kind, password):
    settings = {"ssl.truststore.location": path, "ssl.truststore.type": kind.upper()}
    settings |= {"ssl.truststore.password": password} if password else {}
    return context_for(settings | {"ssl.endpoint.identification.algorithm": "https"}, is_server=False)


def handshake(ours, theirs, session=None):
    """Runs a handshake. Returns the peer's SSL object, and our reason for rejecting the peer or None."""
    is_server, to_us, to_peer = ours.protocol == ssl.PROTOCOL_TLS_SERVER, ssl.MemoryBIO(), ssl.MemoryBIO()
    end = ours.wrap_bio(to_us, to_peer, server_side=is_server)
    peer = theirs.wrap_bio(to_peer, to_us, server_side=not is_server, session=session)
    for _ in range(4):
        with contextlib.suppress(ssl.SSLWantReadError):
            peer.do_handshake()
        try:
            end.do_handshake()
            rejection = None
        except ssl.SSLWantReadError:
            continue
        except ssl.SSLError as error:
            rejection = str(error)
        with contextlib.suppress(ssl.SSLError):  # the peer receives its session ticket, or an alert
            peer.read()
        with contextlib.suppress(ssl.SSLError):  # OpenSSL forgets a session that is not shut down
            end.unwrap()
        return peer, rejection
    raise AssertionError("the handshake does not end")


@pytest.mark.full
@pytest.mark.parametrize("version", VERSIONS, ids=lambda version: version.name)
def test_each_trust_case_has_the_expected_outcome(version, tmp_path):
    wrong = {}
    for title, case in cases().items():
        theirs = peer_context(case, tmp_path)
        theirs.maximum_version = version
        try:
            peer, rejection = handshake(context_for(case.settings, is_server=case.is_server), theirs)
        except ConfigError as error:
            peer, rejection = None, str(error)
        if (rejection is None) != (case.rejection is None) or (case.rejection or "") not in (rejection or ""):
            wrong[title] = rejection
        elif case.presents and (presented := common_name(peer.getpeercert(binary_form=True))) != case.presents:
            wrong[title] = presented
    assert wrong == {}


@pytest.mark.parametrize("version", VERSIONS, ids=lambda version: version.name)
@pytest.mark.parametrize("digest", ["SHA-1", "MD5"])
def test_resumed_session_is_checked_like_a_new_one(version, digest, tmp_path):
    case = cases()[f"listener: peer signed with {digest}"]
    ours, theirs = context_for(case.settings), peer_context(case, tmp_path)
    theirs.maximum_version = version
    first, _ = handshake(ours, theirs)
    second, rejection = handshake(ours, theirs, first.session)
    assert second.session_reused
    assert (rejection is None) == (digest == "SHA-1")


@pytest.mark.parametrize(
    ("digest", "host", "cause"),
    [("sha1", "localhost", None), ("md5", "localhost", "MD5"), ("sha1", "other", "mismatch")],
)
def test_the_rules_apply_to_sockets(digest, host, cause, tmp_path):
    root = issue("root", None, CA, key=rsa_key(2048))
    (tmp_path / "ca.pem").write_text(root.pem)
    ours = trusting_context(str(tmp_path / "ca.pem"), "pem", None)
    theirs = peer_context(Case({}, issue("localhost", root, digest=digest).identity, is_server=False), tmp_path)
    theirs.num_tickets = 0
    near, far = socket.socketpair()
    outcome = pytest.raises(ssl.SSLCertVerificationError, match=cause) if cause else contextlib.nullcontext()
    with ThreadPoolExecutor(1) as pool, near, theirs.wrap_socket(far, True, do_handshake_on_connect=False) as server:
        served = pool.submit(server.do_handshake)
        with outcome:
            ours.wrap_socket(near, server_hostname=host).close()
        served.exception()


def test_a_listener_sends_the_real_certificate_of_a_trusted_issuer(tmp_path):
    root = issue("root", None, CA)
    middle = issue("middle", root, CA)
    own = issue("localhost", middle)
    ours = context_for(trusting(middle) | pem_key(own.key_pem + own.pem) | {"ssl.client.auth": "required"})
    theirs = peer_context(Case({}, issue("client", middle).identity), tmp_path)
    theirs.verify_mode = ssl.CERT_REQUIRED
    theirs.load_verify_locations(cadata=root.pem)
    assert handshake(ours, theirs)[1] is None


def test_the_jvms_trust_store_applies_unless_one_is_configured(monkeypatch, tmp_path):
    monkeypatch.setenv("KAFKA_OPTS", f'"-Djavax.net.ssl.trustStore={STORES / "key-and-ca.jks"}"')
    listener = pem_key(stored("broker.pem")) | {"ssl.client.auth": "required"}
    client = peer_context(Case({}, stored("client.pem")), tmp_path)
    assert handshake(context_for(listener), client)[1] is None
    assert "issuer" in handshake(context_for(listener | java_store("truststore", "key.jks")), client)[1]
    node = client_context(
        ListenerConfig(BrokerConfig({"ssl.endpoint.identification.algorithm": ""}), "X"), is_node=True
    )
    assert handshake(node, context_for(pem_key(stored("broker.pem"))))[1] is None


def test_a_client_with_several_keys_prefers_one_from_a_trusted_ca():
    """Java's order starts with the self-signed key of this store."""
    ours = context_for(
        java_store("keystore", "self-signed-first.jks") | java_store("truststore", "key-and-ca.jks"), is_server=False
    )
    theirs = context_for(
        pem_key(stored("broker.pem")) | java_store("truststore", "key-and-ca.jks") | {"ssl.client.auth": "required"}
    )
    peer, _ = handshake(ours, theirs)
    peer.do_handshake()
    assert common_name(peer.getpeercert(binary_form=True)) == "localhost"


def test_trust_needs_no_writable_folder(monkeypatch, tmp_path):
    def fail():
        raise FileNotFoundError

    case = cases()["client: intermediate only"]
    monkeypatch.setattr(tempfile, "gettempdir", fail)
    assert handshake(context_for(case.settings, is_server=False), peer_context(case, tmp_path))[1] is None


@pytest.mark.parametrize(
    ("title", "warning"),
    [
        ("root", None),
        ("key-and-ca.p12 trusts the CA", None),
        ("key store: RSA-1024", "CN=localhost has a weak RSA key (1024 bits)"),
        ("key store: SHA-1", "CN=localhost is signed with SHA-1"),
        ("key store: RSASSA-PSS key", "CN=localhost has an RSASSA-PSS key"),
        ("key store: needless key password", "ssl.key.password does not open the key"),
        ("peer signed with SHA-1", "Accepted a client with a weak certificate"),
        ("anchor with RSA-1024", "CN=root has a weak RSA key"),
        ("key.p12 does not trust the CA", "are trusted, not CN=Store CA"),
        ("openssl-ca.p12 trusts nothing", "not marked as trusted. Every client certificate will be rejected"),
        ("java8-empty-password.p12 trusts nothing", "no password is set"),
    ],
)
def test_a_warning_is_logged_once(title, warning, tmp_path, caplog):
    case = cases()[f"listener: {title}"]
    ours = context_for(case.settings)
    for _ in range(2):
        handshake(ours, peer_context(case, tmp_path))
    assert [warning in message for message in caplog.messages] == ([True] if warning else [])


def test_own_weak_certificate_is_rejected_with_the_cause():
    root = issue("root", None, CA, key=rsa_key(2048))
    with pytest.raises(ConfigError, match="CN=localhost is signed with MD5"):
        context_for(pem_key(issue("localhost", root, digest="md5").identity))
    with pytest.raises(ConfigError, match=r"CN=localhost has a weak RSA key \(768 bits\)"):
        context_for(pem_key(issue("localhost", root, key=rsa_key(768)).identity))


@pytest.mark.parametrize(
    ("content", "cause"),
    [
        (b"\xce\xce\xce\xce\0\0\0\2", "JCEKS is not supported"),
        (ssl.PEM_cert_to_DER_cert(stored("ca.pem")), "is a DER certificate"),
        (stored("ca.pem").encode(), "set the type to PEM"),
        ((STORES / "key.p12").read_bytes()[:500], "the file is damaged"),
        (b"", "neither PKCS12 nor JKS"),
    ],
    ids=["JCEKS", "DER", "PEM", "truncated", "empty"],
)
def test_invalid_store_file_is_rejected_with_the_cause(content, cause, tmp_path):
    (tmp_path / "store").write_bytes(content)
    with pytest.raises(ConfigError, match=cause):
        trusting_context(str(tmp_path / "store"), "PKCS12", "secret")


def test_no_damaged_byte_causes_a_crash(tmp_path):
    """Without a password, no integrity check protects the parsers."""
    content, rejected = (STORES / "clear-certificates.p12").read_bytes(), 0
    for position in range(len(content)):
        (tmp_path / "store").write_bytes(
            content[:position] + bytes([content[position] ^ 0x82]) + content[position + 1 :]
        )
        try:
            context_for(java_store("truststore", str(tmp_path / "store"), None), is_server=False)
        except ConfigError:
            rejected += 1
    assert rejected


def test_a_store_with_indefinite_lengths_is_read():
    """Bouncy Castle and NSS write PKCS12 files with indefinite BER lengths."""

    def indefinite(tag, *parts):
        return bytes((tag, 0x80)) + b"".join(parts) + b"\0\0"

    content = (STORES / "key.p12").read_bytes()
    version, safe, mac = der.sequence(content)
    kind, wrapped = safe.children()
    octets = wrapped.only_child().content
    pieces = indefinite(0x24, *(der.encode(der.OCTET_STRING, piece) for piece in (octets[:100], octets[100:])))
    ber = indefinite(0x30, version.encoded, indefinite(0x30, kind.encoded, indefinite(0xA0, pieces)), mac.encoded)
    assert read_pkcs12(ber, "secret") == read_pkcs12(content, "secret")
