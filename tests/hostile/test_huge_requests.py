"""Well-formed but huge requests are served or rejected, and other clients are served meanwhile."""

from select import select
from typing import Any

import pytest

from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.message import Message
from pykbroker.protocol.messages.api_versions import ApiVersionsRequest
from pykbroker.protocol.messages.consumer_group_describe import ConsumerGroupDescribeRequest
from pykbroker.protocol.messages.create_partitions import CreatePartitionsRequest, CreatePartitionsTopic
from pykbroker.protocol.messages.create_topics import CreatableReplicaAssignment, CreatableTopic, CreateTopicsRequest
from pykbroker.protocol.messages.delete_groups import DeleteGroupsRequest
from pykbroker.protocol.messages.delete_topics import DeleteTopicsRequest, DeleteTopicState
from pykbroker.protocol.messages.describe_configs import DescribeConfigsRequest, DescribeConfigsResource
from pykbroker.protocol.messages.describe_groups import DescribeGroupsRequest
from pykbroker.protocol.messages.describe_transactions import DescribeTransactionsRequest
from pykbroker.protocol.messages.fetch import FetchPartition, FetchRequest, FetchTopic
from pykbroker.protocol.messages.find_coordinator import FindCoordinatorRequest
from pykbroker.protocol.messages.metadata import MetadataRequest, MetadataRequestTopic
from pykbroker.protocol.messages.offset_fetch import (
    OffsetFetchRequest,
    OffsetFetchRequestGroup,
    OffsetFetchRequestTopic,
)
from pykbroker.protocol.messages.offset_for_leader_epoch import (
    OffsetForLeaderEpochRequest,
    OffsetForLeaderPartition,
    OffsetForLeaderTopic,
)
from tests.hostile.broker_process import MIB, WatchedBroker

MAX_ELEMENTS = 100_000  # elements in one array
NAMES = [f"nobody-{number}" for number in range(MAX_ELEMENTS)]


@pytest.mark.slow
def test_a_fetch_of_a_hundred_thousand_partitions_is_served(broker: WatchedBroker) -> None:
    broker.allowance = 100 * MIB  # the request is 4 MB and the response 5 MB
    rows = [FetchPartition(partition=index, partition_max_bytes=1) for index in range(MAX_ELEMENTS)]
    topics = [FetchTopic(topic="nowhere", partitions=rows)]
    request = FetchRequest(max_wait_ms=10, min_bytes=1, max_bytes=1000, session_epoch=-1, topics=topics)
    (topic,) = broker.ask(request, 12).responses
    assert {row.error_code for row in topic.partitions} == {ErrorCode.UNKNOWN_TOPIC_OR_PARTITION}
    assert len(topic.partitions) == MAX_ELEMENTS


@pytest.mark.slow
def test_find_coordinator_of_a_hundred_thousand_groups_is_served(broker: WatchedBroker) -> None:
    assert len(broker.ask(FindCoordinatorRequest(coordinator_keys=NAMES), 4).coordinators) == MAX_ELEMENTS


MILLIONS = [
    OffsetForLeaderTopic(f"t{n}", [OffsetForLeaderPartition(index) for index in range(MAX_ELEMENTS)]) for n in range(3)
]
LONG: list[tuple[Message, int]] = [
    (DescribeGroupsRequest(groups=NAMES), 6),
    (ConsumerGroupDescribeRequest(group_ids=NAMES), 1),
    (DescribeTransactionsRequest(transactional_ids=NAMES), 0),
    (OffsetFetchRequest(groups=[OffsetFetchRequestGroup(group_id=name, topics=None) for name in NAMES]), 8),
    (OffsetForLeaderEpochRequest(topics=MILLIONS), 4),
]


@pytest.mark.full
@pytest.mark.parametrize(("request_", "version"), LONG, ids=lambda value: type(value).__name__)
def test_other_clients_are_served_during_a_long_request(request_: Message, version: int, broker: WatchedBroker) -> None:
    """Counts the responses that a second client gets meanwhile, instead of timing them."""
    broker.allowance = 400 * MIB  # request and response, both as objects and as bytes
    served = 0
    with broker.client() as one, broker.client() as other:
        one.send(request_, version)
        while not select([one.socket], [], [], 0)[0]:
            assert other.ask(ApiVersionsRequest(client_software_name="x", client_software_version="1"), 3)
            served += 1
        one.receive(request_.API_KEY, version)
    assert served > 20


TOO_MUCH: list[tuple[Message, int]] = [
    (FindCoordinatorRequest(coordinator_keys=[*NAMES, "x"]), 4),
    (DescribeGroupsRequest(groups=[""] * (MAX_ELEMENTS + 1)), 4),
    (DeleteGroupsRequest(groups_names=[""] * (MAX_ELEMENTS + 1)), 1),
    (MetadataRequest(topics=[MetadataRequestTopic(name="")] * (MAX_ELEMENTS + 1)), 8),
    (DeleteTopicsRequest(topic_names=[""] * (MAX_ELEMENTS + 1)), 4),
    (DeleteTopicsRequest(topics=[DeleteTopicState(name="")] * (MAX_ELEMENTS + 1)), 6),
    (CreateTopicsRequest(topics=[CreatableTopic(name="")] * (MAX_ELEMENTS + 1)), 4),
    (DescribeConfigsRequest(resources=[DescribeConfigsResource(resource_type=4)] * (MAX_ELEMENTS + 1)), 4),
]


@pytest.mark.parametrize(("request_", "version"), TOO_MUCH, ids=lambda value: type(value).__name__)
def test_arrays_over_the_limit_are_rejected_before_decoding(
    request_: Message, version: int, broker: WatchedBroker
) -> None:
    """Regression: a million empty names are 2 MB, but their response took a gigabyte and half a minute."""
    assert broker.refuses(request_, version)
    (line,) = broker.log()
    assert f"elements are more than {MAX_ELEMENTS}" in line


@pytest.mark.slow
def test_repeated_broker_config_resources_hit_the_response_limit(broker: WatchedBroker) -> None:
    """Each six-byte resource in the request expands to three hundred configs."""
    broker.allowance = 64 * MIB  # the largest allowed response takes 54 MiB in a fresh broker
    resources = [DescribeConfigsResource(resource_type=4, resource_name="1", configuration_keys=["num.partitions"])]
    assert len(broker.ask(DescribeConfigsRequest(resources=resources * 10), 4).results) == 10
    resources[0].configuration_keys = None
    results = broker.ask(DescribeConfigsRequest(resources=resources * 5000), 1).results
    assert (results[0].error_code, results[-1].error_code) == (0, ErrorCode.INVALID_REQUEST)
    assert sum(len(result.configs) for result in results) < 201_000


@pytest.mark.slow
def test_an_offset_fetch_of_millions_of_partitions_is_rejected(broker: WatchedBroker) -> None:
    broker.allowance = 110 * MIB  # an 8 MB request; its two million numbers take 91 MiB on Python 3.15
    topics = [OffsetFetchRequestTopic(name="t", partition_indexes=list(range(MAX_ELEMENTS)))] * 19
    answer = broker.ask(OffsetFetchRequest(group_id="g", topics=topics), 5)
    assert answer.error_code == ErrorCode.INVALID_REQUEST


def create(broker: WatchedBroker, **fields: Any) -> int:
    topic = CreatableTopic(**{"name": "huge", "num_partitions": 1, "replication_factor": 1, **fields})
    (row,) = broker.ask(CreateTopicsRequest(topics=[topic], timeout_ms=10_000), 7).topics
    return int(row.error_code)


@pytest.mark.parametrize(
    ("count", "code"),
    [
        (2**31 - 1, ErrorCode.POLICY_VIOLATION),
        (10_001, ErrorCode.POLICY_VIOLATION),
        (0, ErrorCode.INVALID_PARTITIONS),
        (-2, ErrorCode.INVALID_PARTITIONS),
        (-(2**31), ErrorCode.INVALID_PARTITIONS),
    ],
)
def test_impossible_partition_counts_are_rejected(count: int, code: int, broker: WatchedBroker) -> None:
    assert create(broker, num_partitions=count) == code


@pytest.mark.parametrize("factor", [2, 32767, 0, -2, -32768])
def test_impossible_replication_factors_are_rejected(factor: int, broker: WatchedBroker) -> None:
    assert create(broker, replication_factor=factor) == ErrorCode.INVALID_REPLICATION_FACTOR


def test_impossible_assignments_are_rejected(broker: WatchedBroker) -> None:
    for index, brokers in ((2**31 - 1, [1]), (-1, [1]), (0, [1] * 1000), (0, [2**31 - 1]), (0, [])):
        assignment = CreatableReplicaAssignment(partition_index=index, broker_ids=brokers)
        code = create(broker, num_partitions=-1, replication_factor=-1, assignments=[assignment])
        assert code == ErrorCode.INVALID_REPLICA_ASSIGNMENT


def test_impossible_partition_increases_are_rejected(broker: WatchedBroker) -> None:
    broker.create("grown")
    for count in (2**31 - 1, 100_000, 0, -1, -(2**31)):
        topic = CreatePartitionsTopic(name="grown", count=count, assignments=None)
        (row,) = broker.ask(CreatePartitionsRequest(topics=[topic], timeout_ms=10_000), 3).results
        assert row.error_code in (ErrorCode.INVALID_PARTITIONS, ErrorCode.POLICY_VIOLATION)
