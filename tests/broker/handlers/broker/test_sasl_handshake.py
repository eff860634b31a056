"""An unexpected SaslHandshake gets Kafka's error. On a listener without SASL, the log names the setting to fix."""

import pytest

from pykbroker.broker.handlers.broker.sasl_handshake import handle
from pykbroker.broker.request import RequestContext
from pykbroker.errors import KafkaError
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.sasl_handshake import SaslHandshakeRequest


@pytest.mark.parametrize(
    ("security_protocol", "logged"),
    [
        (
            "SSL",
            [
                "Rejected SASL authentication of a connection from h1:7 on OUTSIDE: this listener has no SASL: "
                "set the client's security.protocol to SSL"
            ],
        ),
        ("SASL_SSL", []),  # the client is already authenticated and reauthenticates too early
    ],
)
def test_an_unexpected_handshake_returns_illegal_sasl_state(
    security_protocol: str, logged: list[str], caplog: pytest.LogCaptureFixture
) -> None:
    ctx = RequestContext(
        17, 1, listener_name="OUTSIDE", security_protocol=security_protocol, client_host="h1", client_port=7
    )
    with pytest.raises(KafkaError) as refused:
        handle(None, ctx, SaslHandshakeRequest("PLAIN"))
    assert refused.value.code == ErrorCode.ILLEGAL_SASL_STATE
    assert caplog.messages == logged
