"""Keeps checked records as bytes, which are compact, and cost nothing until they are used."""

import json
import sys
from collections.abc import Iterable, Iterator
from math import inf
from typing import TYPE_CHECKING, Final, NamedTuple

from pykbroker.workbench.admin.records.sending import MAX_BATCH_BYTES
from pykbroker.workbench.serde.batches import size_of
from pykbroker.workbench.serde.record import NewRecord, name_bytes, new_record

if TYPE_CHECKING:
    from pykbroker.broker.log.log_config import LogConfig

_RECORDS_PER_PART: Final = 4096
_COMPRESSION_MARGIN: Final = 1024  # bytes; a codec can enlarge a batch by its own header


class KeptRecords:
    """Records that are decoded for each iteration. Each part has a line of JSON, and then the keys and the values."""

    def __init__(self, parts: Iterable[bytes] = ()) -> None:
        self.parts = list(parts)

    def extend(self, records: list[NewRecord]) -> None:
        rows = [
            (
                -1 if value is None else len(value),
                -1 if key is None else len(key),
                None if headers is None else [(_as_text(name_bytes(name)), _as_text(data)) for name, data in headers],
                *numbers,
            )
            for value, key, headers, *numbers in records
        ]
        data = (part or b"" for record in records for part in record[:2])
        self.parts.append(b"".join([json.dumps(rows, separators=(",", ":")).encode(), b"\n", *data]))

    def __iter__(self) -> Iterator[NewRecord]:
        for part in self.parts:
            at = part.index(b"\n") + 1
            for value_size, key_size, headers, partition, timestamp, line in json.loads(part[:at]):
                value = None if value_size < 0 else part[at : (at := at + value_size)]
                key = None if key_size < 0 else part[at : (at := at + key_size)]
                if headers:
                    headers = [(_as_bytes(name), _as_bytes(data)) for name, data in headers]
                yield new_record((value, key, headers, partition, timestamp, line))


def _as_text(data: bytes | None) -> str | None:
    return None if data is None else data.decode("latin-1")


def _as_bytes(text: str | None) -> bytes | None:
    return None if text is None else text.encode("latin-1")


class Summary(NamedTuple):
    """The extremes of a file's records. Sizes are upper bounds, and times are of the records that have their own."""

    records: int = 0
    size: int = 0
    max_size: int = 0
    oldest: float = inf
    newest: float = -inf
    has_keyless: bool = False
    max_partition: int = -1

    def is_accepted(self, config: LogConfig, partitions: int, now: int) -> bool:
        """Returns whether a topic certainly accepts the records. Otherwise only its validation can decide."""
        largest_batch = min(self.size, max(self.max_size, MAX_BATCH_BYTES))
        limit = min(config.max_message_bytes, config.segment_bytes, config.max_decompressed_message_bytes)
        return (
            2 * largest_batch + _COMPRESSION_MARGIN <= limit
            and self.max_partition < partitions
            and not (self.has_keyless and "compact" in config.cleanup_policy)
            and self.oldest >= max(0, now - config.message_timestamp_before_max_ms)
            and self.newest <= now + config.message_timestamp_after_max_ms
        )


class Keeper:
    """Summarizes the records that pass, and keeps them unless they need more than `room` bytes."""

    def __init__(self, room: int) -> None:
        self._room = room
        self.kept: KeptRecords | None = KeptRecords()
        self.summary = Summary()

    def passing(self, records: Iterable[NewRecord]) -> Iterator[NewRecord]:
        part: list[NewRecord] = []
        try:
            for record in records:
                part.append(record)
                yield record
                if len(part) == _RECORDS_PER_PART or len(record.value or b"") > MAX_BATCH_BYTES:
                    self._add(part)
                    part = []
        finally:
            self._add(part)

    def _add(self, part: list[NewRecord]) -> None:
        before, sizes = self.summary, list(map(size_of, part))
        times = [record.timestamp for record in part if record.timestamp is not None]
        numbers = [record.partition for record in part if record.partition is not None]
        self.summary = Summary(
            before.records + len(part),
            before.size + sum(sizes),
            max([before.max_size, *sizes]),
            min([before.oldest, *times]),
            max([before.newest, *times]),
            before.has_keyless or any(record.key is None for record in part),
            sys.maxsize if min(numbers, default=0) < 0 else max([before.max_partition, *numbers]),
        )
        if self.summary.size > self._room:
            self.kept = None
        elif self.kept is not None:
            self.kept.extend(part)
