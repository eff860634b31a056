"""Which groups and topics belong to the service, judged from the history of a clean run."""

import pytest

from pykbroker.ids import TopicPartition
from pykbroker.workbench.shake.observation.history import Attendance, Commit, Delivery, History, Write
from pykbroker.workbench.shake.observation.readers import Readers
from pykbroker.workbench.shake.runs.inference import Feeder, feeder_of, feeds_a_service, infer_service, roles_of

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
    history.written.update(write.partition.topic for write in history.writes)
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
        ("read close", Feeder("orders", is_likely=False, is_sole=True)),
        ("read wait wait wait commit close", Feeder("orders", is_likely=True, is_sole=True)),
    ],
)
def test_any_other_producer_is_shaken(script, doubt):
    history = history_of(script)
    assert (feeds_a_service(history, "orders"), feeder_of(history, "orders")) == (False, doubt)


def test_a_producer_is_not_the_sole_one_if_another_connection_writes():
    history = history_of("read close")
    history.writes.append(Write(history.next_tick(), ORDERS, 5, 1, 1, b"", -1, False, None))
    assert feeder_of(history, "orders") == Feeder("orders", is_likely=False, is_sole=False)


@pytest.mark.parametrize(
    ("script", "groups", "writes"),
    [("read bill commit", ("g",), ("bills",)), ("read commit", ("g",), ()), ("read", (), ("orders",))],
)
def test_the_inferred_declaration(script, groups, writes):
    service = infer_service(history_of(script))
    assert (service.groups, service.writes, service.is_inferred) == (groups, writes, True)


@pytest.mark.parametrize(
    ("name", "glob"),
    [
        ("bills.v2", "bills.v2"),
        ("bills-1b4e28ba-2fa1-41d2-b83f-0016d3cca427", "bills-*"),
        ("a_1703_b", "a_*_b"),
        ("bills17035", "bills*"),
    ],
)
def test_the_random_part_of_a_name_becomes_a_glob(name, glob):
    history = History(topics=[name])
    history.written[name] = 1
    assert infer_service(history).writes == (glob,)


@pytest.mark.parametrize(
    ("connection", "group", "roles"),
    [(1, "g", (["g"], ["orders", "bills"], [])), (7, "watcher", (["g"], ["orders"], ["bills"]))],
)
def test_a_later_topic_is_an_input_only_if_the_service_reads_it(connection, group, roles):
    history = history_of("read commit bill")
    history.deliveries.append(Delivery(history.next_tick(), BILLS, connection, 0, 1, True))
    history.commits.append(Commit(history.next_tick(), group, {BILLS: 1}, True, False, None))
    assert roles_of(history) == roles


def test_consumers_that_start_simultaneously_are_not_told_apart():
    readers, both = Readers(), {"g", "watcher"}
    readers.starting[ORDERS] |= both
    assert [readers.on_fetch(connection, ORDERS, lambda: both, both) for connection in (1, 2)] == [both, both]


@pytest.mark.parametrize("own", [set(), {"test"}])
@pytest.mark.parametrize("partition", [ORDERS, BILLS])
def test_a_reader_that_starts_before_the_service_has_joined_does_not_keep_its_group(own, partition):
    readers = Readers()
    readers.looked_up |= {"g", *own}
    assert readers.on_fetch("reader", partition, set, set()) == {"g", *own}
    readers.starting[ORDERS].add("g")
    assert readers.on_fetch("reader", partition, lambda: {"g"} if partition == ORDERS else set(), {"g"}) == own
    assert [readers.on_fetch("service", ORDERS, lambda: {"g"}, {"g"}) for _ in range(2)] == [{"g"}, {"g"}]
