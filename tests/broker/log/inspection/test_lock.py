"""A running broker and an inspection lock each other out of a data directory."""

import subprocess
import sys
from pathlib import Path

import pytest

from pykbroker.broker.log.directory.log_dir import LogDirError
from pykbroker.broker.log.inspection.lock import ReadLock

HOLD = """
import sys
from pykbroker.broker.log.directory.log_dir import DirectoryLock, LogDirError
try:
    lock = DirectoryLock(sys.argv[1])
except LogDirError:
    print("refused", flush=True)
else:
    print("held", flush=True)
sys.stdin.read()
"""


def broker(directory: Path) -> subprocess.Popen[str]:
    return subprocess.Popen(
        [sys.executable, "-c", HOLD, str(directory)], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True
    )


def answer(process: subprocess.Popen[str]) -> str:
    assert process.stdout is not None
    return process.stdout.readline().strip()


@pytest.mark.slow
def test_inspection_is_rejected_while_a_broker_runs(tmp_path: Path) -> None:
    with broker(tmp_path) as process:
        assert answer(process) == "held"
        with pytest.raises(LogDirError, match="in use by a running broker"):
            ReadLock(str(tmp_path))
        process.communicate()
    with ReadLock(str(tmp_path)), ReadLock(str(tmp_path)):
        pass


@pytest.mark.slow
def test_broker_is_rejected_while_an_inspection_runs(tmp_path: Path) -> None:
    (tmp_path / ".lock").touch()
    with ReadLock(str(tmp_path)), broker(tmp_path) as process:
        assert answer(process) == "refused"
        process.communicate()


def test_read_lock_creates_no_file(tmp_path: Path) -> None:
    with ReadLock(str(tmp_path)):
        assert list(tmp_path.iterdir()) == []
