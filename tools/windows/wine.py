"""The location of the Wine environment ($PYKBROKER_WINDOWS_BED), and how to run programs in it."""

import os
import signal
import subprocess
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

HOME = Path(os.environ.get("PYKBROKER_WINDOWS_BED") or Path.home() / ".cache" / "pykbroker-windows").absolute()
PYTHON = HOME / "python"
PREFIX = HOME / "prefix"
# Holds a hash of the build's inputs. It is written last, so that an incomplete environment is never used.
STAMP = HOME / "made-of"
SECONDS = 300
# Debian's Wine does not reserve the fixed addresses that Windows needs. If Linux places the heap there by chance, the
# program exits with 1 before it has started.
WINE = ("setarch", "--addr-no-randomize", "wine")


class WineError(Exception):
    """The Wine environment cannot be created or started."""


def is_there() -> bool:
    return STAMP.exists()


def path(on_linux: Path) -> str:
    """Converts a Linux path to its Windows path under Wine."""
    return "Z:" + str(on_linux.absolute()).replace("/", "\\")


def python(*arguments: str) -> list[str]:
    """Returns a command that runs Python for Windows. That Python fails to start if its output is a regular file."""
    return [*WINE, str(PYTHON / "python.exe"), *arguments]


def environment() -> dict[str, str]:
    """Returns the environment variables for Wine, without a display and without those meant for Linux's Python."""
    foreign = ("PYTHON", "PYTEST", "WINE", "XDG_", "DISPLAY", "WAYLAND")
    kept = {name: value for name, value in os.environ.items() if not name.startswith(foreign)}
    # Wine would offer to download .NET and a browser, write menu entries, and open a debugger after a crash.
    disabled = "mscoree,mshtml,winemenubuilder.exe,winedbg.exe="
    logged = "-all,err+virtual"  # only the errors of memory mapping, which explain a failed start
    return kept | {"WINEPREFIX": str(PREFIX), "WINEDEBUG": logged, "WINEDLLOVERRIDES": disabled, "LC_ALL": "C.UTF-8"}


@contextmanager
def locked() -> Iterator[None]:
    """Locks the Wine environment for one run, because stopping its server ends every program in it."""
    import fcntl  # imported here, because Windows lacks fcntl and tools/dev.py imports this module on every system

    HOME.mkdir(parents=True, exist_ok=True)
    with (HOME / "lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        yield


@contextmanager
def server() -> Iterator[None]:
    """Runs wineserver, and ends all Windows programs on exit. The caller must hold locked()."""
    PREFIX.mkdir(exist_ok=True)
    # If the caller is killed, the server exits a minute after its last program.
    with subprocess.Popen(["wineserver", "--foreground", "--persistent=60"], env=environment()) as process:
        try:
            _await_server(process)
            # The first program starts Wine's services, which would keep a test's pipes open.
            run_silently("cmd", "/c", "exit")
            yield
        finally:
            process.send_signal(signal.SIGINT)


def _await_server(process: subprocess.Popen[bytes]) -> None:
    """Waits for wineserver's socket. A program started earlier would launch a second server that is never stopped."""
    deadline = time.monotonic() + SECONDS
    while not Path(f"/proc/{process.pid}/cwd/socket").is_socket():
        if process.poll() is not None or time.monotonic() > deadline:
            raise WineError(f"Wine's server does not start: does another one still run in {PREFIX}?")
        time.sleep(0.02)


def run_silently(*command: str) -> None:
    """Runs one of Wine's own programs."""
    null = subprocess.DEVNULL
    subprocess.run(
        [*WINE, *command], env=environment(), stdin=null, stdout=null, stderr=null, timeout=SECONDS, check=True
    )
