"""Detects the monkey patching of gevent and eventlet, and offers a thread and a signal that work with and without it.

Trio cannot run in a patched process, so the brokers then get a process of their own.
"""

import _thread
import math
import select
import subprocess
import sys
import threading
from collections.abc import Callable
from contextlib import suppress
from importlib import import_module
from typing import Any

import outcome

from pykbroker.testing import unpatched

_FIRST_POLL_SECONDS, _MAX_POLL_SECONDS = 0.0002, 0.005


def patching_library() -> str:
    """Returns "gevent" or "eventlet" if that library has replaced sockets, select or threads, otherwise ""."""
    for library, module, function in (
        ("gevent", "gevent.monkey", "is_module_patched"),
        ("eventlet", "eventlet.patcher", "is_monkey_patched"),
    ):
        is_patched = getattr(sys.modules.get(module), function, None)
        if is_patched and any(map(is_patched, ("socket", "select", "threading", "thread"))):
            return library
    return ""


def _original(module: str, name: str) -> Any:
    """Returns an attribute of a standard module as it was before the patching."""
    match patching_library():
        case "gevent":
            return sys.modules["gevent.monkey"].get_original(module, name)
        case "eventlet":
            return getattr(sys.modules["eventlet.patcher"].original(module), name)
        case _:
            return getattr(sys.modules[module], name)


def import_trio() -> None:
    """Imports Trio in a patched process. Except on Linux, the import fails if the patching has removed kqueue."""
    if "trio" in sys.modules or not patching_library():
        return
    removed = [name for name in ("epoll", "kqueue", "kevent") if not hasattr(select, name)]
    try:
        for name in removed:
            with suppress(AttributeError):  # This operating system may lack the function, as Linux lacks kqueue.
                setattr(select, name, _original("select", name))
        import_module("trio")
    finally:
        for name in removed:
            vars(select).pop(name, None)


def start_native_thread(work: Callable[[], None]) -> None:
    """Starts a daemon thread of the operating system, never a greenlet."""
    _original("_thread", "start_new_thread")(work, ())


def native_thread_id() -> int:
    """Returns the id of the current thread, never that of a greenlet."""
    return int(_original("_thread", "get_ident")())


def start_beside_asyncio(work: Callable[[], None]) -> None:
    """Starts `work` in a patched process, so that it runs while the caller's asyncio loop waits."""
    # Use a greenlet even if threads are not patched, because gevent's Popen fails in a native thread.
    if _is_patched_by_gevent("select"):
        sys.modules["gevent"].spawn(work)
    else:
        threading.Thread(target=work, daemon=True).start()


def _is_patched_by_gevent(module: str) -> bool:
    return patching_library() == "gevent" and sys.modules["gevent.monkey"].is_module_patched(module)


def start_process(command: list[str], **options: Any) -> "subprocess.Popen[bytes]":
    """Starts a process with subprocess.Popen, in a way that also works in a greenlet and under a test's patches."""
    if not patching_library():
        return unpatched.subprocess.Popen(command, **options)
    if patching_library() != "gevent" or _is_patched_by_gevent("subprocess"):
        return subprocess.Popen(command, **options)
    # The original Popen hangs in a thread where gevent's hub runs, because gevent defers os.close() there.
    done = Signal()
    results: list[outcome.Outcome[subprocess.Popen[bytes]]] = []

    def start() -> None:
        results.append(outcome.capture(lambda: subprocess.Popen(command, **options)))
        done.set()

    start_native_thread(start)
    done.wait()
    return results[0].unwrap()


def native_lock() -> _thread.LockType:
    """Returns a lock for threads of the operating system. A greenlet must not yield while it holds the lock."""
    lock: _thread.LockType = _original("_thread", "allocate_lock")()
    return lock


class Signal:
    """Like threading.Event, but any thread may set it for any greenlet, regardless of when the process was patched."""

    def __init__(self) -> None:
        self.is_set = False
        self._first = native_lock()
        self._gate = native_lock()
        self._gate.acquire()

    def set(self) -> None:
        self.is_set = True
        if self._first.acquire(blocking=False):
            self._gate.release()

    def wait(self, seconds: float = math.inf) -> bool:
        """Waits for the signal and returns whether it is set. Other greenlets, such as Kafka clients, keep running."""
        if library := patching_library():
            pause = _FIRST_POLL_SECONDS
            while not self.is_set and seconds > 0:
                sys.modules[library].sleep(pause)
                seconds -= pause
                pause = min(2 * pause, _MAX_POLL_SECONDS)
        elif not self.is_set and self._gate.acquire(timeout=-1 if seconds == math.inf else seconds):
            self._gate.release()
        return self.is_set
