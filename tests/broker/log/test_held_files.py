"""A file that another program holds open, as on Windows, is retried briefly and then left for later."""

import errno
import logging
import os
from pathlib import Path

import pytest

from pykbroker.broker.log.files import Files
from pykbroker.broker.log.held_files import (
    LONG_WAIT_SECONDS,
    SHORT_WAIT_SECONDS,
    HeldForNow,
    HeldTooLong,
    waiting_for_held_files,
    without_waiting,
)
from tests.broker.log.windows_files import Windows, windows

__all__ = ["windows"]


def test_briefly_held_file_is_retried_without_a_warning(
    windows: Windows, tmp_path: Path, caplog: pytest.LogCaptureFixture
) -> None:
    path = tmp_path / "checkpoint"
    path.write_bytes(b"old")
    windows.hold(path, SHORT_WAIT_SECONDS / 2)
    Files().write_atomically(str(path), b"new")
    assert path.read_bytes() == b"new"
    windows.hold(path, SHORT_WAIT_SECONDS / 2)
    Files().unlink(str(path))
    assert os.listdir(tmp_path) == []
    assert caplog.text == ""


def test_file_that_stays_held_is_logged_once(
    windows: Windows, tmp_path: Path, caplog: pytest.LogCaptureFixture
) -> None:
    path = tmp_path / "checkpoint"
    path.write_bytes(b"old")
    windows.hold(path)
    for content in (b"new", b"newer"):
        Files().write_atomically(str(path), content)
        assert Files().read_bytes(str(path)) == content
    assert path.read_bytes() == b"old"
    assert windows.now < 2 * SHORT_WAIT_SECONDS  # the second write does not wait
    assert [(record.levelno, str(path) in record.message) for record in caplog.records] == [(logging.WARNING, True)]
    windows.let_go(path)
    Files().write_atomically(str(path), b"newest")
    assert path.read_bytes() == b"newest"
    assert os.listdir(tmp_path) == ["checkpoint"]


def test_waiting_for_held_files_uses_the_long_timeout(windows: Windows, tmp_path: Path) -> None:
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
    assert windows.now == 0  # no wait, because a reader can keep the file open for long
    Files().rename(f"{tmp_path}/old/file", f"{tmp_path}/old/other")
    Files().close(fd)
    Files().rename(f"{tmp_path}/old", f"{tmp_path}/new")
    assert os.listdir(tmp_path / "new") == ["other"]


def test_permission_error_is_not_retried(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """This applies to systems such as Linux, where an open file blocks nothing."""
    error = PermissionError(errno.EACCES, "Permission denied")

    def refuse(*_: str) -> None:
        raise error

    monkeypatch.setattr("pykbroker.system.replace", refuse)
    monkeypatch.setattr("pykbroker.broker.log.held_files.time", None)
    with pytest.raises(PermissionError) as caught:
        Files().rename(f"{tmp_path}/old", f"{tmp_path}/new")
    assert caught.value is error
