"""The OAUTHBEARER exchange, with unsecured (unsigned) tokens."""

import pytest

from pykbroker.broker.config.broker_config import BrokerConfig
from pykbroker.broker.config.errors import ConfigError
from pykbroker.broker.config.listener_config import ListenerConfig
from pykbroker.broker.metadata.image import MetadataImage
from pykbroker.broker.security.sasl.client import log_in
from pykbroker.broker.security.sasl.conversation import Identity, Refused
from pykbroker.broker.security.sasl.jaas import LoginModule
from pykbroker.broker.security.sasl.listener import SaslSettings
from pykbroker.broker.security.sasl.oauthbearer import unsecured_token
from pykbroker.clock import ManualClock
from pykbroker.errors import AuthenticationFailed
from tests.support.oauth_tokens import first_message, unsecured

NOW = 1_700_000_000
MODULE = "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required"
INVALID = '{"status":"invalid_token"}'
SCOPED = 'unsecuredValidatorRequiredScope="read write"'


def server(options="", **settings):
    config = BrokerConfig(
        {"sasl.enabled.mechanisms": "OAUTHBEARER", "oauthbearer.sasl.jaas.config": f"{MODULE} {options};", **settings}
    )
    listener = SaslSettings(ListenerConfig(config, "SASL"), MetadataImage.empty, ManualClock(wall_ms=NOW * 1000))
    return listener.start_conversation("OAUTHBEARER")


def send(conversation, token, *authorization_id):
    return conversation.respond(first_message(token, *authorization_id).encode()).decode()


@pytest.mark.parametrize(
    ("options", "claims"),
    [
        ("", {}),
        ("", {"iat": NOW}),
        ("", {"iat": NOW + 0.0019}),
        ('unsecuredValidatorPrincipalClaimName="name"', {"name": "alice", "sub": None}),
        ("unsecuredValidatorAllowableClockSkewMs=9000", {"exp": NOW + 3600, "iat": NOW + 8}),
        (SCOPED, {"scope": ["read", "write", "fly"]}),
        ('unsecuredValidatorScopeClaimName="may" unsecuredValidatorRequiredScope="read"', {"may": "read"}),
    ],
)
def test_valid_token_is_accepted(options, claims):
    conversation = server(options)
    assert send(conversation, unsecured(now=NOW, **claims)) == ""
    assert conversation.identity == Identity("User:alice", (NOW + 3600) * 1000)


@pytest.mark.parametrize(
    "token",
    [
        unsecured(now=NOW, exp=NOW),
        unsecured(now=NOW, exp=None),
        unsecured(now=NOW, exp="soon"),
        unsecured(now=NOW, iat=NOW + 1),
        unsecured(now=NOW, sub=None),
        unsecured(now=NOW, sub=" "),
        unsecured(now=NOW, sub=7),
        unsecured(now=NOW, scope=7),
        unsecured(now=NOW, algorithm="HS256"),
        unsecured(now=NOW, signature="abcd"),
        "a.b",
        "a.a.",
        "W10.W10.",
    ],
)
def test_invalid_token_gets_an_error_challenge_and_is_then_rejected(token):
    conversation = server()
    assert send(conversation, token) == INVALID
    with pytest.raises(Refused) as refused:
        conversation.respond(b"\x01")
    assert refused.value.client_message == INVALID
    assert token not in str(refused.value)


def test_missing_scope_is_reported_as_insufficient_scope():
    expected = send(server(SCOPED), unsecured(now=NOW, scope=["read"]))
    assert expected == '{"status":"insufficient_scope", "scope":"[read, write]"}'


def test_valid_token_is_accepted_after_an_invalid_one():
    conversation = server()
    send(conversation, unsecured(now=NOW, exp=1))
    assert send(conversation, unsecured(now=NOW)) == ""
    assert conversation.identity is not None


def test_authorization_id_must_match_the_principal():
    with pytest.raises(Refused, match=r"authorization id \(bob\) that is different from the token's principal name"):
        send(server(), unsecured(now=NOW), "bob")


@pytest.mark.parametrize(
    "message", [b"", b"\x01", b"hello", b"n,,\x01auth=Basic abc\x01\x01", b"n,,\x01a=b\x01\x01", b"\xff"]
)
def test_malformed_first_message_is_rejected(message):
    with pytest.raises(Refused, match="Invalid OAUTHBEARER client first message") as refused:
        server().respond(message)
    assert refused.value.client_message is None


def test_node_authenticates_with_its_own_unsecured_token():
    options = {
        "unsecuredLoginStringClaim_sub": "alice",
        "unsecuredLoginListClaim_scope": "|read|write",
        "unsecuredLoginNumberClaim_level": "7",
        "unsecuredLoginLifetimeSeconds": "60",
    }
    conversation = server(SCOPED)
    assert send(conversation, unsecured_token(options, NOW)) == ""
    assert conversation.identity == Identity("User:alice", (NOW + 60) * 1000)


def test_node_login_requires_a_subject_claim():
    with pytest.raises(AuthenticationFailed, match='unsecuredLoginStringClaim_sub="NAME" is missing'):
        next(log_in("OAUTHBEARER", LoginModule("", {})))


@pytest.mark.parametrize(
    ("options", "settings", "expected"),
    [
        ("unsecuredValidatorAllowableClockSkewMs=-1", {}, "must be a number of milliseconds"),
        ("", {"oauthbearer.sasl.server.callback.handler.class": "com.example.Handler"}, "cannot load Java classes"),
    ],
)
def test_unsupported_settings_are_rejected(options, settings, expected):
    with pytest.raises(ConfigError, match=expected):
        server(options, **settings)
