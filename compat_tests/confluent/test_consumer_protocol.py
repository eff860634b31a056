"""confluent-kafka with group.protocol=consumer (KIP-848): rebalances, patterns and static members."""

import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager

from confluent_kafka import Consumer, ConsumerGroupState, ConsumerGroupType

from compat_tests.confluent.test_confluent import admin, create, produce

DEADLINE_SECONDS = 60


@contextmanager
def member(bootstrap: str, group: str, *topics: str, **settings: object) -> Iterator[Consumer]:
    consumer = Consumer(
        {
            "bootstrap.servers": bootstrap,
            "group.id": group,
            "group.protocol": "consumer",
            "auto.offset.reset": "earliest",
            **settings,
        }
    )
    consumer.subscribe(list(topics))
    try:
        yield consumer
    finally:
        consumer.close()


def poll_until(done: Callable[[], bool], *consumers: Consumer) -> list[bytes]:
    """Polls the consumers until `done` returns true. Returns the values that they read."""
    values = []
    deadline = time.monotonic() + DEADLINE_SECONDS
    while not done():
        assert time.monotonic() < deadline, [consumer.assignment() for consumer in consumers]
        for consumer in consumers:
            message = consumer.poll(0.05)
            if message is not None:
                assert message.error() is None, message.error()
                values.append(message.value())
    return values


def holds(consumer: Consumer, count: int) -> bool:
    return len(consumer.assignment()) == count


def test_members_share_partitions_and_take_over_from_one_that_leaves(bootstrap: str, topic: str, group: str) -> None:
    create(bootstrap, topic, 4)
    sent = [b"%d" % i for i in range(200)]
    produce(bootstrap, topic, sent)
    with member(bootstrap, group, topic) as first:
        with member(bootstrap, group, topic) as second:
            values: list[bytes] = []
            values += poll_until(lambda: holds(first, 2) and holds(second, 2), first, second)
            mine = {row.partition for row in first.assignment()}
            assert not mine & {row.partition for row in second.assignment()}
            client = admin(bootstrap)  # must outlive its futures
            row = client.describe_consumer_groups([group])[group].result(60)
            assert (row.state, row.type, len(row.members)) == (
                ConsumerGroupState.STABLE,
                ConsumerGroupType.CONSUMER,
                2,
            )
        values += poll_until(lambda: holds(first, 4), first)
        produce(bootstrap, topic, [b"last"])
        deadline = time.monotonic() + DEADLINE_SECONDS
        while set(values) != {*sent, b"last"}:
            assert time.monotonic() < deadline, sorted({*sent, b"last"} - set(values))
            values += [message.value() for message in [first.poll(0.5)] if message is not None]


def test_pattern_subscription_picks_up_new_topics(bootstrap: str, unique: Callable[[str], str], group: str) -> None:
    prefix = unique("pattern")
    create(bootstrap, f"{prefix}-a", 2)
    with member(bootstrap, group, f"^{prefix}-.*") as consumer:
        poll_until(lambda: holds(consumer, 2), consumer)
        create(bootstrap, f"{prefix}-b", 1)
        poll_until(lambda: holds(consumer, 3), consumer)


def test_static_member_resumes_at_its_committed_offset(bootstrap: str, topic: str, group: str) -> None:
    create(bootstrap, topic)
    produce(bootstrap, topic, [b"a", b"b", b"c"])
    with member(bootstrap, group, topic, **{"group.instance.id": "one"}) as consumer:
        values: list[bytes] = []
        while len(values) < 2:
            values += [m.value() for m in [consumer.poll(0.5)] if m is not None]
        consumer.commit(asynchronous=False)
    with member(bootstrap, group, topic, **{"group.instance.id": "one"}) as consumer:
        while len(values) < 3:
            values += [m.value() for m in [consumer.poll(0.5)] if m is not None]
    assert values == [b"a", b"b", b"c"]


def test_a_classic_group_is_upgraded_while_it_consumes(bootstrap: str, topic: str, group: str) -> None:
    create(bootstrap, topic, 2)
    classic = {"group.protocol": "classic", "partition.assignment.strategy": "cooperative-sticky"}
    with member(bootstrap, group, topic, **classic, **{"heartbeat.interval.ms": 500}) as old:
        poll_until(lambda: holds(old, 2), old)
        with member(bootstrap, group, topic) as new:
            poll_until(lambda: holds(old, 1) and holds(new, 1), old, new)
        poll_until(lambda: holds(old, 2), old)
