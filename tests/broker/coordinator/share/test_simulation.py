"""Seeded simulations of the share coordinator, checked against a simple model with one entry per offset.

Partition leaders change and write deliveries, and groups are reinitialized. Commits are delayed, the coordinator
reloads and loses uncommitted records, the log is pruned, and topics are deleted.

PYKBROKER_SEEDS=10000 runs more seeds. The test id contains the seed.
"""

from copy import deepcopy
from random import Random
from typing import Any

import pytest

from pykbroker.broker.coordinator.share.errors import ShareStateRejected
from pykbroker.broker.coordinator.share.share_partition_key import SharePartitionKey
from pykbroker.protocol.error_codes import ErrorCode as E
from pykbroker.protocol.messages.initialize_share_group_state import PartitionData as InitializePartition
from pykbroker.protocol.messages.read_share_group_state import PartitionData as ReadPartition
from pykbroker.protocol.messages.write_share_group_state import PartitionData as WritePartition
from pykbroker.protocol.messages.write_share_group_state import StateBatch
from pykbroker.record.batch import parse_header
from tests.broker.coordinator.share.plays import OTHER, STATE, TOPIC, SharePlay
from tests.support.seeds import seeds

STEPS = 150
KEYS = [SharePartitionKey(group, topic, 0) for group in ("a", "b") for topic in (TOPIC, OTHER)]


class Model:
    """The expected state of one share partition. `deliveries` maps an offset to (delivery count, delivery state)."""

    def __init__(self, state_epoch: int, start: int) -> None:
        self.state_epoch = state_epoch
        self.leader_epoch = 0
        self.start = start
        self.complete = -1 if start == -1 else 0
        self.deliveries: dict[int, tuple[int, int]] = {}

    def seen(self) -> tuple[Any, ...]:
        return self.state_epoch, self.leader_epoch, self.start, self.complete, self.deliveries

    def deliver(self, batch: StateBatch) -> None:
        for offset in range(batch.first_offset, batch.last_offset + 1):
            delivery = batch.delivery_count, batch.delivery_state
            self.deliveries[offset] = max(delivery, self.deliveries.get(offset, delivery))

    def move(self, start: int, complete: int) -> None:
        """Advances the start offset and the complete count. The count can decrease only with a higher start offset."""
        self.start, self.complete = max((self.start, self.complete), (start, complete))

    def cut(self) -> None:
        self.deliveries = {offset: row for offset, row in self.deliveries.items() if offset >= self.start}


class Simulation:
    """One run. `history` holds a copy of the models for each log end offset, to restore after a truncation."""

    def __init__(self, seed: int) -> None:
        self.random = Random(seed)
        self.play = SharePlay(
            share_coordinator_snapshot_update_records_per_snapshot=self.random.choice((0, 1, 4, 30)),
            share_coordinator_cold_partition_snapshot_interval_ms=5_000,
        )
        self.models: dict[SharePartitionKey, Model] = {}
        self.fences: dict[SharePartitionKey, tuple[int, int]] = {}  # highest leader epoch, state epoch
        self.history = {0: self.copies()}
        self.pruned = False

    def copies(self) -> Any:
        return deepcopy((self.models, self.fences))

    def run(self) -> None:
        steps = [self.initialize] * 3 + [self.read] * 4 + [self.write] * 12 + [self.summary, self.delete]
        steps += [self.hold, self.commit, self.commit, self.reload, self.upkeep, self.delete_topic]
        for _ in range(STEPS):
            self.random.choice(steps)()
            self.history[self.play.log.end(STATE)] = self.copies()
            self.check()

    def check(self) -> None:
        table = dict(self.play.shard.table.items())
        assert table.keys() == self.models.keys()
        for key, state in table.items():
            offset = state.offset
            deliveries: dict[int, tuple[int, int]] = {}
            for batch in offset.batches:
                row = dict.fromkeys(range(batch.first_offset, batch.last_offset + 1), batch.delivery)
                assert not row.keys() & deliveries.keys()
                deliveries |= row
            found = offset.state_epoch, offset.leader_epoch, offset.start_offset, offset.delivery_complete_count
            assert (*found, deliveries) == self.models[key].seen()

    # -- operations

    def do(self, operation: Any) -> Any:
        """Runs an operation. Returns its response (which may be None), or the negated error code."""
        try:
            outcome, _ = self.play.service.runtime.begin(0, operation)
        except ShareStateRejected as error:
            return -error.code
        return outcome.response

    def expected_error(self, key: SharePartitionKey, *, leader_epoch: int = 99, state_epoch: int = 99) -> int | None:
        if leader_epoch < 0 or state_epoch < 0:
            return -E.INVALID_REQUEST
        if self.pruned:
            state = self.play.shard.table.get(key)
            leader, epoch = (-1, -1) if state is None else (state.leader_epoch, state.state_epoch)
        else:
            leader, epoch = self.fences.get(key, (-1, -1))
        if leader_epoch < leader:
            return -E.FENCED_LEADER_EPOCH
        if state_epoch < epoch:
            return -E.FENCED_STATE_EPOCH
        return None

    def raise_fences(self, key: SharePartitionKey, leader_epoch: int, state_epoch: int) -> None:
        leader, epoch = self.fences.get(key, (leader_epoch, state_epoch))
        self.fences[key] = max(leader, leader_epoch), max(epoch, state_epoch)

    def initialize(self) -> None:
        key, epoch = self.random.choice(KEYS), self.random.randint(-1, 4)
        start = self.random.choice((-1, 0, self.random.randint(0, 30)))
        expected = self.expected_error(key, state_epoch=epoch)
        asked = InitializePartition(0, epoch, start)
        assert self.do(lambda shard: shard.initialize_state(key, asked)) == expected
        if expected is None:
            self.models[key] = Model(epoch, start)
            self.raise_fences(key, 0, epoch)

    def read(self) -> None:
        key, leader = self.random.choice(KEYS), self.random.randint(-1, 5)
        expected = -E.INVALID_REQUEST if key not in self.models else self.expected_error(key, leader_epoch=leader)
        before = deepcopy(self.models.get(key))
        answer = self.do(lambda shard: shard.read_state(key, ReadPartition(0, leader)))
        if expected is not None:
            assert answer == expected
            return
        assert before is not None
        assert (answer.state_epoch, answer.start_offset) == (before.state_epoch, before.start)
        if self.pruned or leader > self.fences[key][0]:
            state = self.play.shard.table[key]
            assert state.leader_epoch == leader
            self.models[key].leader_epoch = state.offset.leader_epoch
            self.raise_fences(key, leader, self.fences[key][1])
        if before.start != -1:
            self.models[key].cut()

    def write(self) -> None:
        key, random = self.random.choice(KEYS), self.random
        leader, epoch = random.randint(-1, 5), random.randint(-1, 4)
        start = -1 if random.random() < 0.6 else random.randint(0, 30)
        batches = []
        for _ in range(random.randint(0, 3)):
            first = random.randint(0, 40)
            batches.append(
                StateBatch(first, first + random.randint(0, 6), random.choice((0, 2, 3, 4)), random.randint(1, 4))
            )
        expected = -E.INVALID_REQUEST
        if key in self.models:
            expected = self.expected_error(key, leader_epoch=leader, state_epoch=epoch)
        asked = WritePartition(0, epoch, leader, start, len(batches), batches)
        assert self.do(lambda shard: shard.write_state(key, asked)) == expected
        if expected is not None:
            return
        model = self.models[key]
        for batch in batches:
            model.deliver(batch)
        model.move(start, len(batches))
        if model.start != -1:
            model.cut()

    def summary(self) -> None:
        key = self.random.choice(KEYS)
        answer, model = self.do(lambda shard: shard.read_summary(key)), self.models.get(key)
        if model is None:
            assert answer is None
        else:
            found = answer.state_epoch, answer.leader_epoch, answer.start_offset, answer.delivery_complete_count
            assert found == model.seen()[:4]

    def delete(self) -> None:
        key = self.random.choice(KEYS)
        assert self.do(lambda shard: shard.delete_state(key)) is None
        self.forget(key)

    def forget(self, key: SharePartitionKey) -> None:
        self.models.pop(key, None)
        self.fences.pop(key, None)

    # -- external events

    def delete_topic(self) -> None:
        topic = self.random.choice((TOPIC, OTHER))
        self.play.service.on_topics_deleted([("gone", topic)])
        for key in KEYS:
            if key.topic_id == topic:
                self.forget(key)

    def upkeep(self) -> None:
        self.play.clock.advance(self.random.randint(0, 9))
        self.play.service.snapshot_cold_partitions()
        offset, log = self.do(lambda shard: shard.last_redundant_offset()), self.play.log
        # The real response waits until everything is committed, so that pruning never relies on a record that is lost.
        if offset is not None and log.watermarks.get(STATE, 0) == log.end(STATE):
            log.delete_records(STATE, offset)
            self.pruned = True

    def hold(self) -> None:
        self.play.log.auto_commit = False

    def commit(self) -> None:
        self.play.log.auto_commit = True
        self.play.log.commit(STATE)

    def reload(self) -> None:
        """Reloads the coordinator, after possibly truncating uncommitted batches."""
        log = self.play.log
        ends = [parse_header(batch).next_offset for batch in log.batches.get(STATE, [])]
        high_watermark = log.watermarks.get(STATE, 0)
        kept = self.random.choice([end for end in ends if end >= high_watermark] or [high_watermark])
        if kept in self.history and kept < log.end(STATE):
            log.truncate(STATE, kept)
            self.models, self.fences = deepcopy(self.history[kept])
        log.commit(STATE)
        self.play.reload()


@pytest.mark.parametrize("seed", seeds(20))
def test_state_and_responses_match_the_model(seed: int) -> None:
    Simulation(seed).run()
