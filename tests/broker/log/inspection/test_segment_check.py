"""The check detects a flipped bit at any position in a segment or its indexes."""

from pathlib import Path

import pytest

from tests.broker.log.inspection.checking import flip
from tests.broker.log.inspection.logs import Written, segments, write_transactions


@pytest.fixture(scope="module")
def written(tmp_path_factory: pytest.TempPathFactory) -> Written:
    written = Written(tmp_path_factory.mktemp("log"))
    with written.opened() as log:
        write_transactions(log)
    assert written.findings() == []
    return written


@pytest.mark.slow
@pytest.mark.parametrize("suffix", [".log", ".index", ".timeindex", ".txnindex", ".snapshot"])
def test_flipped_bit_is_detected(written: Written, suffix: str) -> None:
    path = segments(written.path, suffix)[1]
    size = path.stat().st_size
    step = max(1, size // 150)
    for position in range(0, size, step):
        bit = 1 << position % 8
        flip(path, position, bit)
        reported = {finding.path for finding in written.findings().defects}
        flip(path, position, bit)
        assert str(path) in reported, (position, bit)
    assert written.findings() == []


@pytest.mark.slow
@pytest.mark.parametrize("suffix", [".log", ".index", ".timeindex", ".txnindex", ".snapshot"])
def test_truncated_file_is_detected(written: Written, suffix: str) -> None:
    """An offset index that lost whole entries is still valid, because it is sparse. So is an empty snapshot."""
    path = segments(written.path, suffix)[1]
    whole = path.read_bytes()
    for size in range(0, len(whole), max(1, len(whole) // 50)):
        if (suffix == ".index" and size % 8 == 0) or (suffix == ".snapshot" and not any(whole[:size])):
            continue
        path.write_bytes(whole[:size])
        reported = {finding.path for finding in written.findings().defects}
        path.write_bytes(whole)
        assert str(path) in reported or (suffix == ".log" and reported), size


def test_each_finding_has_its_byte_and_offset(written: Written, tmp_path: Path) -> None:
    path = segments(written.path)[0]
    flip(path, 75)
    finding = written.findings().defects[0]
    flip(path, 75)
    assert (finding.kind, finding.path, finding.position, finding.offset) == ("checksum", str(path), 0, 0)
