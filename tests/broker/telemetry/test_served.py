"""Tests client telemetry on a whole broker. Its APIs are advertised only while a subscription exists."""

from pathlib import Path
from typing import Any

import trio

from pykbroker.broker.dispatch.served import SERVED, TELEMETRY
from pykbroker.ids import ZERO_UUID
from pykbroker.protocol.apis import ApiKey
from pykbroker.protocol.enums import AlterConfigOp, ConfigResourceType
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.api_versions import ApiVersionsRequest
from pykbroker.protocol.messages.get_telemetry_subscriptions import GetTelemetrySubscriptionsRequest
from pykbroker.protocol.messages.incremental_alter_configs import (
    AlterableConfig,
    AlterConfigsResource,
    IncrementalAlterConfigsRequest,
)
from pykbroker.protocol.messages.push_telemetry import PushTelemetryRequest
from pykbroker.record.compression import Codec, compress
from tests.broker.node.test_broker import Client, is_served, running

VERSIONS = ApiVersionsRequest(client_software_name="my-client", client_software_version="1.2")
# An OpenTelemetry MetricsData message with one gauge "m" of value 5.
GAUGE = bytes.fromhex("0a16 1214 1212 0a016d 2a0d 0a0b 310500000000000000 1800".replace(" ", ""))


async def subscribe(client: Client, name: str = "all", **configs: str | None) -> None:
    """Sets the configs of a client metrics subscription. A value of None deletes the config."""
    rows = [
        AlterableConfig(key.replace("_", "."), AlterConfigOp.DELETE if text is None else AlterConfigOp.SET, text)
        for key, text in configs.items()
    ]
    resource = AlterConfigsResource(ConfigResourceType.CLIENT_METRICS, name, rows)
    response = await client.ask(IncrementalAlterConfigsRequest(resources=[resource]), 1)
    assert response.responses[0].error_code == 0


async def another(client: Client) -> Client:
    return Client(await trio.open_tcp_stream("127.0.0.1", client.stream.socket.getpeername()[1]))


async def advertised(client: Client) -> set[int]:
    return {row.api_key for row in (await client.ask(VERSIONS, 4)).api_keys}


async def ask(client: Client) -> Any:
    return await client.ask(GetTelemetrySubscriptionsRequest(ZERO_UUID), 0)


async def test_telemetry_apis_are_not_advertised_without_a_subscription(tmp_path: Path) -> None:
    async with running(tmp_path) as (_, client):
        assert await advertised(client) == set(SERVED)
        subscription = await ask(client)  # the request is served even though it is not advertised
        assert (subscription.error_code, subscription.requested_metrics, subscription.push_interval_ms) == (
            0,
            [],
            300_000,
        )


async def test_subscription_advertises_the_apis_and_applies_to_matching_clients(tmp_path: Path) -> None:
    async with running(tmp_path, telemetry_max_bytes="4000") as (_, client):
        await advertised(client)  # caches an ApiVersions response, which must not be reused below
        match = "client_id=test,client_software_name=my-client,client_software_version=1\\.2"
        await subscribe(client, metrics="org.apache", interval_ms="100", match=match)
        assert await advertised(client) == {*SERVED, *TELEMETRY}
        subscription = await ask(client)
        assert (subscription.error_code, subscription.requested_metrics, subscription.push_interval_ms) == (
            0,
            ["org.apache"],
            100,
        )
        assert (subscription.telemetry_max_bytes, subscription.accepted_compression_types) == (4000, [4, 3, 1, 2])
        nameless = await another(client)  # this client has not sent its software name
        assert (await ask(nameless)).requested_metrics == []
        await nameless.stream.aclose()


async def test_deleting_the_subscription_stops_advertising_the_apis(tmp_path: Path) -> None:
    async with running(tmp_path) as (_, client):
        await subscribe(client, metrics="*")
        assert (await ask(client)).requested_metrics == ["*"]
        await subscribe(client, metrics=None)
        assert await advertised(client) == set(SERVED)
        assert (await ask(client)).requested_metrics == []


async def test_valid_pushes_are_stored_and_invalid_ones_rejected(tmp_path: Path) -> None:
    async with running(tmp_path, telemetry_max_bytes="4000") as (broker, client):
        await subscribe(client, metrics="*", interval_ms="100")

        async def push(codec: int, payload: bytes) -> int:
            """Pushes as a new client instance, to avoid throttling, and returns the error code."""
            subscription = await ask(client)
            request = PushTelemetryRequest(
                subscription.client_instance_id, subscription.subscription_id, False, codec, payload
            )
            response = await client.ask(request, 0)
            kept.append(broker.client_metrics.values.of(subscription.client_instance_id))
            return int(response.error_code)

        kept: list[Any] = []
        for codec in Codec:
            assert await push(codec, compress(codec, GAUGE)) == 0
            assert [(metric.name, metric.value) for metric in kept[-1]] == [("m", 5)]
        assert await push(Codec.NONE, b"") == 0
        assert await push(Codec.NONE, b"\xff\xff") == ErrorCode.INVALID_RECORD
        assert await push(Codec.ZSTD, compress(Codec.ZSTD, bytes(4001))) == ErrorCode.INVALID_RECORD
        assert await push(Codec.ZSTD, bytes(4001)) == ErrorCode.TELEMETRY_TOO_LARGE
        assert kept[-4:] == [[], [], [], []]
        assert await is_served(client)


async def test_telemetry_needs_no_acls(tmp_path: Path) -> None:
    """As in Kafka, any client that can connect may push."""
    rules = {"authorizer_class_name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer"}
    async with running(tmp_path, **rules, super_users="User:ANONYMOUS") as (_, client):
        await subscribe(client, metrics="*")
    async with running(tmp_path, **rules) as (_, client):
        assert ApiKey.PUSH_TELEMETRY in await advertised(client)
        subscription = await ask(client)
        push = PushTelemetryRequest(
            subscription.client_instance_id, subscription.subscription_id, False, Codec.NONE, GAUGE
        )
        assert (await client.ask(push, 0)).error_code == 0
