"""Runs a whole broker in the test's event loop: requests, restarts, addresses and startup errors."""

import struct
from collections.abc import AsyncIterator, Mapping
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any

import pytest
import trio
import trio.testing

from pykbroker.broker.config.broker_config import BrokerConfig
from pykbroker.broker.handlers.broker import find_coordinator
from pykbroker.broker.log.files import Files
from pykbroker.broker.log.housekeeping_loop import Housekeeping
from pykbroker.broker.metadata import publisher_loop
from pykbroker.broker.metadata.delta import MetadataDelta
from pykbroker.broker.metadata.features import supported_features
from pykbroker.broker.node.broker import Broker, StartError
from pykbroker.broker.pending import eventually
from pykbroker.broker.replica.replica_manager import ReplicaManager
from pykbroker.broker.request import RequestContext
from pykbroker.errors import KafkaError
from pykbroker.ids import DIRECTORY_UNASSIGNED, Uuid
from pykbroker.protocol.apis import ApiKey
from pykbroker.protocol.enums import AlterConfigOp, ConfigResourceType
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.headers import decode_response_header, encode_request_header
from pykbroker.protocol.message import Message
from pykbroker.protocol.message_classes import response_class
from pykbroker.protocol.messages.api_versions import ApiVersionsRequest
from pykbroker.protocol.messages.broker_registration import BrokerRegistrationRequest, Feature, Listener
from pykbroker.protocol.messages.create_topics import CreatableTopic, CreateTopicsRequest
from pykbroker.protocol.messages.delete_topics import DeleteTopicsRequest, DeleteTopicState
from pykbroker.protocol.messages.fetch import FetchPartition, FetchRequest, FetchTopic
from pykbroker.protocol.messages.find_coordinator import FindCoordinatorRequest
from pykbroker.protocol.messages.incremental_alter_configs import (
    AlterableConfig,
    AlterConfigsResource,
    IncrementalAlterConfigsRequest,
)
from pykbroker.protocol.messages.metadata import MetadataRequest, MetadataRequestTopic
from pykbroker.protocol.messages.produce import PartitionProduceData, ProduceRequest, TopicProduceData
from pykbroker.protocol.messages.unregister_broker import UnregisterBrokerRequest
from pykbroker.protocol.persisted.metadata.partition_record import PartitionRecord
from pykbroker.protocol.persisted.metadata.topic_record import TopicRecord
from pykbroker.record.builder import build_batch
from tests.support.waiting import advancing_while_idle, run_tasks_until

NODE_ID = 7


class Client:
    """A minimal Kafka client on one connection, with one request at a time."""

    def __init__(self, stream: trio.SocketStream) -> None:
        self.stream = stream
        self.received = b""

    async def ask(self, request: Message, version: int) -> Any:
        await self.send(request, version)
        return await self.receive(request.API_KEY, version)

    async def send(self, request: Message, version: int) -> None:
        out = bytearray(4)
        encode_request_header(out, request.API_KEY, version, 1, "test")
        request.encode_into(out, version)
        struct.pack_into(">i", out, 0, len(out) - 4)
        await self.stream.send_all(out)

    async def receive(self, api_key: int, version: int) -> Any:
        (size,) = struct.unpack(">i", await self._take(4))
        frame = await self._take(size)
        _, position = decode_response_header(frame, api_key, version)
        return response_class(api_key).decode(frame, version, position)[0]

    async def _take(self, size: int) -> bytes:
        while len(self.received) < size:
            piece = await self.stream.receive_some()
            if not piece:
                raise EOFError
            self.received += piece
        taken, self.received = self.received[:size], self.received[size:]
        return taken


def config_of(folder: Path, **texts: str) -> BrokerConfig:
    settings = {
        "listeners": "PLAINTEXT://127.0.0.1:0",
        "log.dirs": str(folder / "data"),
        "node.id": str(NODE_ID),
        "log.retention.hours": "-1",  # produce() writes an old timestamp
        **{name.replace("_", "."): text for name, text in texts.items()},
    }
    return BrokerConfig(settings)


@asynccontextmanager
async def running(folder: Path, **texts: str) -> AsyncIterator[tuple[Broker, Client]]:
    """Yields a running broker and a client. Shuts the broker down gracefully afterwards."""
    async with running_on(folder, None, texts) as (broker, client):
        yield broker, client


@asynccontextmanager
async def running_on(
    folder: Path, files: Files | None, texts: Mapping[str, str]
) -> AsyncIterator[tuple[Broker, Client]]:
    """Like `running`, but the logs use the file layer `files`."""
    broker = Broker(config_of(folder, **texts))
    if files is not None:
        broker.logs.files = files
    addresses: list[tuple[str, int]] = []
    ready = trio.Event()

    def on_ready(host: str, port: int) -> None:
        addresses.append((host, port))
        ready.set()

    with advancing_while_idle():
        async with trio.open_nursery() as nursery:
            nursery.start_soon(broker.run, on_ready)
            await ready.wait()
            async with await trio.open_tcp_stream(*addresses[0]) as stream:
                yield broker, Client(stream)
            broker.stop()


async def create(client: Client, name: str, partitions: int = 1) -> None:
    topic = CreatableTopic(name=name, num_partitions=partitions, replication_factor=1)
    response = await client.ask(CreateTopicsRequest(topics=[topic], timeout_ms=10_000), 7)
    assert response.topics[0].error_code == 0


async def produce(client: Client, topic: str, value: bytes, acks: int = -1) -> int:
    batch = bytes(build_batch([(None, value, [], 1_700_000_000_000)]))
    data = TopicProduceData(name=topic, partition_data=[PartitionProduceData(index=0, records=batch)])
    response = await client.ask(ProduceRequest(acks=acks, timeout_ms=5000, topic_data=[data]), 9)
    row = response.responses[0].partition_responses[0]
    assert row.error_code == 0
    return int(row.base_offset)


async def is_served(client: Client) -> bool:
    try:
        await client.ask(ApiVersionsRequest(), 0)
    except (EOFError, trio.BrokenResourceError):
        return False
    return True


def fetch_request(topic: str, offset: int = 0, max_wait_ms: int = 0) -> FetchRequest:
    wanted = FetchPartition(partition=0, fetch_offset=offset, partition_max_bytes=1 << 20)
    topics = [FetchTopic(topic=topic, partitions=[wanted])]
    return FetchRequest(max_wait_ms=max_wait_ms, min_bytes=1, max_bytes=1 << 20, session_epoch=-1, topics=topics)


async def fetched(client: Client, topic: str) -> bytes:
    response = await client.ask(fetch_request(topic), 12)
    return bytes(response.responses[0].partitions[0].records)


@pytest.mark.slow
@pytest.mark.parametrize("controlled", ["true", "false"])
async def test_records_survive_a_restart(tmp_path: Path, controlled: str) -> None:
    async with running(tmp_path, controlled_shutdown_enable=controlled) as (broker, client):
        cluster_id = broker.cluster_id
        await create(client, "kept")
        assert await produce(client, "kept", b"first") == 0
    async with running(tmp_path) as (broker, client):
        assert broker.cluster_id == cluster_id
        assert await produce(client, "kept", b"second") == 1
        records = await fetched(client, "kept")
        assert b"first" in records
        assert b"second" in records


@pytest.mark.slow
async def test_admin_change_is_visible_to_all_clients_after_its_response(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """This holds even if publishing the metadata within the broker takes many steps."""
    names = [f"t{number}" for number in range(30)]
    creation = CreateTopicsRequest(
        topics=[CreatableTopic(name=name, num_partitions=1, replication_factor=1) for name in names], timeout_ms=10_000
    )
    async with running(tmp_path) as (_, client):
        monkeypatch.setattr(publisher_loop, "TIME_SLICE_SECONDS", 0)
        other = Client(await trio.open_tcp_stream("127.0.0.1", client.stream.socket.getpeername()[1]))
        for start in (0, 10, 20):
            part = CreateTopicsRequest(topics=creation.topics[start : start + 10], timeout_ms=10_000)
            await client.ask(part, 7)
            answer = await other.ask(MetadataRequest(topics=None), 12)
            assert {topic.name for topic in answer.topics} == set(names[: start + 10])
            assert await produce(other, names[start + 9], b"at once") == 0
        await client.ask(DeleteTopicsRequest(topics=[DeleteTopicState(name=n) for n in names], timeout_ms=10_000), 6)
        assert (await other.ask(MetadataRequest(topics=None), 12)).topics == []
        await other.stream.aclose()


def limits_of(broker: Broker) -> set[tuple[int, int]]:
    return {(log.config.max_message_bytes, log.producer_state.expiration_ms) for log in broker.logs.all()}


async def test_dynamic_configs_apply_immediately_and_survive_a_restart(tmp_path: Path) -> None:
    changes = {"message.max.bytes": "2000", "producer.id.expiration.ms": "5", "max.connections.per.ip": "1"}
    configs = [AlterableConfig(name=name, config_operation=AlterConfigOp.SET, value=v) for name, v in changes.items()]
    every_broker = AlterConfigsResource(resource_type=ConfigResourceType.BROKER, resource_name="", configs=configs)
    async with running(tmp_path) as (broker, client):
        await create(client, "t")
        response = await client.ask(IncrementalAlterConfigsRequest(resources=[every_broker]), 1)
        assert response.responses[0].error_code == 0
        assert {(log.config.max_message_bytes, log.producer_state.expiration_ms) for log in broker.logs.all()} == {
            (2000, 5)
        }
        refused = Client(await trio.open_tcp_stream("127.0.0.1", client.stream.socket.getpeername()[1]))
        assert not await is_served(refused)
        await refused.stream.aclose()
    async with running(tmp_path) as (broker, _):
        assert (broker.config.message_max_bytes, broker.config.max_connections_per_ip) == (2000, 1)
        assert {(log.config.max_message_bytes, log.producer_state.expiration_ms) for log in broker.logs.all()} == {
            (2000, 5)
        }


async def test_shutdown_completes_a_waiting_fetch(tmp_path: Path) -> None:
    async with running(tmp_path) as (broker, client):
        await create(client, "empty")
        await client.send(fetch_request("empty", max_wait_ms=30_000), 12)
        await run_tasks_until(lambda: broker.replicas.waiting_partitions)
        broker.stop()
        response = await client.receive(ApiKey.FETCH, 12)
        assert response.responses[0].partitions[0].records == b""
        while await is_served(client):
            pass


async def test_housekeeping_ends_before_the_final_checkpoints_are_written(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Otherwise both would rename the same temporary checkpoint file."""
    events: list[str] = []

    class Watched(Housekeeping):
        async def run(self) -> None:
            try:
                await super().run()
            finally:
                events.append("housekeeping ended")

    monkeypatch.setattr("pykbroker.broker.node.broker.Housekeeping", Watched)
    async with running(tmp_path) as (broker, _):
        shutdown = broker.logs.shutdown
        monkeypatch.setattr(broker.logs, "shutdown", lambda epoch: (events.append("shutdown"), shutdown(epoch)))
    assert events == ["housekeeping ended", "shutdown"]


async def test_broker_does_not_become_a_follower_during_shutdown(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The logs are being closed, and no nursery is left to run a fetcher."""
    topic_id = Uuid.random()
    async with running(tmp_path) as (broker, _):
        publisher, shutdown = broker._shared.publisher, broker.logs.shutdown

        def shut_down(epoch: int) -> None:
            delta = MetadataDelta(publisher.image)
            delta.replay(TopicRecord(name="late", topic_id=topic_id))
            replicas = [NODE_ID, NODE_ID + 1]
            delta.replay(
                PartitionRecord(
                    topic_id=topic_id,
                    replicas=replicas,
                    isr=replicas,
                    leader=NODE_ID + 1,
                    directories=[DIRECTORY_UNASSIGNED] * 2,
                )
            )
            trio.from_thread.run_sync(publisher.publish, delta, delta.apply(publisher.image.offset + 2, 1))
            shutdown(epoch)

        monkeypatch.setattr(broker.logs, "shutdown", shut_down)
    assert publisher.image.topics.by_id(topic_id) is not None
    assert not (tmp_path / "late-0").exists()


@pytest.mark.slow
async def test_topics_in_create_topics_exist_before_the_first_client(tmp_path: Path) -> None:
    for _ in range(2):
        async with running(tmp_path, create_topics="orders:3:3,log:1:1:compact") as (broker, client):
            response = await client.ask(MetadataRequest(topics=None), 12)
            assert {topic.name: len(topic.partitions) for topic in response.topics} == {"orders": 3, "log": 1}
            assert broker.dynamic_config.topic_config("log").cleanup_policy == ["compact"]


async def test_broker_advertises_the_address_that_the_client_connected_to(tmp_path: Path) -> None:
    async with running(tmp_path) as (_, client):
        response = await client.ask(MetadataRequest(topics=[]), 12)
        assert [(one.node_id, one.host, one.port) for one in response.brokers] == [
            (NODE_ID, *client.stream.socket.getpeername())
        ]


async def test_advertised_listeners_are_returned_in_metadata(tmp_path: Path) -> None:
    async with running(tmp_path, advertised_listeners="PLAINTEXT://example.test:19092") as (_, client):
        response = await client.ask(MetadataRequest(topics=[]), 12)
        assert [(one.host, one.port) for one in response.brokers] == [("example.test", 19092)]


async def test_local_client_is_not_sent_to_an_address_of_another_machine(
    tmp_path: Path,
) -> None:
    async with running(tmp_path, advertised_listeners="PLAINTEXT://192.0.2.1:0") as (broker, client):
        response = await client.ask(MetadataRequest(topics=[]), 12)
        port = client.stream.socket.getpeername()[1]
        assert [(one.host, one.port) for one in response.brokers] == [("127.0.0.1", port)]
        far = RequestContext(ApiKey.METADATA, 12, listener_name="PLAINTEXT", client_host="192.0.2.7", local_port=port)
        assert broker.endpoint_for(far, NODE_ID) == ("192.0.2.1", port)


async def test_advertised_port_0_is_replaced_by_the_bound_port(tmp_path: Path) -> None:
    async with running(tmp_path, advertised_listeners="PLAINTEXT://example.test:0") as (broker, client):
        response = await client.ask(MetadataRequest(topics=[]), 12)
        port = client.stream.socket.getpeername()[1]
        assert [(node.host, node.port) for node in response.brokers] == [("example.test", port)]
        (registered,) = broker.image.brokers[NODE_ID].endpoints
        assert (registered.host, registered.port) == ("example.test", port)


async def test_unknown_node_has_no_endpoint(tmp_path: Path) -> None:
    async with running(tmp_path) as (broker, _):
        with pytest.raises(KafkaError) as raised:
            broker.endpoint_for(RequestContext(ApiKey.METADATA, 12), NODE_ID + 1)
        assert raised.value.code == ErrorCode.BROKER_NOT_AVAILABLE


async def test_local_brokers_are_reachable_despite_an_unresolvable_host_name(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """A laptop's host name may change or stop resolving when it joins another network."""
    monkeypatch.setattr("socket.gethostname", lambda: "laptop.home.test")
    async with running(tmp_path, listeners="PLAINTEXT://0.0.0.0:0") as (broker, _):
        for node_id, host in ((8, "laptop.home.test"), (9, "other.test")):
            listener = Listener(name="PLAINTEXT", host=host, port=19092, security_protocol=0)
            levels = supported_features(unstable=False).items()
            features = [Feature(name=name, min_supported_version=a, max_supported_version=b) for name, (a, b) in levels]
            registration = BrokerRegistrationRequest(
                broker_id=node_id, cluster_id=broker.cluster_id, incarnation_id=Uuid.random(), listeners=[listener],
                features=features, log_dirs=[Uuid.random()],
            )  # fmt: skip
            await broker.controller.call(ApiKey.BROKER_REGISTRATION, registration)
        asked = RequestContext(ApiKey.METADATA, 12, listener_name="PLAINTEXT", local_host="192.0.2.7", local_port=1)
        assert broker.endpoint_for(asked, 8) == ("192.0.2.7", 19092), "where the client has found this one"
        assert broker.endpoint_for(asked, 9) == ("other.test", 19092)
        reached = [broker._endpoints.for_peer(broker.image.brokers[node_id]) for node_id in (8, 9)]
        assert [endpoint and endpoint.host for endpoint in reached] == ["localhost", "other.test"]


async def test_find_coordinator_creates_the_offsets_topic_and_succeeds(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    # simulates slow steps while the broker takes over the topic
    monkeypatch.setattr(publisher_loop, "TIME_SLICE_SECONDS", 0.0)
    async with running(tmp_path, offsets_topic_num_partitions="3") as (broker, client):
        response = await client.ask(FindCoordinatorRequest(key_type=0, coordinator_keys=["group"]), 4)
        assert (response.coordinators[0].error_code, response.coordinators[0].node_id) == (0, NODE_ID)
        assert len(broker.image.topics.by_name["__consumer_offsets"].partitions) == 3
        assert sorted(broker.groups.runtime.partitions()) == [0, 1, 2]
        # Otherwise the client would have to retry, after a backoff of typically 100 ms.
        assert all(broker.groups.runtime.is_active(partition) for partition in range(3))


async def test_a_lookup_of_the_coordinator_counts_as_an_arriving_member(tmp_path: Path) -> None:
    async with running(tmp_path, offsets_topic_num_partitions="1") as (broker, client):
        await client.ask(FindCoordinatorRequest(key_type=0, coordinator_keys=["group"]), 4)
        lookups = broker.groups.runtime.shard(0).classic.rebalancer.lookups
        assert [lookups.latest_of_others(name, first_join=0) > 0 for name in ("group", "other")] == [True, False]


async def test_a_second_client_finds_the_coordinator_only_after_it_has_started(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(publisher_loop, "TIME_SLICE_SECONDS", 0.0)  # other tasks run between all steps
    request = FindCoordinatorRequest(key_type=0, coordinator_keys=["group"])
    async with running(tmp_path, offsets_topic_num_partitions="3") as (broker, client), trio.open_nursery() as nursery:
        nursery.start_soon(client.ask, request, 4)
        while "__consumer_offsets" not in broker.image.topics:
            await trio.lowlevel.checkpoint()
        assert broker.groups.runtime.partitions() == []
        response = await eventually(find_coordinator.handle(broker, RequestContext(10, 4), request))
        assert sorted(broker.groups.runtime.partitions()) == [0, 1, 2]
        assert len(response.coordinators) == 1


async def test_topics_are_auto_created(tmp_path: Path) -> None:
    async with running(tmp_path, num_partitions="2") as (broker, client):
        asked = MetadataRequest(topics=[MetadataRequestTopic(name="wanted")], allow_auto_topic_creation=True)
        await client.ask(asked, 9)
        assert len(broker.image.topics.by_name["wanted"].partitions) == 2


async def test_port_in_use_is_a_start_error(tmp_path: Path) -> None:
    async with running(tmp_path / "one") as (_, client):
        port = client.stream.socket.getpeername()[1]
        other = Broker(config_of(tmp_path / "two", listeners=f"PLAINTEXT://127.0.0.1:{port}"))
        with pytest.raises(StartError, match=f"127.0.0.1:{port} is in use"):
            await other.run(lambda host, port: None)
    assert not (tmp_path / "two").exists()


async def test_directory_of_another_node_is_rejected(tmp_path: Path) -> None:
    async with running(tmp_path):
        pass
    config = config_of(tmp_path, node_id="8", log_dirs=f"{tmp_path / 'new'},{tmp_path / 'data'}")
    with pytest.raises(StartError, match=r"belongs to node 7, not 8\. To keep its data, set node\.id=7"):
        await Broker(config).run(lambda host, port: None)
    assert not (tmp_path / "new").exists()


async def test_the_metadata_log_may_have_a_directory_of_its_own(tmp_path: Path) -> None:
    apart = str(tmp_path / "metadata")
    async with running(tmp_path, metadata_log_dir=apart) as (broker, client):
        cluster_id = broker.cluster_id
        await create(client, "kept")
        await produce(client, "kept", b"first")
    assert {path.name for path in (tmp_path / "data").iterdir()} >= {"kept-0", "meta.properties"}
    assert not (tmp_path / "data" / "__cluster_metadata-0").exists()
    assert (tmp_path / "metadata" / "__cluster_metadata-0").is_dir()
    async with running(tmp_path, metadata_log_dir=apart) as (broker, client):
        assert broker.cluster_id == cluster_id
        assert b"first" in await fetched(client, "kept")


async def test_directories_of_two_clusters_are_rejected(tmp_path: Path) -> None:
    async with running(tmp_path / "one"):
        pass
    async with running(tmp_path / "two"):
        pass
    mixed = Broker(config_of(tmp_path / "one", metadata_log_dir=str(tmp_path / "two" / "data")))
    with pytest.raises(StartError, match="belongs to cluster"):
        await mixed.run(lambda host, port: None)


async def test_corrupt_quorum_state_is_a_start_error(tmp_path: Path) -> None:
    async with running(tmp_path) as (_, client):
        await create(client, "kept")
    quorum_state = tmp_path / "data" / "__cluster_metadata-0" / "quorum-state"
    quorum_state.write_text("{}")
    with pytest.raises(StartError, match=str(quorum_state)):
        await Broker(config_of(tmp_path)).run(lambda host, port: None)


@pytest.mark.parametrize(("host", "warned"), [("127.0.0.1", False), ("localhost", False), ("0.0.0.0", True)])
async def test_unauthenticated_public_listener_logs_a_warning(
    host: str, warned: bool, tmp_path: Path, caplog: pytest.LogCaptureFixture
) -> None:
    async with running(tmp_path, listeners=f"PLAINTEXT://{host}:0"):
        pass
    assert ("is open to other machines without authentication" in caplog.text) is warned


async def test_a_client_that_unregisters_the_broker_does_not_stop_it(tmp_path: Path) -> None:
    """Found by the fuzzer. The broker registers again, leads its partitions again, and loses nothing."""
    async with running(tmp_path, broker_heartbeat_interval_ms="20") as (broker, client):
        await create(client, "topic")
        await produce(client, "topic", b"kept")
        epoch = broker.image.brokers[NODE_ID].epoch
        assert (await client.ask(UnregisterBrokerRequest(broker_id=NODE_ID), 0)).error_code == 0
        await run_tasks_until(lambda: NODE_ID in broker.image.brokers and not broker.image.brokers[NODE_ID].fenced)
        assert broker.image.brokers[NODE_ID].epoch > epoch
        assert await produce(client, "topic", b"next") == 1


@pytest.mark.slow
async def test_many_partitions_do_not_block_the_event_loop(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """With a time slice of 0, the broker yields after each partition, both at topic creation and at startup."""
    monkeypatch.setattr("pykbroker.broker.metadata.publisher_loop.TIME_SLICE_SECONDS", 0)
    turns, seen = [0], set()

    async def count() -> None:
        while True:
            turns[0] += 1
            await trio.lowlevel.checkpoint()

    become = ReplicaManager._become

    def watched(replicas: ReplicaManager, *arguments: Any) -> None:
        seen.add(turns[0])
        become(replicas, *arguments)

    monkeypatch.setattr(ReplicaManager, "_become", watched)
    async with trio.open_nursery() as nursery:
        nursery.start_soon(count)
        async with running(tmp_path) as (broker, client):
            await create(client, "many", 50)
            while len(list(broker.replicas)) < 50:
                await client.ask(ApiVersionsRequest(), 0)
        assert len(seen) >= 25  # two partitions may share one turn of the counter
        seen.clear()
        async with running(tmp_path) as (broker, _):
            assert [partition.is_leader for partition in broker.replicas] == [True] * 50
        assert len(seen) >= 25
        nursery.cancel_scope.cancel()
