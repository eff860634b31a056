"""Authorization tests that run only in memory: named principals, and the broker's own operations."""

from collections.abc import Iterator
from copy import copy
from pathlib import Path
from typing import Any

import pytest
import trio

from pykbroker.broker.handlers.broker import init_producer_id
from pykbroker.broker.pending import MANY, SLICE
from pykbroker.broker.request import RequestContext
from pykbroker.errors import KafkaError
from pykbroker.protocol.apis import ApiKey
from pykbroker.protocol.enums import AclOperation, PatternType, ResourceType
from pykbroker.protocol.messages.find_coordinator import FindCoordinatorRequest
from pykbroker.protocol.messages.init_producer_id import InitProducerIdRequest
from tests.support.memory_cluster import MemoryCluster
from tests.support.requests.asker import fetch, wants
from tests.support.requests.cluster_asker import ClusterAsker, metadata, topics_of
from tests.support.requests.restricted import Acl, Restricted

TWO_PHASE_COMMIT_FROM = 6


@pytest.fixture
def asker(tmp_path: Path) -> Iterator[ClusterAsker]:
    stand = MemoryCluster(
        tmp_path,
        authorizer_class_name="org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        super_users="User:admin",
    )
    yield ClusterAsker(stand)
    stand.close()


def named(asker: ClusterAsker, principal: str) -> ClusterAsker:
    """Returns a client with the same address that is authenticated as `principal`."""
    other = copy(asker)
    other.session = asker.dispatcher.open_session("SASL", "SASL_PLAINTEXT", ("::1", 5), ("::1", 9092), principal)
    return other


def test_cached_metadata_responses_are_not_shared_between_principals(asker: ClusterAsker) -> None:
    """A connection that reauthenticates as another principal also gets a new response."""
    admin, alice = named(asker, "User:admin"), named(asker, "User:alice")
    topic = admin.create()
    for _ in range(2):
        assert [row.name for row in metadata(admin, None).topics] == [topic.name]
        assert metadata(alice, None).topics == []
    alice.session.authenticated("User:admin")
    assert [row.name for row in metadata(alice, None).topics] == [topic.name]


def test_cached_metadata_responses_reflect_acl_changes(restricted: Restricted) -> None:
    topic = restricted.admin.create()
    for _ in range(2):
        assert metadata(restricted.client, None).topics == []
        with restricted.allowed(Acl(AclOperation.DESCRIBE, ResourceType.TOPIC, topic.name)):
            assert [row.name for row in metadata(restricted.client, None).topics] == [topic.name]


def test_coordinator_topics_are_created_without_a_create_acl(restricted: Restricted) -> None:
    """The broker creates them itself, so the client needs no permission."""
    restricted.allow(Acl(AclOperation.DESCRIBE, ResourceType.GROUP, "group"))
    assert restricted.ask(FindCoordinatorRequest(key="group", key_type=0), 3).error_code == 0
    assert "__consumer_offsets" in restricted.client.stand.image.topics


def test_two_phase_commit_needs_its_own_acl(restricted: Restricted) -> None:
    """Calls the handler directly, because the request version with this field is still unstable."""
    stand = restricted.client.stand
    ctx = RequestContext(ApiKey.INIT_PRODUCER_ID, TWO_PHASE_COMMIT_FROM, client_host="127.0.0.2")
    request = InitProducerIdRequest(transactional_id="x", transaction_timeout_ms=60_000, enable2_pc=True)
    restricted.allow(Acl(AclOperation.WRITE, ResourceType.TRANSACTIONAL_ID, "x"))
    with pytest.raises(KafkaError, match="TRANSACTIONAL_ID_AUTHORIZATION_FAILED"):
        trio.run(init_producer_id.handle, stand, ctx, request)


@pytest.mark.slow
def test_requests_with_very_many_topics_and_partitions_are_authorized(restricted: Restricted) -> None:
    """Large requests are authorized in slices, with the same result."""
    topic, hidden = restricted.admin.create(), restricted.admin.create()
    names = [f"{topic.name}-{number}" for number in range(2 * SLICE)]
    with restricted.allowed(Acl(AclOperation.READ, ResourceType.TOPIC, topic.name, PatternType.PREFIXED)):
        rows = topics_of(metadata(restricted.client, [topic.name, hidden.name, *names]))
        assert (rows[topic.name].error_code, rows[hidden.name].error_code) == (0, 29)
        assert {rows[name].error_code for name in names} == {3}
        assert [row.name for row in metadata(restricted.client, None).topics] == [topic.name]
        wanted = [wants(index, 0) for index in range(MANY)]
        for version in (12, 13):
            response = fetch(restricted.client, (hidden, wanted), (topic, [wants(0, 0)]), version=version)
            found = {row.topic_id if version == 13 else row.topic: codes_of(row) for row in response.responses}
            by_id = version == 13
            assert found == {hidden.id if by_id else hidden.name: {29}, topic.id if by_id else topic.name: {0}}


def codes_of(row: Any) -> set[int]:
    return {partition.error_code for partition in row.partitions}
