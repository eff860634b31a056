"""Starts pykbroker, or Kafka with --oracle, from one server.properties with several SASL listeners."""

from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

import pytest

from compat_tests.cluster.nodes import USUAL, KafkaNode, OurNode, properties_file
from tests.support.oauth_tokens import AUDIENCE, ISSUER, key_set
from tools.oracle.cluster import HOST, free_ports

PLAIN = "org.apache.kafka.common.security.plain.PlainLoginModule required"
SCRAM = "org.apache.kafka.common.security.scram.ScramLoginModule required;"
OAUTH = "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required"
SIGNED = "org.apache.kafka.common.security.oauthbearer.OAuthBearerValidatorCallbackHandler"
ALLOWED = "org.apache.kafka.sasl.oauthbearer.allowed.urls"
MECHANISMS = ("PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512", "OAUTHBEARER")
FAILURE_DELAY = 0.3
SESSION = 5.0  # seconds, on the listener SHORT


class Server(NamedTuple):
    """The listener addresses. `short` requires re-authentication and the scope "read". `signed` needs signed tokens."""

    plaintext: str
    sasl: str
    short: str
    signed: str


def settings(ports: list[int], folder: Path) -> dict[str, str]:
    addresses = [f"{HOST}:{port}" for port in ports]
    names = ("OPEN", "SASL", "SHORT", "SIGNED", "CONTROLLER")
    listeners = [f"{name}://{address}" for name, address in zip(names, addresses, strict=True)]
    passwords = " ".join(f'user_{user}="{user}-secret"' for user in ("alice", "bob", "carol", "admin"))
    logins = {"plain": f"{PLAIN} {passwords};", "scram-sha-256": SCRAM, "scram-sha-512": SCRAM}
    jaas = {
        f"listener.name.{listener}.{mechanism}.sasl.jaas.config": line
        for listener in ("sasl", "short")
        for mechanism, line in logins.items()
    }
    own_token = f'{OAUTH} unsecuredLoginStringClaim_sub="server"'
    jaas["listener.name.sasl.oauthbearer.sasl.jaas.config"] = f"{own_token};"
    jaas["listener.name.short.oauthbearer.sasl.jaas.config"] = f'{own_token} unsecuredValidatorRequiredScope="read";'
    jaas["listener.name.signed.oauthbearer.sasl.jaas.config"] = f"{own_token};"
    return {
        **USUAL,
        **jaas,
        "listener.name.signed.sasl.enabled.mechanisms": "OAUTHBEARER",
        "listener.name.signed.oauthbearer.sasl.server.callback.handler.class": SIGNED,
        "sasl.oauthbearer.jwks.endpoint.url": (folder / "jwks.json").as_uri(),
        "sasl.oauthbearer.expected.audience": AUDIENCE,
        "sasl.oauthbearer.expected.issuer": ISSUER,
        "process.roles": "broker,controller",
        "node.id": "1",
        "controller.quorum.voters": f"1@{addresses[-1]}",
        "listeners": ",".join(listeners),
        "advertised.listeners": ",".join(listeners[:-1]),
        "listener.security.protocol.map": (
            "OPEN:PLAINTEXT,SASL:SASL_PLAINTEXT,SHORT:SASL_PLAINTEXT,SIGNED:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT"
        ),
        "inter.broker.listener.name": "OPEN",
        "log.dirs": str(folder / "data"),
        "sasl.enabled.mechanisms": ",".join(MECHANISMS),
        "listener.name.short.connections.max.reauth.ms": str(round(SESSION * 1000)),
        "connection.failed.authentication.delay.ms": str(round(FAILURE_DELAY * 1000)),
        "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        "super.users": "User:admin;User:ANONYMOUS",
        "delegation.token.secret.key": "hush",
    }


@pytest.fixture(scope="session")
def server(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Server]:
    if request.config.getoption("--bootstrap"):
        pytest.skip("needs a broker of its own")
    folder = tmp_path_factory.mktemp("sasl")
    ports = free_ports(5)
    (folder / "jwks.json").write_text(key_set("one", "ec"))
    properties = properties_file(folder, settings(ports, folder))
    node: KafkaNode | OurNode = OurNode(properties)
    if request.config.getoption("--oracle"):
        node = KafkaNode(properties)
    with pytest.MonkeyPatch.context() as environment:
        environment.setenv("JAVA_TOOL_OPTIONS", f"-D{ALLOWED}={(folder / 'jwks.json').as_uri()}")
        node.start()
    try:
        if isinstance(node, KafkaNode):
            node.await_port()
        yield Server(*(f"{HOST}:{port}" for port in ports[:-1]))
    finally:
        node.stop()
    if isinstance(node, OurNode):
        assert not node.complaints()
