"""The partition check accepts a log that pykbroker wrote, and reports each kind of damage to its files."""

import shutil
from pathlib import Path

import pytest

from pykbroker.broker.log.inspection.report import Severity
from pykbroker.ids import Uuid
from tests.broker.log.inspection.checking import flip
from tests.broker.log.inspection.logs import Written, segments, write_transactions
from tests.support.topic_logs import append, batch


@pytest.fixture
def written(tmp_path: Path) -> Written:
    written = Written(tmp_path)
    with written.opened() as log:
        write_transactions(log)
    assert len(segments(written.path)) >= 3
    assert segments(written.path, ".txnindex")
    return written


def test_freshly_written_log_has_no_findings(written: Written) -> None:
    findings, result = written.check()
    assert findings == []
    assert (result.first_offset, result.end_offset, result.topic_id) == (0, 8 * 7, Uuid(range(16)))
    assert result.epoch == 0


def test_log_extended_after_a_restart_has_no_findings(written: Written) -> None:
    with written.opened() as log:
        write_transactions(log)
    assert written.findings() == []


@pytest.mark.slow
def test_unclosed_log_has_no_findings(tmp_path: Path) -> None:
    written = Written(tmp_path)
    written.is_clean = False
    with written.opened() as log:
        write_transactions(log)
        assert written.findings() == []


def test_trailing_zeros_in_the_index_of_a_closed_log_are_reported(written: Written) -> None:
    index = segments(written.path, ".index")[0]
    index.write_bytes(index.read_bytes() + bytes(80))
    finding = written.findings().only()
    assert (finding.kind, finding.path) == ("offset index", str(index))
    assert finding.position == index.stat().st_size - 80


@pytest.mark.parametrize("suffix", [".index", ".timeindex"])
def test_missing_index_is_a_defect(written: Written, suffix: str) -> None:
    index = segments(written.path, suffix)[0]
    index.unlink()
    assert str(index) in {finding.path for finding in written.findings().defects}


def test_missing_segment_is_a_defect(written: Written) -> None:
    lost = segments(written.path)[1]
    lost.unlink()
    findings = written.findings().defects
    assert {"orphan", "gap"} <= {finding.kind for finding in findings}
    gap = next(finding for finding in findings if finding.kind == "gap")
    assert gap.offset == int(lost.name[:20])


def test_interrupted_swap_needs_recovery(written: Written) -> None:
    """The old segment is deleted. The new indexes have their final names, but the new log file is still `.swap`."""
    written.is_clean, written.recovery_point, written.may_be_compacted = False, 8 * 7, True
    second = segments(written.path)[1]
    second.rename(f"{second}.swap")
    findings = written.findings()
    assert {finding.kind for finding in findings} == {"leftover", "orphan"}
    assert {finding.severity for finding in findings} == {Severity.RECOVERY}


def test_offset_gaps_are_allowed_in_a_compacted_log(written: Written) -> None:
    written.may_be_compacted = True
    for path in written.path.glob(f"{segments(written.path)[1].name[:20]}.*"):
        path.unlink()
    assert written.findings() == []


def test_segment_that_repeats_offsets_is_a_defect(written: Written) -> None:
    first, second = segments(written.path)[:2]
    shutil.copy(second, first.with_name(f"{int(second.name[:20]) - 1:020}.log"))
    assert "offsets" in {finding.kind for finding in written.findings().defects}


def test_damage_in_the_middle_is_a_defect_even_after_a_kill(written: Written) -> None:
    """Recovery would also discard the valid batches after the damage."""
    last = segments(written.path)[-1]
    written.is_clean, written.recovery_point = False, int(last.name[:20])
    flip(last, 70)
    findings = written.findings()
    finding = next(finding for finding in findings if finding.kind == "checksum")
    assert finding.severity is Severity.DEFECT
    assert (finding.path, finding.position) == (str(last), 0)
    assert "valid batches that follow" in finding.message


def test_a_torn_tail_needs_recovery(written: Written) -> None:
    last = segments(written.path)[-1]
    written.is_clean, written.recovery_point = False, int(last.name[:20])
    last.write_bytes(last.read_bytes()[:-3])
    findings, result = written.check()
    assert findings.defects == []
    assert [finding.kind for finding in findings if finding.path == str(last)] == ["torn"]
    assert result.end_offset == 8 * 7 - 1


def test_a_torn_segment_that_was_flushed_is_a_defect(written: Written) -> None:
    written.is_clean, written.recovery_point = False, 8 * 7
    second = segments(written.path)[1]
    second.write_bytes(second.read_bytes()[:-3])
    assert {finding.kind for finding in written.findings().defects} >= {"torn"}


def test_corrupt_or_missing_partition_metadata_is_reported(written: Written) -> None:
    path = written.path / "partition.metadata"
    flip(path, 3)
    assert written.findings().only().path == str(path)
    path.write_bytes(b"")
    assert written.findings().only().severity is Severity.DEFECT
    written.is_clean = False
    assert Severity.DEFECT not in {finding.severity for finding in written.findings()}
    path.unlink()
    assert not written.findings().defects, "the log was never flushed"
    written.recovery_point = 1
    assert [finding.path for finding in written.findings().defects] == [str(path)]


def test_leftover_files_are_reported(written: Written) -> None:
    for name in (
        f"{0:020}.log.deleted",
        f"{0:020}.index.deleted",
        f"{0:020}.index.cleaned",
        f"{0:020}.log.swap",
        "leader-epoch-checkpoint.tmp",
        "notes.txt",
    ):
        (written.path / name).write_bytes(b"")
    findings = written.findings()
    assert "2 files" in findings[0].message
    assert [(Path(finding.path).name, finding.severity) for finding in findings] == [
        ("t-0", Severity.NOTE),
        (f"{0:020}.index.cleaned", Severity.NOTE),
        (f"{0:020}.log.swap", Severity.RECOVERY),
        ("leader-epoch-checkpoint.tmp", Severity.NOTE),
        ("notes.txt", Severity.NOTE),
    ]


def test_directory_without_a_segment_is_a_defect(tmp_path: Path) -> None:
    written = Written(tmp_path)
    with written.opened() as log:
        append(log, batch())
    for path in written.path.glob("0*"):
        path.unlink()
    assert "there is no segment" in {finding.message for finding in written.findings().defects}
