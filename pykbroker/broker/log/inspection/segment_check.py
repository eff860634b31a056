"""Checks one segment: reads each batch once, and compares indexes, epochs and producer state with it."""

import os
from collections.abc import Callable
from typing import NamedTuple, Protocol

from pykbroker.broker.log.files import Files
from pykbroker.broker.log.inspection.batches import CHUNK, BadBytes, ByteFile, FoundBatch, scan
from pykbroker.broker.log.inspection.decoding import error_message
from pykbroker.broker.log.inspection.epoch_check import EpochCheck
from pykbroker.broker.log.inspection.index_check import OffsetIndexCheck, TimeIndexCheck
from pykbroker.broker.log.inspection.index_files import IndexContent, TimeEntry, read_offset_index, read_time_index
from pykbroker.broker.log.inspection.producer_check import ProducerCheck
from pykbroker.broker.log.inspection.report import Flaw, Report, Severity
from pykbroker.broker.log.segment import segment_path
from pykbroker.errors import KafkaError
from pykbroker.record.batch import BatchHeader
from pykbroker.system.paths import native


class BatchReader(Protocol):
    """An object that is given every valid batch, together with the `path` of the batch's segment."""

    def take(self, path: str, batch: FoundBatch) -> None: ...


class SegmentToCheck(NamedTuple):
    """A segment to check.

    If `is_flushed`, recovery skips the segment, so it must be valid. If `is_closed`, its indexes must be complete and
    trimmed. Recovery may also skip the batches below `resume_offset`.
    """

    directory: str
    base_offset: int
    next_base_offset: int | None
    is_flushed: bool
    is_closed: bool
    resume_offset: int = 0

    @property
    def is_last(self) -> bool:
        return self.next_base_offset is None

    @property
    def severity(self) -> Severity:
        """Returns the severity of a flaw that recovery could repair.

        In a flushed segment such a flaw is a defect, because recovery skips that segment.
        """
        return Severity.DEFECT if self.is_flushed else Severity.RECOVERY

    def path(self, suffix: str) -> str:
        return segment_path(self.directory, self.base_offset, suffix)


class LogCheckContext(NamedTuple):
    """State shared by the checks of all segments of one log."""

    report: Report
    producers: ProducerCheck
    epochs: EpochCheck
    readers: list[BatchReader]
    may_be_compacted: bool


class SegmentCheck:
    """Checks a log's segments in order. `end_offset` is the offset after the last batch seen so far."""

    def __init__(self, context: LogCheckContext, start_offset: int) -> None:
        self.end_offset = start_offset
        self.bytes_read = 0
        self._report = context.report
        self._producers = context.producers
        self._epochs = context.epochs
        self._readers = context.readers
        self._may_be_compacted = context.may_be_compacted
        # False after corrupt data, when the next expected offset is unknown.
        self._is_next_offset_known = True

    def run(self, place: SegmentToCheck) -> None:
        """Raises OSError."""
        offsets = OffsetIndexCheck(self._index(place, ".index", read_offset_index))
        time_index = self._index(place, ".timeindex", read_time_index)
        times = TimeIndexCheck(time_index)
        self._producers.begin_segment()
        path = place.path(".log")
        with ByteFile(path) as file:
            for batch in scan(file, place.base_offset):
                if isinstance(batch, BadBytes):
                    if self._is_preallocated(place, file, batch, time_index):
                        message = f"{batch.length} preallocated bytes follow the batches; the next start removes them"
                        self._report.add(Severity.RECOVERY, "preallocated", path, message, position=batch.position)
                    else:
                        self._report_damage(place, path, batch, file.size)
                    continue
                offsets.take(batch)
                times.take(batch)
                self._take(place, path, batch)
            size = file.size
        self.bytes_read += size
        self._add_finding(place, ".index", "offset index", offsets.finish(size))
        self._add_finding(place, ".timeindex", "time index", times.finish(is_sealed=place.is_closed))
        self._producers.check_transaction_index(place.path(".txnindex"), place.base_offset, place.severity)

    def at_next_segment(self, base_offset: int) -> None:
        """Handles an offset gap before the next segment, which makes the replayed producer state incomplete."""
        if self.end_offset < base_offset:
            if self._may_be_compacted:
                self._producers.is_exact = False
            else:
                self._producers.lose()

    def _take(self, place: SegmentToCheck, path: str, batch: FoundBatch) -> None:
        if batch.base_offset < self.end_offset:
            message = f"offset {batch.base_offset} is also in the previous segment, which ends at {self.end_offset}"
            self._report.defect("offsets", path, message, position=batch.position, offset=batch.base_offset)
        elif batch.header is not None:
            self._check_gaps(path, batch, batch.header)
        self._is_next_offset_known = True
        self.end_offset = batch.last_offset + 1
        self._epochs.take(path, batch, place.severity)
        for reader in self._readers:
            reader.take(path, batch)
        try:
            self._producers.take(batch)
        except KafkaError as error:
            self._report.defect("record", path, error_message(error), position=batch.position, offset=batch.base_offset)
            self._producers.lose()

    def _check_gaps(self, path: str, batch: FoundBatch, header: BatchHeader) -> None:
        is_gap = batch.base_offset > self.end_offset
        if self._may_be_compacted:
            if is_gap or header.record_count <= header.last_offset_delta:
                self._producers.is_exact = False
            return
        if not is_gap:
            return
        if self._is_next_offset_known:
            message = (
                f"no batch holds offsets {self.end_offset} to {batch.base_offset - 1}, and the topic is not compacted"
            )
            self._report.defect("gap", path, message, position=batch.position, offset=self.end_offset)
        self._producers.lose()

    def _is_preallocated(
        self, place: SegmentToCheck, file: ByteFile, bad: BadBytes, time_index: IndexContent[TimeEntry]
    ) -> bool:
        """Returns whether `bad` is unused space at the end of a sealed segment. See lost_records.is_preallocated."""
        is_compacted = self._may_be_compacted and place.is_flushed and not place.is_last
        may_have_gap = is_compacted and all(entry.offset < self.end_offset for entry in time_index.entries)
        if self.end_offset != place.next_base_offset and not may_have_gap:
            return False
        return not any(file.read(at, CHUNK).strip(b"\0") for at in range(bad.position, file.size, CHUNK))

    def _report_damage(self, place: SegmentToCheck, path: str, bad: BadBytes, size: int) -> None:
        is_tail = bad.position + bad.length == size and place.is_last
        message = bad.message
        severity = Severity.DEFECT
        if not place.is_flushed and self.end_offset >= place.resume_offset:
            message += f"; the next start truncates the log there, removing {size - bad.position} bytes"
            if is_tail:
                severity = Severity.RECOVERY
            else:
                message += ", including the valid batches that follow"
        elif bad.position + bad.length < size:
            message += f"; a good batch follows at byte {bad.position + bad.length}"
        offset = bad.offset if bad.offset >= 0 else self.end_offset
        self._report.add(severity, bad.kind, path, message, position=bad.position, offset=offset)
        self._producers.lose()
        self._is_next_offset_known = False

    def _index[Entry](
        self, place: SegmentToCheck, suffix: str, read: Callable[[bytes, int], IndexContent[Entry]]
    ) -> IndexContent[Entry]:
        path = place.path(suffix)
        kind = "offset index" if suffix == ".index" else "time index"
        is_open = place.is_last and not place.is_closed
        if not os.path.exists(native(path)):
            if not is_open or place.base_offset:  # a new log creates its first indexes only when it needs them
                self._report.add(place.severity, kind, path, "the file is missing")
            return IndexContent([], 0, [])
        data = Files().read_bytes(path)
        content = read(data, place.base_offset)
        if content.preallocated and not is_open:
            position = len(data) - content.preallocated
            message = f"{content.preallocated} bytes of zeros after the entries"
            self._report.add(place.severity, kind, path, message, position=position)
        return content

    def _add_finding(self, place: SegmentToCheck, suffix: str, kind: str, flaws: list[Flaw]) -> None:
        for flaw in flaws:
            self._report.add(place.severity, kind, place.path(suffix), flaw.message, position=flaw.position)
