"""Key stores and trust stores in every form that Kafka's settings allow."""

import base64
import re
from pathlib import Path

import pytest
from cryptography import x509
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.serialization import BestAvailableEncryption, Encoding, NoEncryption, PrivateFormat

from pykbroker.broker.config.broker_config import BrokerConfig
from pykbroker.broker.config.errors import ConfigError
from pykbroker.broker.config.listener_config import ListenerConfig
from pykbroker.broker.security.tls import stores
from pykbroker.broker.security.tls.context import server_context
from pykbroker.broker.security.tls.ssl_factory import SslFactory
from pykbroker.broker.security.tls.stores import keys, trusted_certificates
from tests.support.certificates import authority, server

# Created with keytool -genkeypair and -importcert. The file extension gives the -storetype.
DATA = Path(__file__).parent / "data"


def listener(**settings):
    texts = {name.replace("_", "."): value for name, value in settings.items()}
    return ListenerConfig(BrokerConfig(texts), "SECURE")


def subject(chain):
    return x509.load_pem_x509_certificate(chain).subject.rfc4514_string()


@pytest.mark.parametrize("joined", ["\n", "\\n", " ", "\r\n"])
def test_inline_pem_is_accepted_with_any_line_separator(joined):
    one = server()
    config = listener(
        ssl_keystore_type="PEM",
        ssl_keystore_key=one.key_pem.replace("\n", joined),
        ssl_keystore_certificate_chain=(one.pem + authority().pem).replace("\n", joined),
    )
    assert subject(keys(config)[0].chain) == "CN=localhost"
    assert keys(config)[0].chain.count(b"BEGIN") == 2
    server_context(config)


def test_encrypted_pem_key_needs_the_key_password(tmp_path):
    path = tmp_path / "broker.pem"
    locked = server().key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, BestAvailableEncryption(b"secret"))
    path.write_bytes(locked + server().pem.encode())
    settings = {"ssl_keystore_type": "PEM", "ssl_keystore_location": str(path)}
    server_context(listener(**settings, ssl_key_password="secret"))
    with pytest.raises(ConfigError, match="the key is encrypted"):
        keys(listener(**settings))
    with pytest.raises(ConfigError, match="does not open the key"):
        keys(listener(**settings, ssl_key_password="wrong"))


@pytest.mark.slow
@pytest.mark.parametrize("file", ["keystore.jks", "two-passwords.jks", "keystore.p12"])
@pytest.mark.parametrize("store_type", ["JKS", "PKCS12"])
def test_java_key_stores_load_with_either_configured_type(file, store_type):
    path = DATA / file
    settings = {"ssl_keystore_type": store_type, "ssl_keystore_location": str(path)}
    more = {"ssl_key_password": "other-secret"} if file == "two-passwords.jks" else {}
    config = listener(**settings, ssl_keystore_password="secret-1", **more)
    assert subject(keys(config)[0].chain) == "CN=localhost,O=Works"
    server_context(config)
    with pytest.raises(ConfigError, match=f"ssl.keystore.location={re.escape(str(path))}: .*password"):
        keys(listener(**settings, ssl_keystore_password="wrong!", **more))


@pytest.mark.parametrize("file", ["truststore.jks", "truststore.p12"])
def test_java_trust_stores_load(file):
    config = listener(ssl_truststore_location=str(DATA / file), ssl_truststore_password="secret-2")
    assert subject(trusted_certificates(config)) == "CN=localhost,O=Works"


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16"])
def test_pem_trust_stores_load(tmp_path, encoding):
    path = tmp_path / "ca.pem"
    path.write_text("# Ours\r\n" + authority().pem, encoding=encoding)
    assert trusted_certificates(listener(ssl_truststore_type="PEM", ssl_truststore_location=str(path)))
    assert trusted_certificates(listener(ssl_truststore_type="PEM", ssl_truststore_certificates=authority().pem))
    assert trusted_certificates(listener()) is None


@pytest.mark.parametrize(
    ("settings", "message"),
    [
        ({"ssl_keystore_location": "/none"}, "ssl.keystore.location=/none: cannot be read: No such file"),
        ({"ssl_keystore_password": "x"}, "ssl.keystore.password is set, but not ssl.keystore.location"),
        ({"ssl_keystore_key": "x"}, "need ssl.keystore.type=PEM"),
        ({"ssl_keystore_type": "PEM", "ssl_keystore_key": "x"}, "is set, but not ssl.keystore.certificate.chain"),
        ({}, "ssl.keystore.location: listener SECURE needs a key"),
    ],
)
def test_invalid_key_store_settings_are_reported(settings, message):
    with pytest.raises(ConfigError, match=message):
        server_context(listener(**settings))


def test_listener_prefixed_settings_take_precedence():
    config = BrokerConfig(
        {
            "ssl.keystore.type": "JKS",
            "listener.name.secure.ssl.keystore.type": "PEM",
            "listener.name.secure.ssl.keystore.key": server().key_pem,
            "listener.name.secure.ssl.keystore.certificate.chain": server().pem,
        }
    )
    assert keys(ListenerConfig(config, "SECURE"))
    assert keys(ListenerConfig(config, "OTHER")) == []


def test_key_that_does_not_match_the_certificate_is_rejected():
    config = listener(
        ssl_keystore_type="PEM", ssl_keystore_key=authority().key_pem, ssl_keystore_certificate_chain=server().pem
    )
    with pytest.raises(ConfigError, match="listener SECURE: its key and its certificate do not match"):
        server_context(config)


def test_cipher_suites_are_selected_by_their_java_names():
    one = server()
    settings = {"ssl_keystore_type": "PEM", "ssl_keystore_key": one.key_pem, "ssl_keystore_certificate_chain": one.pem}
    suites = "TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256,TLS_AES_256_GCM_SHA384"
    context = server_context(listener(**settings, ssl_cipher_suites=suites))
    names = [cipher["name"] for cipher in context.get_ciphers() if cipher["protocol"] == "TLSv1.2"]
    assert names == ["ECDHE-ECDSA-AES128-GCM-SHA256"]
    with pytest.raises(ConfigError, match="OpenSSL supports none of these"):
        server_context(listener(**settings, ssl_cipher_suites="TLS_NONE_WITH_NOTHING"))


def test_pem_store_rejects_even_an_empty_password(tmp_path):
    """Kafka does not start with such a password either."""
    path = tmp_path / "broker.pem"
    path.write_text(server().key_pem + server().pem)
    with pytest.raises(ConfigError, match=r"ssl\.keystore\.password: a PEM file has no password"):
        keys(listener(ssl_keystore_type="PEM", ssl_keystore_location=str(path), ssl_keystore_password=""))
    with pytest.raises(ConfigError, match=r"ssl\.truststore\.password: a PEM file has no password"):
        trusted_certificates(
            listener(ssl_truststore_type="PEM", ssl_truststore_location=str(path), ssl_truststore_password="")
        )


def test_unsupported_key_type_is_reported():
    key = ec.generate_private_key(ec.SECP256R1()).private_bytes(Encoding.DER, PrivateFormat.PKCS8, NoEncryption())
    curve = bytes.fromhex("2a8648ce3d0301")
    assert curve + b"\x07" in key
    text = base64.b64encode(key.replace(curve + b"\x07", curve + b"\x06")).decode()
    config = listener(
        ssl_keystore_type="PEM",
        ssl_keystore_key=f"-----BEGIN PRIVATE KEY-----\n{text}\n-----END PRIVATE KEY-----",
        ssl_keystore_certificate_chain=server().pem,
    )
    with pytest.raises(ConfigError, match=r"ssl\.keystore\.key: this kind of key cannot be used here"):
        keys(config)


def test_damaged_certificate_in_a_jks_store_is_reported(tmp_path):
    """Without a password, there is no integrity check to detect the damage first."""
    content = (DATA / "truststore.jks").read_bytes()
    path = tmp_path / "truststore.jks"
    path.write_bytes(content.replace(b"\x30\x82", b"\x31\x82", 1))
    with pytest.raises(ConfigError, match="a certificate in it is damaged"):
        trusted_certificates(listener(ssl_truststore_type="JKS", ssl_truststore_location=str(path)))


def test_invalid_path_is_a_config_error():
    """An admin client can change this setting at run time, so it must not crash the broker."""
    config = listener(ssl_keystore_location="a\0b", ssl_keystore_password="x")
    with pytest.raises(ConfigError, match=r"ssl\.keystore\.location=a\\x00b' is not a valid path"):
        SslFactory(config, "SSL")


@pytest.mark.parametrize(("locked_with", "is_warned"), [(rb"pa\ss", False), (rb"pa\\ss", True)])
def test_key_password_is_also_tried_with_doubled_backslashes(locked_with, is_warned, caplog):
    """Two backslashes in an environment variable reach the setting as one."""
    one = server()
    key = one.key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, BestAvailableEncryption(locked_with))
    settings = {"ssl_keystore_type": "PEM", "ssl_keystore_key": key.decode(), "ssl_keystore_certificate_chain": one.pem}
    assert subject(keys(listener(**settings, ssl_key_password=r"pa\ss"))[0].chain) == "CN=localhost"
    assert ("backslash" in caplog.text) == is_warned
    with pytest.raises(ConfigError, match="does not open the key"):
        keys(listener(**settings, ssl_key_password=r"wr\ong"))


def test_listeners_that_share_a_key_validate_it_once():
    own = server()
    stores._load_pem.cache_clear()
    for _ in range(3):
        keys(listener(ssl_keystore_type="PEM", ssl_keystore_key=own.key_pem, ssl_keystore_certificate_chain=own.pem))
    assert stores._load_pem.cache_info()[:2] == (2, 1)  # hits and misses
