"""Validation of signed tokens, with the provider's keys from a file or from a local HTTP server."""

import json
import threading
from unittest.mock import Mock

import jwt
import pytest
from cryptography.hazmat.primitives.asymmetric.padding import PKCS1v15
from cryptography.hazmat.primitives.hashes import SHA256
from jwt.utils import base64url_encode

from pykbroker.broker.config.broker_config import BrokerConfig
from pykbroker.broker.config.errors import ConfigError
from pykbroker.broker.config.listener_config import ListenerConfig
from pykbroker.broker.metadata.image import MetadataImage
from pykbroker.broker.security.sasl import key_set as key_set_module
from pykbroker.broker.security.sasl.conversation import Identity
from pykbroker.broker.security.sasl.key_set import ALLOWED, HttpKeySet
from pykbroker.broker.security.sasl.listener import SaslSettings
from pykbroker.broker.security.sasl.oauthbearer import BadToken
from pykbroker.clock import ManualClock
from tests.support.oauth_provider import serving
from tests.support.oauth_tokens import AUDIENCE, ISSUER, first_message, key, key_set, signed, unsecured

NOW = 1_700_000_000
INVALID = b'{"status":"invalid_token"}'


@pytest.fixture
def keys(tmp_path, monkeypatch):
    path = tmp_path / "jwks.json"
    path.write_text(key_set("one", "ec"))
    monkeypatch.setenv("KAFKA_OPTS", f"-Xmx1g -D{ALLOWED}=https://other.example,{path.as_uri()}")
    return path


def listener(url, **settings):
    usual = {
        "sasl.enabled.mechanisms": "OAUTHBEARER",
        "listener.name.sasl.oauthbearer.sasl.server.callback.handler.class": (
            "org.apache.kafka.common.security.oauthbearer.OAuthBearerValidatorCallbackHandler"
        ),
        "listener.name.sasl.oauthbearer.sasl.oauthbearer.expected.issuer": ISSUER,
        "sasl.oauthbearer.expected.audience": f"others,{AUDIENCE}",
        "sasl.oauthbearer.jwks.endpoint.url": url,
    }
    chosen = {name: value for name, value in {**usual, **settings}.items() if value is not None}
    config = ListenerConfig(BrokerConfig(chosen), "SASL")
    return SaslSettings(config, MetadataImage.empty, ManualClock(wall_ms=NOW * 1000))


def log_in(settings, token):
    """Returns the authenticated identity, or None if the token is rejected."""
    conversation = settings.start_conversation("OAUTHBEARER")
    assert conversation.respond(first_message(token).encode()) in (b"", INVALID)
    return conversation.identity


@pytest.mark.parametrize(
    "options",
    [
        {},
        {"name": "ec"},
        {"key_id": None},
        {"algorithm": "PS512"},
        {"aud": ["x", AUDIENCE]},
        {"exp": NOW - 29, "iat": NOW - 99},
        {"iat": NOW + 99},
        {"nbf": NOW + 30.0009},
        {"scope": ["read", "write"]},
    ],
)
def test_valid_token_is_accepted(keys, options):
    expires = options.get("exp", NOW + 3600) * 1000
    assert log_in(listener(keys.as_uri()), signed(now=NOW, **options)) == Identity("User:alice", expires)


@pytest.mark.parametrize(
    "token",
    [
        signed("two", now=NOW),
        signed("two", key_id="one", now=NOW),
        signed(now=NOW, exp=NOW - 30, iat=NOW - 99),
        signed(now=NOW, exp=NOW + 1, iat=NOW + 2),
        signed(now=NOW, nbf=NOW + 31),
        signed(now=NOW, exp=None),
        signed(now=NOW, iat=None),
        signed(now=NOW, sub=None),
        signed(now=NOW, sub=" "),
        signed(now=NOW, iss="https://evil.example"),
        signed(now=NOW, iss=None),
        signed(now=NOW, iss=ISSUER[:-1]),
        signed(now=NOW, aud="others-too"),
        signed(now=NOW, aud=None),
        signed(now=NOW, scope=["read", "read"]),
        signed(now=NOW)[:-8] + "AAAAAAAA",
        unsecured(now=NOW, iss=ISSUER, aud=AUDIENCE, iat=NOW),
        "a.b.c",
    ],
)
def test_invalid_token_is_rejected(keys, token):
    assert log_in(listener(keys.as_uri()), token) is None


@pytest.mark.parametrize(
    ("header", "is_accepted"),
    [
        ({"other": 1}, True),
        ({"crit": ["b64"], "b64": True}, True),
        ({"crit": ["other"], "other": 1}, False),
        ({"crit": ["b64", "other"], "b64": True, "other": 1}, False),
        *(({"crit": value}, False) for value in (["b64"], [], "b64", None)),
    ],
)
def test_an_unknown_critical_header_is_rejected(keys, header, is_accepted):
    # The token is signed here, because PyJWT would remove b64 from its header.
    encoded = base64url_encode(json.dumps({"alg": "RS256", "kid": "one", **header}).encode())
    content = encoded + b"." + signed(now=NOW).split(".")[1].encode()
    token = content + b"." + base64url_encode(key("one").sign(content, PKCS1v15(), SHA256()))
    assert (log_in(listener(keys.as_uri()), token.decode()) is not None) == is_accepted


@pytest.mark.parametrize("error", [TypeError, ValueError, DeprecationWarning])
def test_an_error_of_the_library_is_not_reported_as_a_wrong_key(keys, monkeypatch, error):
    monkeypatch.setattr(jwt, "decode", Mock(side_effect=error))
    with pytest.raises(error):
        log_in(listener(keys.as_uri()), signed(now=NOW))


def test_a_pyjwt_with_key_objects_gets_no_raw_key(keys, monkeypatch):
    token = signed(now=NOW)
    monkeypatch.setattr(jwt, "Key", Mock(), raising=False)
    monkeypatch.setattr(jwt, "decode", Mock(side_effect=jwt.InvalidSignatureError))
    log_in(listener(keys.as_uri()), token)
    assert jwt.decode.call_args.args == (token, jwt.Key.load.return_value)
    assert jwt.Key.load.call_args.args[1] == "RS256"


def test_subject_claim_and_clock_skew_are_configurable(keys):
    names = {"sasl.oauthbearer.sub.claim.name": "client", "sasl.oauthbearer.clock.skew.seconds": "0"}
    settings = listener(keys.as_uri(), **names)
    assert log_in(settings, signed(now=NOW, client="carol")).principal == "User:carol"
    assert log_in(settings, signed(now=NOW, client="carol", exp=NOW, iat=NOW - 9)) is None


def test_changed_key_file_is_reloaded(keys):
    settings = listener(keys.as_uri())
    keys.write_text(key_set("two"))
    assert log_in(settings, signed("two", now=NOW)) is not None
    assert log_in(settings, signed("one", now=NOW)) is None
    keys.write_text("{")
    assert log_in(settings, signed("two", now=NOW)) is not None


@pytest.mark.parametrize(
    ("settings", "expected"),
    [
        ({"sasl.oauthbearer.expected.audience": None}, r"sasl\.oauthbearer\.expected\.audience is missing"),
        (
            {"listener.name.sasl.oauthbearer.sasl.oauthbearer.expected.issuer": None},
            r"sasl\.oauthbearer\.expected\.issuer is missing",
        ),
        ({"sasl.oauthbearer.jwks.endpoint.url": None}, r"jwks\.endpoint\.url is missing"),
        ({"sasl.oauthbearer.jwks.endpoint.url": "ftp://x"}, "must begin with https://"),
        (
            {"sasl.oauthbearer.jwks.endpoint.url": "file:///etc/passwd"},
            f"is not allowed: .*-D{ALLOWED}=file:///etc/passwd",
        ),
    ],
)
def test_invalid_settings_are_rejected(keys, settings, expected):
    with pytest.raises(ConfigError, match=expected):
        listener(keys.as_uri(), **settings)


def test_audience_check_can_be_disabled(keys):
    anybody = {
        "sasl.oauthbearer.expected.audience": None,
        "sasl.oauthbearer.allow.unverified.audience": "true",
    }
    assert log_in(listener(keys.as_uri(), **anybody), signed(now=NOW, aud="whoever")) is not None


@pytest.fixture
def provider(monkeypatch):
    """Ends the threads that fetch keys before the server stops. Otherwise they would log during later tests."""
    keep_fresh, is_over, threads = key_set_module._keep_fresh, threading.Event(), []

    def until_the_test_ends(keys, wake, last_seen):
        threads.append((threading.current_thread(), wake))
        keep_fresh(lambda: None if is_over.is_set() else keys(), wake, last_seen)

    monkeypatch.setattr(key_set_module, "_keep_fresh", until_the_test_ends)
    monkeypatch.setattr(key_set_module, "_MIN_FETCH_INTERVAL", 0)
    with serving() as server:
        monkeypatch.setenv("KAFKA_OPTS", f"-D{ALLOWED}={server.url}")
        yield server
        is_over.set()
        for thread, wake in threads:
            wake.set()
            thread.join()


def test_keys_are_fetched_over_http(provider):
    assert log_in(listener(provider.url), signed(now=NOW)) is not None


@pytest.mark.slow
def test_unknown_key_id_triggers_a_refresh(provider):
    keys = HttpKeySet(provider.url, 3600, 0.1, 1)
    assert provider.asked.acquire(timeout=60)
    provider.keys = key_set("one", "two")
    assert not list(keys.find("two"))
    assert provider.asked.acquire(timeout=60)


def test_keys_are_kept_while_the_provider_is_unavailable(provider, caplog):
    keys = HttpKeySet(provider.url, 3600, 0.5, 1)
    provider.keys = ""
    assert [keys.refresh() for _ in range(3)] == [0.5, 1, 1]
    assert [key.id for key in keys.find(None)] == ["one"]
    assert caplog.text.count("keeping the old ones") == 1
    provider.keys = key_set("two")
    assert keys.refresh() == 3600
    assert [key.id for key in keys.find("two")] == ["two"]


@pytest.mark.parametrize(
    ("answer", "expected"),
    [("", "Service Unavailable"), ("<html>", "it is not JSON"), ("{}", "no list of keys"), ('{"keys": []}', "no key")],
)
def test_provider_without_keys_is_a_config_error(provider, answer, expected):
    provider.keys = answer
    with pytest.raises(ConfigError, match=f"jwks.endpoint.url={provider.url}: .*{expected}"):
        listener(provider.url)


def test_refused_connection_to_the_provider_is_a_config_error(provider):
    provider.shutdown()
    provider.server_close()
    with pytest.raises(ConfigError, match=f"{provider.url}: Connection refused"):
        listener(provider.url)


def test_unresponsive_provider_does_not_block_startup(provider, monkeypatch, caplog):
    """The provider's keys are used as soon as they arrive."""
    monkeypatch.setattr(key_set_module, "_STARTUP_TIMEOUT", 0.01)
    provider.may_answer.clear()
    settings = listener(provider.url)
    assert log_in(settings, signed(now=NOW)) is None
    assert [record.getMessage() for record in caplog.records] == [
        f"sasl.oauthbearer.jwks.endpoint.url={provider.url} does not respond: signed tokens are rejected until it does"
    ]
    keys = HttpKeySet(provider.url, 3600, 0.5, 1)
    with pytest.raises(BadToken, match=f"no keys of {provider.url} yet: it does not respond"):
        keys.find("one")
    provider.may_answer.set()
    assert keys.refresh() == 3600
    assert [key.id for key in keys.find(None)] == ["one"]
