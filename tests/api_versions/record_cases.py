"""The cases for records, producers and transactions."""

from typing import Any
from zlib import crc32

from pykbroker.protocol.enums import CoordinatorType
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.record.builder import build_batch
from tests.api_versions.case import Ask, case
from tests.api_versions.cluster import PARTITION, TIMEOUT_MS, Cluster, deletion_fields, offsets_of, produce_fields
from tests.api_versions.nodes import BROKER, OTHER_BROKER
from tests.support.requests.asker import TIMESTAMP, Topic, batch
from tests.support.requests.cluster_asker import unique


def new_producer(cluster: Cluster) -> dict[str, Any]:
    """Returns the fields that identify a transactional producer, whose id and epoch are above 0."""
    name = unique("transaction")
    cluster.call("InitProducerId", transactional_id=None)
    for _ in range(2):
        response = cluster.call("InitProducerId", transactional_id=name, transaction_timeout_ms=10 * TIMEOUT_MS)
    return {"transactional_id": name, "producer_id": response.producer_id, "producer_epoch": response.producer_epoch}


def addition_fields(producer: dict[str, Any], topic: Topic) -> dict[str, Any]:
    topics = [{"name": topic.name, "partitions": [PARTITION]}]
    old = {f"v3_and_below_{name}": value for name, value in {**producer, "topics": topics}.items()}
    return {"transactions": [{**producer, "topics": topics}], **old}


def open_transaction(cluster: Cluster, topic: Topic) -> dict[str, Any]:
    """Writes two records in a transaction, and returns its producer."""
    producer = new_producer(cluster)
    cluster.call("AddPartitionsToTxn", **addition_fields(producer, topic))
    identity = {"producer_id": producer["producer_id"], "producer_epoch": producer["producer_epoch"]}
    records = batch(2, base_sequence=0, is_transactional=True, **identity)
    cluster.call("Produce", transactional_id=producer["transactional_id"], **produce_fields(topic, records))
    return producer


@case("Produce")
def produce(cluster: Cluster, ask: Ask) -> None:
    topic = cluster.filled(message_timestamp_type="LogAppendTime")
    fields = produce_fields(topic, batch() if ask.version >= 3 else message_set(magic=ask.version // 2))
    ask(**fields)
    ask(**fields, at=OTHER_BROKER, error=ErrorCode.NOT_LEADER_OR_FOLLOWER)
    if ask.version >= 8:
        keyless = build_batch([(b"key", b"", [], TIMESTAMP), (None, b"", [], TIMESTAMP)])
        ask(**produce_fields(cluster.create(cleanup_policy="compact"), keyless), error=ErrorCode.INVALID_RECORD)


def message_set(magic: int) -> bytes:
    body = bytes([magic, 0]) + TIMESTAMP.to_bytes(8) * magic + b"\0\0\0\1k\0\0\0\1v"
    return bytes(8) + (4 + len(body)).to_bytes(4) + crc32(body).to_bytes(4) + body


@case("Fetch", on="broker", empty="snapshot_id current_leader<16")  # only the metadata log has snapshots
def fetch(cluster: Cluster, ask: Ask) -> None:
    replicated = cluster.shared(aborted_on_two_brokers)

    def fields(topic: Topic = replicated, **partition: int) -> dict[str, Any]:
        partitions = [{"partition": PARTITION, "fetch_offset": 2, "partition_max_bytes": 1 << 20, **partition}]
        return {"topics": [{"topic": topic.name, "topic_id": topic.id, "partitions": partitions}]}

    ask(**fields(), isolation_level=1, session_epoch=0)
    if ask.version >= 11:
        ask(**fields(), rack_id=f"rack-{OTHER_BROKER}")
    if ask.version >= 12:
        ask(**fields(fetch_offset=100, last_fetched_epoch=0))
    ask(**fields(cluster.shared(Cluster.filled)), at=OTHER_BROKER, error=ErrorCode.NOT_LEADER_OR_FOLLOWER)


def aborted_on_two_brokers(cluster: Cluster) -> Topic:
    topic = cluster.filled([BROKER, OTHER_BROKER])
    cluster.call("EndTxn", **open_transaction(cluster, topic), committed=False)
    topics = [{"name": topic.name, "partitions": [{"partition_index": PARTITION, "timestamp": -1}]}]
    cluster.call(
        "ListOffsets",
        replica_id=-1,
        isolation_level=1,
        topics=topics,
        until=lambda response: response.topics[0].partitions[0].offset == 8,  # the marker is replicated
    )
    return topic


@case("ListOffsets")
def list_offsets(cluster: Cluster, ask: Ask) -> None:
    partitions = [{"partition_index": PARTITION, "timestamp": TIMESTAMP if ask.version else -1}]
    ask(replica_id=-1, topics=[{"name": cluster.shared(Cluster.filled).name, "partitions": partitions}])


@case("OffsetForLeaderEpoch")
def offset_for_leader_epoch(cluster: Cluster, ask: Ask) -> None:
    ask(topics=[{"topic": cluster.shared(Cluster.filled).name, "partitions": [{"partition": PARTITION}]}])


@case("DeleteRecords")
def delete_records(cluster: Cluster, ask: Ask) -> None:
    ask(**deletion_fields(cluster.filled(), 3))


@case("FindCoordinator")
def find_coordinator(cluster: Cluster, ask: Ask) -> None:
    for kind in (CoordinatorType.GROUP, CoordinatorType.TRANSACTION):
        ask(key="name", coordinator_keys=["name"], key_type=kind)


@case("InitProducerId")
def init_producer_id(cluster: Cluster, ask: Ask) -> None:
    ask(**new_producer(cluster), transaction_timeout_ms=TIMEOUT_MS)


@case("AddPartitionsToTxn")
def add_partitions_to_txn(cluster: Cluster, ask: Ask) -> None:
    ask(**addition_fields(new_producer(cluster), cluster.shared(Cluster.filled)))


@case("AddOffsetsToTxn")
def add_offsets_to_txn(cluster: Cluster, ask: Ask) -> None:
    ask(**new_producer(cluster), group_id=unique("group"))


@case("TxnOffsetCommit")
def txn_offset_commit(cluster: Cluster, ask: Ask) -> None:
    fields = {**new_producer(cluster), "group_id": unique("group")}
    cluster.call("AddOffsetsToTxn", **fields)
    ask(**fields, topics=offsets_of(cluster.shared(Cluster.filled)))


@case("EndTxn")
def end_txn(cluster: Cluster, ask: Ask) -> None:
    ask(**open_transaction(cluster, cluster.create()), committed=True)


@case("WriteTxnMarkers")
def write_txn_markers(cluster: Cluster, ask: Ask) -> None:
    topic = cluster.create()
    ask(markers=[marker_of(open_transaction(cluster, topic), topic)])


def marker_of(producer: dict[str, Any], topic: Topic) -> dict[str, Any]:
    return {
        "producer_id": producer["producer_id"],
        "producer_epoch": producer["producer_epoch"],
        "topics": [{"name": topic.name, "partition_indexes": [PARTITION]}],
    }


@case("DescribeProducers")
def describe_producers(cluster: Cluster, ask: Ask) -> None:
    topic = cluster.create([BROKER, OTHER_BROKER])
    open_transaction(cluster, topic)
    for node in (BROKER, OTHER_BROKER):
        response = ask(topics=[{"name": topic.name, "partition_indexes": [PARTITION]}], at=node)
        assert response.topics[0].partitions[0].active_producers


@case("DescribeTransactions")
def describe_transactions(cluster: Cluster, ask: Ask) -> None:
    ask(transactional_ids=[open_transaction(cluster, cluster.create())["transactional_id"]])


@case("ListTransactions")
def list_transactions(cluster: Cluster, ask: Ask) -> None:
    producer = open_transaction(cluster, cluster.create())
    ask(
        state_filters=["Ongoing", "Unheard of"],
        producer_id_filters=[producer["producer_id"]],
        transactional_id_pattern="transaction-.*",
    )
