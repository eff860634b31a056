"""Copies of committed data are complete or absent, and repeating one adds no file."""

import errno
import os
from pathlib import Path
from zipfile import ZipFile

import pytest

from pykbroker.broker.log.directory.saved_copies import CopyKind, SavedCopy, copies_in, copy_at, save_copy
from pykbroker.broker.log.files import Files
from tests.support.golden_data import golden_path
from tests.support.topic_logs import open_log
from tools.archives import unpack

SEGMENT = "00000000000000000007.log"


def test_a_copy_has_its_members_and_its_reason(tmp_path: Path) -> None:
    path = save_copy(Files(), str(tmp_path), 7, [(SEGMENT, [b"ab", b"cd"]), ("other", [])], "A reason.")
    with ZipFile(path) as archive:
        assert {name: archive.read(name) for name in archive.namelist()} == {SEGMENT: b"abcd", "other": b""}
    assert copies_in(str(tmp_path)) == [SavedCopy(path, "A reason.", os.path.getsize(path))]
    assert copies_in(str(tmp_path / "missing")) == []


@pytest.mark.parametrize("kind", CopyKind)
@pytest.mark.parametrize("reason", ["New wording.", "The repair has lost no record."])
def test_the_stored_kind_counts_whatever_the_reason_says(kind: CopyKind, reason: str, tmp_path: Path) -> None:
    path = save_copy(Files(), str(tmp_path), 7, [(SEGMENT, [b"ab"])], reason, kind)
    assert copy_at(path).kind is kind
    # Release 0.6.0 shows the whole comment, and takes every member for a file of the log.
    with ZipFile(path) as archive:
        assert (archive.comment.decode(), archive.namelist()) == (reason, [SEGMENT])


@pytest.mark.parametrize(
    ("stored", "kind"),
    [
        (b"loss", CopyKind.LOSS),
        (b"unconfirmed", CopyKind.UNCONFIRMED),
        (b"backup", CopyKind.BACKUP),
        (b"precaution", CopyKind.PRECAUTION),
        (b"of a later release", CopyKind.LOSS),
    ],
)
def test_the_kind_is_read_from_the_first_member(stored: bytes, kind: CopyKind, tmp_path: Path) -> None:
    with ZipFile(tmp_path / "copy.zip", "w") as archive:
        archive.writestr(SEGMENT, b"ab")
        archive.getinfo(SEGMENT).comment = stored
    assert copy_at(str(tmp_path / "copy.zip")).kind is kind


def test_the_copies_of_a_release_keep_their_meaning(tmp_path: Path) -> None:
    for archive in ("copies.tar.gz", "copy-kinds.tar.gz"):
        unpack(golden_path("released", "6", archive), tmp_path)
    paths = tmp_path.glob("*/*/saved-*.zip")
    assert {path.parent.relative_to(tmp_path).as_posix(): copy_at(str(path)).kind for path in paths} == {
        "broker/orders-0": CopyKind.LOSS,
        "broker/__cluster_metadata-0": CopyKind.PRECAUTION,
        "flipped-bit/orders-0": CopyKind.BACKUP,
        "damaged-snapshot/__cluster_metadata-0": CopyKind.BACKUP,
        "cut-metadata/__cluster_metadata-0": CopyKind.LOSS,
        "committed-tail/orders-0": CopyKind.LOSS,
        "unconfirmed-tail/orders-0": CopyKind.UNCONFIRMED,
    }


@pytest.mark.parametrize(("folder", "kind"), [("__cluster_metadata-0", CopyKind.PRECAUTION), ("t-0", CopyKind.LOSS)])
def test_only_metadata_without_a_reason_is_a_precaution(folder: str, kind: CopyKind, tmp_path: Path) -> None:
    (tmp_path / folder).mkdir()
    assert copy_at(save_copy(Files(), str(tmp_path / folder), 7, [(SEGMENT, [b"ab"])], "")).kind is kind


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
