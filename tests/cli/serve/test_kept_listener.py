"""--port and --host keep the first listener with TLS or SASL."""

import pytest

from pykbroker.broker.config.listeners import inter_broker_listener, listeners
from pykbroker.cli.serve.config import load_config
from tests.cli.serve.test_serve import options

MAP = {"KAFKA_LISTENER_SECURITY_PROTOCOL_MAP": "IN:PLAINTEXT,OUT:SASL_SSL,CONTROLLER:SSL,PLAINTEXT:PLAINTEXT"}
TLS = {"KAFKA_LISTENERS": "SSL://:25093", "KAFKA_SECURITY_INTER_BROKER_PROTOCOL": "SSL"}


@pytest.mark.parametrize(
    ("environ", "arguments", "expected"),
    [
        (TLS, "--port 1", ("SSL", "SSL", 1)),
        (TLS, "--port 1 --set security.inter.broker.protocol=SSL", ("SSL", "SSL", 1)),
        ({"KAFKA_ADVERTISED_LISTENERS": "SSL://localhost:25093"}, "--port 1", ("SSL", "SSL", 1)),
        ({"KAFKA_LISTENERS": "SSL://:no-port"}, "--port 1", ("SSL", "SSL", 1)),
        (MAP | {"KAFKA_LISTENERS": "IN://:25092,OUT://:25093"}, "--host localhost", ("OUT", "SASL_SSL", 25093)),
        (MAP | {"KAFKA_LISTENERS": "IN://:25092,CONTROLLER://:25093"}, "--port 1", ("PLAINTEXT", "PLAINTEXT", 1)),
        ({"KAFKA_LISTENERS": "SSL://:25093"}, "--port 1 --set listeners=PLAINTEXT://:2", ("PLAINTEXT", "PLAINTEXT", 2)),
    ],
)
def test_the_listener_that_remains(environ, arguments, expected):
    config = load_config(options(*arguments.split()), environ)
    assert [(each.listener, each.security_protocol, each.port) for each in listeners(config)] == [expected]
    assert inter_broker_listener(config) == expected[0]
