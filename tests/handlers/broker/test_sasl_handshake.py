"""A client that wants to log in where nobody does hears Kafka's error; the log tells what it should be set to."""

import pytest

from pykbroker.errors import KafkaError
from pykbroker.handlers.broker.sasl_handshake import handle
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.sasl_handshake import SaslHandshakeRequest
from pykbroker.request import RequestContext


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
        ("SASL_SSL", []),  # it has logged in, and asks again too early
    ],
)
def test_a_login_where_there_is_none(
    security_protocol: str, logged: list[str], caplog: pytest.LogCaptureFixture
) -> None:
    ctx = RequestContext(
        17, 1, listener_name="OUTSIDE", security_protocol=security_protocol, client_host="h1", client_port=7
    )
    with pytest.raises(KafkaError) as refused:
        handle(None, ctx, SaslHandshakeRequest("PLAIN"))
    assert refused.value.code == ErrorCode.ILLEGAL_SASL_STATE
    assert caplog.messages == logged
