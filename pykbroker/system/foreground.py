"""Runs a user's command in the foreground, with this process's standard streams, terminal and signals.

The command inherits open descriptors, and ignored or blocked signals except SIGPIPE, SIGXFSZ and SIGCHLD. A signal to
the process group reaches it directly. A signal to this process alone is passed on after 0.1 s, to the command and its
descendants. SIGUSR1, SIGUSR2 and SIGWINCH go only to the command. After a signal, its remaining children get up to 5 s
to clean up. Ctrl-Z suspends this process too, when the command has stopped or after 1 s.
"""

import errno
import os
import shutil
import signal
import subprocess
import sys
import threading
import time
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager
from queue import Empty, SimpleQueue
from typing import IO, Any, NamedTuple

from pykbroker.system.exit_codes import after_signal

_POLL_SECONDS = 0.25

if sys.platform == "win32":
    import ctypes
    from ctypes import wintypes

    from pykbroker.system import batch_files

    _SIGNALS = _STOP_SIGNALS = (signal.SIGINT, signal.SIGBREAK)
    _EXTENDED_LIMITS, _KILL_ON_JOB_CLOSE, _BREAKAWAY_OK = 9, 0x2000, 0x800
    _SET_QUOTA_AND_TERMINATE = 0x101  # the access rights that AssignProcessToJobObject needs

    class _BasicLimits(ctypes.Structure):
        _fields_ = (
            ("times", ctypes.c_int64 * 2),
            ("flags", wintypes.DWORD),
            ("working_set", ctypes.c_size_t * 2),
            ("processes", wintypes.DWORD),
            ("affinity", ctypes.c_size_t),
            ("classes", wintypes.DWORD * 2),
        )

    class _Limits(ctypes.Structure):
        """Windows' JOBOBJECT_EXTENDED_LIMIT_INFORMATION."""

        _fields_ = (("basic", _BasicLimits), ("io", ctypes.c_uint64 * 6), ("memory", ctypes.c_size_t * 4))

    _kernel = ctypes.WinDLL("kernel32", use_last_error=True)
    _kernel.CreateJobObjectW.restype = _kernel.OpenProcess.restype = wintypes.HANDLE
    _kernel.SetInformationJobObject.argtypes = (wintypes.HANDLE, ctypes.c_int, wintypes.LPVOID, wintypes.DWORD)
    _kernel.AssignProcessToJobObject.argtypes = (wintypes.HANDLE, wintypes.HANDLE)
    _kernel.CloseHandle.argtypes = (wintypes.HANDLE,)

    def _find(name: str) -> str | None:
        # The suffix is added here, because Maven and npm also install a Unix script without a suffix.
        suffixes = tuple(filter(None, os.environ.get("PATHEXT", ".COM;.EXE;.BAT;.CMD").lower().split(";")))
        names = [name] if name.lower().endswith(suffixes) else [name + suffix for suffix in suffixes]
        folders = [""] if os.path.dirname(name) else ["", *os.get_exec_path()]
        paths = (os.path.abspath(os.path.join(folder.strip('"'), each)) for folder in folders for each in names)
        return next(filter(os.path.isfile, paths), None)

    def _start(command: Sequence[str], environ: Mapping[str, str], **streams: Any) -> subprocess.Popen[bytes]:
        words = [find_program(command[0]), *command[1:]]
        if not words[0].lower().endswith(batch_files.SUFFIXES):
            return subprocess.Popen(words, env=environ, **streams)
        try:
            line = batch_files.command_line(os.environ.get("COMSPEC") or shutil.which("cmd") or "cmd.exe", words)
        except ValueError as error:
            raise OSError(errno.EINVAL, str(error)) from None
        return subprocess.Popen(line, env=environ, **streams)

    class _Relay:
        """Does nothing, because the console sends Ctrl-C and Ctrl-Break to the command too."""

        def __init__(self, stack: ExitStack) -> None: ...
        def unblock(self) -> None: ...
        def pass_on(self, pid: int, number: int, received_at: float, *, is_early: bool, is_ignored: bool) -> None: ...
        def wait_for_cleanup(self) -> None: ...

    def _limit(job: int, flags: int) -> bool:
        limits = _Limits(basic=_BasicLimits(flags=flags | _BREAKAWAY_OK))
        return bool(_kernel.SetInformationJobObject(job, _EXTENDED_LIMITS, ctypes.byref(limits), ctypes.sizeof(limits)))

    @contextmanager
    def _tie_to_parent(pid: int) -> Iterator[None]:
        """Puts a process into a job object, which Windows terminates if the block raises or this process dies."""
        with ExitStack() as handles:
            job = _kernel.CreateJobObjectW(None, None)
            handles.callback(_kernel.CloseHandle, job)
            process = _kernel.OpenProcess(_SET_QUOTA_AND_TERMINATE, False, pid)
            handles.callback(_kernel.CloseHandle, process)
            # The assignment fails if the process has already exited, or a sandbox forbids jobs. The command still runs.
            is_tied = _limit(job, _KILL_ON_JOB_CLOSE) and _kernel.AssignProcessToJobObject(job, process)
            yield
            if is_tied:
                _limit(job, 0)  # a daemon that the command has started, such as Gradle's, keeps running

    def terminate(pid: int) -> None:
        """Does nothing, because the job object has terminated the command."""

else:
    from contextlib import closing, suppress

    from pykbroker.system import process_tree
    from pykbroker.system.group_witness import GroupWitness

    _STOP_SIGNALS = (signal.SIGINT, signal.SIGQUIT, signal.SIGTERM, signal.SIGHUP, signal.SIGABRT, signal.SIGALRM)
    _PRIVATE_SIGNALS = (signal.SIGUSR1, signal.SIGUSR2, signal.SIGWINCH)  # not for the command's descendants
    _OPPOSITES: dict[int, int] = {signal.SIGTSTP: signal.SIGCONT, signal.SIGCONT: signal.SIGTSTP}
    _SIGNALS = (*_STOP_SIGNALS, *_PRIVATE_SIGNALS, *_OPPOSITES)
    _SUSPEND_TIMEOUT, _SUSPEND_POLL_SECONDS = 1.0, 0.02

    def _find(name: str) -> str | None:
        # A path is returned even if it is not executable, so that the start reports the real cause.
        return name if os.sep in name and os.path.exists(name) else shutil.which(name)

    def _start(command: Sequence[str], environ: Mapping[str, str], **streams: Any) -> subprocess.Popen[bytes]:
        # Inherited descriptors stay open, for make's jobserver and <(…). Python's own are not inheritable.
        return subprocess.Popen(command, executable=find_program(command[0]), env=environ, close_fds=False, **streams)

    class _Relay:
        """Passes on the signals that have not reached the command by themselves.

        The command stays in this process group, so that the terminal and job control treat it as without a wrapper.
        """

        def __init__(self, stack: ExitStack) -> None:
            # If SIGCHLD is ignored, the system discards the exit code, and subprocess reports 0.
            if signal.getsignal(signal.SIGCHLD) == signal.SIG_IGN:
                stack.callback(signal.signal, signal.SIGCHLD, signal.signal(signal.SIGCHLD, signal.SIG_DFL))
            self._witness = stack.enter_context(closing(GroupWitness(_SIGNALS)))
            self._earlier = {*process_tree.group_members()}
            self._stack = stack
            # Python calls the handlers of pending signals in numeric order. Only its wakeup pipe has the real order.
            self._arrivals, writing = os.pipe()
            for descriptor in (self._arrivals, writing):
                stack.callback(os.close, descriptor)
                os.set_blocking(descriptor, False)
            stack.callback(signal.set_wakeup_fd, signal.set_wakeup_fd(writing, warn_on_full_buffer=False))
            self._superseded: int | None = None

        def unblock(self) -> None:
            """Unblocks the signals, once the command has inherited the original mask."""
            mask = signal.pthread_sigmask(signal.SIG_UNBLOCK, _SIGNALS)
            self._stack.callback(signal.pthread_sigmask, signal.SIG_SETMASK, mask)

        def pass_on(self, pid: int, number: int, received_at: float, *, is_early: bool, is_ignored: bool) -> None:
            """Passes a signal on if necessary, and suspends this process after SIGTSTP.

            `is_early`: the command did not exist yet, so a signal to the group has missed it.
            """
            was_sent_to_group = self._witness.has_seen(number, received_at)
            # The system discards a pending SIGTSTP when SIGCONT arrives, and the reverse, also for the witness.
            if self._is_superseded(number):
                return
            with suppress(ProcessLookupError):  # the command has exited
                if is_early or not was_sent_to_group or os.getpgid(pid) != os.getpgrp():
                    process_tree.send([pid] if number in _PRIVATE_SIGNALS else process_tree.tree([pid]), number)
            if number == signal.SIGTSTP and not is_ignored:
                self._suspend_after(pid)

        def _suspend_after(self, pid: int) -> None:
            """Suspends this process after the command, which may still need the terminal to restore its settings."""
            deadline = time.monotonic() + _SUSPEND_TIMEOUT
            while not (process_tree.is_stopped(pid) or self._is_superseded(signal.SIGTSTP)):
                if time.monotonic() > deadline:
                    break
                time.sleep(_SUSPEND_POLL_SECONDS)
            if not self._is_superseded(signal.SIGTSTP):
                handler = signal.signal(signal.SIGTSTP, signal.SIG_DFL)
                signal.raise_signal(signal.SIGTSTP)  # returns after SIGCONT
                signal.signal(signal.SIGTSTP, handler)

        def _is_superseded(self, number: int) -> bool:
            """Returns whether `number` is SIGTSTP and SIGCONT has arrived after it, or the reverse."""
            with suppress(BlockingIOError):  # the pipe is empty
                while arrived := os.read(self._arrivals, 1):
                    self._superseded = _OPPOSITES.get(arrived[0], self._superseded)
            return number == self._superseded

        def wait_for_cleanup(self) -> None:
            """Waits for the command's children, because `sh -c` dies of a signal before they have cleaned up."""
            process_tree.wait(process_tree.orphans(self._earlier))

    @contextmanager
    def _tie_to_parent(pid: int) -> Iterator[None]:
        """Does nothing, because on Unix another process must call terminate() if this one dies."""
        yield

    def terminate(pid: int) -> None:
        """Terminates a command and its descendants."""
        process_tree.terminate(pid)


class Unattended(NamedTuple):
    """Runs a command without input, sends its output to a file, and terminates it after `seconds`.

    `is_stuck` is polled with the command's age in seconds, and terminates it earlier by returning True.
    """

    output: IO[bytes]
    seconds: float
    is_stuck: Callable[[float], bool] = lambda _: False


class Exit(NamedTuple):
    """`code` is 128 + N if signal N has ended the command. `is_interrupted`: this process got a signal to stop."""

    code: int
    is_interrupted: bool
    has_timed_out: bool


def find_program(name: str) -> str:
    """Returns the path of the program that a shell would run. Raises FileNotFoundError."""
    if (path := _find(name)) is None:
        raise FileNotFoundError(errno.ENOENT, "command not found", name)
    return path


def original_environment() -> dict[str, str]:
    """Returns os.environ without the LC_CTYPE that Python sets for itself in the C locale (PEP 538). Needs /proc."""
    environ = dict(os.environ)
    if environ.get("LC_CTYPE") in ("C.UTF-8", "C.utf8", "UTF-8") and os.access("/proc/self/environ", os.R_OK):
        del environ["LC_CTYPE"]
        with open("/proc/self/environ", "rb") as file:
            entries = (os.fsdecode(entry).partition("=") for entry in file.read().split(b"\0"))
        environ |= {name: value for name, _, value in entries if name == "LC_CTYPE"}
    return environ


def run(
    command: Sequence[str],
    environ: Mapping[str, str],
    on_start: Callable[[int], None],
    unattended: Unattended | None = None,
) -> Exit:
    """Runs a command until it exits. Call it in the main thread.

    `on_start` gets the process id. Raises OSError if the command cannot be started.
    """
    events: SimpleQueue[tuple[int, float] | None] = SimpleQueue()  # a signal and its time, or None for the exit
    received: set[int] = set()
    has_timed_out = False
    streams: dict[str, Any] = {}
    if unattended:
        streams = {"stdin": subprocess.DEVNULL, "stdout": unattended.output, "stderr": subprocess.STDOUT}

    def on_signal(number: int, _: object) -> None:
        received.add(number)
        events.put((number, time.monotonic()))

    def wait_for_exit() -> None:
        process.wait()
        events.put(None)

    def handle(numbers: Iterable[int]) -> None:
        for number in numbers:
            stack.callback(signal.signal, number, signal.signal(number, on_signal) or signal.SIG_DFL)

    def next_event() -> tuple[int, float] | None:
        """Raises Empty if the command must be terminated."""
        while True:
            age = time.monotonic() - started - suspended
            left = max(unattended.seconds - age, 0) if unattended else _POLL_SECONDS
            try:
                # A signal that another thread receives does not end this wait, and its handler runs only afterwards.
                return events.get(timeout=min(left, _POLL_SECONDS))
            except Empty:
                if unattended and (not left or unattended.is_stuck(age)) and events.empty():
                    raise

    with ExitStack() as stack:
        relay = _Relay(stack)
        ignored = {number for number in _SIGNALS if signal.getsignal(number) == signal.SIG_IGN}
        handle({*_SIGNALS} - ignored)
        started = time.monotonic()
        process = _start(command, environ, **streams)
        handle(ignored)  # only now, because the command must inherit what nohup ignores, but may set a handler
        relay.unblock()
        suspended = 0.0
        try:
            with _tie_to_parent(process.pid):
                on_start(process.pid)
                threading.Thread(target=wait_for_exit, name="command", daemon=True).start()
                while event := next_event():
                    number, received_at = event
                    is_early, handled_at = received_at < started, time.monotonic()
                    relay.pass_on(process.pid, number, received_at, is_early=is_early, is_ignored=number in ignored)
                    suspended += time.monotonic() - handled_at  # a suspended command does not hang
        except Empty:
            has_timed_out = True
            terminate(process.pid)
            process.kill()  # on Windows, a sandbox may have forbidden the job object
        code = process.wait()
        if is_interrupted := not received.isdisjoint({*_STOP_SIGNALS} - ignored):
            relay.wait_for_cleanup()
    return Exit(code if code >= 0 else after_signal(-code), is_interrupted, has_timed_out)
