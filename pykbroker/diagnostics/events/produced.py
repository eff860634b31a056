"""Batches that a partition has refused."""

from typing import NamedTuple

from pykbroker.diagnostics.events.journal import JOURNAL, MOST_HAPPENINGS
from pykbroker.ids import TopicPartition


class BatchRefused(NamedTuple):
    """`size`: bytes as sent. `timestamp`: the batch's latest. `reason`: the message for its first refused record."""

    client: str
    host: str
    partition: TopicPartition
    code: int
    size: int
    records: int
    timestamp: int
    reason: str
    log_end_offset: int


def note_refusal(refused: BatchRefused) -> None:
    """A producer can be refused thousands of times a second, so half of the journal is left to other happenings."""
    journal = JOURNAL.get()
    if journal is not None and len(journal.entries) < MOST_HAPPENINGS // 2:
        journal.note(refused, len(refused.client))
