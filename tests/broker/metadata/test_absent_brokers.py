"""Only brokers that have not run since the start count as absent, and only after the grace period."""

import pytest

from pykbroker.broker.metadata.absent_brokers import GRACE_SECONDS, Absence, Attendance
from pykbroker.broker.metadata.topics import NO_LEADER
from tests.broker.controller.images import broker, image_of, topic_of

SESSION = 9.0
FENCED, ACTIVE = {"fenced": True}, {}


def image(second=FENCED, **partition):
    """Broker 1 has registered last, and broker 3 never returns."""
    topic = topic_of("orders", (1, 2, 3))
    topic.partitions[0] = topic.partitions[0]._replace(**{"leader": NO_LEADER, "isr": (), "elr": (2,), **partition})
    return image_of(broker(1, epoch=200), broker(2, **second), broker(3, fenced=True), topics=[topic])


def absence(first, *later, last=None, now=GRACE_SECONDS, min_isr=1):
    attendance = Attendance(first, 1, 0.0, SESSION)
    for at, each in later:
        attendance.observe(each, at)
    return attendance.absence(last or image(), now, lambda _: min_isr)


def test_a_staggered_start_has_a_grace_period():
    assert absence(image(), now=GRACE_SECONDS - 1) is None
    assert absence(image()) == Absence([2, 3], ["orders"])


def test_the_session_of_a_killed_broker_is_no_return():
    assert absence(image(ACTIVE), (SESSION, image(ACTIVE))) == Absence([2, 3], ["orders"])


@pytest.mark.parametrize(
    ("first", "at", "second"),
    [
        (FENCED, 1, ACTIVE),
        (FENCED, 1, {"fenced": True, "epoch": 201}),
        (ACTIVE, 1, {"in_controlled_shutdown": True}),
        (ACTIVE, 2 * SESSION, ACTIVE),
    ],
    ids=["unfenced", "registered", "stopping", "outlived its session"],
)
def test_a_broker_that_has_run_and_stopped_is_not_absent(first, at, second):
    assert absence(image(first), (at, image(second))) is None


@pytest.mark.parametrize(
    ("partition", "min_isr", "waits"),
    [
        ({"isr": (2,), "elr": ()}, 1, True),
        ({"elr": (), "last_known_elr": (2,)}, 1, True),
        ({"elr": (), "last_known_elr": (1,)}, 1, False),
        ({"leader": 1, "isr": (1,)}, 1, False),
        ({"leader": 1, "isr": (1,)}, 2, True),
        ({"leader": 1, "isr": (1,), "replicas": (1,)}, 2, False),
    ],
)
def test_a_partition_waits_for_its_leader_or_for_its_minimum_isr(partition, min_isr, waits):
    assert (absence(image(), last=image(**partition), min_isr=min_isr) is not None) == waits
