"""Runs a kit in a child process. The child exits when its standard input closes, so it cannot outlive its parent."""

import atexit
import inspect
import itertools
import json
import os
import sys
from contextlib import ExitStack, suppress
from typing import IO, Any, cast

from pykbroker.admin import client_settings, lifecycle
from pykbroker.admin.catalog import entry_of
from pykbroker.admin.failures import revive
from pykbroker.admin.json_values import to_json
from pykbroker.admin.local.options import Options
from pykbroker.node.shared_server import BrokerFailure
from pykbroker.system.processes import detached_python
from pykbroker.testing import forks
from pykbroker.testing.link import Operation, P, T
from pykbroker.testing.monkey_patching import Signal, native_lock, start_native_thread, start_process

_EXIT_TIMEOUT = 30.0  # seconds to wait for the process to exit before it is killed


class _Response:
    """The response to one call. `message` stays None if the process exits first."""

    def __init__(self) -> None:
        self.arrived = Signal()
        self.message: dict[str, Any] | None = None


class ProcessLink:
    """Uses plain pipes and a native thread, because gevent and eventlet may have patched the alternatives."""

    def __init__(self, options: Options) -> None:
        """Starts the process, and returns when the brokers are serving. Raises ConfigError or StartError."""
        python, apart = detached_python({**os.environ, "PYTHONPATH": os.pathsep.join(map(str, sys.path))})
        command = [python, "-P", "-m", "pykbroker.testing.remote.child"]
        with ExitStack() as of_child, ExitStack() as own:
            (stdin, self._pipe), (self._lines, stdout) = _open_pipe(of_child, own), _open_pipe(own, of_child)
            self.process = start_process(command, stdin=stdin.fileno(), stdout=stdout.fileno(), **apart)
            own.pop_all()
        forks.PIPES.update((self._pipe.fileno(), self._lines.fileno()))
        self._parent = os.getpid()
        self._numbers = itertools.count()
        self._waiting: dict[int, _Response] = {}
        self._has_ended = Signal()
        self._writing = native_lock()
        start_native_thread(self._read)
        atexit.register(self.close)
        try:
            self._listeners: dict[str, str] = self._ask(options=to_json(options))
        except BaseException:
            self.close()
            raise

    def call(self, operation: Operation[P, T], /, *arguments: P.args, **named: P.kwargs) -> T:
        if os.getpid() != self._parent:
            raise forks.in_forked_child()
        _, *given = inspect.signature(operation).bind(None, *arguments, **named).arguments.items()
        result = self._ask(operation=operation.__name__, arguments=to_json(dict(given)))
        if operation.__name__ == lifecycle.add_broker.__name__:
            self._listeners = self.call(client_settings.listeners)
        return cast("T", entry_of(operation).result.read(result, "result"))

    def listeners(self) -> dict[str, str]:
        return dict(self._listeners)

    def check_brokers(self) -> None:
        if os.getpid() == self._parent:
            self.call(lifecycle.check_brokers)

    def close(self) -> None:
        atexit.unregister(self.close)
        if os.getpid() != self._parent:
            return
        with self._writing, suppress(OSError):  # the process may have exited
            if not self._pipe.closed:
                forks.PIPES.discard(self._pipe.fileno())
                self._pipe.close()
        if not self._has_ended.wait(_EXIT_TIMEOUT):
            self.process.kill()
            self._has_ended.wait()
        self.process.wait()

    def _ask(self, **message: Any) -> Any:
        number = next(self._numbers)
        self._waiting[number] = response = _Response()
        try:
            self._send(id=number, **message)
            if not self._has_ended.is_set:
                response.arrived.wait()
        except BaseException:
            self._send(cancel=number)
            raise
        finally:
            self._waiting.pop(number, None)
        answer = response.message
        if answer is not None and "result" in answer:
            return answer["result"]
        if self._pipe.closed:
            raise RuntimeError("this KafkaBroker has been closed")
        if answer is None:
            raise BrokerFailure(f"the process of this KafkaBroker has ended with code {self.process.wait()}")
        raise revive(answer["failure"]) from RuntimeError(f"in the broker's process:\n{answer['traceback']}")

    def _send(self, **message: Any) -> None:
        line = json.dumps(message).encode() + b"\n"
        with self._writing, suppress(OSError):  # if the process has exited, _read() wakes all callers
            if not self._pipe.closed:
                self._pipe.write(line)
                self._pipe.flush()

    def _read(self) -> None:
        try:
            for line in self._lines:
                # Other lines are skipped, because a sitecustomize.py may print to the same pipe.
                if line.startswith(b'{"id"') and line.endswith(b"\n"):
                    answer = json.loads(line)
                    self._give(answer["id"], answer)
        finally:
            forks.PIPES.discard(self._lines.fileno())
            self._lines.close()
            self._has_ended.set()
            for number in list(self._waiting):
                self._give(number, None)

    def _give(self, number: int, answer: dict[str, Any] | None) -> None:
        if response := self._waiting.pop(number, None):
            response.message = answer
            response.arrived.set()


def _open_pipe(reading: ExitStack, writing: ExitStack) -> tuple[IO[bytes], IO[bytes]]:
    """Returns the two ends of a new pipe, which the two stacks close."""
    read_end, write_end = os.pipe()
    return reading.enter_context(open(read_end, "rb")), writing.enter_context(open(write_end, "wb"))
