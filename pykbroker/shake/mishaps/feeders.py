"""Tells the producer with which a test feeds its service from a producer of the program."""

from collections.abc import Callable
from inspect import unwrap
from typing import Any, NamedTuple

from pykbroker.shake.observation.history import Commit, History

PRODUCER_STOPPED = "No later write to the topic succeeded."
_LIBRARIES = ("confluent_kafka", "cimpl", "kafka", "aiokafka")


class Doubt(NamedTuple):
    """The producer of `topic` may belong to the test, and its consumer to the program, or the other way round.

    `is_likely`: the consumer has committed when it closed. A service does that, but so do some readers of tests.
    `is_sole`: the run has no other producer, so a test that has a producer of its own has this one.
    """

    topic: str
    is_likely: bool
    is_sole: bool = False


def is_fed_by_test(history: History, topic: str) -> bool:
    """Returns whether the program turns the topic into outputs, and the topic's producers write none of those."""
    return bool(history.outputs) and _has_feeder(history, topic)


def feeds_a_service(history: History, topic: str) -> bool:
    """Returns whether the topic's consumer is a service: it writes output, or it commits and keeps running."""
    keeps_running = not all(map(history.is_at_close, _commits(history, topic)))
    return is_fed_by_test(history, topic) or (keeps_running and _has_feeder(history, topic))


def doubt_about(history: History, topic: str) -> Doubt | None:
    """Returns None if the topic's producers belong to the program."""
    if not _has_feeder(history, topic):
        return None
    return Doubt(topic, bool(_commits(history, topic)), len({write.connection for write in history.writes}) == 1)


def hits_own_producer(test: Callable[..., Any], mishap_name: str) -> bool:
    """Returns whether the body of the test function, and not the program, would have to handle the write mishap.

    Helpers and nested functions do not count, because they may be the program.
    """
    if (code := getattr(test := unwrap(test), "__code__", None)) is None:
        return False
    names, scope = set(code.co_names), test.__globals__
    if mishap_name == "write-failed" and {"produce", "flush"} <= names:
        return True  # The caller of produce() and flush() is the one to check the delivery reports.
    libraries = [scope[name] for name in names if getattr(scope.get(name), "__name__", None) in _LIBRARIES]
    values = [each.get(name) for each in (scope, *map(vars, libraries)) for name in names]
    clients = [each.__name__ for each in values if isinstance(each, type) and _is_of_library(each)]
    is_writing = bool(names & {"produce", "send", "send_and_wait"})
    has_producer, has_consumer = (any(name.endswith(role) for name in clients) for role in ("Producer", "Consumer"))
    return is_writing and has_producer and not has_consumer


def _is_of_library(kind: type) -> bool:
    return kind.__module__.partition(".")[0] in _LIBRARIES


def objection_to(topic: str) -> str:
    return f"the producer of {topic} seems to belong to the test"


def _has_feeder(history: History, topic: str) -> bool:
    """Returns whether a client reads the topic, and its producers write nothing in response to input."""
    outputs = history.outputs
    feeders = {write.connection for write in history.writes if write.partition.topic == topic}
    has_output = any(write.connection in feeders and write.partition.topic in outputs for write in history.writes)
    return bool(feeders) and not has_output and topic in history.inputs


def _commits(history: History, topic: str) -> list[Commit]:
    return [commit for commit in history.commits if any(partition.topic == topic for partition in commit.offsets)]
