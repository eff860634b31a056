"""Copies of committed data are complete or absent, and repeating one adds no file."""

import errno
import os
from pathlib import Path
from zipfile import ZipFile

import pytest

from pykbroker.log.directory.saved_copies import SavedCopy, copies_in, save_copy
from pykbroker.log.files import Files
from tests.support.topic_logs import open_log

SEGMENT = "00000000000000000007.log"


def test_a_copy_has_its_members_and_its_reason(tmp_path: Path) -> None:
    path = save_copy(Files(), str(tmp_path), 7, [(SEGMENT, [b"ab", b"cd"]), ("other", [])], "A reason.")
    with ZipFile(path) as archive:
        assert {name: archive.read(name) for name in archive.namelist()} == {SEGMENT: b"abcd", "other": b""}
    assert copies_in(str(tmp_path)) == [SavedCopy(path, "A reason.", os.path.getsize(path))]
    assert copies_in(str(tmp_path / "missing")) == []


def test_only_other_content_adds_a_file(tmp_path: Path) -> None:
    for chunks, reason in ([b"ab", b"cd"], "one"), ([b"abcd"], "two"), ([b"abce"], "three"):
        save_copy(Files(), str(tmp_path), 7, [(SEGMENT, chunks)], reason)
    assert sorted(copy.reason for copy in copies_in(str(tmp_path))) == ["three", "two"]


def test_a_failed_copy_leaves_nothing(tmp_path: Path) -> None:
    def full() -> None:
        raise OSError(errno.ENOSPC, "full")

    files = Files()
    files.before_write = full
    with pytest.raises(OSError, match="full"):
        save_copy(files, str(tmp_path), 7, [(SEGMENT, [b"ab"])], "A reason.")
    assert not os.listdir(tmp_path)


def test_the_next_start_removes_an_interrupted_copy_and_keeps_a_complete_one(tmp_path: Path) -> None:
    class Killed(Files):
        def rename(self, old: str, new: str) -> None:
            return

    directory = tmp_path / "t-0"
    open_log(directory).close()
    path = save_copy(Files(), str(directory), 7, [(SEGMENT, [b"ab"])], "A reason.")
    save_copy(Killed(), str(directory), 8, [(SEGMENT, [b"cd"])], "A reason.")
    assert len(list(directory.glob("saved-*"))) == 2
    open_log(directory, clean=False)
    assert list(directory.glob("saved-*")) == [Path(path)]
