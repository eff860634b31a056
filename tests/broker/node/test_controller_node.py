"""Runs a dedicated controller in the test's event loop: broker registration, restarts, shutdown and startup errors."""

import errno
import socket
import ssl
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any

import pytest
import trio

from pykbroker.broker.config.broker_config import BrokerConfig
from pykbroker.broker.controller.result import ControllerResult
from pykbroker.broker.log.directory.log_dir import read_meta_properties
from pykbroker.broker.log.files import Files
from pykbroker.broker.network.node_channel import SocketChannel
from pykbroker.broker.node.controller_node import ControllerNode
from pykbroker.broker.node.shared_server import BrokerFailure, StartError
from pykbroker.broker.raft.formatting import write_bootstrap
from pykbroker.ids import METADATA_TOPIC_ID, Uuid
from pykbroker.protocol.apis import ApiKey
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.broker_heartbeat import BrokerHeartbeatRequest
from pykbroker.protocol.messages.broker_registration import BrokerRegistrationRequest, Feature, Listener
from pykbroker.protocol.messages.describe_quorum import DescribeQuorumRequest, PartitionData, TopicData
from pykbroker.protocol.messages.fetch import FetchPartition, FetchRequest, FetchTopic, ReplicaState
from pykbroker.protocol.persisted.metadata.config_record import ConfigRecord
from tests.support.certificates import authority, name, server, sign
from tests.support.metadata_logs import FRESH_LEVELS, SUPPORTED
from tests.support.topic_logs import FailingFiles

CONTROLLER_ID = 100
TIMEOUT = 10.0


def config_of(folder: Path, **texts: str) -> BrokerConfig:
    settings = {
        "process.roles": "controller",
        "node.id": str(CONTROLLER_ID),
        "listeners": "CONTROLLER://127.0.0.1:0",
        "log.dirs": str(folder / "data"),
        **{name.replace("_", "."): text for name, text in texts.items()},
    }
    return BrokerConfig(settings)


@asynccontextmanager
async def running(folder: Path, **texts: str) -> AsyncIterator[tuple[ControllerNode, SocketChannel]]:
    """Yields a running controller and a connection to it. Shuts the controller down gracefully afterwards."""
    node = ControllerNode(config_of(folder, **texts))
    addresses: list[tuple[str, int]] = []
    ready = trio.Event()

    def on_ready(host: str, port: int) -> None:
        addresses.append((host, port))
        ready.set()

    async with trio.open_nursery() as nursery:
        nursery.start_soon(node.run, on_ready)
        await ready.wait()
        channel = SocketChannel(addresses[0], "test")
        yield node, channel
        channel.close()
        node.stop()


def registration(node: ControllerNode, broker_id: int = 2) -> BrokerRegistrationRequest:
    return BrokerRegistrationRequest(
        broker_id=broker_id,
        cluster_id=node.cluster_id,
        incarnation_id=Uuid.random(),
        listeners=[Listener(name="PLAINTEXT", host="h", port=9092)],
        features=[Feature(name, low, high) for name, (low, high) in SUPPORTED.items()],
        log_dirs=[Uuid.random()],
    )


def fetch_request(epoch: int, offset: int, last_epoch: int, max_wait_ms: int = 0) -> FetchRequest:
    asked = FetchPartition(
        current_leader_epoch=epoch, fetch_offset=offset, last_fetched_epoch=last_epoch, high_watermark=offset
    )
    return FetchRequest(
        max_wait_ms=max_wait_ms,
        max_bytes=1 << 20,
        replica_state=ReplicaState(replica_id=2),
        topics=[FetchTopic(topic_id=METADATA_TOPIC_ID, partitions=[asked])],
    )


async def ask(channel: SocketChannel, request: Any, version: int) -> Any:
    return await channel.send(request.API_KEY, version, request, timeout=TIMEOUT)


async def fetched(channel: SocketChannel, request: FetchRequest) -> Any:
    response = await ask(channel, request, 18)
    assert response.error_code == 0
    return response.responses[0].partitions[0]


@pytest.mark.parametrize("version", [0, 1])
async def test_a_registration_without_directories_suits_an_old_metadata_version(tmp_path: Path, version: int) -> None:
    async with running(tmp_path, pykbroker_kafka_version="3.6") as (node, channel):
        response = await ask(channel, registration(node), version)
        assert (response.error_code, response.broker_epoch > 0) == (0, True)


async def test_a_broker_joins(tmp_path: Path) -> None:
    async with running(tmp_path) as (node, channel):
        partition = await fetched(channel, fetch_request(0, 0, 0))
        assert (partition.error_code, partition.current_leader.leader_id) == (
            ErrorCode.FENCED_LEADER_EPOCH,
            CONTROLLER_ID,
        )
        epoch = partition.current_leader.leader_epoch
        log = await fetched(channel, fetch_request(epoch, 0, 0))
        assert log.high_watermark > 0
        assert log.records
        registered = await ask(channel, registration(node), 4)
        assert (registered.error_code, registered.broker_epoch) == (0, log.high_watermark)
        heartbeat = BrokerHeartbeatRequest(
            broker_id=2,
            broker_epoch=registered.broker_epoch,
            current_metadata_offset=log.high_watermark,
            want_fence=False,
        )
        answered = await ask(channel, heartbeat, 2)
        assert (answered.is_caught_up, answered.is_fenced) == (True, False)
        assert not node.server.controller.image.brokers[2].fenced


async def test_restart_keeps_the_metadata_and_starts_a_new_epoch(tmp_path: Path) -> None:
    async with running(tmp_path) as (node, channel):
        cluster_id = node.cluster_id
        broker_epoch = (await ask(channel, registration(node), 4)).broker_epoch
    async with running(tmp_path) as (node, channel):
        assert node.cluster_id == cluster_id
        partition = await fetched(channel, fetch_request(1, 0, 0))
        assert (partition.error_code, partition.current_leader.leader_epoch) == (ErrorCode.FENCED_LEADER_EPOCH, 2)
        assert node.server.controller.image.brokers[2].epoch == broker_epoch


async def test_shutdown_completes_a_waiting_fetch(tmp_path: Path) -> None:
    async with running(tmp_path) as (node, channel):
        end = node.server.controller.next_offset
        answers = []

        async def wait() -> None:
            answers.append(await fetched(channel, fetch_request(1, end, 1, max_wait_ms=60_000)))

        async with trio.open_nursery() as nursery:
            nursery.start_soon(wait)
            while not node.server.controller.leader_state.observers(node.server.controller.clock.wall_ms()):
                await trio.lowlevel.checkpoint()
            node.stop()
    assert [row.error_code for row in answers] == [ErrorCode.BROKER_NOT_AVAILABLE]


@pytest.mark.parametrize(("host", "warned"), [("127.0.0.1", False), ("0.0.0.0", True)])
async def test_unauthenticated_public_listener_logs_a_warning(
    tmp_path: Path, caplog: pytest.LogCaptureFixture, host: str, warned: bool
) -> None:
    async with running(tmp_path, listeners=f"CONTROLLER://{host}:0") as (_, channel):
        assert (channel.host, bool(channel.port)) == ("localhost" if warned else host, True)
    assert ("Listener CONTROLLER" in caplog.text and "is open to other machines" in caplog.text) is warned


def quorum_request() -> DescribeQuorumRequest:
    return DescribeQuorumRequest(topics=[TopicData("__cluster_metadata", [PartitionData(0)])])


async def test_quorum_bootstrap_servers_make_the_quorum_dynamic(tmp_path: Path) -> None:
    for _ in range(2):
        async with running(tmp_path, controller_quorum_bootstrap_servers="127.0.0.1:1") as (node, channel):
            response = await ask(channel, quorum_request(), 2)
            (voter,) = response.topics[0].partitions[0].current_voters
            properties = read_meta_properties(Files(), str(tmp_path / "data"))
            assert properties is not None
            assert (voter.replica_id, voter.replica_directory_id) == (CONTROLLER_ID, properties.directory_id)
            for version in (0, 1):  # they have no directory ids
                (voter,) = (await ask(channel, quorum_request(), version)).topics[0].partitions[0].current_voters
                assert voter.replica_id == CONTROLLER_ID
            assert (node.server.controller.kraft_version, response.topics[0].partitions[0].leader_id) == (
                1,
                CONTROLLER_ID,
            )
            (endpoint,) = response.nodes[0].listeners
            assert (endpoint.name, endpoint.host, endpoint.port) == ("CONTROLLER", channel.host, channel.port)


async def test_quorum_voters_make_the_quorum_static(tmp_path: Path) -> None:
    async with running(tmp_path, controller_quorum_voters=f"{CONTROLLER_ID}@127.0.0.1:1") as (node, _):
        assert node.server.controller.kraft_version == 0


async def test_directory_formatted_without_voters_stays_static(tmp_path: Path) -> None:
    (tmp_path / "data").mkdir()
    write_bootstrap(str(tmp_path / "data"), FRESH_LEVELS, 0)
    async with running(tmp_path, controller_quorum_bootstrap_servers="127.0.0.1:1") as (node, _):
        assert node.server.controller.kraft_version == 0


async def test_advertised_listener_is_returned_and_registered(tmp_path: Path) -> None:
    async with running(tmp_path, advertised_listeners="CONTROLLER://far.example:1") as (node, channel):
        response = await ask(channel, fetch_request(0, 0, 0), 18)
        assert [(each.host, each.port) for each in response.node_endpoints] == [("far.example", 1)]
        (endpoint,) = node.server.controller.image.controllers[CONTROLLER_ID].endpoints
        assert (endpoint.host, endpoint.port) == ("far.example", 1)


async def refused(folder: Path, **texts: str) -> str:
    with pytest.raises(StartError) as caught:
        await ControllerNode(config_of(folder, **texts)).run(lambda host, port: pytest.fail("it serves"))
    assert "\n" not in str(caught.value)
    return str(caught.value)


async def test_port_in_use_and_wrong_node_id_are_start_errors(tmp_path: Path) -> None:
    with socket.create_server(("127.0.0.1", 0)) as taken:
        port = taken.getsockname()[1]
        assert f"127.0.0.1:{port}" in await refused(tmp_path, listeners=f"CONTROLLER://127.0.0.1:{port}")
    async with running(tmp_path):
        pass
    assert "belongs to node 100, not 7" in await refused(tmp_path, node_id="7")
    async with running(tmp_path, node_id="100") as (_, channel):
        assert ApiKey.BROKER_REGISTRATION in await channel.api_versions(timeout=TIMEOUT)


async def test_disk_failure_stops_the_controller_with_a_clear_message(tmp_path: Path) -> None:
    node = ControllerNode(config_of(tmp_path))
    files = node._shared.logs.files = FailingFiles()

    def on_ready(_: str, __: int) -> None:
        files.failing["fsync"] = errno.ENOSPC
        record = ConfigRecord(resource_type=4, name="log.retention.ms", value="1")
        node.server.controller.submit(lambda _: ControllerResult([record], None))

    with pytest.raises(BrokerFailure, match=r"metadata log, .*/data, has failed: no space is left on its disk"):
        await node.run(on_ready)


async def set_dynamic(node: ControllerNode, resource: str, setting: str, value: str) -> None:
    record = ConfigRecord(resource_type=4, resource_name=resource, name=setting, value=value)
    await node.server.controller.execute(lambda _: ControllerResult([record], None))


@pytest.mark.parametrize(
    ("resource", "strict", "is_limited"),
    [(str(CONTROLLER_ID), "false", True), ("", "true", True), ("", "false", False)],
)
async def test_a_dynamic_connection_limit_applies_to_the_controller(
    tmp_path: Path, resource: str, strict: str, is_limited: bool
) -> None:
    async with running(tmp_path, pykbroker_kafka_strict=strict) as (node, channel):
        await ask(channel, registration(node), 4)
        await set_dynamic(node, resource, "max.connections", "1")
        assert node.server._server is not None
        assert node.server._server._limits.is_full == is_limited


@pytest.mark.slow
async def test_a_replaced_key_store_applies_to_the_controller_also_after_a_restart(tmp_path: Path) -> None:
    second = sign(name("localhost"), authority())
    for file, signed in (("first.pem", server()), ("second.pem", second)):
        (tmp_path / file).write_text(signed.key_pem + signed.pem)
    settings = {
        "listener.security.protocol.map": "CONTROLLER:SSL",
        "ssl.keystore.type": "PEM",
        "ssl.keystore.location": str(tmp_path / "first.pem"),
    }
    for is_restart in (False, True):
        async with running(tmp_path, **settings) as (node, _):
            if not is_restart:
                location = "listener.name.controller.ssl.keystore.location"
                await set_dynamic(node, str(CONTROLLER_ID), location, str(tmp_path / "second.pem"))
            address = "127.0.0.1", node.server.bound[0].endpoint.port
            assert await trio.to_thread.run_sync(ssl.get_server_certificate, address) == second.pem
