"""Proposes the table [service] for a project that has none. These guesses are no part of the proof.

A wrong entry in `writes` can make a correct service fail, so a topic gets there only if nothing speaks against it.
Each test adds its evidence to `used_names`, as "inputs=NAME", "dead_letters=NAME", "retries=NAME" and
"after_failure=VALUE".
"""

import re
from collections.abc import Collection, Iterable
from math import inf

from pykbroker.workbench.project.service import Service, matches
from pykbroker.workbench.shake.loss_check.proof import deliveries_to_service
from pykbroker.workbench.shake.observation.history import History
from pykbroker.workbench.shake.runs.inference import globs_for, roles_of

INPUTS, AFTER_FAILURE = "inputs", "after_failure"
_DEAD_LETTER_WORD = re.compile(r"(dl[qt]|dead(letter)?|error|fail(ed|ure)|poison|parking(lot)?|quarantine)s?\d*")
_RETRY_WORD = re.compile(r"retr(y|ies)\d*")


def evidence_of_clean_run(history: History, inferred: Service) -> list[str]:
    """Returns the topics that the service reads or the test may write. Neither kind is safe in `writes`."""
    read = _read_by(history, inferred)
    if not (deliveries := [each for each in history.deliveries if each.partition.topic in read]):
        return _entries(INPUTS, history.written_by_test)
    early = [write for write in history.writes if write.tick < deliveries[0].tick]
    inputs = read | history.written_by_test | {write.partition.topic for write in early}
    feeders = {write.connection for write in history.writes if write.partition.topic in inputs} if early else set()
    return _entries(INPUTS, inputs | _doubtful_topics(history, inputs, feeders) if feeders else inputs)


def _doubtful_topics(history: History, inputs: set[str], feeders: set[int]) -> set[str]:
    """Returns the other topics that a test with producers of its own may have written, and the output for those.

    The first producer that writes no input counts as the service's. If there is none, the test shares its producer.
    """
    others = [write for write in history.writes if write.partition.topic not in inputs]
    if (first := next((write for write in others if write.connection not in feeders), None)) is None:
        return set()
    starts = {write.partition.topic: write.tick for write in reversed(others)}
    foreign = {topic for topic in starts if first.connection not in history.producers(topic)}
    # A test would not write a topic that no client reads.
    readings = [each for each in history.deliveries if each.partition.topic in foreign]
    # The reader may be another part of the service, whose group is unknown.
    later = {topic for topic, tick in starts.items() if readings and tick > readings[0].tick}
    return later | {each.partition.topic for each in readings}


def regular_outputs(history: History, inferred: Service) -> list[str]:
    """Returns the topics that the service may write after a rejection without giving up on the record.

    If each input record of the clean run has gone to exactly one topic, a second topic is a reaction to the failure.
    So is a write to an input that the test fills, because the service may put the record back there.
    """
    read, outputs = _read_by(history, inferred), roles_of(history).outputs
    records = sum(history.written[topic] + history.test_records[topic] for topic in read.difference(outputs))
    routes = [topic for topic in outputs if topic not in read]
    is_routed = sum(history.written[topic] for topic in routes) == records
    began = history.deliveries[0].tick if history.deliveries else inf
    fed = history.written_by_test | {write.partition.topic for write in history.writes if write.tick < began}
    producers = {connection for topic in routes for connection in history.producers(topic)}
    inputs = {topic for topic in read if topic in fed or producers.isdisjoint(history.producers(topic))}
    reactions = inputs.union(routes if is_routed else ())
    return list(globs_for(topic for topic in history.topics if topic not in reactions))


def evidence_of_rejection(history: History, topic: str, regular: Collection[str], ended_tick: float = inf) -> list[str]:
    """Returns the topics that the service has written only because its write to `topic` was rejected.

    Also returns those that were written before it had any input.
    """
    first = next((each.tick for each in deliveries_to_service(history)), inf)
    early = {write.partition.topic for write in history.writes if write.tick < first}
    began = min((write.tick for write in history.writes if write.error), default=history.tick)
    read = _read_by(history, history.declared or Service())
    rejected = {write.connection for write in history.writes if write.error}
    # Another producer that has filled an input before the rejection only continues to do so.
    earlier = (write for write in history.writes if write.tick < began and write.connection not in rejected)
    feeders = {(write.connection, write.partition.topic) for write in earlier if write.partition.topic in read}
    # When the run is over, the service gets more input, and the writes for that are no reaction to the rejection.
    later = (write for write in history.writes if began < write.tick <= ended_tick and not write.error)
    names = {write.partition.topic for write in later if (write.connection, write.partition.topic) not in feeders}
    reactions = {name for name in names - {topic} if not matches(name, regular)}
    return [
        *_entries(INPUTS, early),
        *_entries("dead_letters", reactions - read),
        *_entries("retries", reactions & read),
    ]


def has_alternative(evidence: Iterable[str]) -> bool:
    """Returns whether the evidence names a topic for dead letters or retries."""
    return any(entry.startswith(("dead_letters=", "retries=")) for entry in evidence)


def propose(inferred: Iterable[Service], evidence: Collection[str]) -> tuple[Service, list[str]]:
    """Merges the services of all tests. Also returns the written topics that it leaves out, because they are input."""

    def names(key: str) -> set[str]:
        return {entry.partition("=")[2] for entry in evidence if entry.startswith(f"{key}=")}

    services, inputs = list(inferred), names(INPUTS)
    written = {topic for service in services for topic in service.writes}
    is_input = {topic for topic in written if matches(topic, inputs) or any(matches(each, [topic]) for each in inputs)}
    retries = names("retries") | (_named(written, _RETRY_WORD) - _named(written, _DEAD_LETTER_WORD))
    dead_letters = (names("dead_letters") | _named(written - is_input, _DEAD_LETTER_WORD)) - retries
    groups = {group for service in services for group in service.groups}
    outputs = written - retries - dead_letters
    service = Service(_sorted(groups), _sorted(outputs - is_input), _sorted(dead_letters), retries=_sorted(retries))
    return service, sorted(outputs & is_input)


def _sorted(names: Iterable[str]) -> tuple[str, ...]:
    return tuple(sorted(names))


def _named(topics: Iterable[str], word: re.Pattern[str]) -> set[str]:
    def words_of(topic: str) -> list[str]:
        return re.findall(r"[a-z0-9]+", re.sub(r"(?<=[a-z])(?=[A-Z])", "-", topic).lower())

    return {topic for topic in topics if any(map(word.fullmatch, words_of(topic)))}


def _read_by(history: History, service: Service) -> set[str]:
    return {topic for group, topics in history.topics_by_group.items() if service.has_group(group) for topic in topics}


def _entries(key: str, topics: Iterable[str]) -> list[str]:
    return [f"{key}={glob}" for glob in globs_for(sorted(topics))]
