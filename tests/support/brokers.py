"""Starts the broker under test in its own process, as a user would. Tests reach it only through its address."""

import os
import signal
import subprocess
import sys
import tempfile
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path

from tools.oracle import cluster
from tools.oracle.jars import VERSION

ROOT = Path(__file__).resolve().parents[2]
READY = "pykbroker ready: "


class Served:
    """A `pykbroker serve` process. Its stderr is appended to the file `errors` across restarts.

    `launcher` is a command prefix that runs the broker, for example with resource limits.
    """

    launcher: Sequence[str] = ()

    def __init__(self, errors: Path) -> None:
        self.errors = errors
        self.process: subprocess.Popen[str] | None = None

    def _serve(self, *arguments: str, **environment: str) -> str:
        """Starts the broker and returns its address. Raises RuntimeError with its output if it fails to start."""
        with self.errors.open("a") as errors:
            self.process = subprocess.Popen(
                [*self.launcher, sys.executable, "-m", "pykbroker", "serve", *arguments],
                cwd=ROOT,
                stdout=subprocess.PIPE,
                stderr=errors,
                text=True,
                env={**os.environ, "PYKBROKER_VERIFY": "1", **environment},
            )
        assert self.process.stdout is not None
        line = self.process.stdout.readline()
        if not line.startswith(READY):
            raise RuntimeError(f"pykbroker did not become ready: {line!r}\n{self.errors.read_text()}")
        return line.removeprefix(READY).strip()

    def stop(self) -> int:
        """Sends SIGTERM, waits, and returns the exit code."""
        return self._end(signal.SIGTERM)

    def kill(self) -> int:
        """Sends SIGKILL and waits. This is like a power failure, except that the page cache survives."""
        return self._end(signal.SIGKILL)

    def _end(self, number: signal.Signals) -> int:
        assert self.process is not None
        assert self.process.stdout is not None
        self.process.send_signal(number)
        code = self.process.wait(60)
        self.process.stdout.close()
        self.process = None
        return code


class PykbrokerProcess(Served):
    """A broker whose data directory is kept, so that a test can stop, kill and restart it."""

    def __init__(self, data_dir: Path, *settings: str, port: int = 0) -> None:
        super().__init__(data_dir.parent / f"{data_dir.name}.stderr")
        self.data_dir = data_dir
        self.settings = settings
        self.port = port

    @property
    def bootstrap(self) -> str:
        return f"127.0.0.1:{self.port}"

    def start(self) -> None:
        where = ("--host", "127.0.0.1", "--port", str(self.port), "--data-dir", str(self.data_dir))
        ready = self._serve(*where, *(part for setting in self.settings for part in ("--set", setting)))
        self.port = int(ready.rsplit(":", 1)[1])


@contextmanager
def pykbroker(
    data_dir: Path, *settings: str, port: int = 0, launcher: Sequence[str] = ()
) -> Iterator[PykbrokerProcess]:
    broker = PykbrokerProcess(data_dir, *settings, port=port)
    broker.launcher = launcher
    broker.start()
    try:
        yield broker
    finally:
        if broker.process is not None:
            broker.stop()
    complaints = [line for line in broker.errors.read_text().splitlines() if "Traceback" in line]
    assert not complaints, f"the broker logged an error of ours: {broker.errors.read_text()[-4000:]}"


def begin(data_dir: Path) -> None:
    """Formats a new directory that Kafka 4.3 will take over, since 4.3 does not know our default feature levels."""
    if VERSION == "4.3.1" and not data_dir.exists():
        settings = (f"log.dirs={data_dir}", "node.id=1", "controller.quorum.voters=1@127.0.0.1:9093")
        given = [part for setting in settings for part in ("--set", setting)]
        command = ("format", "--config", os.devnull, *given, "--cluster-id", cluster.CLUSTER_ID, "-r", "4.3")
        subprocess.run([sys.executable, "-m", "pykbroker", *command], cwd=ROOT, check=True)


@contextmanager
def oracle(*settings: str, version: str = VERSION) -> Iterator[str]:
    """Runs Apache Kafka on a free port with temporary data, and yields its bootstrap address."""
    chosen = dict(setting.split("=", 1) for setting in settings)
    with (
        tempfile.TemporaryDirectory(prefix="pykbroker-oracle-", ignore_cleanup_errors=True) as folder,
        cluster.up(Path(folder), settings=chosen, heap="512m", version=version) as running,
    ):
        yield running.bootstrap
