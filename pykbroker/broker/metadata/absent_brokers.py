"""Finds the partitions that wait only for brokers that have not returned since this broker's start."""

from collections.abc import Callable
from typing import NamedTuple

from pykbroker.broker.metadata.image import MetadataImage
from pykbroker.broker.metadata.topics import NO_LEADER

GRACE_SECONDS = 30.0  # in which the other brokers of a staggered start may follow
_FENCING_DELAY = 2.0  # seconds by which the fencing of an expired session may reach this broker late


class Absence(NamedTuple):
    """`topics` has the topic of each partition that waits. `brokers` are all absent brokers that have replicas."""

    brokers: list[int]
    topics: list[str]


class Attendance:
    """The brokers that have run since this one has started. Times are monotonic seconds."""

    def __init__(self, image: MetadataImage, node_id: int, now: float, session_timeout: float) -> None:
        self.grace_ends = now + GRACE_SECONDS
        self._epoch = own.epoch if (own := image.brokers.get(node_id)) else image.offset
        # A broker that was killed, or that stopped after the controller, stays active until its session expires.
        self._doubtful = {broker.id for broker in image.brokers.values() if broker.is_active}
        self._doubts_end = now + session_timeout + _FENCING_DELAY
        self._seen = {node_id}

    def observe(self, image: MetadataImage, now: float) -> None:
        for broker in image.brokers.values():
            if broker.id in self._doubtful:
                has_run = broker.in_controlled_shutdown or (broker.is_active and now > self._doubts_end)
            else:
                has_run = broker.is_active
            if has_run or broker.epoch > self._epoch:
                self._seen.add(broker.id)

    def absence(self, image: MetadataImage, now: float, min_isr: Callable[[str], int]) -> Absence | None:
        """Returns what waits only for absent brokers, or None. `min_isr` returns a topic's min.insync.replicas.

        A partition waits if all replicas that may be elected are absent, or if too few others remain for acks=all.
        """
        if now < self.grace_ends:
            return None
        present = self._seen | {broker.id for broker in image.brokers.values() if broker.is_active}
        absent: set[int] = set()
        topics = []
        for topic, _, partition in image.topics.partitions():
            if not (missing := set(partition.replicas) - present):
                continue
            absent |= missing
            if partition.leader == NO_LEADER:
                waits = missing.issuperset(partition.isr or partition.elr or partition.last_known_elr)
            else:
                replicas = len(partition.replicas)
                waits = replicas - len(missing) < min(min_isr(topic.name), replicas)
            if waits:
                topics.append(topic.name)
        return Absence(sorted(absent), topics) if topics else None
