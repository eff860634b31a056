"""Runs the tests of tests/broker/handlers over a socket, and adds one that needs background work in the broker."""

from pykbroker.protocol.messages.consumer_group_heartbeat import ConsumerGroupHeartbeatRequest
from tests.broker.handlers.broker.test_hidden_groups import *  # noqa: F403
from tests.broker.handlers.broker.test_hidden_groups import GROUP, OP, TOPIC, group_with_offsets
from tests.support.requests.cluster_asker import unique
from tests.support.requests.group_requests import MEMBER
from tests.support.requests.restricted import Acl, Restricted
from tests.support.waiting import eventually


def test_a_regex_subscription_matches_only_authorized_topics(restricted: Restricted) -> None:
    """Unauthorized topics that match the regex cause no error."""
    prefix = unique("pattern")
    seen, _ = (restricted.admin.create(name=f"{prefix}-{name}") for name in ("seen", "hidden"))
    group = group_with_offsets(restricted, seen)._replace(group=unique("group")).group
    request = ConsumerGroupHeartbeatRequest(
        group_id=group,
        member_id=MEMBER,
        rebalance_timeout_ms=60_000,
        subscribed_topic_names=[],
        subscribed_topic_regex=f"{prefix}.*",
        topic_partitions=[],
    )
    with restricted.allowed(Acl(OP.READ, GROUP, group), Acl(OP.DESCRIBE, TOPIC, seen.name)):
        answer = eventually(
            lambda: restricted.ask(request, 1),
            lambda answer: answer.error_code or (answer.assignment and answer.assignment.topic_partitions),
        )
    assert answer.error_code == 0
    assert [row.topic_id for row in answer.assignment.topic_partitions] == [seen.id]
