"""SASL credentials that are changed at runtime survive a restart, and nodes renew their SASL sessions."""

from pathlib import Path

import trio

from pykbroker.protocol.apis import ApiKey
from pykbroker.protocol.enums import AlterConfigOp, ConfigResourceType
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.incremental_alter_configs import (
    AlterableConfig,
    AlterConfigsResource,
    IncrementalAlterConfigsRequest,
)
from pykbroker.protocol.messages.metadata import MetadataRequest
from pykbroker.protocol.messages.sasl_authenticate import SaslAuthenticateRequest
from pykbroker.protocol.messages.sasl_handshake import SaslHandshakeRequest
from tests.broker.node.test_broker import NODE_ID, Client, running

SETTING = "listener.name.secure.plain.sasl.jaas.config"


def line(password: str) -> str:
    return f'org.apache.kafka.common.security.plain.PlainLoginModule required user_alice="{password}";'


SETTINGS = {
    "listeners": "SECURE://127.0.0.1:0",
    "listener_security_protocol_map": "SECURE:SASL_PLAINTEXT",
    "inter_broker_listener_name": "SECURE",
    "sasl_enabled_mechanisms": "PLAIN",
    "connection_failed_authentication_delay_ms": "0",
    SETTING: line("first"),
}


async def log_in(client: Client, password: str) -> int:
    await client.ask(SaslHandshakeRequest(mechanism="PLAIN"), 1)
    answer = await client.ask(SaslAuthenticateRequest(auth_bytes=f"\0alice\0{password}".encode()), 2)
    return int(answer.error_code)


async def test_changed_password_survives_a_restart(tmp_path: Path) -> None:
    async with running(tmp_path, **SETTINGS) as (_, client):
        assert await log_in(client, "first") == 0
        change = AlterableConfig(name=SETTING, config_operation=AlterConfigOp.SET, value=line("second"))
        node = AlterConfigsResource(
            resource_type=ConfigResourceType.BROKER, resource_name=str(NODE_ID), configs=[change]
        )
        response = await client.ask(IncrementalAlterConfigsRequest(resources=[node]), 1)
        assert response.responses[0].error_code == 0
    async with running(tmp_path, **SETTINGS) as (_, client):
        assert await log_in(client, "first") == ErrorCode.SASL_AUTHENTICATION_FAILED
    async with running(tmp_path, **SETTINGS) as (_, client):
        assert await log_in(client, "second") == 0


async def test_requests_between_nodes_outlast_a_sasl_session(tmp_path: Path) -> None:
    login = line("first").replace("required", 'required username="alice" password="first"')
    settings = {SETTING: login, "sasl_mechanism_inter_broker_protocol": "PLAIN", "connections_max_reauth_ms": "5000"}
    async with running(tmp_path, **SETTINGS | settings) as (broker, _):
        channel = broker.connect(broker.endpoint_of(NODE_ID), "peer")
        for _ in range(4):
            response = await channel.send(ApiKey.METADATA, 12, MetadataRequest(topics=[]), timeout=60)
            assert len(response.brokers) == 1
            await trio.sleep(3)  # on the stopped clock
        channel.close()
