"""Rejects a load whose records the topic would soon delete, because they are too old or too many.

A topic that the load creates gets -1 for that config from Limits.lifts() instead. So does a kit's or a project's topic
whose retention is set neither on the topic nor on the broker. The same applies to timestamps from a field of a file.
"""

from collections import Counter
from collections.abc import Callable, Iterable, Iterator
from operator import attrgetter
from typing import Final

from pykbroker.text import words
from pykbroker.text.advice import command
from pykbroker.workbench.loading.limits import RETENTION, RETENTION_BYTES, Extent, Limits
from pykbroker.workbench.serde.options import FrontEnd
from pykbroker.workbench.serde.record import NewRecord

_RECORD_BYTES: Final = 12  # about what a record needs in a batch, besides its content


class PartitionSizes:
    """Adds up the uncompressed size of records. `place` returns a record's partition, or None if any may get it."""

    def __init__(self, partitions: int, place: Callable[[NewRecord], int | None] = attrgetter("partition")) -> None:
        self._partitions, self._place = partitions, place
        self._sizes: Counter[int | None] = Counter()
        self._placed = 0

    def add(self, record: NewRecord) -> None:
        size = _RECORD_BYTES + len(record.key or b"") + len(record.value or b"")
        if record.headers:
            size += sum(len(name) + len(value or b"") + 2 for name, value in record.headers)
        self._sizes[partition := self._place(record)] += size
        if partition is not None:
            self._placed = max(self._placed, self._sizes[partition])

    def passing(self, records: Iterable[NewRecord]) -> Iterator[NewRecord]:
        for record in records:
            self.add(record)
            yield record

    @property
    def largest(self) -> int:
        return self._placed + self._sizes[None] // self._partitions


def check_kept(
    topic: str, limits: Limits, extent: Extent, now: int, front_end: FrontEnd, *, is_streamed: bool = False
) -> None:
    """Raises ValueError if the topic would soon delete some of the records. With `is_streamed`, others are written."""
    _check_expiry(topic, limits, extent.oldest, now, front_end, is_streamed=is_streamed)
    if extent.partition_bytes > limits.retention_bytes:
        raise ValueError(
            f"a partition would get {extent.partition_bytes:,} bytes, and {words.name(topic)} would soon delete some, "
            f"because its {RETENTION_BYTES} is {limits.retention_bytes:,}. No record was written. "
            f"To keep all records, {_keeping(topic, RETENTION_BYTES, front_end)}"
        )


def check_create_time(topic: str, limits: Limits, front_end: FrontEnd) -> None:
    """Raises ValueError if the topic would replace the timestamps that the user has chosen with `timestamp_field`."""
    if not limits.keeps_timestamps:
        raise ValueError(
            f"{words.name(topic)} uses LogAppendTime, so the broker would replace the timestamps. Give the topic the "
            f"config message.timestamp.type=CreateTime, or {front_end.for_event_time.current_time}"
        )


def _keeping(topic: str, name: str, front_end: FrontEnd) -> str:
    return front_end.keeping.format(name=name, command=command("topics alter", [topic], ["-c", f"{name}=-1"]))


def _check_expiry(
    topic: str, limits: Limits, timestamp: int, now: int, front_end: FrontEnd, *, is_streamed: bool
) -> None:
    if not limits.would_expire(timestamp, now):
        return
    age, retention = (words.duration(ms / 1000) for ms in (now - limits.advanced_ms - timestamp, limits.retention_ms))
    keeping = _keeping(topic, RETENTION, front_end)
    other = f". To give them the current time instead, {front_end.current_time}" if front_end.has_options else ""
    raise ValueError(
        f"a record is {age} old, and {words.name(topic)} would soon delete it, because its {RETENTION} is {retention}. "
        f"{'' if is_streamed else 'No record was written. '}To keep old records, {keeping}{other}"
    )
