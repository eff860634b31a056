"""The report prints one line per finding, and limits the findings of one kind in one file."""

from pykbroker.broker.log.inspection.report import Report, Severity
from tests.broker.log.inspection.checking import Findings


def test_finding_is_one_line_with_its_location() -> None:
    findings = Findings()
    findings.report.defect("checksum", "t-0/0.log", "wrong", position=12, offset=3)
    findings.report.note("leftover", "t-0/0.log.deleted", "goes")
    assert [str(finding) for finding in findings] == [
        "defect: t-0/0.log, byte 12, offset 3: checksum: wrong",
        "note: t-0/0.log.deleted: leftover: goes",
    ]


def test_excess_findings_of_one_kind_in_a_file_are_only_counted() -> None:
    findings = Findings()
    for position in range(Report.PER_FILE_AND_KIND + 5):
        findings.report.defect("checksum", "a.log", "wrong", position=position)
    findings.report.defect("checksum", "b.log", "wrong")
    assert len(findings) == Report.PER_FILE_AND_KIND + 1
    assert findings.report.suppressed == 5
    assert findings.report.counts[Severity.DEFECT] == Report.PER_FILE_AND_KIND + 6
