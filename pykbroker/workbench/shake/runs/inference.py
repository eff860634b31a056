"""Tells the service's groups and topics from the test's. Without a declaration, it guesses from the order of events."""

import re
from collections.abc import Collection, Iterable
from glob import escape
from typing import NamedTuple

from pykbroker.workbench.project.service import Service
from pykbroker.workbench.shake.mishaps.spec import RANDOM
from pykbroker.workbench.shake.observation.history import History

_CLOSE_SECONDS = 0.25  # A commit that is sent this soon before its member leaves may be that of close().
_WORD = re.compile(r"[0-9a-f]{8}(?:[-_][0-9a-f]{4}){3}[-_][0-9a-f]{12}|[0-9a-z]+", re.IGNORECASE)  # or a whole UUID


class Roles(NamedTuple):
    """The names that the service has used in one run. An inferred service has outputs only if it has input."""

    groups: list[str]
    inputs: list[str]
    outputs: list[str]


class Feeder(NamedTuple):
    """The producer of `topic` may belong to the test, and its consumer to the program, or the other way round.

    `is_likely`: the consumer has committed. `is_sole`: the run has no other producer.
    """

    topic: str
    is_likely: bool
    is_sole: bool = False


def roles_of(history: History, service: Service | None = None) -> Roles:
    """Ignores the names of an inferred `service`, because its globs may also match the test's names."""
    service, read = service or history.declared, history.topics_by_group
    if service is None or service.is_inferred:
        outputs, delivered = _guess_outputs(history), {each.partition.topic for each in history.deliveries}
        inputs = [topic for topic in history.topics if topic in delivered and topic not in outputs]
        return Roles([group for group in read if read[group].intersection(inputs)], inputs, outputs)
    groups = [group for group in read if service.has_group(group)]
    written = dict.fromkeys(write.partition.topic for write in history.writes)
    readers = {(each.partition.topic, each.groups) for each in history.deliveries}
    # If a consumer may be the service's, its topic is an input, so that the plan reports what it must leave out.
    readers |= {(topic, frozenset([name])) for topic, names in readers for name in names}
    topics = {topic for topic, names in readers if is_consumer_of(service, history, topic, names)}
    topics.update(*(read[group] for group in groups))
    inputs = [topic for topic in history.topics if topic in topics]
    return Roles(groups, inputs, [topic for topic in written if is_output_of(service, topic)])


def is_output_of(service: Service, topic: str) -> bool:
    return service.writes_to(topic) or service.is_dead_letter(topic)


def is_consumer_of(service: Service, history: History, topic: str, groups: Collection[str]) -> bool:
    """Returns whether a consumer of the topic is the service's, whichever of the `groups` it belongs to."""
    uses_assign = not any(group in history.attendance for group in groups)
    if uses_assign and is_output_of(service, topic):
        return False
    return bool(groups) and all(map(service.has_group, groups)) if service.groups else uses_assign


def infer_service(history: History) -> Service:
    """Returns the declaration that a clean run suggests. The random parts of names become `*`."""
    roles, read = roles_of(history), history.topics_by_group
    inputs = {topic for topic in roles.inputs if not is_only_checked(history, topic)}
    groups = (group for group in roles.groups if read[group] & inputs)
    writes = (topic for topic in history.topics if history.written[topic] and topic not in inputs)
    return Service(groups=globs_for(groups), writes=globs_for(writes), is_inferred=True)


def globs_for(names: Iterable[str]) -> tuple[str, ...]:
    """Replaces the random parts of the names with `*`."""

    def replace(word: re.Match[str]) -> str:
        # The letters a to f may be hexadecimal digits, so a fixed prefix ends with another letter.
        return re.sub(r"(?i)[a-f]*[\d_-].*", "*", word[0]) if RANDOM.search(word[0]) else word[0]

    return tuple(dict.fromkeys(_WORD.sub(replace, escape(name)) for name in names))


def _guess_outputs(history: History) -> list[str]:
    """Returns the topics that clients began to write only after a delivery, except further inputs."""
    if not history.deliveries:
        return []
    first, read = history.deliveries[0], history.topics_by_group
    consumers, producers = history.consumers(first.partition.topic), history.producers(first.partition.topic)
    subscriptions = [topics for topics in read.values() if first.partition.topic in topics]

    def is_input(topic: str) -> bool:
        written_at = next(write.tick for write in history.writes if write.partition.topic == topic)
        delivered = {each.partition.topic for each in history.deliveries if each.tick < written_at}
        if not delivered or topic in delivered or consumers <= history.consumers(topic):
            return True
        has_same_groups = {topic in topics for topics in subscriptions} == {True}
        return has_same_groups and history.producers(topic) <= producers

    return [topic for topic in dict.fromkeys(each.partition.topic for each in history.writes) if not is_input(topic)]


def is_only_checked(history: History, topic: str) -> bool:
    """Returns whether a client writes the topic, and its consumer neither writes nor commits, like that of a test."""
    is_input = history.declared or topic in history.written_by_test
    return not (is_input or history.commits_of(topic) or roles_of(history).outputs)


def feeder_of(history: History, topic: str) -> Feeder | None:
    """Returns None if the service is declared, or the topic's producers belong to the program."""
    roles, producers = roles_of(history), history.producers(topic)
    has_output = any(producers & history.producers(each) for each in roles.outputs)
    if history.declared or has_output or not producers or topic not in roles.inputs:
        return None
    return Feeder(topic, bool(history.commits_of(topic)), len({write.connection for write in history.writes}) == 1)


def is_fed_by_test(history: History, topic: str) -> bool:
    """Returns whether the topic is input, and the service does not write it."""
    outputs = roles_of(history).outputs
    return topic not in outputs if history.declared else bool(outputs and feeder_of(history, topic))


def feeds_a_service(history: History, topic: str) -> bool:
    """Returns whether the topic's consumer is a service: it writes output, or it commits and keeps running."""
    left = {group: each.left_at for group, each in history.attendance.items() if each.left_at is not None}
    commits = (commit for commit in history.commits_of(topic) if commit.is_by_member)
    keeps_running = any(each.group not in left or left[each.group] - each.time >= _CLOSE_SECONDS for each in commits)
    return is_fed_by_test(history, topic) or (keeps_running and feeder_of(history, topic) is not None)
