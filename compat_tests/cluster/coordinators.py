"""Finds the coordinators in a cluster of three brokers, and creates clients that use them."""

from typing import Any, Final

from confluent_kafka import IsolationLevel, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic, OffsetSpec

from compat_tests.confluent.reading import read_all
from compat_tests.confluent.settings import KEEP_BROKERS
from compat_tests.mixed_cluster.mixed import await_cluster
from pykbroker.protocol.enums import CoordinatorType
from pykbroker.protocol.messages.find_coordinator import FindCoordinatorRequest
from pykbroker.protocol.messages.incremental_alter_configs import (
    AlterableConfig,
    AlterConfigsResource,
    IncrementalAlterConfigsRequest,
)
from tests.support.raw_client import RawClient
from tests.support.waiting import eventually

BROKERS: Final = (1, 2, 3)
PARTITIONS: Final = 6
SECONDS: Final = 60.0
GROUP: Final = 32  # ConfigResource type
# Few partitions make coordinators load quickly. Short intervals speed up fencing and preferred leader election.
SETTINGS: Final = (
    "broker.session.timeout.ms=6000",
    "broker.heartbeat.interval.ms=500",
    "leader.imbalance.check.interval.seconds=3",
    "offsets.topic.num.partitions=6",
    "transaction.state.log.num.partitions=6",
    "share.coordinator.state.topic.num.partitions=6",
)


def arguments() -> list[str]:
    return [argument for setting in SETTINGS for argument in ("--set", setting)]


def create(servers: str, name: str, partitions: int = PARTITIONS) -> str:
    topic = NewTopic(name, partitions, 3, config={"min.insync.replicas": "2"})
    admin = AdminClient({"bootstrap.servers": servers})
    admin.create_topics([topic])[name].result(SECONDS)
    return name


def coordinator(servers: str, kind: CoordinatorType, key: str) -> int:
    def find() -> Any:
        with RawClient(servers.split(",")[0]) as client:
            (row,) = client.ask(FindCoordinatorRequest(key_type=kind, coordinator_keys=[key]), 6).coordinators
        return row

    return int(eventually(find, lambda row: not row.error_code, seconds=SECONDS).node_id)


def one_of_each(servers: str, kind: CoordinatorType, name: str) -> dict[int, str]:
    """Returns, for each broker, a group or transactional id that it coordinates. Waits until each broker has one."""

    def find() -> dict[int, str]:
        keys: dict[int, str] = {}
        for number in range(20):
            keys.setdefault(coordinator(servers, kind, f"{name}-{number}"), f"{name}-{number}")
            if len(keys) == len(BROKERS):
                break
        return keys

    return eventually(find, lambda keys: len(keys) == len(BROKERS), seconds=SECONDS)


def producer(servers: str, transactional_id: str) -> Producer:
    settings = {"bootstrap.servers": servers, "transactional.id": transactional_id, "linger.ms": 0}
    # Logs each request and response to stderr, which pytest shows if the test fails.
    settings["debug"] = "eos,protocol"
    made = Producer({**settings, "reconnect.backoff.max.ms": 200, **KEEP_BROKERS})
    made.init_transactions(SECONDS)
    return made


def read_values(servers: str, topic: str) -> list[bytes]:
    """Returns the committed values of all partitions, concatenated.

    Waits until no transaction is open, because the markers are written after a commit has returned.
    """
    admin = AdminClient({"bootstrap.servers": servers})

    def ends(level: IsolationLevel) -> list[int]:
        # librdkafka's list_offsets() keeps using a cached leader after an election, also with Kafka.
        admin.list_topics(topic, SECONDS)
        asked = {TopicPartition(topic, number): OffsetSpec.latest() for number in range(PARTITIONS)}
        found = admin.list_offsets(asked, isolation_level=level)
        return [found[partition].result(SECONDS).offset for partition in asked]

    await_cluster(
        lambda: ends(IsolationLevel.READ_COMMITTED) == ends(IsolationLevel.READ_UNCOMMITTED),
        lambda: f"a transaction is open at {ends(IsolationLevel.READ_COMMITTED)}",
        SECONDS,
    )
    return [value for values in read_all(servers, topic, PARTITIONS, SECONDS) for value in values]


def fill(servers: str, topic: str, count: int) -> list[bytes]:
    values = [b"%d" % number for number in range(count)]
    client = Producer({"bootstrap.servers": servers, "enable.idempotence": True})
    for number, value in enumerate(values):
        client.produce(topic, value, partition=number % PARTITIONS)
    assert client.flush(SECONDS) == 0
    return values


def from_the_beginning(servers: str, group: str) -> None:
    config = AlterableConfig(name="share.auto.offset.reset", config_operation=0, value="earliest")
    resource = AlterConfigsResource(resource_type=GROUP, resource_name=group, configs=[config])
    with RawClient(servers.split(",")[0]) as client:
        (row,) = client.ask(IncrementalAlterConfigsRequest(resources=[resource]), 1).responses
    assert row.error_code == 0, row
