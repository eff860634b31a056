"""A broker's login reaches a controller that needs one, and the relay completes it for a controller that does not."""

import socket
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack

import pytest

from pykbroker.broker.config.parse import given
from pykbroker.image.zookeeper import login
from pykbroker.image.zookeeper.link import BROKER_LOGIN, Link
from pykbroker.protocol.apis import ApiKey
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.headers import decode_response_header, encode_request_header
from pykbroker.protocol.messages.sasl_authenticate import SaslAuthenticateRequest, SaslAuthenticateResponse
from pykbroker.protocol.messages.sasl_handshake import SaslHandshakeRequest, SaslHandshakeResponse
from tests.support.waiting import TIMEOUT_SECONDS

Relayed = tuple[Link, Link]


def request(key: int, version: int, correlation_id: int, body: bytes | bytearray) -> bytes:
    header = bytearray()
    encode_request_header(header, key, version, correlation_id, "broker")
    return bytes(header + body)


HANDSHAKE = request(ApiKey.SASL_HANDSHAKE, 1, 1, SaslHandshakeRequest("PLAIN").encode(1))
AUTHENTICATE = request(ApiKey.SASL_AUTHENTICATE, 2, 2, SaslAuthenticateRequest(b"\0user\0password").encode(2))
VERSIONS = request(ApiKey.API_VERSIONS, 0, 3, b"")


def pass_frame(sender: Link, frame: bytes, receiver: Link) -> bytes:
    sender.socket.sendall(len(frame).to_bytes(4) + frame)
    return receiver.read(int.from_bytes(receiver.read(4)))


@pytest.fixture
def relayed() -> Iterator[Relayed]:
    """Yields the broker's end and the controller's end."""
    with ExitStack() as stack, ThreadPoolExecutor() as threads, socket.create_server(("127.0.0.1", 0)) as server:
        ends = [Link(socket.create_connection(server.getsockname(), TIMEOUT_SECONDS)) for _ in range(2)]
        inner = [stack.enter_context(Link(server.accept()[0])) for _ in ends]
        threads.submit(login.relay, *inner)
        with ends[0], ends[1]:
            yield ends[0], ends[1]


def test_a_controller_with_a_login_checks_the_password_itself(relayed: Relayed) -> None:
    broker, controller = relayed
    response = (1).to_bytes(4) + SaslHandshakeResponse(mechanisms=["PLAIN"]).encode(1)
    assert pass_frame(broker, HANDSHAKE, controller) == HANDSHAKE
    assert pass_frame(controller, response, broker) == response
    assert pass_frame(broker, AUTHENTICATE, controller) == AUTHENTICATE


def test_the_relay_completes_a_login_that_the_controller_does_not_need(relayed: Relayed) -> None:
    broker, controller = relayed
    rejection = (1).to_bytes(4) + SaslHandshakeResponse(ErrorCode.ILLEGAL_SASL_STATE).encode(1)
    pass_frame(broker, HANDSHAKE, controller)
    assert SaslHandshakeResponse.decode(pass_frame(controller, rejection, broker), 1, 4)[0].error_code == 0
    response = pass_frame(broker, AUTHENTICATE, broker)
    correlation_id, position = decode_response_header(response, ApiKey.SASL_AUTHENTICATE, 2)
    assert (correlation_id, SaslAuthenticateResponse.decode(response, 2, position)[0].error_code) == (2, 0)
    assert pass_frame(broker, VERSIONS, controller) == VERSIONS


def test_the_relay_does_not_log_in_for_an_anonymous_client(relayed: Relayed) -> None:
    broker, controller = relayed
    assert pass_frame(broker, VERSIONS, controller) == VERSIONS


def test_the_login_does_not_bring_bitnamis_unused_variables_into_effect() -> None:
    environ = {
        "KAFKA_CLIENT_USERS": "without-password",
        "KAFKA_LISTENERS": "PLAINTEXT://:9092",
        "KAFKA_CONTROLLER_LISTENER_NAMES": "ZOOKEEPER_CONTROLLER",
        "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP": "PLAINTEXT:PLAINTEXT,ZOOKEEPER_CONTROLLER:SASL_PLAINTEXT",
        "KAFKA_LISTENER_NAME_ZOOKEEPER__CONTROLLER_PLAIN_SASL_JAAS_CONFIG": BROKER_LOGIN,
    }
    assert "sasl.enabled.mechanisms" not in given(None, environ, [])
