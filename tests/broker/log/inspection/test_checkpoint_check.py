"""Checks the offset checkpoints of a log directory against the end offsets of its logs."""

from itertools import product
from pathlib import Path

import pytest

from pykbroker.broker.log.inspection.checkpoint_check import Checkpoints
from pykbroker.broker.log.inspection.partition_check import PartitionResult
from pykbroker.broker.log.inspection.report import Severity
from pykbroker.ids import ZERO_UUID, TopicPartition
from tests.broker.log.inspection.checking import Findings

RECOVERY_POINT = "recovery-point-offset-checkpoint"
HIGH_WATERMARK = "replication-offset-checkpoint"
TP = TopicPartition("t", 0)
RESULTS = {TP: PartitionResult(ZERO_UUID, 10, 50, 0)}


class Folder:
    def __init__(self, path: Path) -> None:
        self.path = path
        for name in (RECOVERY_POINT, HIGH_WATERMARK):
            self.write(name, "t 0 50")

    def write(self, name: str, *lines: str) -> None:
        (self.path / name).write_text("".join(f"{line}\n" for line in ("0", str(len(lines)), *lines)))

    def check(self, *, is_clean: bool = True) -> Findings:
        findings = Findings()
        Checkpoints(str(self.path), findings.report, is_clean=is_clean).compare(RESULTS, {TopicPartition("f", 0)})
        return findings


@pytest.fixture
def folder(tmp_path: Path) -> Folder:
    return Folder(tmp_path)


def test_consistent_checkpoints_have_no_findings(folder: Folder) -> None:
    assert folder.check() == []
    folder.write(RECOVERY_POINT, "f 0 3", "t 0 50")  # f-0 is a future log that is being copied
    assert folder.check() == []


@pytest.mark.parametrize(
    ("name", "offset"), [(RECOVERY_POINT, 49), *product((RECOVERY_POINT, HIGH_WATERMARK), (51, -1))]
)
def test_after_a_clean_stop_the_offsets_must_match_the_log(folder: Folder, name: str, offset: int) -> None:
    folder.write(name, f"t 0 {offset}")
    finding = folder.check().only()
    assert (finding.severity, finding.path, finding.position) == (Severity.DEFECT, str(folder.path / name), 4)


def test_the_high_watermark_may_be_below_the_end(folder: Folder) -> None:
    folder.write(HIGH_WATERMARK, "t 0 30")
    assert folder.check() == []
    folder.write(HIGH_WATERMARK, "t 0 9")
    assert "begins at 10" in folder.check().only().message


def test_after_a_kill_only_a_recovery_point_past_the_end_is_a_defect(folder: Folder) -> None:
    folder.write(RECOVERY_POINT, "t 0 10")
    folder.write(HIGH_WATERMARK, "t 0 60", "gone 0 1")
    findings = folder.check(is_clean=False)
    assert [finding.severity for finding in findings] == [Severity.RECOVERY, Severity.NOTE]
    folder.write(RECOVERY_POINT, "t 0 60")  # flushed records are missing
    assert len(folder.check(is_clean=False).defects) == 1


def test_unknown_and_unlisted_partitions_are_reported(folder: Folder) -> None:
    folder.write(RECOVERY_POINT, "s 0 50")
    assert [finding.message for finding in folder.check()] == ["s-0 has no directory here", "t-0 is not listed"]


def test_missing_or_malformed_checkpoint_is_reported(folder: Folder) -> None:
    (folder.path / RECOVERY_POINT).unlink()
    assert folder.check().only().severity is Severity.DEFECT
    assert folder.check(is_clean=False).only().severity is Severity.RECOVERY
    (folder.path / RECOVERY_POINT).write_text("0\n2\nt 0 50\n")
    assert folder.check()[0].position == 2


def test_partition_listed_twice_is_reported(folder: Folder) -> None:
    folder.write("cleaner-offset-checkpoint", "t 0 20", "t 0 30")
    assert folder.check().only().position == 11
