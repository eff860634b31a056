"""Runs the demo's three brokers in a child process, which stops and deletes its data however this process ends.

The brokers ignore KAFKA_* variables. They check retention every second, because puzzle 3 waits for the deletion of
records that it has backdated by five days.
"""

import os
import sys
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from subprocess import PIPE, Popen
from tempfile import TemporaryFile
from typing import NamedTuple

from pykbroker.system.processes import detached_python
from pykbroker.workbench.discovery.http_client import Client, RequestFailed

BROKERS = (1, 2, 3)
COMMAND_TIMEOUT = 60.0  # seconds for which a command waits for its effect
_SETTINGS = (
    "min.insync.replicas=2",
    # The third puzzle needs retention to delete records within seconds.
    "log.initial.task.delay.ms=1000",
    "log.retention.check.interval.ms=1000",
)
_FOREIGN_VARIABLES = ("KAFKA_", "CLUSTER_ID", "PYKBROKER_HTTP_", "NOTIFY_SOCKET")


class DemoError(Exception):
    """An error whose text is shown to the user."""


class Cluster(NamedTuple):
    servers: str
    page: str
    process: Popen[str]

    def ask(self, path: str, body: object = None) -> None:
        """Sends a request to the cluster's HTTP API. Raises DemoError."""
        try:
            Client(self.page, None, COMMAND_TIMEOUT).ask(path, body)
        except RequestFailed as error:
            raise DemoError(f"That failed: {error}.") from error

    def command(self, verb: str, broker: int) -> None:
        """Kills, stops or starts a broker, as `verb` says. Raises DemoError."""
        self.ask(f"/{verb}", {"id": broker})


@contextmanager
def started(port: int, http_port: int) -> Iterator[Cluster]:
    """Starts the cluster, and stops it after the block. Raises DemoError."""
    environ = {name: value for name, value in os.environ.items() if not name.upper().startswith(_FOREIGN_VARIABLES)}
    # The child uses this process's import path. -P keeps the working directory out of it.
    python, options = detached_python(environ | {"PYTHONPATH": os.pathsep.join(sys.path)})
    command = [python, "-P", "-m", "pykbroker", f"--brokers={len(BROKERS)}", "--ephemeral", "--stop-with-stdin"]
    command += [f"--port={port}", f"--http-port={http_port}", "--log-level=error", "--no-project"]
    command += [f"--set={setting}" for setting in _SETTINGS]
    with ExitStack() as stack:
        try:
            log = stack.enter_context(TemporaryFile())
            child = stack.enter_context(Popen(command, stdin=PIPE, stdout=PIPE, stderr=log, text=True, **options))
        except OSError as error:
            raise DemoError(f"The brokers did not start: {error}") from error
        assert child.stdout is not None
        ready, http = child.stdout.readline(), child.stdout.readline()
        if not http:
            child.wait()
            log.seek(0)
            cause = log.read().decode(errors="replace").strip().rpartition("\n")[2].removeprefix("pykbroker: ")
            raise DemoError(f"The brokers did not start: {cause or f'exit code {child.returncode}'}")
        cluster = Cluster(ready.split()[-1], http.split()[-1].rstrip("/"), child)
        cluster.ask("/events")  # makes the HTTP API import its code now, so that the first command is fast
        yield cluster
        # A graceful shutdown would spend seconds saving temporary data. It remains the fallback if killing fails.
        if child.poll() is None:
            with suppress(DemoError):
                for broker in BROKERS:
                    cluster.command("kill", broker)
