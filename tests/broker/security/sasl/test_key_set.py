"""How the keys of an identity provider are fetched, and which of them are used."""

import json

import pytest

from pykbroker.broker.config.errors import ConfigError
from pykbroker.broker.security.sasl import key_set as key_set_module
from pykbroker.broker.security.sasl.key_set import ALLOWED, HttpKeySet
from pykbroker.broker.security.sasl.web_keys import MAX_KEY_SET_BYTES, parse_keys
from tests.support.oauth_provider import STORE_PASSWORD, serving, trust_store
from tests.support.oauth_tokens import key_set

RSA, EC, SHORT = json.loads(key_set("one", "ec", "short"))["keys"]
HMAC = {"kty": "oct", "k": "A" * 43}


def parse(*entries):
    return parse_keys(json.dumps({"keys": entries}).encode())


@pytest.mark.parametrize(
    ("entry", "cause"),
    [
        (SHORT, "key 'short' has 1024 bits, and needs at least 2048"),
        ({**HMAC, "k": "AAAA"}, "key 1 has 24 bits"),
        ({**RSA, "use": "enc"}, "not for verifying"),
        ({**RSA, "key_ops": ["encrypt"]}, "not for verifying"),
        ({**RSA, "alg": "RSA-OAEP-256"}, "not for verifying"),
        ({**EC, "alg": "ECDH-ES"}, "not for verifying"),
        ({**RSA, "key_ops": "verify"}, "key_ops that is not a list"),
        (5, "not a JSON object"),
    ],
)
def test_unusable_key_is_skipped(entry, cause):
    with pytest.raises(ValueError, match=cause):
        parse(entry)
    assert [key.id for key in parse(entry, EC)] == ["ec"]


def test_key_type_determines_the_algorithms():
    rsa, ec, hmac = parse({**RSA, "alg": "HS256", "use": None, "d": 5}, EC, HMAC)
    assert ({name[:2] for name in rsa.algorithms}, ec.algorithms, hmac.algorithms) == (
        {"RS", "PS"},
        ("ES256",),
        ("HS256",),
    )


@pytest.mark.parametrize("entry", [RSA, EC, HMAC, {"kty": "OKP", "crv": "Ed25519", "x": "A" * 43}])
def test_malformed_key_does_not_affect_other_keys(entry):
    for field in {*entry, "alg", "d", "key_ops", "kid"}:
        for value in (None, 5, True, "", "A", "AA", "é", "\ud800", "_" * 3000, [], [[]], {}, {"a": 1}):
            assert parse({**entry, field: value}, EC)[-1].id == "ec"


@pytest.mark.parametrize(
    "content", [b"", b"\xff", b"[]", b"[" * 100_000, b"1" * 9000, b'{"keys":{}}'], ids=lambda content: repr(content[:9])
)
def test_malformed_key_set_is_rejected(content):
    with pytest.raises(ValueError, match=r"^it "):
        parse_keys(content)


def test_oversized_key_set_is_rejected():
    with pytest.raises(ValueError, match="larger than"):
        parse_keys(key_set("ec").encode() + b" " * MAX_KEY_SET_BYTES)


@pytest.fixture
def fetch(monkeypatch):
    monkeypatch.setattr(key_set_module, "_STARTUP_TIMEOUT", 60)

    def key_ids(url, java_options="", jaas_options=None):
        monkeypatch.setenv("JAVA_TOOL_OPTIONS", f"-D{ALLOWED}={url} {java_options}")
        return [key.id for key in HttpKeySet(url, 3600, 3600, 3600, jaas_options).find(None)]

    return key_ids


@pytest.mark.slow
def test_provider_certificate_is_checked_against_the_trust_store(fetch, tmp_path):
    store = trust_store(tmp_path)
    jaas = {"ssl.truststore.location": store, "ssl.truststore.password": STORE_PASSWORD}
    java = f'-Djavax.net.ssl.trustStore="{store}" -Djavax.net.ssl.trustStorePassword='
    with serving(tmp_path) as provider:
        assert fetch(provider.url, java + STORE_PASSWORD) == ["one"]
        assert fetch(provider.url, java + "wrong", jaas) == ["one"]
        with pytest.raises(ConfigError, match=r"-Djavax\.net\.ssl\.trustStore=.*password"):
            fetch(provider.url, java + "wrong")
        with pytest.raises(ConfigError, match=r"its certificate is rejected: .*ssl\.truststore\.location"):
            fetch(provider.url)
        with pytest.raises(ConfigError, match="its certificate is rejected"):
            fetch(provider.url.replace("localhost", "127.0.0.1"), "", jaas)


@pytest.mark.slow
def test_redirect_from_https_to_http_is_rejected(fetch, tmp_path):
    jaas = {"ssl.truststore.location": trust_store(tmp_path), "ssl.truststore.password": STORE_PASSWORD}
    with serving(tmp_path) as provider, serving() as unencrypted:
        provider.redirect = "/moved"
        assert fetch(provider.url, "", jaas) == ["one"]
        provider.redirect = unencrypted.url
        with pytest.raises(ConfigError, match="it redirects from https to http"):
            fetch(provider.url, "", jaas)


@pytest.mark.slow
def test_system_properties_choose_a_proxy_before_the_variables_do(fetch, monkeypatch):
    with serving() as provider, serving() as proxy, serving() as other:
        monkeypatch.setenv("http_proxy", other.url)
        monkeypatch.setenv("no_proxy", "")
        java = f"-Dhttp.proxyHost=127.0.0.1 -Dhttp.proxyPort={proxy.server_port}"
        fetch(provider.url, java)
        fetch(provider.url, f"{java} -Dhttp.nonProxyHosts=")
        assert (provider.paths, proxy.paths, other.paths) == (["/keys"], [provider.url], [])


@pytest.mark.slow
def test_the_proxy_of_a_variable_is_used_unless_it_is_excluded_or_fails(fetch, monkeypatch):
    with serving() as provider, serving() as proxy:
        monkeypatch.setenv("http_proxy", proxy.url)
        monkeypatch.setenv("no_proxy", "")
        fetch(provider.url)
        assert (provider.paths, proxy.paths) == ([], [provider.url])
        proxy.keys = "Access denied"
        assert fetch(provider.url) == ["one"]
        monkeypatch.setenv("no_proxy", "127.0.0.1")
        fetch(provider.url)
        assert (provider.paths, proxy.paths) == (["/keys"] * 2, [provider.url] * 2)


def test_credentials_in_the_url_are_neither_used_nor_shown(fetch):
    with serving() as provider:
        url = provider.url.replace("://", "://me:swordfish@")
        assert fetch(url) == ["one"]
        provider.keys = ""
        with pytest.raises(ConfigError, match="Service Unavailable") as caught:
            fetch(url)
    assert "swordfish" not in caught.value.args[0]


def test_warning_about_an_unchanged_key_is_logged_once(monkeypatch, caplog):
    monkeypatch.setattr(key_set_module, "_STARTUP_TIMEOUT", 60)
    with serving() as provider:
        provider.keys = key_set("one", "short")
        monkeypatch.setenv("KAFKA_OPTS", f"-D{ALLOWED}={provider.url}")
        HttpKeySet(provider.url, 3600, 1, 1).refresh()
    assert caplog.text.count("has 1024 bits") == 1
