"""Tells the producer with which a test feeds its service from a producer of the program."""

from typing import NamedTuple

from pykbroker.shake.observation.history import Commit, History

PRODUCER_STOPPED = "No later write to the topic succeeded."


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
