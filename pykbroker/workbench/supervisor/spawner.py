"""The process from which brokers are forked. It has already imported the modules that a broker needs.

Imports take most of a broker's startup time, so they are done once, before any event loop or thread runs.
Messages are JSON datagrams. A request is {"name", "arguments", "environ"} with three file descriptors, which become
standard input, output and error. The response is {"pid"} or {"error"}. When a broker exits, the spawner sends
{"exited": pid, "code"}, with a negative code for a signal.
The spawner exits when its socket is closed. A broker exits when its standard input is closed.
"""

import gc
import json
import os
import select
import signal
import socket
import sys
from collections.abc import Callable, Sequence
from importlib import import_module
from typing import IO, Any, NoReturn

from pykbroker.broker.observability.line_writer import flush
from pykbroker.system.exit_codes import BROKEN

assert sys.platform == "linux"  # makes the type checker skip this module on other systems

MAX_MESSAGE = 128 * 1024
DESCRIPTORS = 3
# Modules that every broker of a cluster needs. Others are imported on first use.
MODULES = (
    "pykbroker.broker.node.broker",
    "pykbroker.cli.serve.run_broker",
    "pykbroker.cli.serve.main",
    "pykbroker.broker.config.parse",
    "pykbroker.broker.coordinator.services_loop",
    "pykbroker.broker.observability.log_setup",
    "pykbroker.broker.node.observer_server",
    "pykbroker.protocol.messages.api_versions",
    "pykbroker.protocol.messages.broker_heartbeat",
    "pykbroker.protocol.messages.broker_registration",
    "pykbroker.protocol.messages.fetch",
)


def start(main: Callable[[list[str]], int], modules: Sequence[str] = MODULES) -> socket.socket:
    """Forks the spawner and returns the socket to it. Call it before Trio runs. Each forked broker runs `main`."""
    for name in modules:
        import_module(name)
    ours, its = socket.socketpair(socket.AF_UNIX, socket.SOCK_SEQPACKET)
    _prepare_for_forks()
    if not os.fork():
        ours.close()
        _run(_Spawner(its, main).run)
    its.close()
    return ours


def _prepare_for_forks() -> None:
    """Flushes output and freezes existing objects, so that the garbage collector does not write to shared pages."""
    sys.stdout.flush()
    sys.stderr.flush()
    gc.collect()
    gc.freeze()


def _run(work: Callable[[], int]) -> NoReturn:
    """Runs `work` in a forked process, and then always exits, without running the parent's exit handlers."""
    code = BROKEN
    try:
        try:
            code = work()
        except SystemExit as error:
            code = error.code if isinstance(error.code, int) else BROKEN
        except BaseException:  # like Python itself: print the traceback and exit with an error code
            sys.excepthook(*sys.exc_info())
        flush()
        sys.stdout.flush()
        sys.stderr.flush()
    finally:
        # Exit even if flushing failed. An exception must not unwind into the supervisor's forked stack.
        os._exit(code)


class _Spawner:
    def __init__(self, channel: socket.socket, main: Callable[[list[str]], int]) -> None:
        self._channel = channel
        self._main = main
        self._pids: set[int] = set()
        self._on_hangup = signal.getsignal(signal.SIGHUP)
        self._woken, self._wake = os.pipe2(os.O_NONBLOCK | os.O_CLOEXEC)

    def run(self) -> int:
        os.setpgid(0, 0)  # so that Ctrl-C reaches only the supervisor
        for number in (signal.SIGINT, signal.SIGHUP, signal.SIGTERM):
            # Some service managers signal every process, but the supervisor needs the spawner during shutdown.
            signal.signal(number, signal.SIG_IGN)
        signal.signal(signal.SIGCHLD, lambda *_: None)
        signal.set_wakeup_fd(self._wake, warn_on_full_buffer=False)
        poll = select.poll()
        poll.register(self._channel, select.POLLIN)
        poll.register(self._woken, select.POLLIN)
        while True:
            ready = {fd for fd, _ in poll.poll()}
            if self._woken in ready:
                os.read(self._woken, 4096)
                self._reap()
            if self._channel.fileno() in ready and not self._serve():
                return 0

    def _reap(self) -> None:
        for pid in list(self._pids):
            found, status = os.waitpid(pid, os.WNOHANG)
            if found:
                self._pids.discard(pid)
                self._send({"exited": pid, "code": os.waitstatus_to_exitcode(status)})

    def _serve(self) -> bool:
        """Handles one request to fork a broker. Returns False if the supervisor has exited."""
        try:
            message, descriptors, _, _ = socket.recv_fds(self._channel, MAX_MESSAGE, DESCRIPTORS)
        except ConnectionResetError:
            return False
        if not message:
            return False
        request = json.loads(message)
        try:
            pid = os.fork()
            if not pid:
                _run(lambda: self._work(request, descriptors))
            self._pids.add(pid)
            self._send({"pid": pid})
        except OSError as error:
            self._send({"error": error.strerror})
        finally:
            for descriptor in descriptors:
                os.close(descriptor)
        return True

    def _send(self, message: dict[str, Any]) -> None:
        """Sends a message to the supervisor. Ignores errors, because _serve() detects a closed socket."""
        try:
            self._channel.send(json.dumps(message).encode())
        except OSError:
            return

    def _work(self, request: dict[str, Any], descriptors: Sequence[int]) -> int:
        """Runs a broker in the forked process, after resetting the spawner's signal handlers and descriptors."""
        os.setpgid(0, 0)
        signal.set_wakeup_fd(-1)
        for number in (signal.SIGINT, signal.SIGTERM, signal.SIGCHLD):
            signal.signal(number, signal.SIG_DFL)
        signal.signal(signal.SIGHUP, self._on_hangup)
        for target, descriptor in enumerate(descriptors):
            os.dup2(descriptor, target)
            os.close(descriptor)
        for descriptor in (self._woken, self._wake):
            os.close(descriptor)
        self._channel.close()
        sys.stdin, sys.stdout, sys.stderr = _standard(0, "r"), _standard(1, "w"), _standard(2, "w")
        name_process(request["name"])
        os.environ.update(request["environ"])
        return self._main(request["arguments"])


def _standard(descriptor: int, mode: str) -> IO[str]:
    """Opens a pipe to the supervisor, which decodes UTF-8 in every locale."""
    return os.fdopen(descriptor, mode, buffering=1, encoding="utf-8", errors="backslashreplace", closefd=False)


def name_process(name: str) -> None:
    """Sets the process name that `top` shows, if /proc exists. The command line remains the supervisor's."""
    try:
        with open("/proc/self/comm", "w", encoding="ascii") as file:
            file.write(name[:15])
    except OSError:
        return


def request(name: str, arguments: Sequence[str], environ: dict[str, str]) -> bytes:
    return json.dumps({"name": name, "arguments": list(arguments), "environ": environ}).encode()
