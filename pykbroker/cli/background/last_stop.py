"""Records why a checkout's broker has stopped or did not start, for `pykbroker status` and `up`."""

import time
from contextlib import suppress
from enum import StrEnum
from typing import NamedTuple

from pykbroker import system
from pykbroker.cli.background.folder import Folder
from pykbroker.workbench.discovery.projects import identity_of

_FILE = "last-stop.json"


class Cause(StrEnum):
    DOWN = "down"
    DOWN_KILLED = "killed_by_down"  # it did not stop in time
    SIGNAL = "signal"
    FAILURE = "failure"
    FAILED_START = "failed_start"
    KILL = "kill"
    REBOOT = "reboot"


class LastStop(NamedTuple):
    cause: Cause
    message: str | None = None  # of the error


class FailedStart(NamedTuple):
    """The reason that the broker's process gives to the command that has started it."""

    pid: int
    message: str
    log_size: int  # the log repeats the message from this position on
    port: int | None  # set if a port is in use
    port_cause: str | None  # the message about that port, without its advice


def publish_failure(folder: Folder, failure: FailedStart) -> None:
    """Keeps the state, which may be another broker's. If the file cannot be written, the log still has the reason."""
    with suppress(OSError):
        folder.write(_FILE, {"cause": Cause.FAILED_START, **failure._asdict()})


def failure_of(folder: Folder, pid: int) -> FailedStart | None:
    """Returns the reason that the process has published, or None."""
    try:
        fields = folder.read(_FILE)
        failure = FailedStart(*(fields[name] for name in FailedStart._fields))
    except (OSError, KeyError):  # the file is missing or damaged, or is about another stop
        return None
    return failure if failure.pid == pid else None


def record(folder: Folder, cause: Cause, message: str | None = None) -> None:
    """Replaces the broker's state with the reason. If that fails, as on a full disk, the state shows an abrupt end."""
    with suppress(OSError):
        folder.write(_FILE, {"cause": cause, "message": message})
        folder.withdraw()


def load(folder: Folder) -> LastStop | None:
    """Returns None if the reason is unknown, or no broker has run here. Call it only if no broker runs."""
    try:
        if (state := folder.last_state()) is None:
            fields = folder.read(_FILE)
            return LastStop(Cause(fields["cause"]), fields["message"])
    except (OSError, KeyError, ValueError):  # the file is missing or damaged
        return None
    if state.identity and list(state.identity) != identity_of(folder.parent):
        return None  # this is the copy of a running broker's folder
    booted = time.time() - system.seconds_since_boot()
    return LastStop(Cause.REBOOT if state.started and state.started < booted else Cause.KILL)
