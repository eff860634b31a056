"""Whether the producer of a topic belongs to the test, judged from the history of a clean run."""

import pytest

from pykbroker.ids import TopicPartition
from pykbroker.shake.mishaps.feeders import Doubt, doubt_about, feeds_a_service
from pykbroker.shake.observation.history import Attendance, Commit, Delivery, History, Write

ORDERS, BILLS = TopicPartition("orders", 0), TopicPartition("bills", 0)


def history_of(script: str) -> History:
    """A producer writes to orders. Then each step of `script` takes 0.1 s."""
    history = History(topics=["orders", "bills"], attendance={"g": Attendance()})
    history.writes.append(Write(history.next_tick(), ORDERS, 0, 1, 1, b"", -1, False, None))
    for step in script.split():
        tick = history.next_tick()
        if step == "read":
            history.deliveries.append(Delivery(tick, ORDERS, 1, 0, 1, True))
        elif step == "commit":
            history.commits.append(Commit(tick, "g", {ORDERS: 1}, True, False, None, tick / 10))
        elif step == "close":
            history.attendance["g"].left_at = tick / 10
        elif step in ("bill", "bill-by-same-producer"):
            history.writes.append(Write(tick, BILLS, 2 if step == "bill" else 0, 1, 1, b"", -1, False, None))
    return history


@pytest.mark.parametrize("script", ["read bill", "read commit", "read commit wait wait wait close"])
def test_a_consumer_that_writes_or_keeps_running_after_a_commit_is_a_service(script):
    history = history_of(script)
    assert (feeds_a_service(history, "orders"), feeds_a_service(history, "bills")) == (True, False)


@pytest.mark.parametrize(
    ("script", "doubt"),
    [
        ("", None),
        ("read bill-by-same-producer commit", None),
        ("read close", Doubt("orders", is_likely=False, is_sole=True)),
        ("read wait wait wait commit close", Doubt("orders", is_likely=True, is_sole=True)),
    ],
)
def test_any_other_producer_is_shaken(script, doubt):
    history = history_of(script)
    assert (feeds_a_service(history, "orders"), doubt_about(history, "orders")) == (False, doubt)


def test_a_producer_is_not_the_sole_one_if_another_connection_writes():
    history = history_of("read close")
    history.writes.append(Write(history.next_tick(), ORDERS, 5, 1, 1, b"", -1, False, None))
    assert doubt_about(history, "orders") == Doubt("orders", is_likely=False, is_sole=False)
