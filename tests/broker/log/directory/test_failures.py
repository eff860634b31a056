"""Error messages for a data directory that cannot be used."""

import errno
import os
import shlex
from pathlib import Path

import pytest

from pykbroker.broker.log.directory.failures import reason
from pykbroker.broker.log.directory.log_dir import LogDirError, as_log_dir_error
from pykbroker.errors import KafkaError
from pykbroker.protocol.error_codes import ErrorCode

ELSEWHERE = "choose another with --data-dir or log.dirs="


@pytest.mark.parametrize(
    ("number", "file", "message"),
    [
        (errno.ENOSPC, None, "no space is left on its disk; free some space and restart"),
        (errno.EDQUOT, None, "its disk quota is exceeded; free some space and restart"),
        (errno.EROFS, "/d/.lock", f"its disk is mounted read-only; mount it read-write, or {ELSEWHERE}"),
        (
            errno.EACCES,
            "/d/.lock",
            f"user {{}} has no access to /d/.lock; run `mkdir -p /d && chown -R {{}} /d` as root, or {ELSEWHERE}",
        ),
        (errno.EIO, "/d/.lock", f"/d/.lock: Input/output error; {ELSEWHERE}"),
        (errno.EIO, None, f"Input/output error; {ELSEWHERE}"),
    ],
)
def test_message_gives_the_cause_and_the_fix(number: int, file: str | None, message: str) -> None:
    assert reason("/d", OSError(number, os.strerror(number), file)) == message.replace("{}", str(os.getuid()))


def test_permission_error_suggests_chown(tmp_path: Path) -> None:
    (folder := tmp_path / "data [old]").mkdir()
    message = reason(str(folder), PermissionError(errno.EACCES, "", f"{folder}/.lock"))
    command = f"chown -R {os.getuid()} {shlex.quote(str(folder))}"
    assert f"has no access to {folder}/.lock; run `{command}` as root" in message


def test_message_names_a_file_that_blocks_the_path(tmp_path: Path) -> None:
    (tmp_path / "file").touch()
    with pytest.raises(LogDirError) as raised, as_log_dir_error(f"{tmp_path}/file/a/b"):
        os.listdir(tmp_path / "file" / "a" / "b")
    assert f"cannot be used: {tmp_path}/file is a file; {ELSEWHERE}" in str(raised.value)


def test_storage_error_is_reported_with_its_cause() -> None:
    with pytest.raises(LogDirError, match="no space is left"), as_log_dir_error("/d"):
        raise KafkaError(ErrorCode.KAFKA_STORAGE_ERROR) from OSError(errno.ENOSPC, "")
    with pytest.raises(KafkaError), as_log_dir_error("/d"):
        raise KafkaError(ErrorCode.KAFKA_STORAGE_ERROR)
