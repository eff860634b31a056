"""Computes a group's lag and health.

A healthy consumer's lag rises between commits, so a group is judged by its lag at its last commit.

The page shows a group in red if an active warning names it, its topic is missing, its offset is past the end, or it has
no members while records arrive. It is also red if its lag grows and a commit leaves records older than 10 s unread, or
if it has unread records and no commit for 45 s.
"""

from collections.abc import Mapping
from dataclasses import dataclass, field
from enum import StrEnum

from pykbroker.workbench.state import model
from pykbroker.workbench.state.lag import Lag, partition_lag, unread
from pykbroker.workbench.web.api.flow.series import Series
from pykbroker.workbench.web.api.flow.steps import Steps
from pykbroker.workbench.web.api.flow.topic import Partition, Topic

HISTORY = 900.0  # seconds of lag history
_LATE = 10.0  # seconds; a commit is late if it leaves records older than this unread
_MAX_COMMIT_PAUSE = 45.0  # seconds; Kafka Streams commits every 30 s
_TREND = 10.0


class Health(StrEnum):
    KEEPS_UP = "keeps_up"
    BEHIND = "behind"
    CATCHES_UP = "catches_up"
    FALLS_BEHIND = "falls_behind"
    STUCK = "stuck"
    PAST_END = "past_end"
    NO_TOPIC = "no_topic"
    NO_OFFSETS = "no_offsets"
    STOPPED = "stopped"
    PILES_UP = "piles_up"
    UNKNOWN = "unknown"


# The states that the page shows in red, with their wording in `pykbroker why`.
PROBLEMS = {
    Health.FALLS_BEHIND: "reads more slowly than records arrive",
    Health.STUCK: "has stopped committing",
    Health.PAST_END: "has an offset past the end of a partition",
    Health.NO_TOPIC: "subscribes to no existing topic",
    Health.PILES_UP: "has no members while records arrive",
}


@dataclass(slots=True)
class PartitionHistory:
    """A group's position in one partition. `moved_after` is the time of the last sample before the offset changed."""

    partition: Partition
    moved_after: float
    offset: int | None = None
    lag: int | None = None
    share_lag: model.Count | None = None
    is_past_end: bool = False
    lags: Series = field(default_factory=lambda: Series(HISTORY))
    read: Series = field(default_factory=lambda: Series(2 * _MAX_COMMIT_PAUSE))  # a running total of records
    counted: tuple[int, model.Offsets, model.Count] | None = (
        None  # the leader's count, for this offset and these offsets
    )

    @property
    def unread(self) -> model.Count | None:
        offsets = self.partition.offsets
        if self.counted is not None and self.counted[:2] == (self.offset, offsets):
            offset, sampled, count = self.counted
            offsets = sampled._replace(counts={max(offset, sampled.start): count})
        return unread(self.offset, offsets, self.share_lag)

    @property
    def needs_count(self) -> bool:
        """Whether only the partition's leader can tell how many records are unread, and has not been asked yet."""
        offset, offsets = self.offset, self.partition.offsets
        if not self.lag or self.share_lag or offset is None or offsets is None or offsets.count_from(offset).is_exact:
            return False
        return self.counted is None or self.counted[:2] != (offset, offsets)

    def move(self, offset: int | None, share_lag: model.Count | None, last_sample: float) -> int:
        """Updates the offset and the lag. Returns the number of offsets read since the last update."""
        before, self.offset, offsets = self.offset, offset, self.partition.offsets
        if offset != before:
            self.moved_after = last_sample
        self.lag, self.share_lag, self.is_past_end = partition_lag(offset, offsets, share_lag), share_lag, False
        if offset is None or offsets is None:
            return 0
        # An offset counts as past the end only if it has not changed since the last sample. A new commit may simply be
        # more recent than the end offset, which comes from another broker. A new leader's high watermark may be stale,
        # so the end of its log decides.
        self.is_past_end = offset == before and offset > max(offsets.end, offsets.log_end)
        return 0 if before is None else max(min(offset, offsets.end) - max(before, offsets.start), 0)

    def count_read(self, records: int, stopped_at: float, now: float) -> None:
        """Adds a commit's records. They were read since the previous commit, or since the group has resumed."""
        began = max(stopped_at, now - _MAX_COMMIT_PAUSE)
        if self.read.latest_time < began:
            self.read = Series(2 * _MAX_COMMIT_PAUSE)
            self.read.add(min(began, now - 1.0), 0)
        self.read.add(now, self.read.latest + records)

    def is_late(self, now: float) -> bool:
        due = self.partition.ends.at(max(self.moved_after - _LATE, now - _MAX_COMMIT_PAUSE))
        return due is not None and (self.lag or 0) > self.partition.last.records_end - due


class Group:
    """A sampled group. `rates`: estimated records per second by topic. `growth`: change of the lag per second.
    `rules`: the rules that have open warnings about it. `share_lags` replace those of `state` if they were counted.
    """

    def __init__(self, name: str, state: model.Group, now: float) -> None:
        self.name = name
        self.state = state
        self.share_lags: model.ShareLags = {}
        self.coordinator: int | None = None
        self.positions: dict[tuple[str, int], PartitionHistory] = {}
        self.rates: dict[str, float] = {}
        self.missing: list[str] = []
        self.rules: list[str] = []
        self.lag: int | None = None
        self.unknown_partitions = 0
        self.growth = 0.0
        self.health = Health.UNKNOWN
        self.first_seen = self.seen = self._had_members = self._was_stopped = self._committed = now
        self._commit_pause = 0.0
        self._lone_commits = 0  # commits since the group last had members
        self._lags = Series(2 * _MAX_COMMIT_PAUSE)

    @property
    def is_troubled(self) -> bool:
        return self.health in PROBLEMS or bool(self.rules)

    @property
    def unread(self) -> model.Count | None:
        """The records among the `lag` offsets."""
        return (
            None if self.lag is None else model.Count.total(filter(None, (at.unread for at in self.positions.values())))
        )

    def update(self, topics: Mapping[str, Topic], since: float, now: float) -> Steps:
        """Updates positions, lag, health and rates from the latest sample.

        Rates cover the time from `since` to `now`.
        """
        state, positions, has_read = self.state, {}, False
        self.missing = [name for name in state.subscribed if name not in topics]
        names = [name for name in state.topics if name in topics]
        rates = dict.fromkeys(names, 0.0)
        for name in names:
            offsets, lags = state.offsets.get(name, {}), (self.share_lags or state.share_lags).get(name, {})
            for number, partition in enumerate(topics[name].partitions):
                position = self.positions.get((name, number))
                if position is None or position.partition is not partition:
                    position = PartitionHistory(partition, self.seen)
                if moved := position.move(offsets.get(number), lags.get(number), self.seen):
                    has_read = True
                    position.count_read(round(moved * partition.records_per_offset), self._was_stopped, now)
                rates[name] += position.read.stepped_rate(since, now)
                positions[name, number] = position
            yield
        self._note_activity(has_read, now)
        self.positions = positions
        self._sum_up()
        yield
        self.health = self._judge()
        self.rates = rates if self._is_active() else dict.fromkeys(rates, 0.0)
        # A group that keeps up reads the records as they become readable, and that rate does not wait for a commit.
        if self.health is Health.KEEPS_UP:
            subscribed = (topic for topic in map(topics.get, state.subscribed) if topic and topic.records)
            self.rates |= {topic.name: topic.delivered_records.rate(since, now) for topic in subscribed}

    def record(self) -> int:
        """Adds each partition's lag to its history (-1 if unknown). Returns how many lags have changed."""
        return sum(
            position.lags.add(self.seen, -1 if position.lag is None else position.lag)
            for position in self.positions.values()
        )

    def offsets_were_set(self) -> None:
        self._lone_commits = 0

    def _note_activity(self, has_read: bool, now: float) -> None:
        if has_read:
            self._commit_pause, self._committed = now - self._committed, now
            self._lone_commits += self._had_members < self.seen
        if self.state.members:
            self._had_members, self._lone_commits = now, 0
        self.seen = now
        if not self._is_active():
            self._was_stopped = now

    def _sum_up(self) -> None:
        now, self.growth = self.seen, 0.0
        lag = Lag.total((at.lag, at.partition.offsets) for at in self.positions.values())
        self.lag, self.unknown_partitions = lag.records, lag.unknown_partitions
        if self.lag is not None:
            self._lags.add(now, self.lag)
            # Compare the minimum lags of two periods, to ignore the normal rise between commits.
            period = min(max(self._commit_pause, _TREND), _MAX_COMMIT_PAUSE)
            start = self._was_stopped if self._is_active() else self.first_seen
            first, middle = max(now - 2 * period, start), max(now - period, start)
            if middle < now and (earlier := self._lags.between(first, middle)):
                self.growth = (min(self._lags.between(middle, now)) - min(earlier)) / (now - middle)

    def _is_active(self) -> bool:
        """Returns whether the group has members, or keeps committing, as consumers that use assign() do."""
        if self._lone_commits < 2:
            return bool(self.state.members)
        return self.seen - self._committed < min(_LATE + 2 * self._commit_pause, 3 * _MAX_COMMIT_PAUSE)

    def _judge(self) -> Health:
        now, subscribed = self.seen, set(self.state.subscribed)
        if self.missing and len(self.missing) == len(subscribed):
            return Health.NO_TOPIC
        # Ignore leftover offsets of topics that the members no longer subscribe to.
        wanted = [position for (topic, _), position in self.positions.items() if topic in subscribed or not subscribed]
        if any(position.is_past_end for position in wanted):
            return Health.PAST_END
        behind = [position for position in wanted if position.lag]
        arriving = sum(position.partition.ends.rate(now - _MAX_COMMIT_PAUSE, now) for position in behind)
        if not self._is_active():
            return Health.PILES_UP if arriving else Health.STOPPED
        if late := [position for position in behind if position.is_late(now)]:
            return self._judge_late(late)
        if any(position.partition.leader is None for position in wanted):
            return Health.UNKNOWN
        if all(position.lag is None for position in wanted):
            return Health.NO_OFFSETS
        is_recent = sum(position.lag or 0 for position in behind) <= arriving * _MAX_COMMIT_PAUSE
        return Health.KEEPS_UP if is_recent else Health.BEHIND

    def _judge_late(self, late: list[PartitionHistory]) -> Health:
        if self.growth < 0:
            return Health.CATCHES_UP
        if self.seen - self._was_stopped < 2 * _TREND:  # the group resumed too recently to show a trend
            return Health.BEHIND
        if all(position.moved_after <= self.seen - _MAX_COMMIT_PAUSE for position in late):
            return Health.STUCK
        return Health.FALLS_BEHIND if self.growth else Health.BEHIND
