"""Tests the steps that write records to a dead letter queue: topic creation, batching, retries and failures."""

from collections.abc import Callable
from math import inf
from random import Random
from typing import Any

import pytest

from pykbroker.broker.metadata.topics import NO_LEADER
from pykbroker.broker.share.dead_letters.dead_letter_queue import Append, Creation, DeadLetterQueue
from pykbroker.broker.share.dead_letters.queue_topics import Destination
from pykbroker.broker.share.in_flight import RecordState
from pykbroker.broker.share.share_partition import SharePartitionKey, StateEntry
from pykbroker.clock import ManualClock
from pykbroker.errors import KafkaError
from pykbroker.ids import TopicIdPartition, TopicPartition, Uuid
from pykbroker.protocol.error_codes import ErrorCode as E
from pykbroker.record.builder import build_batch
from pykbroker.record.reader import BatchRecord, iterate_records

SOURCE = Uuid(b"the source topic")
LETTERS = Uuid(b"the letter topic")
QUEUE = "dlq.q"


class Topics:
    """A fake QueueTopics with one dead letter topic for all groups."""

    def __init__(self) -> None:
        self.partitions = 2
        self.leader = 1
        self.max_bytes = 10_000
        self.copies = False
        self.config_error: KafkaError | None = None

    def topic_of(self, group_id: str) -> str:
        if self.config_error is not None:
            raise self.config_error
        return QUEUE

    def exists(self, name: str) -> bool:
        return self.partitions > 0

    def copies_records(self, group_id: str) -> bool:
        return self.copies

    def max_batch_bytes(self, name: str) -> int:
        return self.max_bytes

    def partition_for(self, name: str, source: int) -> int:
        return source % self.partitions

    def destination(self, name: str, index: int) -> Destination | None:
        return Destination(TopicIdPartition(LETTERS, name, index), self.leader) if index < self.partitions else None


class Play:
    def __init__(self) -> None:
        self.topics = Topics()
        self.clock = ManualClock()
        self.log = bytes(build_batch([(b"k", b"v%d" % offset, [], 0) for offset in range(100)]))
        topics: Any = self.topics
        self.queue = DeadLetterQueue(topics, self.read, self.clock, Random(1))
        self.done: list[str] = []

    def read(self, tp: TopicPartition, offset: int) -> bytes:
        assert tp.topic == "source"
        return self.log if offset < 100 else b""

    def put(self, first: int, last: int, *, partition: int = 0, group: str = "g", is_rejected: bool = True) -> None:
        key = SharePartitionKey(group, TopicIdPartition(SOURCE, "source", partition))
        row = StateEntry(first, last, RecordState.ARCHIVING, 1, is_rejected=is_rejected)
        self.queue.put(key, row, lambda: self.done.append(f"{group} {partition}: {first}-{last}"))

    def append(self) -> Append:
        """Returns the next step, which must be a single Append."""
        (step,) = self.queue.next_steps()
        assert isinstance(step, Append)
        return step

    def wait(self, seconds: float) -> None:
        self.clock.advance(seconds)


def records(step: Append) -> list[BatchRecord]:
    return list(iterate_records(bytes(step.batch)))


def offsets(step: Append) -> list[int]:
    return [int(dict(record.headers)["__dlq.errors.offset"] or b"") for record in records(step)]


@pytest.fixture
def play() -> Play:
    return Play()


def test_letters_for_one_partition_share_a_batch(play: Play) -> None:
    play.put(3, 5)
    play.put(9, 9, partition=2)
    play.put(7, 7, group="other")
    step = play.append()
    assert (step.destination.partition.topic_partition, step.destination.leader) == ((QUEUE, 0), 1)
    assert offsets(step) == [3, 4, 5, 9, 7]
    assert play.done == []
    play.queue.done(step)
    assert play.done == ["g 0: 3-5", "g 2: 9-9", "other 0: 7-7"]
    assert play.queue.next_steps() == []
    assert play.queue.next_time() == inf


def test_one_batch_at_a_time_for_each_partition(play: Play) -> None:
    play.put(1, 1)
    first = play.append()
    play.put(2, 2)
    play.put(3, 3, partition=1)
    second = play.append()
    assert second.destination.partition.partition == 1
    assert play.queue.next_steps() == []
    play.queue.done(first)
    assert offsets(play.append()) == [2]


def test_batches_are_filled_up_to_the_size_limit(play: Play) -> None:
    play.topics.max_bytes = 1500
    play.put(0, 19)
    play.put(20, 21)
    found, sizes = [], []
    while len(found) < 22:
        step = play.append()
        found += offsets(step)
        sizes.append(len(step.batch))
        play.queue.done(step)
    assert found == list(range(22))
    assert min(sizes[:-1]) > 1300
    assert max(sizes) <= 1500
    assert play.done == ["g 0: 0-19", "g 0: 20-21"]


def test_oversized_record_is_not_copied_into_its_letter(play: Play) -> None:
    """The letter itself is still written."""
    play.topics.copies = True
    play.topics.max_bytes = 3000
    play.log = bytes(build_batch([(b"k", b"v" * size, [], 0) for size in (5, 2900, 6)]))
    play.put(0, 2)
    found = []
    while not play.done:
        step = play.append()
        found += [
            (offset, len(record.value or b"")) for offset, record in zip(offsets(step), records(step), strict=True)
        ]
        play.queue.done(step)
    assert found == [(0, 5), (1, 0), (2, 6)]


def test_append_is_abandoned_after_five_attempts(play: Play) -> None:
    """The retries wait 2, 4, 8 and 16 seconds, with 20% jitter."""
    play.put(0, 0)
    for seconds in (2, 4, 8, 16):
        play.queue.failed(play.append(), KafkaError(E.NOT_LEADER_OR_FOLLOWER))
        assert play.queue.next_steps() == []
        assert seconds * 0.8 <= play.queue.next_time() - play.clock.monotonic() <= seconds * 1.2
        play.wait(seconds * 1.2)
    play.queue.failed(play.append(), KafkaError(E.NOT_LEADER_OR_FOLLOWER))
    assert play.done == ["g 0: 0-0"]
    assert play.queue.next_time() == inf


def test_non_retriable_error_is_not_retried(play: Play) -> None:
    play.put(0, 0)
    play.queue.failed(play.append(), KafkaError(E.INVALID_RECORD))
    assert play.done == ["g 0: 0-0"]


def test_append_waits_for_a_partition_leader(play: Play) -> None:
    play.topics.leader = NO_LEADER
    play.put(0, 0)
    assert play.queue.next_steps() == []
    play.topics.leader = 2
    play.wait(3)
    assert play.append().destination.leader == 2


def test_a_missing_topic_is_created_once(play: Play) -> None:
    play.topics.partitions = 0
    play.put(0, 0)
    (creation,) = play.queue.next_steps()
    assert creation == Creation(QUEUE)
    play.put(1, 1)
    assert play.queue.next_steps() == []
    play.topics.partitions = 1
    play.queue.done(creation)
    assert offsets(play.append()) == [0, 1]


def test_append_waits_until_the_created_topic_appears_in_the_metadata(play: Play) -> None:
    play.topics.partitions = 0
    play.put(0, 0)
    play.queue.done(play.queue.next_steps()[0])
    assert play.queue.next_steps() == []
    play.topics.partitions = 1
    play.wait(3)
    assert offsets(play.append()) == [0]


@pytest.mark.parametrize(("code", "is_final"), [(E.REQUEST_TIMED_OUT, False), (E.POLICY_VIOLATION, True)])
def test_failed_topic_creation_is_retried_only_if_retriable(play: Play, code: E, is_final: bool) -> None:
    play.topics.partitions = 0
    play.put(0, 0)
    play.queue.failed(play.queue.next_steps()[0], KafkaError(code))
    assert bool(play.done) == is_final


def test_group_config_is_checked_again_at_each_attempt(play: Play) -> None:
    play.put(0, 0)
    play.queue.failed(play.append(), KafkaError(E.NETWORK_EXCEPTION))
    play.topics.config_error = KafkaError(E.INVALID_CONFIG)
    play.wait(3)
    assert play.queue.next_steps() == []
    assert play.done == ["g 0: 0-0"]


def test_destination_is_chosen_again_if_its_partition_disappears(play: Play) -> None:
    """The topic was recreated with fewer partitions."""
    play.put(0, 0, partition=1)
    play.topics.partitions = 1
    assert play.queue.next_steps() == []
    play.wait(3)
    assert play.append().destination.partition.partition == 0


def on_work(play: Play, action: Callable[[], None]) -> int:
    calls: list[None] = []
    play.queue.on_work = lambda: calls.append(None)
    action()
    return len(calls)


def test_on_work_is_called_after_put_failure_and_completion(play: Play) -> None:
    assert on_work(play, lambda: play.put(0, 0))
    step = play.append()
    assert on_work(play, lambda: play.queue.failed(step, KafkaError(E.NETWORK_EXCEPTION)))
    play.wait(3)
    step = play.append()
    assert on_work(play, lambda: play.queue.done(step))
