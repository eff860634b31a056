"""Retention has deleted records that were already older than retention.ms when they were written.

The problem stays active while their partitions are empty, because it explains why consumers get nothing.
"""

from typing import NamedTuple

from pykbroker.broker.metadata.topic_names import is_internal
from pykbroker.events.topics import ArrivedExpired
from pykbroker.ids import TopicPartition
from pykbroker.text import words
from pykbroker.workbench.diagnostics.recent import Recent
from pykbroker.workbench.diagnostics.rule import Finding, Findings, Over, Rule
from pykbroker.workbench.diagnostics.view import View

_MIN_OPEN_SECONDS = 60.0


class _Loss(NamedTuple):
    """The deleted records of a topic. `ends` has the offset after them in each partition."""

    records: int
    ends: dict[TopicPartition, int]
    latest: ArrivedExpired
    at: float


class ExpiredOnArrival(Rule):
    EVENTS = (ArrivedExpired,)

    def __init__(self) -> None:
        self._losses: Recent[str, _Loss] = Recent(100)

    def on_event(self, event: object, view: View) -> Findings:
        assert isinstance(event, ArrivedExpired)
        topic, replica = event.partition.topic, view.broker.replicas.find(*event.partition)
        # A follower that catches up also writes old records.
        if replica is not None and replica.is_leader and not is_internal(topic):
            records, ends, *_ = self._losses.get(topic) or _Loss(0, {}, event, view.now)
            ends[event.partition] = event.end
            self._losses[topic] = _Loss(records + event.records, ends, event, view.now)
        return ()

    def sweep(self, view: View) -> Findings:
        for topic, (records, ends, latest, at) in list(self._losses.items()):
            is_recent = view.now - at <= _MIN_OPEN_SECONDS
            if is_recent or all(view.offsets(partition) == (end, end) for partition, end in ends.items()):
                text = (
                    f"Retention has deleted {words.count(records, 'record')} of {words.name(topic)} soon after they "
                    f"arrived, because their timestamps were already {words.duration(latest.age_ms / 1000)} old and "
                    f"the topic keeps records for {words.duration(latest.retention_ms / 1000)} (retention.ms). "
                    f"{_advice(topic)}"
                )
                yield Finding(topic, text, topic=topic)
            else:
                del self._losses[topic]
                yield Over(topic)  # no cure, because the records are still lost


def _advice(topic: str) -> str:
    if topic.endswith("-changelog"):
        return (
            "Kafka Streams sets that retention when it creates a changelog. Raise the application's "
            "windowstore.changelog.additional.retention.ms above that age, and reset the application "
            "(`pykbroker help streams`)."
        )
    return (
        "Raise retention.ms, or write them with the current time (`pykbroker load --now`; in a project, `now = true` "
        "for saved records, and no `timestamp_field` for others)."
    )
