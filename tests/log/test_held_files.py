"""Files that a foreign program holds, as on Windows: waited for a moment, then left for the next time."""

import errno
import logging
import os
from pathlib import Path

import pytest

from pykbroker.log.files import Files
from pykbroker.log.held_files import (
    LONG_WAIT_SECONDS,
    SHORT_WAIT_SECONDS,
    HeldForNow,
    HeldTooLong,
    waiting_for_held_files,
    without_waiting,
)
from tests.log.windows_files import Windows, windows

__all__ = ["windows"]


def test_a_virus_scanner_is_waited_for(windows: Windows, tmp_path: Path, caplog: pytest.LogCaptureFixture) -> None:
    path = tmp_path / "checkpoint"
    path.write_bytes(b"old")
    windows.hold(path, SHORT_WAIT_SECONDS / 2)
    Files().write_atomically(str(path), b"new")
    assert path.read_bytes() == b"new"
    windows.hold(path, SHORT_WAIT_SECONDS / 2)
    Files().unlink(str(path))
    assert os.listdir(tmp_path) == []
    assert caplog.text == ""


def test_who_holds_on_is_told_of_once(windows: Windows, tmp_path: Path, caplog: pytest.LogCaptureFixture) -> None:
    path = tmp_path / "checkpoint"
    path.write_bytes(b"old")
    windows.hold(path)
    for content in (b"new", b"newer"):
        Files().write_atomically(str(path), content)
        assert Files().read_bytes(str(path)) == content
    assert path.read_bytes() == b"old"
    assert windows.now < 2 * SHORT_WAIT_SECONDS  # the second time nobody waits
    assert [(record.levelno, str(path) in record.message) for record in caplog.records] == [(logging.WARNING, True)]
    windows.let_go(path)
    Files().write_atomically(str(path), b"newest")
    assert path.read_bytes() == b"newest"
    assert os.listdir(tmp_path) == ["checkpoint"]


def test_who_insists_waits_long(windows: Windows, tmp_path: Path) -> None:
    path = tmp_path / "file"
    path.touch()
    windows.hold(path, LONG_WAIT_SECONDS / 2)
    with waiting_for_held_files():
        Files().unlink(str(path))
    path.touch()
    windows.hold(path)
    with pytest.raises(HeldTooLong), waiting_for_held_files():
        Files().unlink(str(path))
    with pytest.raises(HeldForNow):
        Files().unlink(str(path))


def test_a_directory_with_an_open_file_does_not_move(windows: Windows, tmp_path: Path) -> None:
    (tmp_path / "old").mkdir()
    (tmp_path / "old" / "file").touch()
    fd = Files().open(f"{tmp_path}/old/file")
    with pytest.raises(HeldForNow), without_waiting():
        Files().rename(f"{tmp_path}/old", f"{tmp_path}/new")
    assert windows.now == 0  # who reads may do it for long
    Files().rename(f"{tmp_path}/old/file", f"{tmp_path}/old/other")
    Files().close(fd)
    Files().rename(f"{tmp_path}/old", f"{tmp_path}/new")
    assert os.listdir(tmp_path / "new") == ["other"]


def test_what_is_forbidden_is_not_waited_for(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Where no file can be held, as on Linux."""
    error = PermissionError(errno.EACCES, "Permission denied")

    def refuse(*_: str) -> None:
        raise error

    monkeypatch.setattr("pykbroker.system.replace", refuse)
    monkeypatch.setattr("pykbroker.log.held_files.time", None)
    with pytest.raises(PermissionError) as caught:
        Files().rename(f"{tmp_path}/old", f"{tmp_path}/new")
    assert caught.value is error
