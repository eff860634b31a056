"""Checks a directory's checkpoints against its logs: recovery points, high watermarks, start and cleaner offsets."""

from collections.abc import Mapping

from pykbroker.broker.log.directory.checkpoints import CLEANER_OFFSET, HIGH_WATERMARK, LOG_START_OFFSET, RECOVERY_POINT
from pykbroker.broker.log.files import Files
from pykbroker.broker.log.inspection.partition_check import PartitionResult
from pykbroker.broker.log.inspection.report import Report, Severity
from pykbroker.broker.log.inspection.text_files import FlawedFile, OffsetLine, parse_offset_line, read_checkpoint
from pykbroker.ids import TopicPartition

_NAMES = (RECOVERY_POINT, HIGH_WATERMARK, LOG_START_OFFSET, CLEANER_OFFSET)
# These two checkpoints must list every partition. The log start offset and cleaner checkpoints list only the partitions
# that need an entry.
_COMPLETE = (RECOVERY_POINT, HIGH_WATERMARK)
_MEANING = {
    RECOVERY_POINT: "recovery point",
    HIGH_WATERMARK: "high watermark",
    LOG_START_OFFSET: "log start offset",
    CLEANER_OFFSET: "cleaner offset",
}
Lines = dict[TopicPartition, OffsetLine]


class Checkpoints:
    """A directory's offset checkpoints. If `is_clean` (after a clean shutdown), they must match the logs exactly."""

    def __init__(self, directory: str, report: Report, *, is_clean: bool) -> None:
        """Raises OSError."""
        self._directory = directory
        self._report = report
        self._is_clean = is_clean
        self._missing: set[str] = set()
        self._files: dict[str, Lines] = {name: self._read(name) for name in _NAMES}

    def recovery_point(self, tp: TopicPartition) -> int:
        return self._offset(RECOVERY_POINT, tp)

    def log_start_offset(self, tp: TopicPartition) -> int:
        return self._offset(LOG_START_OFFSET, tp)

    def is_cleaned(self, tp: TopicPartition) -> bool:
        return tp in self._files[CLEANER_OFFSET]

    def lists(self, tp: TopicPartition) -> bool:
        return any(tp in lines for lines in self._files.values())

    def _offset(self, name: str, tp: TopicPartition) -> int:
        line = self._files[name].get(tp)
        return 0 if line is None else line.offset

    def _read(self, name: str) -> Lines:
        path = f"{self._directory}/{name}"
        try:
            lines = read_checkpoint(Files().read_bytes(path), parse_offset_line)
        except FileNotFoundError:
            self._missing.add(name)
            return {}
        except FlawedFile as error:
            self._missing.add(name)
            self._report.defect("checkpoint", path, str(error), position=error.flaw.position)
            return {}
        by_partition: Lines = {}
        for line in lines:
            if line.topic_partition in by_partition:
                self._add_finding(Severity.DEFECT, name, line, "is listed twice")
            by_partition[line.topic_partition] = line
        return by_partition

    def compare(self, results: Mapping[TopicPartition, PartitionResult], others: set[TopicPartition]) -> None:
        """Compares the checkpoints with the checked logs.

        `others` are the partitions that exist but were not checked: future replicas and unreadable partitions.
        """
        for name, lines in self._files.items():
            for tp, line in lines.items():
                result = results.get(tp)
                if result is not None:
                    self._compare(name, line, result)
                elif tp not in others:
                    severity = Severity.DEFECT if self._is_clean else Severity.NOTE
                    self._add_finding(severity, name, line, "has no directory here")
        for name in _COMPLETE:
            self._find_missing(name, results)

    def _find_missing(self, name: str, results: Mapping[TopicPartition, PartitionResult]) -> None:
        severity = Severity.DEFECT if self._is_clean else Severity.RECOVERY
        path = f"{self._directory}/{name}"
        if name in self._missing:
            if results:
                self._report.add(severity, "checkpoint", path, "the file is missing or invalid")
            return
        if self._is_clean:
            for tp in sorted(results.keys() - self._files[name].keys()):
                self._report.defect("checkpoint", path, f"{tp} is not listed")

    def _compare(self, name: str, line: OffsetLine, result: PartitionResult) -> None:
        detail = f"has {_MEANING[name]} {line.offset}"
        end = result.end_offset
        if line.offset > end or line.offset < 0:
            # Data below the recovery point was flushed, so a crash does not explain its loss.
            is_loss = self._is_clean or name in (RECOVERY_POINT, LOG_START_OFFSET)
            severity = Severity.DEFECT if is_loss else Severity.RECOVERY
            self._add_finding(severity, name, line, f"{detail}, but the log ends at {end}")
        elif self._is_clean and line.offset != end and name == RECOVERY_POINT:
            # The high watermark may be lower even with one replica, if a record still waited for its flush.
            self._add_finding(
                Severity.DEFECT, name, line, f"{detail}, but after a clean shutdown the log ends at {end}"
            )
        elif self._is_clean and name == HIGH_WATERMARK and line.offset < result.first_offset:
            self._add_finding(Severity.DEFECT, name, line, f"{detail}, but the log begins at {result.first_offset}")

    def _add_finding(self, severity: Severity, name: str, line: OffsetLine, message: str) -> None:
        path = f"{self._directory}/{name}"
        self._report.add(severity, "checkpoint", path, f"{line.topic_partition} {message}", position=line.position)
