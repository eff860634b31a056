"""With preallocate=true, the active segment is a sparse file of the full segment size."""

import os
from pathlib import Path
from typing import Any

import pytest

from pykbroker.broker.log.files import Files
from pykbroker.broker.log.follower_append import append_as_follower
from pykbroker.broker.log.inspection.report import Severity
from tests.broker.log.inspection.checking import Inspected
from tests.broker.log.test_log_manager import TP, LogStore
from tests.support.descriptors import path_of
from tests.support.topic_logs import NOW, append, batch, open_log, read_all, topic_config


def size_of(directory: Path, base_offset: int) -> int:
    return (directory / f"{base_offset:020d}.log").stat().st_size


def test_file_keeps_its_full_size_until_the_segment_is_sealed(tmp_path: Path) -> None:
    directory = tmp_path / "t-0"
    log = open_log(directory, preallocate=True, segment_bytes=1000)
    append(log, batch())
    assert size_of(directory, 0) == 1000
    size = log.active.size
    log.roll(1)
    assert (size_of(directory, 0), size_of(directory, 1)) == (size, 1000)
    append(log, batch())
    log.close()
    assert size_of(directory, 1) == size
    assert len(list(read_all(open_log(directory, preallocate=True)))) == 2


def test_recovery_trims_the_preallocated_zeros_after_a_kill(tmp_path: Path) -> None:
    """Kafka leaves such files too. They are trimmed even if preallocate has been turned off since."""
    directory = tmp_path / "t-0"
    log = open_log(directory, preallocate=True, segment_bytes=1000)
    for _ in range(3):
        append(log, batch())
    del log
    again = open_log(directory, clean=False)
    assert again.log_end_offset == 3
    assert size_of(directory, 0) == again.active.size


def test_a_segment_is_trimmed_although_preallocate_has_been_turned_off(tmp_path: Path) -> None:
    directory = tmp_path / "t-0"
    log = open_log(directory, preallocate=True, segment_bytes=1000)
    append(log, batch())
    log.update_config(topic_config(segment_bytes=1000))
    log.roll(1)
    assert size_of(directory, 0) == len(batch())


def stopped_with_two_segments(tmp_path: Path, *, gap: int = 0, **config: Any) -> tuple[LogStore, Path]:
    """Returns a stopped store whose log has three batches and then one, and the file of the first segment."""
    store = LogStore(tmp_path, **config)
    store.create()
    log = store.manager.get(TP)
    for number in range(3):
        append(log, batch([NOW + number]))
    log.roll(NOW, 3 + gap)
    append_as_follower(log, batch(base_offset=3 + gap, leader_epoch=0), NOW, 0)
    store.manager.shutdown(1)
    if gap:
        (tmp_path / "cleaner-offset-checkpoint").write_text(f"0\n1\n{TP.topic} {TP.partition} 0\n", encoding="ascii")
    return store, Path(log.segments[0].path(".log"))


@pytest.mark.parametrize("gap", [0, 5])
@pytest.mark.parametrize("zeros", [1, 12, 100_000])
def test_the_start_trims_a_sealed_segment_that_kept_its_preallocated_size(tmp_path: Path, zeros: int, gap: int) -> None:
    """Release 0.9.2 left such segments if preallocate was turned off before a roll."""
    size = 3 * len(batch())
    store, path = stopped_with_two_segments(tmp_path, gap=gap, cleanup_policy="compact" if gap else "delete")
    os.truncate(path, size + zeros)
    modified = path.stat().st_mtime_ns
    (finding,) = [finding for finding in Inspected(tmp_path).check() if finding.path == str(path)]
    assert finding.severity is Severity.RECOVERY
    log = store.start().get(TP)
    assert [header.base_offset for header, _ in read_all(log)] == [0, 1, 2, 3 + gap]
    assert (path.stat().st_size, path.stat().st_mtime_ns) == (size, modified)
    store.manager.release()


@pytest.mark.parametrize("gap", [0, 5])
@pytest.mark.parametrize("lost", [20, len(batch())])
def test_zeros_in_place_of_records_remain_a_defect(tmp_path: Path, lost: int, gap: int) -> None:
    store, path = stopped_with_two_segments(tmp_path, gap=gap, cleanup_policy="compact" if gap else "delete")
    path.write_bytes(content := path.read_bytes()[:-lost] + bytes(lost + 100))
    assert any(finding.path == str(path) for finding in Inspected(tmp_path).check().defects)
    store.start().release()
    assert path.read_bytes() == content


def test_bytes_after_zeros_are_never_trimmed(tmp_path: Path) -> None:
    store, path = stopped_with_two_segments(tmp_path, gap=5, cleanup_policy="compact")
    path.write_bytes(content := path.read_bytes() + bytes(100) + b"rest of a batch")
    assert any(finding.path == str(path) for finding in Inspected(tmp_path).check().defects)
    store.start().release()
    assert path.read_bytes() == content


class SparseFiles(Files):
    """Asserts that a file is marked sparse before it is extended, as Windows requires, and records its new length."""

    def __init__(self) -> None:
        self.sparse: set[int] = set()
        self.lengths: dict[str, int] = {}

    def open(self, path: str, flags: int = os.O_RDWR | os.O_CREAT) -> int:
        fd = super().open(path, flags)
        self.sparse.discard(fd)
        return fd

    def make_sparse(self, fd: int) -> None:
        super().make_sparse(fd)
        self.sparse.add(fd)

    def truncate(self, fd: int, length: int) -> None:
        if length > self.size(fd):
            assert fd in self.sparse
            self.lengths[path_of(fd).rpartition(".")[2]] = length
        super().truncate(fd, length)


def test_preallocated_files_are_sparse(tmp_path: Path) -> None:
    """Otherwise Windows would write a whole segment for each partition."""
    files = SparseFiles()
    open_log(tmp_path / "t-0", files=files, preallocate=True, segment_bytes=1000)
    assert files.lengths == {"log": 1000}
    assert sum(path.stat().st_blocks for path in (tmp_path / "t-0").iterdir()) * 512 < 2**16
