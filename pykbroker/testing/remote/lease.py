"""The parent's exclusive use of a child process, for one kit or one query. child.py describes the messages."""

import itertools
import os
from contextlib import suppress
from typing import Any

from pykbroker.broker.node.shared_server import BrokerFailure
from pykbroker.testing import forks, unpatched
from pykbroker.testing.monkey_patching import Signal, native_lock, start_native_thread
from pykbroker.testing.remote import forwarded_log, pool
from pykbroker.workbench.admin.failures import revive


class _Response:
    """The response to one request. `message` stays None if the lease ends first."""

    def __init__(self) -> None:
        self.arrived = Signal()
        self.message: dict[str, Any] | None = None


class Lease:
    """Owns the thread that reads from the child. An idle child has none, because fork() warns about threads."""

    def __init__(self, child: pool.Child, *, forwards_all_logs: bool) -> None:
        """Gives the child this process's environment and working directory. Raises BrokerFailure if it has died."""
        self.child = child
        self._numbers = itertools.count()
        self._waiting: dict[int, _Response] = {}
        self._log = forwarded_log.Receiver(forwards_all=forwards_all_logs)
        self._levels = forwarded_log.levels()
        self._is_closed = self._is_reusable = False
        self._has_ended = Signal()
        self._writing = native_lock()
        start_native_thread(self._read)
        try:
            self._request(environ=dict(os.environ), directory=unpatched.working_directory(), levels=self._levels)
        except BaseException:  # raised again: a child in an unknown state must not be reused
            child.process.kill()  # it has no data yet
            self.close()
            raise

    def request(self, **message: Any) -> Any:
        """Returns the child's result, or raises its exception. Thread-safe."""
        if self.child.is_inherited:
            raise forks.in_forked_child()
        self.sync_log()
        try:
            return self._request(**message)
        finally:
            self._log.note_use()

    def sync_log(self) -> None:
        """Logs the records that were held back, and sends the log levels if they have changed."""
        if not self.child.is_inherited:
            self._log.note_use()
            if (levels := forwarded_log.levels()) != self._levels:
                self._levels = levels
                self._send(levels=levels)

    def close(self) -> None:
        """Waits until the child has closed its kit, and returns the child to the pool."""
        if self.child.is_inherited or not self._send(release=True):
            return
        if not self._has_ended.wait(pool.EXIT_TIMEOUT):
            self.child.process.kill()
            self._has_ended.wait()
        if self._is_reusable:
            pool.give_back(self.child)
        else:
            self.child.end()
        self._log.note_use()

    def _request(self, **message: Any) -> Any:
        number = next(self._numbers)
        self._waiting[number] = response = _Response()
        try:
            self._send(id=number, **message)
            if not self._has_ended.is_set:
                response.arrived.wait()
        except BaseException:  # raised again: after Ctrl-C or a test's timeout, the child must end the call too
            self._send(cancel=number)
            raise
        finally:
            self._waiting.pop(number, None)
        answer = response.message
        if answer is not None and "result" in answer:
            return answer["result"]
        if self._is_closed:
            raise RuntimeError("this KafkaBroker has been closed")
        if answer is None:
            raise BrokerFailure(f"the process of this KafkaBroker has ended with code {self.child.process.wait()}")
        raise revive(answer["failure"]) from RuntimeError(f"in the broker's process:\n{answer['traceback']}")

    def _send(self, **message: Any) -> bool:
        """Returns False, and sends nothing, if the lease is closed. The child may then be running another kit."""
        line = unpatched.json.dumps(message).encode() + b"\n"
        with self._writing:
            if self._is_closed:
                return False
            self._is_closed = "release" in message
            with suppress(OSError):  # if the process has exited, _read() wakes all callers
                self.child.requests.write(line)
                self.child.requests.flush()
        return True

    def _read(self) -> None:
        try:
            for line in self.child.responses:
                # Other lines are skipped, because a sitecustomize.py may print to the same pipe.
                if not (line.startswith((b'{"id"', b'{"log"', b'{"released"')) and line.endswith(b"\n")):
                    continue
                message = unpatched.json.loads(line)
                if "released" in message:
                    self._is_reusable = True
                    break
                if "log" in message:
                    self._log.receive(message["log"])
                else:
                    self._give(message["id"], message)
        finally:
            self._has_ended.set()
            for number in list(self._waiting):
                self._give(number, None)

    def _give(self, number: int, message: dict[str, Any] | None) -> None:
        if response := self._waiting.pop(number, None):
            response.message = message
            response.arrived.set()


def lease_child(*, forwards_all_logs: bool = False) -> Lease:
    """Leases an idle child, or else a new one."""
    while child := pool.take_idle():
        with suppress(BrokerFailure):  # it has died while it was idle, so no kit is affected
            return Lease(child, forwards_all_logs=forwards_all_logs)
    return Lease(pool.Child(), forwards_all_logs=forwards_all_logs)
