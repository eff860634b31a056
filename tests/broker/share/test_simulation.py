"""Applies random operations to a share partition and to a simple model, and compares them after each step.

Members acquire, acknowledge, release, renew, stall and leave. Writes fail, the broker restarts, the log start offset
advances, and the dead letter queue is slow.

No record may be acknowledged twice, have two owners, get lost, or be given up without a dead letter.
"""

from bisect import bisect_right
from random import Random

import pytest

from pykbroker.broker.share.acknowledge import Acknowledgement, acknowledge, release_acquired, release_expired
from pykbroker.broker.share.acquire import AcquireRequest, acquire
from pykbroker.broker.share.fetched_records import Batch, FetchedRecords
from pykbroker.broker.share.in_flight import Limits, RecordState
from pykbroker.broker.share.share_partition import SharePartition, SharePartitionKey, StateEntry, StateUpdate
from pykbroker.broker.share.start_offset import move_to_log_start
from pykbroker.errors import KafkaError
from pykbroker.ids import TopicIdPartition, Uuid
from tests.broker.share.model import ACQUIRED, Model, ModelRecord
from tests.support.seeds import seeds

KEY = SharePartitionKey("group", TopicIdPartition(Uuid(b"the id of topic"[:15] + b"t"), "topic", 0))
MEMBERS = ("ann", "bob", "eve")
STEPS = 120


class Stored:
    """The state that the persister has stored."""

    def __init__(self) -> None:
        self.states: dict[int, tuple[int, int]] = {}
        self.start_offset = 0
        self.given_up: set[int] = set()  # offsets that were ever stored as ARCHIVING, and so need a dead letter

    def write(self, partition: SharePartition, rows: list[StateEntry]) -> None:
        for row in rows:
            for offset in range(row.first_offset, row.last_offset + 1):
                self.states[offset] = (int(row.delivery_state), row.delivery_count)
                if row.delivery_state == RecordState.ARCHIVING:
                    self.given_up.add(offset)
        self.start_offset = max(self.start_offset, partition.start_offset)

    def batches(self) -> list[StateEntry]:
        return [
            StateEntry(offset, offset, RecordState(state), count)
            for offset, (state, count) in sorted(self.states.items())
            if offset >= self.start_offset
        ]


class Run:
    def __init__(self, seed: int) -> None:
        self.random = Random(seed)
        self.now = 1000.0
        given_up = self.random.choice([RecordState.ARCHIVED, RecordState.ARCHIVING])
        self.limits = Limits(30.0, self.random.choice([2, 3, 5, 6]), self.random.choice([20, 100]), True, given_up)
        self.model = Model(self.limits.delivery_count, self.limits.lock_duration, given_up)
        self.partition = self.new_partition()
        self.partition.initialize(0, 0, [])
        self.stored = Stored()
        self.bases: list[int] = []
        self.pending: list[tuple[StateUpdate, list[int]]] = []
        self.queue: list[StateEntry] = []
        self.letters: set[int] = set()
        self.mode = self.random.choice([0, 1, 2])

    def new_partition(self) -> SharePartition:
        return SharePartition(KEY, 0, lambda: self.limits)

    @property
    def log_end(self) -> int:
        return len(self.model.records)

    # -- actions

    def produce(self) -> None:
        size = self.random.choice([1, 1, 3, 10, 25])
        self.bases.append(self.log_end)
        self.model.records += [ModelRecord() for _ in range(size)]

    def read(self, offset: int) -> FetchedRecords:
        """Returns a random number of batches, starting with the one that contains `offset`."""
        if offset >= self.log_end:
            return FetchedRecords(b"", [])
        first = bisect_right(self.bases, offset) - 1
        ends = [*self.bases[1:], self.log_end]
        count = self.random.choice([1, 2, 100])
        return FetchedRecords(
            b"",
            [Batch(self.bases[i], ends[i] - 1, 0, 0, None) for i in range(first, min(first + count, len(self.bases)))],
        )

    def take(self) -> None:
        offset = self.partition.next_fetch_offset()
        if offset < self.model.log_start:
            move_to_log_start(self.partition, self.model.log_start)
            self.model.adopt_log_start()
            offset = self.partition.next_fetch_offset()
        if not self.partition.can_acquire():
            return
        member = self.random.choice(MEMBERS)
        limited = self.mode == 1 or (self.mode == 2 and self.random.random() < 0.5)
        wish = AcquireRequest(
            member, self.random.choice([1, 2, 7, 50]), self.random.choice([0, 1, 10]), limited, offset
        )
        self.taken(wish, self.read(offset))

    def taken(self, wish: AcquireRequest, fetched: FetchedRecords) -> None:
        in_flight = [len(batch) for batch in self.partition.cached]  # each may span several of the log's batches
        rows, count = acquire(self.partition, wish, fetched, self.now)
        offsets = self.model.acquire(wish.member_id, rows, self.now)
        assert count == len(offsets)
        assert bool(offsets) == bool(fetched.batches), (wish, rows)
        if wish.is_record_limit:
            assert count <= wish.max_records
        elif offsets:
            longest = max(batch.last_offset - batch.base_offset + 1 for batch in fetched.batches)
            assert count <= wish.max_records + max(max(longest, 25) * 2, *in_flight, 0)

    def acknowledge(self) -> None:
        member = self.random.choice(MEMBERS)
        ack = self.owned(member) if self.random.random() < 0.8 else self.anything()
        if ack is None:
            return
        start = self.partition.start_offset
        may = self.model.may_acknowledge(member, ack, start)
        try:
            update = acknowledge(self.partition, member, [ack], self.now)
        except KafkaError:
            assert not may, ack
            return
        assert may, ack
        self.started(update, self.model.acknowledge(ack, start, self.now))

    def owned(self, member: str) -> Acknowledgement | None:
        """Returns an acknowledgement for a random range that the member owns."""
        mine = [i for i, record in enumerate(self.model.records) if record.state == ACQUIRED and record.owner == member]
        if not mine:
            return None
        first = last = self.random.choice(mine)
        while self.random.random() < 0.9 and last + 1 in mine:
            last += 1
        return self.acknowledgement(first, last)

    def anything(self) -> Acknowledgement | None:
        if not self.log_end:
            return None
        first = self.random.randrange(self.log_end)
        return self.acknowledgement(first, min(first + self.random.choice([0, 1, 5]), self.log_end - 1))

    def acknowledgement(self, first: int, last: int) -> Acknowledgement:
        kinds = self.random.choice([[1], [1], [2], [3], [4], [0, 1, 2, 3], [0, 1, 2, 3, 4]])
        count = 1 if len(kinds) == 1 else last - first + 1
        return Acknowledgement(first, last, [self.random.choice(kinds) for _ in range(count)])

    def leave(self) -> None:
        member = self.random.choice(MEMBERS)
        self.started(release_acquired(self.partition, member), self.model.leave(member))

    def started(self, update: StateUpdate, offsets: list[int]) -> None:
        assert [o for row in update.rows for o in range(row.first_offset, row.last_offset + 1)] == offsets
        if update:
            self.pending.append((update, offsets))

    def complete(self, likely: float = 0.7) -> None:
        """Completes the oldest pending write, which succeeds with probability `likely`."""
        if not self.pending:
            return
        update, offsets = self.pending.pop(0)
        is_written = self.random.random() < likely
        if is_written:
            self.stored.write(self.partition, update.rows)
        given_up = self.partition.complete(update, is_written=is_written)
        if update.states:
            self.model.complete(offsets, is_written=is_written)
        self.queue += update.given_up(is_written=is_written)
        if given_up:
            self.pending.append((given_up, []))

    def write_letters(self) -> None:
        """Completes a random pending write to the dead letter queue."""
        if not self.queue:
            return
        row = self.queue.pop(self.random.randrange(len(self.queue)))
        offsets = range(row.first_offset, row.last_offset + 1)
        assert {self.model.records[offset].is_rejected for offset in offsets} == {row.is_rejected}
        self.letters.update(offsets)
        self.model.archive(offsets)
        self.pending.append((self.partition.archive(row), []))

    def wait(self) -> None:
        self.now += self.random.choice([1.0, 10.0, 31.0])
        if self.now >= self.partition.locks.next_deadline():
            update = release_expired(self.partition, self.now)
            expired = [o for row in update.rows for o in range(row.first_offset, row.last_offset + 1)]
            assert sorted(expired) == self.model.expire(self.now)
            if update:
                self.pending.append((update, []))

    def cut(self) -> None:
        """Simulates DeleteRecords. The share partition notices it at the next out-of-range read."""
        if self.random.random() < 0.2 and self.log_end:
            self.model.log_start = max(self.model.log_start, self.random.randrange(self.log_end))

    def restart(self) -> None:
        if self.random.random() < 0.3:
            self.pending.clear()
            self.partition = self.new_partition()
            self.queue = self.partition.initialize(self.stored.start_offset, 0, self.stored.batches())
            self.model.restart(self.stored.states, self.stored.start_offset)
            for row in self.queue:
                for offset in range(row.first_offset, row.last_offset + 1):
                    self.model.records[offset].is_rejected = row.is_rejected

    # -- invariants

    def check(self) -> None:
        partition, done = self.partition, 0
        for batch in partition.cached:
            for offset in range(batch.first_offset, batch.last_offset + 1):
                state, record = batch.state_at(offset), self.model.records[offset]
                if offset >= partition.start_offset:
                    done += state.state.is_terminal
                    assert (state.state, state.delivery_count) == (record.state, record.count), (offset, record)
                    assert state.member_id == record.owner, (offset, record)
        for offset, record in enumerate(self.model.records[: partition.start_offset]):
            assert record.state.is_terminal or offset < self.model.log_start, f"{offset} is lost: {record}"
        assert partition.delivery_complete_count == done
        assert partition.locks.next_deadline() == min(
            (record.deadline for record in self.model.records if not record.has_expired), default=float("inf")
        )

    def finish(self) -> None:
        """Checks that a member that accepts every record eventually reaches the end of the log."""
        for _ in range(20 * (self.log_end + 10)):
            while self.pending or self.queue:
                self.complete(likely=1.0)
                self.write_letters()
            offset = self.partition.next_fetch_offset()
            if offset < self.model.log_start:
                move_to_log_start(self.partition, self.model.log_start)
                self.model.adopt_log_start()
                continue
            if offset >= self.log_end or not self.partition.can_acquire():
                if self.partition.locks.next_deadline() == float("inf"):
                    break
                self.now = self.partition.locks.next_deadline()
                self.wait()
                continue
            rows, _ = acquire(
                self.partition, AcquireRequest("last", 50, 10, False, offset), self.read(offset), self.now
            )
            for first, last in [(row.first_offset, row.last_offset) for row in rows]:
                self.model.acquire("last", [row for row in rows if row.first_offset == first], self.now)
                ack = Acknowledgement(first, last, [1])
                update = acknowledge(self.partition, "last", [ack], self.now)
                self.started(update, self.model.acknowledge(ack, self.partition.start_offset, self.now))
            self.check()
        assert self.partition.start_offset == self.log_end, f"stuck at {self.partition.start_offset}"
        lost = [
            (offset, record)
            for offset, record in enumerate(self.model.records)
            if not record.state.is_terminal and offset >= self.model.log_start
        ]
        assert not lost
        # Records that were deleted from the log need no dead letter.
        assert {offset for offset in self.stored.given_up if offset >= self.model.log_start} <= self.letters


@pytest.mark.parametrize("seed", seeds(150))
def test_share_partition_matches_the_model(seed: int) -> None:
    run = Run(seed)
    steps = [run.produce, run.take, run.take, run.acknowledge, run.acknowledge, run.acknowledge, run.complete]
    steps += [run.complete, run.wait, run.leave, run.cut, run.restart, run.write_letters]
    for _ in range(STEPS):
        run.random.choice(steps)()
        run.check()
    run.finish()
