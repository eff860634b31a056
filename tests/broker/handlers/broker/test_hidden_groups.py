"""Responses to a client that is authorized for only some groups, offsets and transactions, as in Apache Kafka."""

from collections.abc import Callable
from typing import Any

import pytest

from pykbroker.ids import Uuid
from pykbroker.protocol.enums import AclOperation, ResourceType
from pykbroker.protocol.messages.delete_groups import DeleteGroupsRequest
from pykbroker.protocol.messages.describe_groups import DescribeGroupsRequest
from pykbroker.protocol.messages.find_coordinator import FindCoordinatorRequest
from pykbroker.protocol.messages.list_groups import ListGroupsRequest
from pykbroker.protocol.messages.list_transactions import ListTransactionsRequest
from pykbroker.protocol.messages.offset_commit import OffsetCommitRequestPartition
from tests.support.requests import group_requests as asks
from tests.support.requests.asker import Topic
from tests.support.requests.cluster_asker import unique
from tests.support.requests.group_requests import Names
from tests.support.requests.restricted import Acl, Restricted
from tests.support.requests.transactions import begun
from tests.support.waiting import eventually

OP = AclOperation
GROUP, TOPIC, CLUSTER, TRANSACTION = (
    ResourceType.GROUP,
    ResourceType.TOPIC,
    ResourceType.CLUSTER,
    ResourceType.TRANSACTIONAL_ID,
)
HIDDEN, GROUP_HIDDEN, UNKNOWN_ID, NOT_ATTEMPTED = 29, 30, 100, 55
OPERATIONS_OMITTED = -(2**31)
MANY = 4000  # enough partitions to exceed LARGE_REQUEST bytes


def missing() -> Topic:
    return Topic(unique(), Uuid(range(16)))


def group_with_offsets(restricted: Restricted, *topics: Topic) -> Names:
    """Creates a group with committed offsets, as the administrator."""
    names = Names(unique("group"), unique("transaction"), topics)
    request = FindCoordinatorRequest(coordinator_keys=[names.group])
    eventually(lambda: restricted.admin.ask(request, 4), lambda answer: not answer.coordinators[0].error_code)
    eventually(
        lambda: codes(restricted.admin.ask(asks.offset_commit(names, 9), 9).topics), lambda told: set(told) == {0}
    )
    return names


def codes(topics: Any) -> list[int]:
    return [row.error_code for topic in topics for row in topic.partitions]


def by_topic(topics: Any) -> dict[str | Uuid, int]:
    return {topic.name or topic.topic_id: row.error_code for topic in topics for row in topic.partitions}


def test_find_coordinator_authorizes_each_key(restricted: Restricted) -> None:
    names = group_with_offsets(restricted, restricted.admin.create())
    request = FindCoordinatorRequest(coordinator_keys=[unique("hidden"), names.group])
    with restricted.allowed(Acl(OP.DESCRIBE, GROUP, names.group)):
        hidden, seen = restricted.ask(request, 4).coordinators
    assert (hidden.error_code, hidden.node_id, hidden.host, hidden.port) == (GROUP_HIDDEN, -1, "", -1)
    assert (seen.error_code, seen.node_id) == (0, 1)


@pytest.mark.parametrize(("version", "is_by_id"), [(9, False), (10, True)])
def test_offset_apis_authorize_each_topic(restricted: Restricted, version: int, is_by_id: bool) -> None:
    """By name, a missing topic looks like an unauthorized one. An unknown topic id is reported as unknown."""
    seen, hidden, absent = restricted.admin.create(), restricted.admin.create(), missing()
    names = group_with_offsets(restricted, seen, hidden)._replace(topics=(hidden, absent, seen))
    told: dict[str | Uuid, int] = {seen.name: 0, hidden.name: HIDDEN, absent.name: HIDDEN}
    if is_by_id:
        told = {seen.id: 0, hidden.id: HIDDEN, absent.id: UNKNOWN_ID}
    with restricted.allowed(Acl(OP.READ, GROUP, names.group), Acl(OP.READ, TOPIC, seen.name)):
        assert by_topic(restricted.ask(asks.offset_commit(names, version), version).topics) == told
        (group,) = restricted.ask(asks.offset_fetch(names, version), version).groups
        assert by_topic(group.topics) == told
        (group,) = restricted.ask(asks.fetch_all_offsets(names, version), version).groups
        assert by_topic(group.topics) == {seen.id if is_by_id else seen.name: 0}
    with restricted.allowed(Acl(OP.DELETE, GROUP, names.group), Acl(OP.READ, TOPIC, seen.name)):
        told = {seen.name: 0, hidden.name: HIDDEN, absent.name: HIDDEN}
        assert by_topic(restricted.ask(asks.offset_delete(names, 0), 0).topics) == told


@pytest.mark.slow
@pytest.mark.parametrize("version", [9, 10])
def test_a_commit_of_very_many_partitions_is_authorized(restricted: Restricted, version: int) -> None:
    """A large commit is handled in parts, with the same result."""
    seen, hidden = restricted.admin.create(), restricted.admin.create()
    names = group_with_offsets(restricted, seen)._replace(topics=(hidden, seen))
    request: Any = asks.offset_commit(names, version)
    request.topics[0].partitions = [OffsetCommitRequestPartition(partition_index=index) for index in range(MANY)]
    assert codes(restricted.ask(request, version).topics) == [GROUP_HIDDEN] * (MANY + 1)
    with restricted.allowed(Acl(OP.READ, GROUP, names.group), Acl(OP.READ, TOPIC, seen.name)):
        assert sorted(codes(restricted.ask(request, version).topics)) == [0, *[HIDDEN] * MANY]


def test_list_describe_and_delete_authorize_each_group(restricted: Restricted) -> None:
    topic = restricted.admin.create()
    seen, hidden = (group_with_offsets(restricted, topic).group for _ in range(2))
    assert listed(restricted) == set()
    with restricted.allowed(Acl(OP.READ, GROUP, seen)):
        assert listed(restricted) == {seen}
        request = DescribeGroupsRequest(groups=[seen, hidden], include_authorized_operations=True)
        rows = [(row.group_id, row.error_code, row.authorized_operations) for row in restricted.ask(request, 5).groups]
        assert rows == [(hidden, GROUP_HIDDEN, OPERATIONS_OMITTED), (seen, 0, 1 << OP.READ | 1 << OP.DESCRIBE)]
        results = restricted.ask(DeleteGroupsRequest(groups_names=[hidden, seen]), 2).results
        assert [(row.group_id, row.error_code) for row in results] == [(hidden, GROUP_HIDDEN), (seen, GROUP_HIDDEN)]
    with restricted.allowed(Acl(OP.DESCRIBE, CLUSTER)):
        assert {seen, hidden} <= listed(restricted)
    with restricted.allowed(Acl(OP.DELETE, GROUP, seen)):
        results = restricted.ask(DeleteGroupsRequest(groups_names=[hidden, seen]), 2).results
        assert [(row.group_id, row.error_code) for row in results] == [(seen, 0), (hidden, GROUP_HIDDEN)]


def listed(restricted: Restricted) -> set[str]:
    return {row.group_id for row in restricted.ask(ListGroupsRequest(), 5).groups}


@pytest.mark.parametrize(
    ("join", "describe", "version", "complaint"),
    [
        (
            asks.consumer_group_heartbeat,
            asks.consumer_group_describe,
            1,
            "The group has described topic(s) that the client is not authorized to describe.",
        ),
        (
            asks.share_group_heartbeat,
            asks.share_group_describe,
            1,
            "The group has described topic(s) that the client is not authorized to describe.",
        ),
        (
            asks.streams_group_heartbeat,
            asks.streams_group_describe,
            0,
            "The described group uses topics that the client is not authorized to describe.",
        ),
    ],
)
def test_describing_a_group_with_an_unauthorized_topic_is_denied(
    restricted: Restricted,
    join: Callable[[Names, int], Any],
    describe: Callable[[Names, int], Any],
    version: int,
    complaint: str,
) -> None:
    """The response contains none of the group's members."""
    topic = restricted.admin.create()
    names = group_with_offsets(restricted, topic)._replace(group=unique("group"))

    def told() -> tuple[int, str | None, int, int]:
        assert restricted.admin.ask(join(names, version), version).error_code == 0
        (row,) = restricted.ask(describe(names, version), version).groups
        return row.error_code, row.error_message, len(row.members), row.authorized_operations

    with restricted.allowed(Acl(OP.DESCRIBE, GROUP, names.group)):
        eventually(told, lambda answer: answer == (HIDDEN, complaint, 0, OPERATIONS_OMITTED))
        restricted.allow(Acl(OP.DESCRIBE, TOPIC, topic.name), Acl(OP.DESCRIBE, TOPIC, asks.changelog(names)))
        assert told() == (0, None, 1, 1 << OP.DESCRIBE)


def test_streams_internal_topics_need_a_create_acl(restricted: Restricted) -> None:
    """Without the ACL, the heartbeat status says so, and the group waits for the topics."""
    topic = restricted.admin.create()
    names = group_with_offsets(restricted, topic)._replace(group=unique("group"))
    changelog = asks.changelog(names)
    allowed = [
        Acl(OP.READ, GROUP, names.group),
        Acl(OP.DESCRIBE, TOPIC, topic.name),
        Acl(OP.DESCRIBE, TOPIC, changelog),
    ]
    with restricted.allowed(*allowed):
        (status,) = restricted.ask(asks.streams_group_heartbeat(names, 0), 0).status
        missing_topics = f"Internal topics are missing: {changelog}"
        complaint = f"{missing_topics}; Unauthorized to CREATE on topics {changelog}."
        assert (status.status_code, status.status_detail) == (3, complaint)
        restricted.allow(Acl(OP.CREATE, TOPIC, changelog))
        (status,) = restricted.ask(asks.streams_group_heartbeat(names, 0), 0).status
        assert (status.status_code, status.status_detail) == (3, missing_topics)


def test_describe_and_list_omit_unauthorized_transactions_and_topics(restricted: Restricted) -> None:
    seen, hidden = restricted.admin.create(), restricted.admin.create()
    producer, other = begun(restricted.admin), begun(restricted.admin)
    assert producer.add(seen) == producer.add(hidden) == 0
    names = Names(unique("group"), producer.id, ())
    with restricted.allowed(Acl(OP.DESCRIBE, TRANSACTION, producer.id), Acl(OP.DESCRIBE, TOPIC, seen.name)):
        (row,) = restricted.ask(asks.describe_transactions(names, 0), 0).transaction_states
        assert (row.error_code, [topic.topic for topic in row.topics]) == (0, [seen.name])
        listed = restricted.ask(ListTransactionsRequest(), 1).transaction_states
        assert [state.transactional_id for state in listed] == [producer.id]
    assert {producer.id, other.id} <= {
        state.transactional_id for state in restricted.admin.ask(ListTransactionsRequest(), 1).transaction_states
    }


def test_one_unauthorized_topic_fails_the_whole_add_partitions_request(restricted: Restricted) -> None:
    """Internal topics are denied to every client, whatever its ACLs."""
    seen, hidden = restricted.admin.create(), restricted.admin.create()
    own = Topic("__consumer_offsets", Uuid(range(16)))
    producer = begun(restricted.admin)
    with restricted.allowed(Acl(OP.WRITE, TRANSACTION, producer.id), Acl(OP.WRITE, TOPIC, seen.name)):
        for other in (hidden, own, missing()):
            request = asks.add_partitions_to_txn(Names("", producer.id, (seen, other)), 3)
            rows = restricted.ask(request, 3).results_by_topic_v3_and_below
            told = {row.name: row.results_by_partition[0].partition_error_code for row in rows}
            assert told == {seen.name: NOT_ATTEMPTED, other.name: HIDDEN}
    rows = restricted.admin.ask(
        asks.add_partitions_to_txn(Names("", producer.id, (own,)), 3), 3
    ).results_by_topic_v3_and_below
    assert [row.results_by_partition[0].partition_error_code for row in rows] == [HIDDEN]
