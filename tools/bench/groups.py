"""Benchmarks groups and transactions: the time until a group is stable, and the cost of commits."""

import selectors
import statistics
import time
import uuid
from collections import deque
from collections.abc import Callable, Sequence
from contextlib import ExitStack, closing
from typing import Any

from pykbroker.protocol.apis import ApiKey
from pykbroker.protocol.message_classes import response_class
from pykbroker.protocol.messages.api_versions import ApiVersionsRequest
from pykbroker.protocol.messages.find_coordinator import FindCoordinatorRequest
from pykbroker.protocol.messages.offset_commit import (
    OffsetCommitRequest,
    OffsetCommitRequestPartition,
    OffsetCommitRequestTopic,
)
from tools.bench import consumers, loads
from tools.bench.members import PAUSE, Classic, Consumer, Member, is_spread, is_stable_generation
from tools.bench.processes import Broker
from tools.bench.wire import (
    Wire,
    alter_config_error,
    alter_config_frame,
    config_value,
    create_topic_error,
    create_topic_frame,
    describe_config_frame,
    frame,
)

COMMIT, FIND = 9, 4
PARTITIONS = 10
_FLEXIBLE_BODY = 5
_GROUP_CONFIGS = 32  # ConfigResource.Type.GROUP
_INTERVAL = "consumer.assignment.interval.ms"
_TOPIC_DELAY_SECONDS = 0.5  # long enough for a consumer to join its group
_LATE_TOPIC = "groups: librdkafka KIP-848, late topic, s"
_TEN_CONSUMERS = "groups: 10 librdkafka KIP-848 members, s"
TARGETS = {
    "groups: 10 classic members stable, s": "≤ 0.2",
    "groups: 50 classic members stable, s": "≤ 0.2",
    "groups: 10 KIP-848 members stable, s": "≤ 0.2",
    _LATE_TOPIC: "≤ 1 s",
    _TEN_CONSUMERS: "≤ 1.0",
    "groups: offset commits/s": "≥ 0.7",
    "groups: CPU s per 10,000 commits": "≤ 0.8",
    "groups: transactions/s": "≥ 1.0",
    "groups: CPU ms per transaction": "≤ 0.5",
}


def groups(broker: Broker) -> dict[str, float]:
    """Runs all group and transaction measurements, with new groups, a new topic and a new transactional id."""
    topic = loads.new_topic(broker.address, PARTITIONS)
    _settle_offsets_topic(broker, topic)
    commits, commit_cpu = offset_commits(broker, topic)
    transactions, transaction_cpu = transact(broker, topic)
    return {
        **stable_groups(broker, topic),
        _LATE_TOPIC: until_late_topic_assigned(broker),
        _TEN_CONSUMERS: consumers.until_all_assigned(broker, "consumer", PARTITIONS),
        "groups: offset commits/s": commits,
        "groups: CPU s per 10,000 commits": commit_cpu * 10_000,
        "groups: transactions/s": transactions,
        "groups: CPU ms per transaction": transaction_cpu * 1000,
    }


def stable_groups(broker: Broker, topic: str, times: int = 5) -> dict[str, float]:
    """Measures the time until a new group is stable, as the median of `times` groups, and the broker's CPU time."""
    figures: dict[str, float] = {}
    for size in (10, 50):
        cpu = broker.cpu_seconds()
        taken = [until_stable(broker, Classic.team(_name(), size), is_stable_generation) for _ in range(times)]
        figures[f"groups: {size} classic members stable, s"] = statistics.median(taken)
        figures[f"groups: CPU ms per {size} classic members"] = (broker.cpu_seconds() - cpu) / times * 1000
    # The first measurement uses the default settings, under which Kafka computes at most one assignment per second.
    team = Consumer.team(_name(), topic, PARTITIONS)
    figures["groups: 10 KIP-848 members stable, s"] = until_stable(broker, team, is_spread)
    taken = []
    for _ in range(times):
        team = Consumer.team(_without_interval(broker, _name()), topic, PARTITIONS)
        taken.append(until_stable(broker, team, is_spread))
    figures["groups: 10 KIP-848 members, no interval, s"] = statistics.median(taken)
    return figures


def until_late_topic_assigned(broker: Broker) -> float:
    """Returns the seconds from creating a topic until a confluent-kafka consumer that subscribed earlier owns it."""
    import confluent_kafka

    topic = _name()
    settings = {"bootstrap.servers": broker.bootstrap, "group.id": _name(), "group.protocol": "consumer"}
    with closing(confluent_kafka.Consumer(settings)) as consumer, Wire(broker.address) as wire:
        consumer.subscribe([topic])
        time.sleep(_TOPIC_DELAY_SECONDS)
        started = time.monotonic()
        if error := create_topic_error(wire.ask(create_topic_frame(topic, 1))):
            raise RuntimeError(f"the topic was not created: error {error}")
        while not consumer.assignment():
            if time.monotonic() - started > loads.LOAD_TIMEOUT:
                raise RuntimeError("the consumer did not get the new topic's partition")
            consumer.poll(consumers.POLL_SECONDS)
        return time.monotonic() - started


def _name() -> str:
    return f"group-{uuid.uuid4().hex[:8]}"


def first_group(broker: Broker, size: int) -> float:
    """Returns the seconds until the first group of a new broker is stable.

    A test with a fresh broker waits this long.
    """
    started = time.monotonic()
    with Wire(broker.address) as wire:
        asked = frame(ApiKey.FIND_COORDINATOR, FIND, FindCoordinatorRequest(coordinator_keys=["first"]))
        while _coordinator_error(wire.ask(asked)):
            if time.monotonic() - started > loads.LOAD_TIMEOUT:
                raise RuntimeError("there is no coordinator")
            time.sleep(PAUSE)
    until_stable(broker, Classic.team("first", size), is_stable_generation)
    return time.monotonic() - started


def _coordinator_error(answer: memoryview) -> int:
    decode: Callable[..., Any] = response_class(ApiKey.FIND_COORDINATOR).decode
    return int(decode(bytes(answer), FIND, _FLEXIBLE_BODY)[0].coordinators[0].error_code)


def until_stable[M: Member](broker: Broker, team: Sequence[M], is_stable: Callable[[Sequence[M]], bool]) -> float:
    """Returns the seconds from the first join until the group is stable, excluding connection setup."""
    with ExitStack() as stack:
        wires = [stack.enter_context(Wire(broker.address)) for _ in team]
        for wire in wires:
            wire.ask(frame(ApiKey.API_VERSIONS, 0, ApiVersionsRequest()))
        under_way: set[int] = set()
        with broker.ahead():
            elapsed = _exchange(team, wires, under_way, lambda: is_stable(team))
        _leave(team, wires, under_way)
        return elapsed


def _exchange(team: Sequence[Member], wires: Sequence[Wire], under_way: set[int], is_over: Callable[[], bool]) -> float:
    """Drives the members until is_over() and returns the seconds. `under_way` tracks those awaiting a response."""
    paused: deque[tuple[float, int]] = deque()
    with selectors.DefaultSelector() as selector:
        for number, wire in enumerate(wires):
            selector.register(wire, selectors.EVENT_READ, number)
        started = time.monotonic()
        for number, member in enumerate(team):
            wires[number].send(member.says())
            under_way.add(number)
        while not is_over():
            now = time.monotonic()
            if now - started > loads.LOAD_TIMEOUT:
                raise RuntimeError("the group does not become stable")
            for key, _ in selector.select(max(paused[0][0] - now, 0) if paused else loads.LOAD_TIMEOUT):
                number = key.data
                if team[number].hear(wires[number].receive_only()):
                    wires[number].send(team[number].says())
                else:
                    under_way.remove(number)
                    paused.append((time.monotonic() + PAUSE, number))
            while paused and paused[0][0] <= time.monotonic():
                _, number = paused.popleft()
                wires[number].send(team[number].says())
                under_way.add(number)
        return time.monotonic() - started


def _leave(team: Sequence[Member], wires: Sequence[Wire], under_way: set[int]) -> None:
    """Makes all members leave, so that their expiring sessions do not disturb the next round."""
    for member, wire in zip(team, wires, strict=True):
        wire.send(member.farewell())
    for number, wire in enumerate(wires):
        for _ in range(2 if number in under_way else 1):
            wire.receive()


def _without_interval(broker: Broker, group: str) -> str:
    """Sets the group's consumer.assignment.interval.ms to 0, waits until it applies, and returns the group id."""
    with Wire(broker.address) as wire:
        if error := alter_config_error(wire.ask(alter_config_frame(_GROUP_CONFIGS, group, _INTERVAL, "0"))):
            raise RuntimeError(f"the group's config was not altered: error {error}")
        deadline = time.monotonic() + loads.LOAD_TIMEOUT
        while config_value(wire.ask(describe_config_frame(_GROUP_CONFIGS, group, _INTERVAL))) != "0":
            if time.monotonic() > deadline:
                raise RuntimeError("the group's config is not what it was set to")
    return group


def _commit_frame(group: str, topic: str) -> bytes:
    row = OffsetCommitRequestPartition(partition_index=0, committed_offset=1, committed_metadata="")
    rows = [OffsetCommitRequestTopic(name=topic, partitions=[row])]
    request = OffsetCommitRequest(group_id=group, topics=rows)
    return frame(ApiKey.OFFSET_COMMIT, COMMIT, request)


def _settle_offsets_topic(broker: Broker, topic: str) -> None:
    """Creates the offsets topic and waits until its coordinators accept commits."""
    with Wire(broker.address) as wire:
        wire.ask(frame(ApiKey.FIND_COORDINATOR, FIND, FindCoordinatorRequest(coordinator_keys=["first"])))
    deadline = time.monotonic() + loads.LOAD_TIMEOUT
    with Wire(broker.address) as wire:
        for number in range(50):
            asked = _commit_frame(f"first-{number}", topic)
            while _commit_error(wire.ask(asked)):
                if time.monotonic() > deadline:
                    raise RuntimeError("offsets can't be committed")
                time.sleep(0.05)


def _commit_error(answer: memoryview) -> int:
    decode: Callable[..., Any] = response_class(ApiKey.OFFSET_COMMIT).decode
    return int(decode(bytes(answer), COMMIT, _FLEXIBLE_BODY)[0].topics[0].partitions[0].error_code)


def offset_commits(broker: Broker, topic: str, seconds: float = 3, connections: int = 20) -> tuple[float, float]:
    """Returns the offset commits per second and the broker's CPU seconds per commit."""
    frames = [_commit_frame(f"committer-{number}", topic) for number in range(connections)]
    cpu = broker.cpu_seconds()
    with broker.ahead():
        answered, elapsed = loads.tiny_requests(broker.address, frames, connections, seconds)
    return answered / elapsed, (broker.cpu_seconds() - cpu) / answered


def transact(broker: Broker, topic: str, seconds: float = 4) -> tuple[float, float]:
    """Returns the transactions per second of one confluent-kafka producer, and the broker's CPU seconds for each."""
    from confluent_kafka import Producer

    producer = Producer({"bootstrap.servers": broker.bootstrap, "transactional.id": _name(), "linger.ms": 0})
    producer.init_transactions(loads.LOAD_TIMEOUT)
    count = 0
    cpu, started = broker.cpu_seconds(), time.monotonic()
    while time.monotonic() - started < seconds:
        producer.begin_transaction()
        producer.produce(topic, b"x" * 100, partition=count % 10)
        producer.commit_transaction(loads.LOAD_TIMEOUT)
        count += 1
    elapsed = time.monotonic() - started
    return count / elapsed, (broker.cpu_seconds() - cpu) / count
