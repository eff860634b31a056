"""Combines the samples of all brokers. No I/O."""

from collections import defaultdict, deque
from collections.abc import Iterable
from math import inf

from pykbroker.workbench.diagnostics.clients.identity import groups_by_client_id
from pykbroker.workbench.state import model
from pykbroker.workbench.web.api.flow.group import HISTORY, Group, Health
from pykbroker.workbench.web.api.flow.scan import Changes, Moved, TopicState, Trouble
from pykbroker.workbench.web.api.flow.series import Series
from pykbroker.workbench.web.api.flow.steps import Steps
from pykbroker.workbench.web.api.flow.topic import Topic

Rates = dict[str, dict[str, float]]  # records per second by topic, and then by client id or group

_RATE_OVER = 10.0  # seconds over which rates are averaged
_WRITER_STAYS = 300.0
_READER_STAYS = 10.0
_ORPHAN_STAYS = 60.0  # seconds for which a group is kept while its coordinator is down
_MAX_POINTS = 250_000  # data points in the lag histories of all groups, 16 bytes each
_MAX_LINKS = 20_000


class _Reports[T]:
    """The latest report of each broker about each topic or group."""

    def __init__(self) -> None:
        self.changed: set[str] = set()
        self._by_broker: dict[int, dict[str, T]] = {}

    def drop(self, broker: int) -> None:
        self.changed.update(self._by_broker.pop(broker, ()))

    def take(self, broker: int, changes: dict[str, T | None]) -> None:
        known = self._by_broker.setdefault(broker, {})
        self.changed.update(changes)
        for name, value in changes.items():
            if value is None:
                known.pop(name, None)
            else:
                known[name] = value

    def of(self, name: str) -> dict[int, T]:
        return {broker: known[name] for broker, known in self._by_broker.items() if name in known}


class _Links:
    """Tracks the traffic between clients and topics. An idle link is dropped after `stays` seconds."""

    def __init__(self, stays: float) -> None:
        self.rates: Rates = {}
        self._stays = stays
        self._links: dict[tuple[str, str], tuple[float, Series]] = {}

    def update(self, moved: Iterable[Moved], samples: deque[float]) -> Steps:
        now, rates = samples[-1], defaultdict[str, dict[str, float]](dict)
        for client, topic, records in moved:
            if link := self._links.get((client, topic)):
                total = link[1]
            elif len(self._links) < _MAX_LINKS:
                total = Series()
                total.add(samples[max(len(samples) - 2, 0)], 0)
            else:
                continue
            total.add(now, total.latest + records)
            self._links[client, topic] = now, total
            yield
        for (client, topic), (seen, total) in list(self._links.items()):
            if now - seen > self._stays:
                del self._links[client, topic]
            else:
                rates[topic][client] = total.rate(samples[0], now)
            yield
        self.rates = dict(rates)


class Picture:
    """The sampled state of the cluster. Its dicts may change whenever the caller awaits.

    `readers` are groups, and `lone_readers` are consumers without a group.
    `rejected` has the latest error code by client id and topic, until a write succeeds.
    """

    def __init__(self) -> None:
        self.topics: dict[str, Topic] = {}
        self.groups: dict[str, Group] = {}
        self.writers: Rates = {}
        self.readers: Rates = {}
        self.lone_readers: Rates = {}
        self.rejected: dict[tuple[str, str], int] = {}
        self.troubles: list[Trouble] = []
        self.now = 0.0
        self._topic_reports: _Reports[TopicState] = _Reports()
        self._group_reports: _Reports[model.Group] = _Reports()
        self._written, self._fetched = _Links(_WRITER_STAYS), _Links(_READER_STAYS)
        self._samples: deque[float] = deque()  # times of the samples in the rate window
        self._flowing: set[str] = set()
        self._members: dict[tuple[str, str], float] = {}  # when each (client id, topic) was last seen in a group
        self._next_record = 0.0

    def take(self, answers: dict[int, list[Changes]], now: float) -> Steps:
        """Applies the topics and the groups' states of a new sample. The caller must then pass it to update().

        `answers` has each broker's changes, and is empty for a broker that is not serving.
        """
        self._samples.append(now)
        while len(self._samples) > 2 and self._samples[1] <= now - _RATE_OVER:
            self._samples.popleft()
        for broker, parts in answers.items():
            yield from self._take(broker, parts)
        yield from self._update_topics(now)
        yield from self._place_groups({broker for broker, some in answers.items() if some}, now)

    def update(self, answers: dict[int, list[Changes]], now: float) -> Steps:
        """Computes the lags and the rates from the sample that take() has applied."""
        parts = [part for some in answers.values() for part in some]
        self.troubles = [trouble for part in parts for trouble in part.troubles]
        yield from self._update_groups(now)
        yield from self._written.update((entry for part in parts for entry in part.written), self._samples)
        yield from self._fetched.update((entry for part in parts for entry in part.fetched), self._samples)
        yield from self._attribute_fetches(now)
        self.writers, self.now = self._written.rates, now
        self._update_rejected(parts)

    def _update_rejected(self, parts: list[Changes]) -> None:
        errors = self.rejected | {(client, topic): code for part in parts for client, topic, code in part.rejected}
        accepted = {(client, topic) for part in parts for client, topic, records in part.written if records}
        self.rejected = {
            (client, topic): code
            for (client, topic), code in errors.items()
            if (client, topic) not in accepted and client in self.writers.get(topic, ())
        }

    def _take(self, broker: int, parts: list[Changes]) -> Steps:
        if not parts or parts[0].is_first:
            self._topic_reports.drop(broker)
            self._group_reports.drop(broker)
        for part in parts:
            self._topic_reports.take(broker, part.topics)
            self._group_reports.take(broker, part.groups)
            yield

    def _update_topics(self, now: float) -> Steps:
        names, self._flowing = self._topic_reports.changed | self._flowing, set()
        self._topic_reports.changed.clear()
        for name in names:
            if not (reports := self._topic_reports.of(name)):
                self.topics.pop(name, None)
                continue
            topic, ids = self.topics.get(name), [report[0] for report in reports.values()]
            if topic is None or topic.id not in ids:
                topic = self.topics[name] = Topic(name, ids[0])
            topic.update(reports, now)
            topic.rate = topic.written_records.rate(self._samples[0], now)
            if topic.rate:
                self._flowing.add(name)
            yield

    def _place_groups(self, serving: set[int], now: float) -> Steps:
        while self._group_reports.changed:
            group = self.groups.get(name := self._group_reports.changed.pop())
            if reports := self._group_reports.of(name):
                broker, state = reports.popitem()
                group = self.groups[name] = group or Group(name, state, now)
                group.coordinator, group.state = broker, state
            elif group and group.coordinator in serving:
                del self.groups[name]
            elif group:
                group.coordinator, group.health, group.lag = None, Health.UNKNOWN, None
            yield

    def _update_groups(self, now: float) -> Steps:
        readers: Rates = {}
        points = 0
        for name, group in list(self.groups.items()):
            if group.coordinator is not None:
                yield from group.update(self.topics, self._samples[0], now)
                points += group.record() if now >= self._next_record else 0
            elif now - group.seen > _ORPHAN_STAYS:
                del self.groups[name]
                continue
            group.rules = sorted({trouble.rule for trouble in self.troubles if trouble.group == name})
            for topic in (*group.rates, *group.missing):
                readers.setdefault(topic, {})[name] = group.rates.get(topic, 0.0)
        self.readers = readers
        if points:
            self._next_record = now + HISTORY * points / _MAX_POINTS

    def _attribute_fetches(self, now: float) -> Steps:
        """Estimates records from the bytes that each client id has fetched. Groups with one id get equal parts."""
        lone: Rates = {}
        members = {}
        for name, clients in self._fetched.rates.items():
            if (topic := self.topics.get(name)) is None:
                continue
            per_byte = topic.records_per_byte(self._samples[0], now)
            groups = [self.groups[group] for group in self.readers.get(name, ())]
            owners = groups_by_client_id((group.state for group in groups), name)
            fetched: dict[str, float] = defaultdict(float)
            for client, names in owners.items():
                for owner in names:
                    fetched[owner] += clients.get(client, 0) / len(names)
            for group in groups:
                if group.health is Health.NO_OFFSETS:  # there are no commits that would give its rate
                    group.rates[name] = per_byte * fetched[group.name]
            for client, rate in clients.items():
                seen = members[client, name] = now if client in owners else self._members.get((client, name), -inf)
                # Wait before listing a former member as a consumer without a group, because its rate still includes the
                # fetches that it made as a member.
                if now - seen > 2 * _READER_STAYS + now - self.now:
                    lone.setdefault(name, {})[client] = rate * per_byte
            yield
        self.lone_readers, self._members = lone, members
