"""Tests that SCRAM users, ACLs and quotas from data directories written by Kafka are in effect."""

from pathlib import Path

import pytest
import trio

from pykbroker.broker.security.sasl import client as sasl
from pykbroker.broker.security.sasl.jaas import LoginModule
from pykbroker.protocol.messages.metadata import MetadataRequest, MetadataRequestTopic
from pykbroker.protocol.messages.sasl_authenticate import SaslAuthenticateRequest
from pykbroker.protocol.messages.sasl_handshake import SaslHandshakeRequest
from tests.authorization import names
from tests.authorization.resources import log_in
from tests.authorization.settings import settings
from tests.broker.node.test_broker import running
from tests.support.disk.manifests import check_security
from tests.support.raw_client import RawClient
from tests.support.topic_logs import golden_directory

SCRAM_MODULE = "org.apache.kafka.common.security.scram.ScramLoginModule"
DENIED = 29


def log_in_by_scram(bootstrap: str, mechanism: str, user: str) -> RawClient:
    client = RawClient(bootstrap)
    assert client.ask(SaslHandshakeRequest(mechanism=mechanism), 1).error_code == 0
    steps = sasl.log_in(mechanism, LoginModule(SCRAM_MODULE, {"username": user, "password": f"{user}-secret"}))
    message: bytes | None = next(steps)
    while message is not None:
        answer = client.ask(SaslAuthenticateRequest(auth_bytes=message), 2)
        assert answer.error_code == 0, answer
        try:
            message = steps.send(answer.auth_bytes)
        except StopIteration:
            message = None
    return client


def verdicts(client: RawClient) -> dict[str, int]:
    """Returns the Metadata error codes for two topics that have ACLs and one that has none."""
    topics = [MetadataRequestTopic(name=name) for name in ("plain", "txn", "compacted")]
    with client:
        return {row.name: row.error_code for row in client.ask(MetadataRequest(topics=topics), 9).topics}


@pytest.mark.slow
@pytest.mark.parametrize("version", ["4.4.0", "4.3.1"])
async def test_users_acls_and_quotas_are_served(tmp_path: Path, version: str) -> None:
    _, manifest = golden_directory("clean", tmp_path, version)
    secured = settings(0) | {
        "sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512",
        "listener.name.secure.scram-sha-256.sasl.jaas.config": f"{SCRAM_MODULE} required;",
        "listener.name.secure.scram-sha-512.sasl.jaas.config": f"{SCRAM_MODULE} required;",
        "allow.everyone.if.no.acl.found": "true",
    }

    def ask(bootstrap: str) -> None:
        with log_in(bootstrap, names.ADMIN) as admin:
            check_security(admin, manifest)
        alice = log_in_by_scram(bootstrap, "SCRAM-SHA-256", "alice")
        assert verdicts(alice) == {"plain": 0, "txn": DENIED, "compacted": 0}
        bob = log_in_by_scram(bootstrap, "SCRAM-SHA-512", "bob")
        assert verdicts(bob) == {"plain": DENIED, "txn": DENIED, "compacted": 0}

    async with running(tmp_path, **secured) as (_, client):
        host, port = client.stream.socket.getpeername()
        await trio.to_thread.run_sync(ask, f"{host}:{port}")
