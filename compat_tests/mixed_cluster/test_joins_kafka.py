"""pykbroker joins a Kafka cluster as broker 2. Kafka's node 1 is both broker and controller."""

import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest
from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, AlterConfigOpType, ConfigEntry, ConfigResource, NewTopic, ResourceType

from compat_tests.disk.handover import asking
from compat_tests.mixed_cluster.real_nodes import DYNAMIC, STATIC, RealNode, real_node
from pykbroker.cli.main import main
from pykbroker.protocol.hashes import partition_for_id
from pykbroker.protocol.messages.alter_partition_reassignments import (
    AlterPartitionReassignmentsRequest,
    ReassignablePartition,
    ReassignableTopic,
)
from pykbroker.protocol.messages.describe_cluster import DescribeClusterRequest
from pykbroker.protocol.messages.describe_quorum import DescribeQuorumRequest, PartitionData, TopicData
from pykbroker.testing import KafkaBroker
from tests.support.brokers import PykbrokerProcess, pykbroker
from tests.support.waiting import eventually
from tools.oracle.cluster import CLUSTER_ID

pytestmark = pytest.mark.own_broker
OURS, THEIRS = 2, 1
INTERNAL_PARTITIONS = 10
SECONDS = 30


class Pair:
    def __init__(self, kafka: RealNode, ours: PykbrokerProcess) -> None:
        self.kafka = kafka
        self.ours = ours
        self.admin = AdminClient({"bootstrap.servers": ours.bootstrap})

    def create(self, name: str, *leaders: int) -> str:
        """Creates a topic through pykbroker, with one single-replica partition on each of `leaders`."""
        assignment = [[leader] for leader in leaders]
        done(self.admin.create_topics([NewTopic(name, len(leaders), replica_assignment=assignment)]))
        await_pair(lambda: self.leaders(name) == list(leaders))
        return name

    def leaders(self, topic: str) -> list[int]:
        """Returns the leader of each partition according to pykbroker, or -1 if there is none."""
        known = self.admin.list_topics(topic, timeout=SECONDS).topics[topic].partitions
        return [known[index].leader for index in sorted(known)]

    def unfenced(self) -> set[int]:
        """Returns the unfenced brokers according to Kafka."""
        with asking(self.kafka.bootstrap) as asker:
            rows = asker.ask(DescribeClusterRequest(include_fenced_brokers=True), 2).brokers
        return {row.broker_id for row in rows if not row.is_fenced}


def done(futures: dict[Any, Any]) -> None:
    for future in futures.values():
        future.result(SECONDS)


def await_pair(holds: Callable[[], object], seconds: float = SECONDS) -> None:
    """Waits for `holds`, and retries after the errors that queries get while a node restarts or a topic is new."""
    eventually(holds, seconds=seconds, retry_on=(KafkaException, KeyError, OSError))


def send(pair: Pair, topic: str, *values: str, partition: int = 0, **config: object) -> None:
    producer = Producer({"bootstrap.servers": pair.ours.bootstrap, "acks": "all", **config})
    for value in values:
        producer.produce(topic, value, partition=partition)
    assert producer.flush(SECONDS) == 0


def read(pair: Pair, topic: str, count: int, partition: int = 0, group: str = "reader") -> list[str]:
    consumer = Consumer({"bootstrap.servers": pair.ours.bootstrap, "group.id": group, "enable.auto.commit": False})
    consumer.assign([TopicPartition(topic, partition, 0)])
    found: list[str] = []
    deadline = time.monotonic() + SECONDS
    while len(found) < count and time.monotonic() < deadline:
        message = consumer.poll(0.2)
        if message is not None:
            assert message.error() is None, message.error()
            found.append(message.value().decode())
    consumer.close()
    return found


def name_on(partition_leaders: list[int], leader: int, prefix: str) -> str:
    """Returns a group or transactional id whose coordinator is the broker `leader`."""
    names = (f"{prefix}-{number}" for number in range(1000))
    return next(name for name in names if partition_leaders[partition_for_id(name, INTERNAL_PARTITIONS)] == leader)


@pytest.fixture(scope="module", params=[STATIC, DYNAMIC])
def pair(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Pair]:
    folder = tmp_path_factory.mktemp("cluster")
    with (
        real_node(folder / "n1", request.param) as kafka,
        pykbroker(folder / "n2", *kafka.settings(OURS)) as ours,
    ):
        yield Pair(kafka, ours)


@pytest.mark.java
def test_broker_registers_and_adopts_the_cluster_id(pair: Pair) -> None:
    # Kafka's broker gets the metadata shortly after its controller
    await_pair(lambda: pair.unfenced() == {THEIRS, OURS})
    assert f"cluster.id={CLUSTER_ID}" in (pair.ours.data_dir / "meta.properties").read_text()
    metadata = pair.admin.list_topics(timeout=SECONDS)
    assert {broker.id: broker.port for broker in metadata.brokers.values()} == {
        THEIRS: pair.kafka.port,
        OURS: pair.ours.port,
    }
    assert metadata.cluster_id == CLUSTER_ID


@pytest.mark.java
def test_metadata_log_matches_the_controllers_byte_for_byte(pair: Pair) -> None:
    name = f"__cluster_metadata-0/{0:020}.log"
    theirs = pair.kafka.folder / "data" / name
    ours = pair.ours.data_dir / name

    def caught_up() -> bool:
        size = theirs.stat().st_size
        return ours.stat().st_size >= size > 0

    await_pair(caught_up)
    size = min(theirs.stat().st_size, ours.stat().st_size)
    assert ours.read_bytes()[:size] == theirs.read_bytes()[:size]


@pytest.mark.java
def test_partitions_on_both_brokers_are_written_and_read(pair: Pair, topic: str) -> None:
    pair.create(topic, OURS, THEIRS)
    for partition in (0, 1):
        send(pair, topic, *map(str, range(50)), partition=partition)
        assert read(pair, topic, 50, partition) == list(map(str, range(50)))


@pytest.mark.java
def test_a_clone_of_kafkas_topic_starts(pair: Pair, topic: str, tmp_path: Path) -> None:
    send(pair, pair.create(topic, THEIRS), "a", "b", "c")
    options = ["-b", pair.kafka.bootstrap, "--timeout", "60", "--topics", topic, "--records", "2"]
    assert main(["clone", str(tmp_path), *options]) == 0
    assert "no known release" not in (tmp_path / "pykbroker.toml").read_text()
    with KafkaBroker(project=tmp_path) as clone:
        assert [record.text for record in clone.records(topic)] == ["b", "c"]


@pytest.mark.java
def test_idempotent_producer_gets_its_id_from_kafkas_controller(pair: Pair, topic: str) -> None:
    pair.create(topic, OURS)
    send(pair, topic, "a", "b", **{"enable.idempotence": True})
    assert read(pair, topic, 2) == ["a", "b"]


@pytest.mark.java
def test_config_changed_through_pykbroker_reaches_both_brokers(pair: Pair, topic: str) -> None:
    pair.create(topic, OURS)
    entry = ConfigEntry("retention.ms", "12345", incremental_operation=AlterConfigOpType.SET)
    resource = ConfigResource(ResourceType.TOPIC, topic, incremental_configs=[entry])
    done(pair.admin.incremental_alter_configs([resource]))
    asked = ConfigResource(ResourceType.TOPIC, topic)
    for bootstrap in (pair.kafka.bootstrap, pair.ours.bootstrap):
        admin = AdminClient({"bootstrap.servers": bootstrap})
        await_pair(
            lambda admin=admin: admin.describe_configs([asked])[asked].result(60)["retention.ms"].value == "12345"
        )


@pytest.mark.java
def test_controller_errors_are_forwarded_to_the_client(pair: Pair, topic: str) -> None:
    pair.create(topic, OURS)
    with pytest.raises(KafkaException, match="already exists"):
        done(pair.admin.create_topics([NewTopic(topic, 1, 1)]))
    with pytest.raises(KafkaException, match="replication factor of 9 cannot be reached because only 2 broker"):
        done(pair.admin.create_topics([NewTopic(f"{topic}-more", 1, 9)]))


@pytest.mark.java
def test_deleted_topic_is_removed_from_disk(pair: Pair, topic: str) -> None:
    pair.create(topic, OURS)
    send(pair, topic, "value")  # ensures that the log exists: as in Kafka, Metadata names the leader earlier
    assert (pair.ours.data_dir / f"{topic}-0").is_dir()
    done(pair.admin.delete_topics([topic]))
    await_pair(lambda: not (pair.ours.data_dir / f"{topic}-0").exists())


@pytest.mark.java
def test_pykbroker_coordinates_a_group(pair: Pair, topic: str) -> None:
    pair.create(topic, OURS)
    send(pair, topic, "a", "b", "c")
    read(pair, topic, 1)  # any group triggers the creation of __consumer_offsets
    await_pair(lambda: len(pair.leaders("__consumer_offsets")) == INTERNAL_PARTITIONS)
    group = name_on(pair.leaders("__consumer_offsets"), OURS, topic)
    consumer = Consumer({"bootstrap.servers": pair.ours.bootstrap, "group.id": group, "auto.offset.reset": "earliest"})
    consumer.subscribe([topic])
    found: list[bytes] = []
    await_pair(
        lambda: (message := consumer.poll(0.2)) is not None and not found.append(message.value()) and len(found) == 3
    )
    consumer.commit(asynchronous=False)
    described = pair.admin.describe_consumer_groups([group])[group].result(SECONDS)
    assert (described.coordinator.id, described.state.name) == (OURS, "STABLE")
    assert consumer.committed([TopicPartition(topic, 0)], SECONDS)[0].offset == 3
    consumer.close()


@pytest.mark.java
def test_pykbroker_coordinates_transactions(pair: Pair, topic: str) -> None:
    pair.create(topic, OURS)
    warm = Producer({"bootstrap.servers": pair.ours.bootstrap, "transactional.id": f"{topic}-first"})
    warm.init_transactions(SECONDS)
    await_pair(lambda: len(pair.leaders("__transaction_state")) == INTERNAL_PARTITIONS)
    identity = name_on(pair.leaders("__transaction_state"), OURS, topic)
    producer = Producer({"bootstrap.servers": pair.ours.bootstrap, "transactional.id": identity})
    producer.init_transactions(SECONDS)
    for value, end in (("committed", producer.commit_transaction), ("aborted", producer.abort_transaction)):
        producer.begin_transaction()
        producer.produce(topic, value, partition=0)
        producer.flush(SECONDS)
        end(SECONDS)
    send(pair, topic, "after")
    assert read(pair, topic, 2) == ["committed", "after"]


@pytest.mark.java
def test_quorum_lists_the_broker_as_an_observer(pair: Pair) -> None:
    request = DescribeQuorumRequest(topics=[TopicData("__cluster_metadata", [PartitionData(0)])])

    def lag() -> int:
        with asking(pair.ours.bootstrap) as asker:  # pykbroker forwards the request to the controller
            (row,) = asker.ask(request, 2).topics[0].partitions
        assert [voter.replica_id for voter in row.current_voters] == [THEIRS]
        (observer,) = [each for each in row.observers if each.replica_id == OURS]
        assert f"directory.id={observer.replica_directory_id}" in (pair.ours.data_dir / "meta.properties").read_text()
        return int(row.high_watermark - observer.log_end_offset)

    await_pair(lambda: lag() <= 1)


@pytest.mark.java
def test_reassignments_are_forwarded(pair: Pair, topic: str) -> None:
    pair.create(topic, OURS)
    partition = ReassignablePartition(partition_index=0, replicas=[99])
    request = AlterPartitionReassignmentsRequest(topics=[ReassignableTopic(topic, [partition])], timeout_ms=9000)
    with asking(pair.ours.bootstrap) as asker:
        (row,) = asker.ask(request, 1).responses
    assert "includes broker 99, but no such broker is registered" in row.partitions[0].error_message


@pytest.mark.java
def test_broker_shuts_down_gracefully_and_rejoins(pair: Pair, topic: str) -> None:
    pair.create(topic, OURS)
    send(pair, topic, "before")
    assert pair.ours.stop() == 0
    await_pair(lambda: OURS not in pair.unfenced(), 5)  # sooner than its 9 s session would expire
    assert (pair.ours.data_dir / ".kafka_cleanshutdown").exists()
    pair.ours.start()  # as in Kafka, it may have to wait for its old session to expire
    await_pair(lambda: pair.leaders(topic) == [OURS])
    send(pair, topic, "after")
    assert read(pair, topic, 2) == ["before", "after"]


@pytest.mark.java
def test_killed_broker_waits_for_its_old_session_and_keeps_its_records(pair: Pair, topic: str) -> None:
    pair.create(topic, OURS)
    send(pair, topic, *map(str, range(100)))
    said = len(pair.ours.errors.read_text())
    pair.ours.kill()
    pair.ours.start()
    assert "another process is registered with node.id=2" in pair.ours.errors.read_text()[said:]
    await_pair(lambda: pair.leaders(topic) == [OURS])
    assert read(pair, topic, 100) == list(map(str, range(100)))


@pytest.mark.full
@pytest.mark.java
def test_broker_stays_registered_across_a_controller_restart(pair: Pair, topic: str) -> None:
    pair.create(topic, OURS)
    said = len(pair.ours.errors.read_text())
    pair.kafka.stop()
    send(pair, topic, "without a controller")
    pair.kafka.start()
    await_pair(lambda: pair.unfenced() == {THEIRS, OURS})
    entry = ConfigEntry("retention.ms", "777", incremental_operation=AlterConfigOpType.SET)
    done(pair.admin.incremental_alter_configs([ConfigResource(ResourceType.TOPIC, topic, incremental_configs=[entry])]))
    assert read(pair, topic, 1) == ["without a controller"]
    assert "registering again" not in pair.ours.errors.read_text()[said:]


@pytest.mark.java
def test_broker_stops_although_the_controller_is_down(pair: Pair, topic: str) -> None:
    """This must be the last test on the shared cluster, because it kills Kafka."""
    pair.create(topic, OURS)
    pair.kafka.kill()
    assert pair.ours.stop() == 0
    assert "Stopping without controlled shutdown" in pair.ours.errors.read_text()


def test_startup_fails_with_a_clear_error_if_no_controller_is_reachable(tmp_path: Path) -> None:
    settings = ["process.roles=broker", "node.id=2", "controller.quorum.bootstrap.servers=127.0.0.1:1"]
    broker = PykbrokerProcess(
        tmp_path / "data",
        *settings,
        "controller.listener.names=CONTROLLER",
        "initial.broker.registration.timeout.ms=1000",
    )
    with pytest.raises(RuntimeError) as caught:
        broker.start()
    assert broker.process is not None
    assert broker.process.wait(60) != 0
    assert broker.process.stdout is not None
    broker.process.stdout.close()
    assert "no controller returned the cluster.id within 1 s; the last attempt: 127.0.0.1:1: Connection refused" in str(
        caught.value
    )
    assert "Traceback" not in str(caught.value)
