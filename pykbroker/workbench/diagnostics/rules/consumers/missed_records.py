"""A group fetches records that retention has deleted. An old commit alone is no evidence: clients read ahead.

The problem stays active while the consumer waits on the empty partition.
"""

from typing import NamedTuple

from pykbroker.ids import TopicPartition
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.text import words
from pykbroker.workbench.diagnostics.positions import Fetched, PositionRule
from pykbroker.workbench.diagnostics.recent import Recent
from pykbroker.workbench.diagnostics.requests import Peer
from pykbroker.workbench.diagnostics.rule import Finding, Findings, Over
from pykbroker.workbench.diagnostics.starts import Start
from pykbroker.workbench.diagnostics.view import View

_MIN_OPEN_SECONDS = 3.0  # seconds that the finding stays open, so that it is reported even if a new record arrives


class _StarvedConsumer(NamedTuple):
    """A consumer whose partition is empty because retention has deleted all records."""

    finding: Finding
    start: Start
    ends: tuple[int, int]
    since: float


class MissedRecords(PositionRule):
    def __init__(self) -> None:
        super().__init__()
        self._reached: Recent[tuple[Peer, TopicPartition], int] = Recent()
        self._starved: Recent[tuple[str, str], _StarvedConsumer] = Recent(100)

    def fetched(self, start: Start, fetched: Fetched, view: View) -> Findings:
        key = start.peer, start.partition
        if fetched.offset < self._reached.get(key, start.offset):
            return  # the application seeked back to records that it has already read
        self._reached[key] = fetched.offset + fetched.has_records
        # If the group has committed a later offset, the application may have seeked back on purpose.
        if fetched.error == ErrorCode.OFFSET_OUT_OF_RANGE and start.committed <= fetched.offset:
            yield from self._report(start, fetched.offset, view)

    def _report(self, start: Start, offset: int, view: View) -> Findings:
        if loss := _loss(start.partition, offset, view):
            group, topic = key = start.group, start.partition.topic
            text = (
                f"Group {words.name(group)} came too late for {loss}. Raise that setting of the topic, or read sooner."
            )
            finding = Finding(key, text, group=group, topic=topic, client=start.peer.client)
            if (ends := view.offsets(start.partition)) and ends[0] == ends[1]:
                self._starved[key] = _StarvedConsumer(finding, start, ends, view.now)
            yield finding

    def sweep(self, view: View) -> Findings:
        """Repeats the finding while the partition stays empty, because it explains why the consumer gets nothing."""
        for key, (finding, start, ends, since) in list(self._starved.items()):
            has_gone = not self.is_connected(start.peer, view.now) and view.now - since > finding.lasts
            if has_gone or (view.offsets(start.partition) != ends and view.now - since > _MIN_OPEN_SECONDS):
                del self._starved[key]
                yield Over(key)  # no cure, because the records are still lost
            else:
                yield finding


def _loss(partition: TopicPartition, offset: int, view: View) -> str | None:
    """Describes how many records retention has deleted from `offset` on, and by which config. None if none."""
    replica = view.broker.replicas.find(*partition)
    removed = None if replica is None else replica.log.removed_by_retention
    if removed is None or not removed.first <= offset < removed.end:
        return None
    if removed.is_by_size:
        cause = f"the partition keeps only {words.size(removed.limit)} (retention.bytes)"
    else:
        cause = f"records are removed after {words.duration(removed.limit / 1000)} (retention.ms)"
    topic, number = partition
    return f"{words.count(removed.end - offset, 'record')} of {words.name(topic)}-{number}: {cause}"
