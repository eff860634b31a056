"""A combined broker and controller serves the controller APIs only if it has a controller listener."""

import sys
from pathlib import Path

import pytest
import trio.testing

from pykbroker.broker.network.node_channel import SocketChannel
from pykbroker.protocol.apis import ApiKey
from pykbroker.protocol.messages.api_versions import ApiVersionsRequest
from pykbroker.protocol.messages.broker_heartbeat import BrokerHeartbeatRequest
from pykbroker.protocol.messages.describe_cluster import DescribeClusterRequest
from tests.broker.node.test_broker import NODE_ID, create, running
from tests.broker.node.test_controller_node import ask, fetch_request, fetched, registration
from tests.support.waiting import run_tasks_until

LISTENERS = "PLAINTEXT://127.0.0.1:0,CONTROLLER://127.0.0.1:0"
TIMEOUT = 10.0


async def test_another_broker_can_join_a_combined_node(tmp_path: Path) -> None:
    async with running(tmp_path, listeners=LISTENERS) as (broker, client):
        (endpoint,) = broker.image.controllers[NODE_ID].endpoints
        channel = SocketChannel((endpoint.host, endpoint.port), "2")
        versions = await channel.api_versions(timeout=TIMEOUT)
        assert {ApiKey.FETCH, ApiKey.BROKER_REGISTRATION, ApiKey.ENVELOPE} <= set(versions)
        assert ApiKey.PRODUCE not in versions
        registered = await ask(channel, registration(broker, 9), 4)
        assert registered.error_code == 0
        assert set(broker.image.brokers) == {NODE_ID, 9}
        # Clients see neither the controller listener nor the fenced broker.
        cluster = await client.ask(DescribeClusterRequest(), 2)
        assert [row.broker_id for row in cluster.brokers] == [NODE_ID]
        response = await client.ask(ApiVersionsRequest(client_software_name="a", client_software_version="1"), 3)
        assert ApiKey.BROKER_REGISTRATION not in [row.api_key for row in response.api_keys]
        await create(client, "t")
        channel.close()


async def test_controller_apis_are_not_imported_without_a_controller_listener(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    for name in ("pykbroker.broker.controller.apis", "pykbroker.broker.raft.metadata_fetch"):
        monkeypatch.delitem(sys.modules, name, raising=False)
    async with running(tmp_path) as (broker, client):
        await create(client, "t")
        assert broker.image.controllers[NODE_ID].endpoints == ()
        assert not {"pykbroker.broker.controller.apis", "pykbroker.broker.raft.metadata_fetch"} & set(sys.modules)


async def test_other_brokers_can_fetch_the_shutdown_of_a_combined_node(tmp_path: Path) -> None:
    async with running(tmp_path, listeners=LISTENERS) as (broker, _):
        (endpoint,) = broker.image.controllers[NODE_ID].endpoints
        channel = SocketChannel((endpoint.host, endpoint.port), "2")
        registered = await ask(channel, registration(broker, 2), 4)
        epoch = broker.image.epoch
        known = (await fetched(channel, fetch_request(epoch, 0, 0))).high_watermark
        heartbeat = BrokerHeartbeatRequest(2, registered.broker_epoch, known, want_fence=False)
        assert not (await ask(channel, heartbeat, 2)).is_fenced
        # Broker 2 is slow: it has no fetch in flight when the node stops.
        broker.stop()
        await run_tasks_until(lambda: broker.image.brokers[NODE_ID].fenced)
        await trio.sleep(0.1)  # the clock advances only while the node has nothing left to do
        response = await fetched(channel, fetch_request(epoch, known, epoch))
        assert response.records
        assert response.high_watermark == broker.image.offset + 1
        await fetched(channel, fetch_request(epoch, response.high_watermark, epoch))
        channel.close()
