"""The event for a produced batch that a partition rejected."""

from typing import NamedTuple

from pykbroker.events.journal import JOURNAL, MAX_EVENTS
from pykbroker.ids import TopicPartition


class BatchRejected(NamedTuple):
    """A rejected batch of `size` bytes, with its max timestamp. `reason` is the error of its first invalid record."""

    client: str
    host: str
    partition: TopicPartition
    code: int
    size: int
    records: int
    timestamp: int
    reason: str
    log_end_offset: int


def note_rejection(rejected: BatchRejected) -> None:
    """Records the event only while the journal is less than half full, because rejections can flood it."""
    journal = JOURNAL.get()
    if journal is not None and len(journal.entries) < MAX_EVENTS // 2:
        journal.note(rejected, len(rejected.client))
