"""SASL authentication at the frame level: the client's responses, and when its connection is closed."""

from types import SimpleNamespace

import pytest

from pykbroker.broker.config.broker_config import BrokerConfig
from pykbroker.broker.dispatch.dispatcher import Dispatcher
from pykbroker.broker.dispatch.sasl_session import SaslSession
from pykbroker.broker.metadata.image import MetadataImage
from pykbroker.broker.request import ANONYMOUS
from pykbroker.broker.security.sasl.conversation import Identity
from pykbroker.broker.security.sasl.plain import PlainServer
from pykbroker.errors import AuthenticationFailed
from pykbroker.protocol.apis import ApiKey
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.headers import decode_response_header, encode_request_header
from pykbroker.protocol.message_classes import response_class
from pykbroker.protocol.messages.api_versions import ApiVersionsRequest
from pykbroker.protocol.messages.heartbeat import HeartbeatRequest
from pykbroker.protocol.messages.sasl_authenticate import SaslAuthenticateRequest
from pykbroker.protocol.messages.sasl_handshake import SaslHandshakeRequest

ALICE, BOB = b"\0alice\0a", b"\0bob\0b"


class FakeClock:
    now = 100.0

    advancement = None

    def monotonic(self):
        return self.now

    def wall_ms(self):
        return int(self.now * 1000)


class ExpiringServer(PlainServer):
    """A PLAIN server whose identity expires, like a token."""

    def respond(self, message):
        answer = super().respond(message)
        self.identity = Identity(self.identity.principal, expires=105_000)
        return answer


class FakeListener:
    name = "SECURE"
    mechanisms = ("PLAIN", "LASTING")
    failure_delay = 0.1
    max_receive_size = 1000
    longest = 0

    def start_conversation(self, mechanism):
        return (ExpiringServer if mechanism == "LASTING" else PlainServer)({"alice": "a", "bob": "b"})

    def max_session_ms(self, mechanism):
        return self.longest


class Client:
    def __init__(self):
        self.clock = FakeClock()
        link = SimpleNamespace(kraft_version=0, controller_versions=None)
        broker = SimpleNamespace(
            clock=self.clock, config=BrokerConfig({}), image=MetadataImage.empty(), controller=link, cluster_id="c"
        )
        self.listener = FakeListener()
        self.session = SaslSession(
            Dispatcher(broker), self.listener, "SASL_PLAINTEXT", ("127.0.0.1", 5), ("127.0.0.1", 9092)
        )

    def send(self, key, request, version):
        frame = bytearray()
        encode_request_header(frame, key, version, 7, "test")
        frame += request.encode(version)
        return read(key, version, self.session.begin(memoryview(bytes(frame)), self.clock.now))

    def authenticate(self, mechanism="PLAIN", credentials=ALICE):
        assert self.send(ApiKey.SASL_HANDSHAKE, SaslHandshakeRequest(mechanism), 1).error_code == 0
        return self.send(ApiKey.SASL_AUTHENTICATE, SaslAuthenticateRequest(credentials), 2)

    def refused(self, key, request, version):
        with pytest.raises(AuthenticationFailed) as refused:
            self.send(key, request, version)
        answer = refused.value.answer
        return str(refused.value), None if answer is None else read(key, version, answer)


def read(key, version, answer):
    position = decode_response_header(memoryview(answer)[4:], key, version)[1]
    return response_class(key).decode(bytes(answer[4:]), version, position)[0]


HANDSHAKE = SaslHandshakeRequest("PLAIN")


def test_authentication_sets_the_principal():
    client = Client()
    assert client.session.principal == ANONYMOUS
    response = client.authenticate()
    assert (response.error_code, response.session_lifetime_ms) == (0, 0)
    assert client.session.principal == "User:alice"


def test_handshake_v0_authenticates_with_raw_tokens():
    client = Client()
    client.send(ApiKey.SASL_HANDSHAKE, HANDSHAKE, 0)
    assert client.session.begin(memoryview(ALICE), 0.0) == b"\0\0\0\0"
    assert client.session.principal == "User:alice"


def test_a_failed_raw_token_authentication_is_delayed_too():
    """Old clients get no response, so closing the connection is delayed as a response would be."""
    client = Client()
    client.send(ApiKey.SASL_HANDSHAKE, HANDSHAKE, 0)
    with pytest.raises(AuthenticationFailed) as refused:
        client.session.begin(memoryview(b"\0alice\0guessed"), 0.0)
    assert (refused.value.answer, refused.value.delay) == (None, FakeListener.failure_delay)
    assert not client.session.may_stay


def test_only_an_authenticated_connection_may_stay_open():
    client = Client()
    assert not client.session.may_stay
    client.authenticate()
    assert client.session.may_stay


def test_a_request_before_authentication_closes_the_connection():
    client = Client()
    reason, answer = client.refused(ApiKey.HEARTBEAT, HeartbeatRequest(), 4)
    assert answer is None
    assert reason == (
        "the client sent Heartbeat before authenticating: listener SECURE takes PLAIN, LASTING, so its "
        "security.protocol must be SASL_PLAINTEXT"
    )


def test_an_unknown_mechanism_is_rejected():
    reason, answer = Client().refused(ApiKey.SASL_HANDSHAKE, SaslHandshakeRequest("plain"), 1)
    assert reason == "it requested plain, but listener SECURE supports only PLAIN, LASTING"
    assert (answer.error_code, answer.mechanisms) == (ErrorCode.UNSUPPORTED_SASL_MECHANISM, ["PLAIN", "LASTING"])


def test_a_wrong_password_is_rejected():
    client = Client()
    client.send(ApiKey.SASL_HANDSHAKE, HANDSHAKE, 1)
    _, answer = client.refused(ApiKey.SASL_AUTHENTICATE, SaslAuthenticateRequest(b"\0alice\0x"), 2)
    assert answer.error_code == ErrorCode.SASL_AUTHENTICATION_FAILED
    assert answer.error_message == "Authentication failed: Invalid username or password"


def test_another_request_during_authentication_is_rejected():
    client = Client()
    client.send(ApiKey.SASL_HANDSHAKE, HANDSHAKE, 1)
    _, answer = client.refused(ApiKey.HEARTBEAT, HeartbeatRequest(), 4)
    assert answer.error_code == ErrorCode.ILLEGAL_SASL_STATE


def test_api_versions_may_succeed_only_once_before_authentication():
    client = Client()
    request = ApiVersionsRequest(client_software_name="bad name!", client_software_version="1")
    assert client.send(ApiKey.API_VERSIONS, request, 3).error_code == ErrorCode.INVALID_REQUEST
    request.client_software_name = "test"
    assert client.send(ApiKey.API_VERSIONS, request, 3).error_code == 0
    assert client.refused(ApiKey.API_VERSIONS, request, 3)[1] is None


def test_a_large_frame_before_authentication_is_rejected():
    client = Client()
    with pytest.raises(AuthenticationFailed, match=r"1001 bytes, more than sasl\.server\.max\.receive\.size=1000"):
        client.session.begin(memoryview(bytes(1001)), 0.0)


def test_a_large_frame_is_rejected_before_it_is_received():
    """CVE-2022-34917: an unauthenticated client must not make the broker allocate the size that it announces."""
    client = Client()
    start = bytearray()
    encode_request_header(start, ApiKey.SASL_AUTHENTICATE, 2, 7, "test")
    with pytest.raises(AuthenticationFailed, match="authentication request has 104857600 bytes"):
        client.session.admit(memoryview(start), 100 << 20)
    client.authenticate()
    client.session.admit(memoryview(b"\0\0\0\x0d"), 100 << 20)  # Produce


def test_sasl_authenticate_after_authentication_is_rejected():
    client = Client()
    client.authenticate()
    response = client.send(ApiKey.SASL_AUTHENTICATE, SaslAuthenticateRequest(ALICE), 2)
    assert response.error_code == ErrorCode.ILLEGAL_SASL_STATE
    assert response.error_message == "SaslAuthenticate request received after successful authentication"


@pytest.mark.parametrize(("longest", "lifetime"), [(0, 5000), (2000, 2000), (9000, 5000)])
def test_a_session_expires_with_its_token_or_at_the_configured_limit(longest, lifetime):
    client = Client()
    client.listener.longest = longest
    assert client.authenticate("LASTING").session_lifetime_ms == lifetime
    client.clock.now += lifetime / 1000
    assert client.refused(ApiKey.HEARTBEAT, HeartbeatRequest(), 4) == (
        "the client's SASL session has expired, and it has not re-authenticated",
        None,
    )


def test_a_client_may_reauthenticate_after_its_session_expired():
    client = Client()
    client.listener.longest = 2000
    client.authenticate()
    client.clock.now += 60
    assert client.authenticate().session_lifetime_ms == 2000


def test_reauthentication_cannot_change_the_principal():
    client = Client()
    client.listener.longest = 9000
    client.authenticate()
    client.clock.now += 5
    client.send(ApiKey.SASL_HANDSHAKE, HANDSHAKE, 1)
    _, answer = client.refused(ApiKey.SASL_AUTHENTICATE, SaslAuthenticateRequest(BOB), 2)
    assert answer.error_message == ("Cannot change principals during re-authentication from User.alice: User.bob")


def test_a_large_frame_during_reauthentication_is_rejected():
    client = Client()
    client.listener.longest = 9000
    client.authenticate()
    client.clock.now += 5
    client.send(ApiKey.SASL_HANDSHAKE, HANDSHAKE, 1)
    with pytest.raises(AuthenticationFailed, match=r"more than sasl\.server\.max\.receive\.size=1000"):
        client.session.admit(memoryview(b"\0\x24\0\2"), 1001)


def test_reauthentication_with_another_mechanism_fails_after_the_handshake():
    client = Client()
    client.listener.longest = 9000
    client.authenticate()
    client.clock.now += 5
    assert client.send(ApiKey.SASL_HANDSHAKE, SaslHandshakeRequest("LASTING"), 1).error_code == 0
    assert client.refused(ApiKey.SASL_AUTHENTICATE, SaslAuthenticateRequest(ALICE), 2) == (
        "the client re-authenticates with LASTING instead of PLAIN",
        None,
    )


def test_another_request_during_reauthentication_is_rejected():
    client = Client()
    client.listener.longest = 9000
    client.authenticate()
    client.send(ApiKey.SASL_HANDSHAKE, HANDSHAKE, 1)
    _, answer = client.refused(ApiKey.HEARTBEAT, HeartbeatRequest(), 4)
    assert answer.error_code == ErrorCode.ILLEGAL_SASL_STATE


def test_a_session_without_expiry_cannot_reauthenticate():
    client = Client()
    client.authenticate()
    client.clock.now += 5
    assert client.send(ApiKey.SASL_HANDSHAKE, HANDSHAKE, 1).error_code == ErrorCode.ILLEGAL_SASL_STATE


def test_a_second_reauthentication_within_a_second_is_rejected():
    client = Client()
    client.listener.longest = 9000
    client.authenticate()
    client.clock.now += 5
    client.authenticate()
    assert client.send(ApiKey.SASL_HANDSHAKE, HANDSHAKE, 1).error_code == ErrorCode.ILLEGAL_SASL_STATE
