"""Prints what a command is waiting for, if the wait lasts for several seconds.

After 2 s, the line names the brokers or the controller that do not respond. If all respond, it is printed after 10 s.
The error of a command that gives up names the same cause.
"""

import threading
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager

from pykbroker.cli.client.screen import remark
from pykbroker.workbench.client import Client
from pykbroker.workbench.client.errors import BrokerError
from pykbroker.workbench.client.waits import Wait

# Seconds of waiting before the cause is looked for, and before a wait without a known cause is reported.
LOOK_AFTER, REPORT_AFTER = 2.0, 10.0
_CHECK_INTERVAL, _LOOK_INTERVAL = 0.5, 5.0
FindCause = Callable[[Client, Wait], str]  # returns "" if the cause is unknown


def _probe_brokers(kafka: Client, _wait: Wait) -> str:
    from pykbroker.cli.client.outage import find_outage

    return find_outage(kafka)


@contextmanager
def reporting_waits(kafka: Client, find_cause: FindCause = _probe_brokers) -> Iterator[None]:
    """Watches the client's waits in a thread for the duration of the block."""
    ended, printing = threading.Event(), threading.Lock()
    threading.Thread(target=_watch, args=(kafka, find_cause, ended, printing), name="waits", daemon=True).start()
    try:
        yield
    finally:
        with printing:  # Python aborts if it exits while a daemon thread writes to a stream
            ended.set()


def _watch(kafka: Client, find_cause: FindCause, ended: threading.Event, printing: threading.Lock) -> None:
    reported, look_at = None, 0.0
    while not ended.wait(_CHECK_INTERVAL):
        wait, now = kafka.waits.longest(), time.monotonic()
        if wait is None:
            reported = None
        if wait is None or now < max(wait.since + LOOK_AFTER, look_at):
            continue
        cause, look_at = find_cause(kafka, wait), time.monotonic() + _LOOK_INTERVAL
        if not cause and now < wait.since + REPORT_AFTER:
            continue
        if not cause and isinstance(wait.error, BrokerError):
            cause = f"Last error: {wait.error}."
        with printing:
            current = kafka.waits.longest()
            if not ended.is_set() and current is not None and current.since <= now and cause != reported:
                reported = cause
                remark(f"Waiting for {wait.purpose}. {cause}".rstrip(), flushes_output=False)
