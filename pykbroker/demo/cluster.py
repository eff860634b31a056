"""The demo's three brokers: a child process that stops and removes its data when this process ends, in whatever way."""

import os
import sys
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from subprocess import PIPE, Popen
from tempfile import TemporaryFile
from typing import NamedTuple

from pykbroker.admin.rpc.http_client import Client, NoAnswer
from pykbroker.system.processes import detached_python

BROKERS = (1, 2, 3)
PATIENCE = 60.0  # seconds for which a command waits for its effect
_SETTINGS = (
    "min.insync.replicas=2",
    # The third puzzle cannot wait minutes for retention.
    "log.initial.task.delay.ms=1000",
    "log.retention.check.interval.ms=1000",
)
_FOREIGN_VARIABLES = ("KAFKA_", "CLUSTER_ID", "PYKBROKER_HTTP_", "NOTIFY_SOCKET")


class DemoError(Exception):
    """Its text is a sentence for the person at the terminal."""


class Cluster(NamedTuple):
    servers: str
    page: str
    process: Popen[str]

    def ask(self, path: str, body: object = None) -> None:
        """Raises DemoError."""
        try:
            Client(self.page, None, PATIENCE).ask(path, body)
        except NoAnswer as error:
            raise DemoError(f"That failed: {error}.") from error

    def command(self, verb: str, broker: int) -> None:
        """`verb`: kill, stop or start. Raises DemoError."""
        self.ask(f"/{verb}", {"id": broker})


@contextmanager
def started(port: int, http_port: int) -> Iterator[Cluster]:
    """Raises DemoError."""
    environ = {name: value for name, value in os.environ.items() if not name.upper().startswith(_FOREIGN_VARIABLES)}
    # The child imports from where this process does, and (-P) not from the working directory.
    python, options = detached_python(environ | {"PYTHONPATH": os.pathsep.join(sys.path)})
    command = [python, "-P", "-m", "pykbroker", f"--brokers={len(BROKERS)}", "--ephemeral", "--stop-with-stdin"]
    command += [f"--port={port}", f"--http-port={http_port}", "--log-level=error"]
    command += [f"--set={one}" for one in _SETTINGS]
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
        cluster.ask("/events")  # the HTTP port loads its code now, and not when somebody waits for it
        yield cluster
        # An orderly stop takes seconds, to save data that is about to go. If killing fails, that stop still follows.
        if child.poll() is None:
            with suppress(DemoError):
                for broker in BROKERS:
                    cluster.command("kill", broker)
