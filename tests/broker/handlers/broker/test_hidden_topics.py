"""How Metadata and related APIs hide topics that the client may not describe, as in Apache Kafka."""

from typing import Any

import pytest

from pykbroker.ids import ZERO_UUID
from pykbroker.protocol.enums import AclOperation, ResourceType
from pykbroker.protocol.messages.describe_cluster import DescribeClusterRequest
from pykbroker.protocol.messages.describe_topic_partitions import (
    Cursor,
    DescribeTopicPartitionsRequest,
    TopicRequest,
)
from tests.support.requests.asker import UNKNOWN_TOPIC
from tests.support.requests.cluster_asker import metadata, topics_of, unique
from tests.support.requests.restricted import Acl, Restricted
from tests.support.waiting import eventually

OP, TOPIC, CLUSTER = AclOperation, ResourceType.TOPIC, ResourceType.CLUSTER
NOT_ASKED = -(2**31)
DENIED, UNKNOWN, UNKNOWN_ID = 29, 3, 100


def bits(*operations: AclOperation) -> int:
    return sum(1 << operation for operation in operations)


def errors_and_ids(response: Any) -> dict[str | None, tuple[int, bool]]:
    """Returns (error code, whether the topic id is included) by topic name."""
    return {row.name: (row.error_code, row.topic_id != ZERO_UUID) for row in response.topics}


@pytest.mark.parametrize("version", [1, 9, 12, 13])
def test_unauthorized_topics_are_denied_by_name(restricted: Restricted, version: int) -> None:
    """The response does not reveal whether an unauthorized topic exists."""
    seen, hidden, missing = restricted.admin.create(), restricted.admin.create(), unique()
    fields = {"include_topic_authorized_operations": True} if version >= 8 else {}
    with restricted.allowed(Acl(OP.READ, TOPIC, seen.name)):
        answer = metadata(restricted.client, [seen.name, hidden.name, missing], version, **fields)
        assert errors_and_ids(answer) == {
            seen.name: (0, version >= 10),
            hidden.name: (DENIED, False),
            missing: (DENIED, False),
        }
        rows = topics_of(answer)
        assert not rows[hidden.name].partitions
        assert rows[seen.name].partitions
        assert rows[hidden.name].topic_authorized_operations == NOT_ASKED
        operations = bits(OP.READ, OP.DESCRIBE) if version >= 8 else NOT_ASKED
        assert rows[seen.name].topic_authorized_operations == operations
        (internal,) = metadata(restricted.client, ["__consumer_offsets"], version).topics
        assert (internal.error_code, internal.is_internal) == (DENIED, False)


@pytest.mark.parametrize("version", [12, 13])
def test_unauthorized_topics_are_denied_by_id_without_their_name(restricted: Restricted, version: int) -> None:
    seen, hidden = restricted.admin.create(), restricted.admin.create()
    with restricted.allowed(Acl(OP.DESCRIBE, TOPIC, seen.name)):
        answer = metadata(restricted.client, [seen.id, hidden.id, UNKNOWN_TOPIC.id], version)
    rows = {row.topic_id: (row.error_code, row.name, row.topic_authorized_operations) for row in answer.topics}
    assert rows == {
        seen.id: (0, seen.name, NOT_ASKED),
        hidden.id: (DENIED, None, NOT_ASKED),
        UNKNOWN_TOPIC.id: (UNKNOWN_ID, None, NOT_ASKED),
    }


@pytest.mark.parametrize("version", [0, 1, 13])
def test_a_request_for_all_topics_omits_unauthorized_ones(restricted: Restricted, version: int) -> None:
    seen = restricted.admin.create()
    restricted.admin.create()
    question = None if version else []
    assert metadata(restricted.client, question, version).topics == []
    with restricted.allowed(Acl(OP.DESCRIBE, TOPIC, seen.name)):
        assert list(topics_of(metadata(restricted.client, question, version))) == [seen.name]
    assert len(metadata(restricted.admin, question, version).topics) > 1


@pytest.mark.parametrize("where", [Acl(OP.CREATE, CLUSTER), Acl(OP.CREATE, TOPIC, "*")], ids=lambda acl: str(acl.name))
def test_automatic_topic_creation_needs_a_create_acl(restricted: Restricted, where: Acl) -> None:
    name = unique()

    def ask() -> int:
        response = metadata(restricted.client, [name], allow_auto_topic_creation=True)
        return response.topics[0].error_code

    assert ask() == DENIED
    with restricted.allowed(Acl(OP.DESCRIBE, TOPIC, "*")):
        assert ask() == DENIED
        assert errors_and_ids(metadata(restricted.client, [name])) == {name: (UNKNOWN, False)}
        restricted.allow(where)
        assert ask() == UNKNOWN
        eventually(ask, lambda code: code == 0)


@pytest.mark.parametrize("version", [8, 10])
def test_authorized_cluster_operations_need_describe_on_the_cluster(restricted: Restricted, version: int) -> None:
    def ask(asked: bool = True) -> int:
        response = metadata(restricted.client, [], version, include_cluster_authorized_operations=asked)
        return response.cluster_authorized_operations

    assert (ask(asked=False), ask()) == (NOT_ASKED, 0)
    with restricted.allowed(Acl(OP.CREATE, CLUSTER)):
        assert ask() == 0
    with restricted.allowed(Acl(OP.ALTER, CLUSTER)):
        assert ask() == bits(OP.ALTER, OP.DESCRIBE)


@pytest.mark.parametrize("version", [0, 2])
def test_describe_cluster_needs_no_acl(restricted: Restricted, version: int) -> None:
    def ask(asked: bool = True) -> int:
        response = restricted.ask(DescribeClusterRequest(include_cluster_authorized_operations=asked), version)
        assert (response.error_code, len(response.brokers)) == (0, 1)
        return response.cluster_authorized_operations

    assert (ask(asked=False), ask()) == (NOT_ASKED, 0)
    with restricted.allowed(Acl(OP.DESCRIBE, CLUSTER)):
        assert ask() == bits(OP.DESCRIBE)


def test_describe_topic_partitions_hides_unauthorized_topics(restricted: Restricted) -> None:
    """Unauthorized topics come last, without operations. A cursor may name one, but next_cursor never does."""
    prefix = unique()
    hidden, first, missing, second = (f"{prefix}-{letter}" for letter in "abcd")
    for name in (hidden, first, second):
        restricted.admin.create(name=name)

    def ask(*names: str, **fields: Any) -> Any:
        request = DescribeTopicPartitionsRequest(topics=[TopicRequest(name=name) for name in names], **fields)
        return restricted.ask(request, 0)

    assert ask().topics == []
    with restricted.allowed(Acl(OP.DESCRIBE, TOPIC, first), Acl(OP.READ, TOPIC, second)):
        assert [row.name for row in ask().topics] == [first, second]
        answer = ask(hidden, first, missing, second)
        assert [(row.name, row.error_code, row.topic_authorized_operations) for row in answer.topics[:2]] == [
            (first, 0, bits(OP.DESCRIBE)),
            (second, 0, bits(OP.DESCRIBE, OP.READ)),
        ]
        unseen = {row.name: (row.error_code, row.topic_authorized_operations) for row in answer.topics[2:]}
        assert unseen == dict.fromkeys((hidden, missing), (DENIED, NOT_ASKED))
        answer = ask(hidden, first, missing, second, response_partition_limit=1)
        assert (answer.next_cursor.topic_name, answer.next_cursor.partition_index) == (second, 0)
        assert {row.name for row in answer.topics} == {hidden, first, missing}
        answer = ask(hidden, first, cursor=Cursor(topic_name=hidden, partition_index=0))
        assert [row.name for row in answer.topics] == [first, hidden]
