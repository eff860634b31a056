"""Authorization of the topic and cluster APIs, with Apache Kafka's errors."""

from collections.abc import Callable, Mapping
from typing import Any, NamedTuple

import pytest

from pykbroker.protocol.enums import AclOperation, AclPermissionType, ConfigResourceType, PatternType, ResourceType
from pykbroker.protocol.message import Message
from pykbroker.protocol.messages.alter_replica_log_dirs import (
    AlterReplicaLogDir,
    AlterReplicaLogDirsRequest,
    AlterReplicaLogDirTopic,
)
from pykbroker.protocol.messages.delete_records import DeleteRecordsPartition, DeleteRecordsRequest, DeleteRecordsTopic
from pykbroker.protocol.messages.describe_log_dirs import DescribeLogDirsRequest
from pykbroker.protocol.messages.describe_producers import DescribeProducersRequest, TopicRequest
from pykbroker.protocol.messages.fetch import FetchRequest, FetchTopic, ReplicaState
from pykbroker.protocol.messages.incremental_alter_configs import (
    AlterableConfig,
    AlterConfigsResource,
    IncrementalAlterConfigsRequest,
)
from pykbroker.protocol.messages.init_producer_id import InitProducerIdRequest
from pykbroker.protocol.messages.list_config_resources import ListConfigResourcesRequest
from pykbroker.protocol.messages.list_offsets import ListOffsetsPartition, ListOffsetsRequest, ListOffsetsTopic
from pykbroker.protocol.messages.offset_for_leader_epoch import (
    OffsetForLeaderEpochRequest,
    OffsetForLeaderPartition,
    OffsetForLeaderTopic,
)
from pykbroker.protocol.messages.write_txn_markers import (
    WritableTxnMarker,
    WritableTxnMarkerTopic,
    WriteTxnMarkersRequest,
)
from tests.support.requests.asker import UNKNOWN_TOPIC, Topic, batch, for_version, produce_request, wants
from tests.support.requests.asker import fetch as fetch_topics
from tests.support.requests.cluster_asker import unique
from tests.support.requests.restricted import CLUSTER as KAFKA_CLUSTER
from tests.support.requests.restricted import Acl, Restricted, errors_in
from tests.support.waiting import eventually

OP, TOPIC, CLUSTER = AclOperation, ResourceType.TOPIC, ResourceType.CLUSTER
Errors = Mapping[str, tuple[int, str | None]]
NO_ERROR: Errors = {}


def produce(topic: Topic, version: int) -> Message:
    return for_version(produce_request(topic, [(0, batch())]), version)


def fetch(topic: Topic, version: int) -> Message:
    asked = FetchTopic(topic=topic.name, topic_id=topic.id, partitions=[wants(0, 0)])
    return for_version(FetchRequest(max_wait_ms=0, session_epoch=-1, topics=[asked]), version)


def replicate(topic: Topic, version: int) -> Message:
    request: Any = fetch(topic, version)
    if version < 15:
        request.replica_id = 2
    else:
        request.replica_state = ReplicaState(replica_id=2)
    return request


def list_offsets(topic: Topic, version: int) -> Message:
    asked = ListOffsetsPartition(partition_index=0, timestamp=-1)
    return ListOffsetsRequest(replica_id=-1, topics=[ListOffsetsTopic(name=topic.name, partitions=[asked, asked])])


def delete_records(topic: Topic, version: int) -> Message:
    asked = DeleteRecordsTopic(name=topic.name, partitions=[DeleteRecordsPartition(0, 0)])
    return DeleteRecordsRequest(topics=[asked], timeout_ms=5000)


def offset_for_leader_epoch(topic: Topic, version: int) -> Message:
    asked = OffsetForLeaderTopic(topic=topic.name, partitions=[OffsetForLeaderPartition(0, -1, 0)])
    return OffsetForLeaderEpochRequest(topics=[asked])


def describe_producers(topic: Topic, version: int) -> Message:
    return DescribeProducersRequest(topics=[TopicRequest(name=topic.name, partition_indexes=[0])])


def describe_log_dirs(topic: Topic, version: int) -> Message:
    return DescribeLogDirsRequest(topics=None)


def alter_replica_log_dirs(topic: Topic, version: int) -> Message:
    moved = AlterReplicaLogDirTopic(name=topic.name, partitions=[0])
    return AlterReplicaLogDirsRequest(dirs=[AlterReplicaLogDir(path="/nowhere", topics=[moved])])


def list_config_resources(topic: Topic, version: int) -> Message:
    return ListConfigResourcesRequest()


def alter_loggers(topic: Topic, version: int) -> Message:
    level = AlterableConfig(name="no.such.logger", config_operation=0, value="INFO")
    resource = AlterConfigsResource(ConfigResourceType.BROKER_LOGGER, "1", [level])
    return IncrementalAlterConfigsRequest(resources=[resource], validate_only=True)


def init_producer_id(topic: Topic, version: int) -> Message:
    return InitProducerIdRequest(transactional_id=None, transaction_timeout_ms=60_000)


def write_txn_markers(topic: Topic, version: int) -> Message:
    marker = WritableTxnMarker(producer_id=77, topics=[WritableTxnMarkerTopic(name=topic.name, partition_indexes=[0])])
    return WriteTxnMarkersRequest(markers=[marker])


class Case(NamedTuple):
    """A request and its ACLs. Any one entry of `needs` is sufficient.

    The expected errors are `otherwise` without an ACL, `unknown` for a missing topic, and `allowed` with an ACL.
    """

    request: Callable[[Topic, int], Message]
    versions: tuple[int, ...]
    needs: tuple[tuple[AclOperation, ResourceType], ...]
    otherwise: Errors
    unknown: Errors
    allowed: Errors = NO_ERROR


def at(place: str, code: int, message: str | None = None) -> Errors:
    return {place: (code, message)}


PRODUCED, FETCHED, ROWS = "responses.partition_responses", "responses.partitions", "topics.partitions"
TOPIC_DENIED, CLUSTER_DENIED, UNKNOWN_ID, NOT_LEADER = 29, 31, 100, 6
HIDDEN, DENIED = at(ROWS, TOPIC_DENIED), at("top", CLUSTER_DENIED)
UNNAMED = at(ROWS, TOPIC_DENIED, "Topic authorization failed.")
MARKED, MOVED, LOGGED = "markers.topics.partitions", "results.partitions", "responses"

CASES = [
    Case(produce, (9, 12), ((OP.WRITE, TOPIC),), at(PRODUCED, TOPIC_DENIED), at(PRODUCED, TOPIC_DENIED)),
    Case(produce, (13,), ((OP.WRITE, TOPIC),), at(PRODUCED, TOPIC_DENIED), at(PRODUCED, UNKNOWN_ID)),
    Case(fetch, (4, 12), ((OP.READ, TOPIC),), at(FETCHED, TOPIC_DENIED), at(FETCHED, TOPIC_DENIED)),
    Case(fetch, (13, 17), ((OP.READ, TOPIC),), at(FETCHED, TOPIC_DENIED), at(FETCHED, UNKNOWN_ID)),
    Case(
        replicate,
        (4, 12, 13, 17),
        ((OP.CLUSTER_ACTION, CLUSTER),),
        at(FETCHED, TOPIC_DENIED),
        at(FETCHED, TOPIC_DENIED),
        at(FETCHED, NOT_LEADER),  # node 2 has no replica
    ),
    # the request lists the partition twice
    Case(list_offsets, (1, 8), ((OP.DESCRIBE, TOPIC), (OP.READ, TOPIC)), HIDDEN, HIDDEN, at(ROWS, 42)),
    Case(delete_records, (2,), ((OP.DELETE, TOPIC),), HIDDEN, HIDDEN),
    Case(offset_for_leader_epoch, (4,), ((OP.DESCRIBE, TOPIC), (OP.CLUSTER_ACTION, CLUSTER)), HIDDEN, HIDDEN),
    Case(describe_producers, (0,), ((OP.READ, TOPIC),), UNNAMED, UNNAMED),
    Case(describe_log_dirs, (4,), ((OP.DESCRIBE, CLUSTER),), DENIED, DENIED),
    Case(
        alter_replica_log_dirs,
        (2,),
        ((OP.ALTER, CLUSTER),),
        at(MOVED, CLUSTER_DENIED),
        at(MOVED, CLUSTER_DENIED),
        at(MOVED, 57),  # there is no such directory
    ),
    Case(list_config_resources, (0, 1), ((OP.DESCRIBE_CONFIGS, CLUSTER),), DENIED, DENIED),
    Case(
        alter_loggers,
        (1,),
        ((OP.ALTER_CONFIGS, CLUSTER),),
        at(LOGGED, CLUSTER_DENIED),
        at(LOGGED, CLUSTER_DENIED),
        at(LOGGED, 40, "Logger no.such.logger does not exist!"),
    ),
    Case(init_producer_id, (4,), ((OP.IDEMPOTENT_WRITE, CLUSTER), (OP.WRITE, TOPIC)), DENIED, DENIED),
    Case(
        write_txn_markers,
        (1,),
        ((OP.ALTER, CLUSTER), (OP.CLUSTER_ACTION, CLUSTER)),
        at(MARKED, CLUSTER_DENIED),
        at(MARKED, CLUSTER_DENIED),
    ),
]


def name_of(value: object) -> str:
    return f"{value.request.__name__}-v{value.versions[0]}" if isinstance(value, Case) else ""


@pytest.mark.parametrize("case", CASES, ids=name_of)
def test_each_api_requires_its_acl(restricted: Restricted, case: Case) -> None:
    topic = restricted.admin.create()
    for version in case.versions:
        request, unknown = case.request(topic, version), case.request(UNKNOWN_TOPIC, version)
        assert errors_in(restricted.ask(request, version)) == case.otherwise
        assert errors_in(restricted.ask(unknown, version)) == case.unknown
        for operation, kind in case.needs:
            with restricted.allowed(Acl(operation, kind, topic.name if kind == TOPIC else KAFKA_CLUSTER)):
                eventually(lambda: errors_in(restricted.ask(request, version)), lambda told: told == case.allowed)  # noqa: B023
                if kind == TOPIC and case.request != init_producer_id:
                    assert errors_in(restricted.ask(unknown, version)) == case.unknown


def test_unauthorized_old_clients_get_an_empty_list_of_log_directories(restricted: Restricted) -> None:
    """The old response versions have no field for the error."""
    assert restricted.ask(DescribeLogDirsRequest(topics=None), 1).results == []
    with restricted.allowed(Acl(OP.DESCRIBE, CLUSTER)):
        assert restricted.ask(DescribeLogDirsRequest(topics=None), 1).results


def test_a_producer_id_needs_write_access_to_some_topic(restricted: Restricted) -> None:
    """A DENY that covers every allowed topic leaves no writable topic."""
    request = InitProducerIdRequest(transactional_id=None, transaction_timeout_ms=60_000)
    orders = Acl(OP.WRITE, TOPIC, "orders-", PatternType.PREFIXED)
    with restricted.allowed(orders):
        assert restricted.ask(request, 4).error_code == 0
        restricted.allow(orders._replace(name="ord", permission=AclPermissionType.DENY))
        assert restricted.ask(request, 4).error_code == CLUSTER_DENIED


def test_produce_and_fetch_authorize_each_topic(restricted: Restricted) -> None:
    """A denied topic does not affect the rest of the request. A fetch session repeats the error in each response."""
    seen, hidden = restricted.admin.create(), restricted.admin.create()
    with restricted.allowed(Acl(OP.READ, TOPIC, seen.name), Acl(OP.WRITE, TOPIC, seen.name)):
        request: Any = produce_request(hidden, [(0, batch())])
        request.topic_data += produce_request(seen, [(0, batch())]).topic_data
        rows = {row.name: row for row in restricted.ask(for_version(request, 9), 9).responses}
        assert rows[hidden.name].partition_responses[0].error_code == TOPIC_DENIED
        assert rows[seen.name].partition_responses[0].base_offset == 0
        answer = fetch_topics(restricted.client, (hidden, [wants(0, 0)]), (seen, [wants(0, 0)]), session_epoch=0)
        assert codes_by_topic(answer) == {hidden.name: TOPIC_DENIED, seen.name: 0}
        again = fetch_topics(restricted.client, session_id=answer.session_id, session_epoch=1)
        assert codes_by_topic(again) == {hidden.name: TOPIC_DENIED, seen.name: 0}
        restricted.allow(Acl(OP.READ, TOPIC, hidden.name))
        again = fetch_topics(restricted.client, session_id=answer.session_id, session_epoch=2)
        assert codes_by_topic(again) == {hidden.name: 0, seen.name: 0}
    assert fetch_topics(restricted.admin, (hidden, [wants(0, 0)])).responses[0].partitions[0].high_watermark == 0


def codes_by_topic(response: Any) -> dict[str, int]:
    return {row.topic: row.partitions[0].error_code for row in response.responses}


def test_the_transactional_id_is_authorized_before_the_topics(restricted: Restricted) -> None:
    topic, name = restricted.admin.create(), unique("transaction")
    records = batch(producer_id=5, producer_epoch=0, base_sequence=0, is_transactional=True)
    request = for_version(produce_request(topic, [(0, records)], transactional_id=name), 11)
    init = InitProducerIdRequest(transactional_id=name, transaction_timeout_ms=60_000)
    with restricted.allowed(Acl(OP.WRITE, TOPIC, topic.name)):
        assert errors_in(restricted.ask(request, 11)) == at(PRODUCED, 53)
        assert errors_in(restricted.ask(init, 4)) == at("top", 53)
    with restricted.allowed(Acl(OP.WRITE, ResourceType.TRANSACTIONAL_ID, name)):
        assert errors_in(restricted.ask(request, 11)) == at(PRODUCED, TOPIC_DENIED)
        assert errors_in(restricted.ask(init, 4)) != at("top", 53)
