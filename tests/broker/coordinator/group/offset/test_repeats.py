"""A load that skips repeated commits gives the same shard as a full replay, and fails on the same damage."""

from collections.abc import Iterator
from functools import cache
from random import Random
from typing import Any

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from pykbroker.broker.coordinator.context import ACTIVE, FAILED, CoordinatorContext
from pykbroker.broker.coordinator.group.group_shard import GroupShard
from pykbroker.broker.coordinator.group.offset.records import offset_record, offset_tombstone
from pykbroker.broker.coordinator.log_records import encode_batch
from pykbroker.broker.coordinator.shard import CoordinatorRecord, Producer
from pykbroker.broker.coordinator.timeline import Timeline, TimelineDict
from pykbroker.ids import ZERO_UUID, Uuid
from pykbroker.protocol.message_classes import persisted_class
from pykbroker.record.batch import HEADER_SIZE, pack_header, parse_header
from pykbroker.record.builder import append_record
from pykbroker.record.control import end_transaction_batch
from pykbroker.record.reader import iterate_records
from tests.broker.coordinator.group.plays import SETTINGS, TP, Commit, GroupPlay
from tests.broker.coordinator.memory_log import MemoryLog
from tests.support.work_meter import WorkMeter

GROUPS = ("a", "a", "a", "b", "cc")
TOPICS = ("t", "u", "vv")
TOPIC_ID = Uuid(b"0123456789abcdef")
METADATA = (*[""] * 20, "é", "m" * 126, "m" * 127)
GROUP_RECORDS = [
    "GroupMetadata",
    *(f"{kind}Group{part}" for kind in ("Consumer", "Share", "Streams") for part in ("Metadata", "MemberMetadata")),
]
randoms = st.integers(0, 2**32).map(Random)


class Committer:
    """Commits the same partitions each time, with other offsets and timestamps."""

    def __init__(self, random: Random) -> None:
        self._random = random
        group = random.choice(GROUPS)
        self.entries = [
            (group, random.choice(TOPICS), random.randrange(2), random.choice(METADATA))
            for _ in range(random.choice((1, 2, 2, 3)))
        ]
        self._version = random.choice((4, 4, 4, 3, 3) * 4 + (1,))
        self._topic_id = random.choice((TOPIC_ID, ZERO_UUID)) if self._version == 4 else ZERO_UUID
        self._codec = random.choice((0,) * 20 + (1,))

    def batch(self, producer: Producer | None = None) -> bytearray:
        random = self._random
        records = [
            offset_record(
                group,
                topic,
                partition,
                offset=random.getrandbits(63),
                leader_epoch=-1 if self._version == 1 else int(random.random() < 0.02),
                metadata=metadata,
                committed_at=random.getrandbits(63),
                topic_id=self._topic_id,
            )._replace(version=self._version)
            for group, topic, partition, metadata in self.entries
        ]
        return encode_batch(records, random.getrandbits(40), self._codec, producer)


def other_batch(random: Random, committer: Committer) -> bytearray:
    """Returns a transactional commit, a marker, a tombstone, or a record that creates or deletes a group."""
    producer = Producer(random.randrange(2), 0)
    group, topic, partition, _ = random.choice(committer.entries)
    match random.randrange(4):
        case 0:
            return committer.batch(producer)
        case 1:
            commit = random.random() < 0.7
            return end_transaction_batch(
                commit=commit, producer_id=producer.producer_id, producer_epoch=0, coordinator_epoch=0, timestamp=0
            )
        case 2:
            return encode_batch([offset_tombstone(group, topic, partition)], 0, 0)
    name = random.choice(GROUP_RECORDS)
    key: Any = persisted_class("group", f"{name}Key")
    value = random.choice((persisted_class("group", f"{name}Value")(), None))
    return encode_batch([CoordinatorRecord(key(group), value)], 0, 0)


def compacted(batch: bytes, random: Random) -> bytes:
    """Removes some or all records, and keeps the offsets of the others."""
    header, out = parse_header(batch), bytearray(HEADER_SIZE)
    if header.codec or header.is_control:
        return batch
    records = [record for record in iterate_records(batch) if random.random() < 0.6]
    for record in records:
        append_record(out, (record.key, record.value, (), 0), record.offset - header.base_offset, 0)
    pack_header(out, header._replace(record_count=len(records)))
    return bytes(out)


def random_log(random: Random) -> MemoryLog:
    log = MemoryLog()
    committers = [Committer(random) for _ in range(random.randint(2, 4))]
    others, cleaned = random.choice((0, 0.1, 0.1, 0.3)), random.choice((0, 0, 0, 0.3))
    for _ in range(random.randint(10, 40)):
        committer = random.choice(committers)
        log.append_raw(TP, other_batch(random, committer) if random.random() < others else committer.batch())
    end = log.end(TP)
    log.watermarks[TP] = random.choice((end, end, random.randint(0, end)))
    log.start[TP] = random.randint(0, log.watermarks[TP] // 4)
    *older, last = log.batches[TP]
    older = [compacted(batch, random) if random.random() < cleaned else batch for batch in older]
    log.batches[TP] = [*(batch for batch in older if random.random() >= cleaned), last]
    return log


@cache
def play() -> GroupPlay:
    return GroupPlay()


def loaded(log: MemoryLog, **changes: Any) -> CoordinatorContext[GroupShard]:
    context = CoordinatorContext(TP, 0, play().new_shard, log, play().clock, SETTINGS._replace(**changes), Commit)
    while context.load_step():
        pass
    return context


def contents(value: Any) -> Any:
    """Returns everything that `value` holds as plain data, in the order of its dicts."""
    if isinstance(value, Timeline):
        return value.offset, value.committed, value.uncommitted
    if isinstance(value, TimelineDict):
        return contents(list(value.items())), contents(value.committed_items())
    if isinstance(value, dict):
        return contents(list(value.items()))
    if isinstance(value, list | tuple):
        return [contents(item) for item in value]
    if callable(value) or isinstance(value, type(play().clock)):
        return None
    names = [name for kind in type(value).__mro__ for name in getattr(kind, "__slots__", ())]
    return [type(value), *(contents(getattr(value, name, None)) for name in names)] if names else value


def states(log: MemoryLog, **changes: Any) -> Iterator[Any]:
    """Yields the state after the load, and after each step of the high watermark to the log's end."""
    context = loaded(log, **changes)
    yield context.state
    if context.state == ACTIVE:
        shard = context.shard
        for offset in range(log.watermarks[TP], shard.timeline.offset + 1)[:6]:
            shard.timeline.commit(offset)
            yield contents((shard.timeline, shard.groups, shard.offsets))


@pytest.mark.slow
@settings(max_examples=400)
@given(randoms, st.sampled_from((1 << 20, 1 << 20, 1500)))
def test_the_loaded_state_is_that_of_a_full_replay(random: Random, load_bytes: int) -> None:
    log = random_log(random)
    expected = list(states(log, batch_filter=None))
    assert expected[0] == ACTIVE
    assert list(states(log, load_bytes=load_bytes)) == expected


def idle_log(turns: int, groups: int = 1) -> MemoryLog:
    log = MemoryLog()
    for turn in range(turns):
        for group in range(groups):
            fields: Any = {"offset": turn, "leader_epoch": 0, "metadata": "", "committed_at": turn}
            records = [offset_record(f"g{group}", "t", number, topic_id=TOPIC_ID, **fields) for number in range(2)]
            log.append_raw(TP, encode_batch(records, turn, 0))
    log.commit(TP)
    return log


@pytest.mark.slow
@pytest.mark.parametrize("has_valid_checksum", [False, True])
def test_each_damaged_byte_of_a_repeat_has_the_effect_that_it_has_in_a_full_replay(has_valid_checksum: bool) -> None:
    log, failures = idle_log(5), 0
    sound = log.batches[TP][2]
    # MemoryLog parses the fields before the checksum itself. A valid checksum is tried from the record count on.
    for position in range(HEADER_SIZE - 4 if has_valid_checksum else 17, len(sound)):
        for mask in (1, 2, 0x80):
            batch = bytearray(sound)
            batch[position] ^= mask
            if has_valid_checksum:
                pack_header(batch, parse_header(batch))
            log.batches[TP][2] = bytes(batch)
            expected = list(states(log, batch_filter=None))
            assert list(states(log)) == expected
            assert has_valid_checksum or expected == [FAILED]
            failures += expected == [FAILED]
    assert failures > 100


def lines_to_load(log: MemoryLog, **changes: Any) -> int:
    meter = WorkMeter()
    with meter.counting():
        assert loaded(log, **changes).state == ACTIVE
    return meter.lines


@pytest.mark.slow
@pytest.mark.parametrize(("turns", "groups", "share"), [(100, 10, 0.3), (1, 1000, 1.15)])
def test_repeats_are_cheap_and_other_commits_cost_little_more(turns: int, groups: int, share: float) -> None:
    log = idle_log(turns, groups)
    assert lines_to_load(log) < share * lines_to_load(log, batch_filter=None)


def test_a_long_load_lets_other_tasks_run() -> None:
    context = CoordinatorContext(TP, 0, play().new_shard, idle_log(700), play().clock, SETTINGS, Commit)
    assert context.load_step()
