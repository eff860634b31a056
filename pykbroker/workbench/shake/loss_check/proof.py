"""Proves that a service has committed input whose output was rejected. Uses only the order of the requests."""

from collections.abc import Collection, Iterator, Mapping, Sequence
from enum import Enum, auto
from heapq import merge
from math import inf
from operator import attrgetter
from typing import NamedTuple

from pykbroker.ids import TopicPartition
from pykbroker.text import words
from pykbroker.workbench.project.service import Service, matches
from pykbroker.workbench.shake.observation.evidence import Evidence
from pykbroker.workbench.shake.observation.history import Commit, Delivery, History, Write

Input = tuple[str, TopicPartition]  # a group, and a partition that it reads
Source = tuple[str, str]  # a group, and a topic that it reads


class Proof(NamedTuple):
    """`requests` has a line for each step of a proven loss. It is empty if a step is missing.

    `lacks_commit`: only the commit is missing. `is_diverted_early`: a dead letter has preceded each rejected write.
    `diverted_to` is the dead letter or retry topic that last counted as keeping a record.
    """

    requests: Sequence[str] = ()
    lacks_commit: bool = False
    is_diverted_early: bool = False
    diverted_to: str = ""


def deliveries_to_service(history: History) -> list[Delivery]:
    """Returns the deliveries that a declared group may have received, each with only those groups."""
    if (service := history.declared) is None:
        return []
    read = history.partitions_by_group
    deliveries = (
        each._replace(groups=receivers(service, read, each.partition, each.groups)) for each in history.deliveries
    )
    return [each for each in deliveries if each.groups]


def receivers(
    service: Service, read: Mapping[str, list[TopicPartition]], partition: TopicPartition, groups: Collection[str]
) -> frozenset[str]:
    """Returns the service's groups among the `groups` of a consumer. If those are unknown, any reader counts."""
    return frozenset(filter(service.has_group, groups or [group for group in read if partition in read[group]]))


def diversions(history: History, service: Service) -> list[Write]:
    """Returns the writes to dead letter and retry topics after the first input, except failed and aborted ones."""
    began = next((each.tick for each in deliveries_to_service(history)), inf)
    writes = (each for each in history.writes if each.tick > began and not (each.error or each.tick in history.aborted))
    return [write for write in writes if matches(write.partition.topic, (*service.dead_letters, *service.retries))]


class _State(Enum):
    NO_INPUT = auto()
    WORKING = auto()  # The service has input, and no rejection has counted yet.
    DIVERTED_EARLY = auto()  # It has diverted its last delivery before any rejection counted.
    AT_RISK = auto()  # A write was rejected, and nothing has kept its input since.
    DIVERTED = auto()  # The service has diverted a record after a rejection, and has received no input since.
    RECOVERED = auto()  # The input of the last rejection was kept, but another rejection would count.


class _Event(Enum):
    DELIVERY = auto()
    REDELIVERY = auto()  # The delivery repeats input that is at risk.
    REJECTED_WRITE = auto()  # to the checked topic
    ACCEPTED_WRITE = auto()  # to the checked topic
    DIVERSION = auto()  # a write to another topic, which is for dead letters or retries
    FULL_DIVERSION = auto()  # The dead letters since the last delivery have as many records as it had.


# A state ignores the events that it does not list. The two diverted states ignore a rejected write, because it cannot
# lose input that a dead letter has kept. AT_RISK ignores it, because the first rejection needs the fewest commits.
_TRANSITIONS = {
    _State.NO_INPUT: {_Event.DELIVERY: _State.WORKING},
    _State.WORKING: {_Event.REJECTED_WRITE: _State.AT_RISK, _Event.FULL_DIVERSION: _State.DIVERTED_EARLY},
    _State.DIVERTED_EARLY: {_Event.DELIVERY: _State.WORKING, _Event.DIVERSION: _State.DIVERTED_EARLY},
    _State.AT_RISK: {
        _Event.REDELIVERY: _State.RECOVERED,
        _Event.ACCEPTED_WRITE: _State.RECOVERED,
        _Event.DIVERSION: _State.DIVERTED,
    },
    _State.DIVERTED: {_Event.DELIVERY: _State.RECOVERED, _Event.DIVERSION: _State.DIVERTED},
    _State.RECOVERED: {_Event.REJECTED_WRITE: _State.AT_RISK, _Event.DIVERSION: _State.DIVERTED},
}


def find_proof(run: Evidence, service: Service, topic: str) -> Proof:
    """Proves a loss if the run ends in AT_RISK, and the service has committed all input from before that rejection."""
    search = _Search(run.history, service, topic)
    requests: list[Sequence[Delivery | Write]] = [deliveries_to_service(run.history), run.history.writes]
    for request in merge(*requests, key=attrgetter("tick")):
        search.follow(request)
    if search.state is _State.AT_RISK:
        assert search.rejected is not None
        return _with_commits(run, search.rejected, search.at_risk)._replace(diverted_to=search.diverted_to)
    return Proof(is_diverted_early=search.state is _State.DIVERTED_EARLY, diverted_to=search.diverted_to)


class _Search:
    """Turns requests into events, applies _TRANSITIONS, and keeps the details that explain the state."""

    def __init__(self, history: History, service: Service, topic: str) -> None:
        self._service, self._topic = service, topic
        self._diversion_ticks = {write.tick for write in diversions(history, service)}
        self._received: dict[Input, range] = {}
        self._undiverted = 0  # the records of the last delivery, minus the dead letters since then
        self.state = _State.NO_INPUT
        self.rejected: Write | None = None  # the write that last led to AT_RISK
        self.at_risk: dict[Input, range] = {}  # the input from before that write
        self.diverted_to = ""

    def follow(self, request: Delivery | Write) -> None:
        events = self._on_delivery(request) if isinstance(request, Delivery) else self._on_write(request)
        for event in events:
            if event in _TRANSITIONS[self.state]:
                self.state = _TRANSITIONS[self.state][event]
                self._note_cause(event, request)

    def _on_delivery(self, delivery: Delivery) -> Iterator[_Event]:
        self._undiverted = delivery.end - delivery.start
        yield _Event.DELIVERY
        for group in delivery.groups:
            key = group, delivery.partition
            known = self._received.get(key, range(delivery.start, delivery.end))
            self._received[key] = range(min(known.start, delivery.start), max(known.stop, delivery.end))
            if key in self.at_risk and delivery.start < self.at_risk[key].stop:
                yield _Event.REDELIVERY

    def _on_write(self, write: Write) -> Iterator[_Event]:
        if write.partition.topic == self._topic:
            yield _Event.REJECTED_WRITE if write.error else _Event.ACCEPTED_WRITE
        elif write.tick in self._diversion_ticks:
            yield _Event.DIVERSION
            if self._service.is_dead_letter(write.partition.topic):
                self._undiverted -= write.record_count
            if self._undiverted <= 0:
                yield _Event.FULL_DIVERSION

    def _note_cause(self, event: _Event, request: Delivery | Write) -> None:
        match event:
            case _Event.REJECTED_WRITE:
                assert isinstance(request, Write)
                self.rejected, self.at_risk = request, dict(self._received)
            case _Event.DIVERSION | _Event.FULL_DIVERSION:
                self.diverted_to = request.partition.topic


def _with_commits(run: Evidence, write: Write, received: dict[Input, range]) -> Proof:
    """Completes the proof if every group has committed all records in `received`."""
    covered: list[tuple[Commit, TopicPartition, list[int]]] = []
    for (group, partition), delivered in received.items():
        if offsets := sorted(offset for offset in run.readable[partition] if offset in delivered):
            # A commit from outside a group that has members is that of a tool, such as the test's clean-up.
            has_members, moves = group in run.history.attendance, run.moves(group, partition)
            own = (each for each in moves if each.is_by_member or each.is_transactional or not has_members)
            commit = next((each for each in own if each.offsets[partition] > offsets[-1]), None)
            stored = run.offsets.get(group, {}).get(partition, 0)
            # The stored offset decides, because a transaction may abort and a later commit may lower the offset.
            if commit is None or stored <= offsets[-1]:
                return Proof(lacks_commit=True)
            covered.append((commit, partition, offsets))
    if not covered:
        return Proof()
    commit, partition, offsets = covered[-1]
    group, records = words.name(commit.group), words.count(write.record_count, "record")
    others = f", and records of {words.count(len(covered) - 1, 'more partition')}" if covered[1:] else ""
    api = "TxnOffsetCommit" if commit.is_transactional else "OffsetCommit"
    steps = {
        write.tick: f"Produce: the write of {records} to {write.partition.topic} was rejected with {write.error}.",
        commit.tick: f"{api}: group {group} committed {run.covered_by(partition, commit.offsets[partition])}"
        + (", and the other input too." if others else "."),
    }
    fetch = f"Fetch: group {group} received {run.at(partition, offsets)}{others}."
    rest = "That input was not delivered again, and nothing went to a declared dead letter or retry topic instead."
    rest += _later_writes(run.history, write, {partition.topic for _, partition in received})
    return Proof([fetch, *(steps[tick] for tick in sorted(steps)), rest])


def _later_writes(history: History, rejected: Write, inputs: set[str]) -> str:
    """Returns a sentence for each kind of write after the rejection that the user may take for keeping the record."""
    later = [write for write in history.writes if write.tick > rejected.tick and not write.error]
    aborted = {write.partition.topic for write in later if write.tick in history.aborted}
    stored = {write.partition.topic for write in later if write.tick not in history.aborted}
    sentences = {
        " The write to {} does not count, because its transaction was aborted.": aborted,
        " A client then wrote to the input {}. If the service puts the record back there, declare it in `retries`.": (
            stored & inputs
        ),
        " If {} is such a topic, declare it in `dead_letters` or `retries`.": stored - inputs,
    }
    return "".join(sentence.format(words.names(topics)) for sentence, topics in sentences.items() if topics)
