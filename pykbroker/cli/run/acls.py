"""pykbroker run --acls: runs the command once, and prints the ACLs that its clients have needed."""

import sys
import threading
from collections.abc import Sequence

from pykbroker.admin.acls.operations import Recorded, access_logs, needed_by
from pykbroker.admin.acls.recording import keep_through_clear
from pykbroker.admin.local.options import Options
from pykbroker.cli.run.once import Outcome, Setup, run_once
from pykbroker.testing.thread_link import ThreadLink
from pykbroker.web.fresh_kits import KitTestResult


class _AccessLogs:
    """Reads the logs of the run's own broker and of the kits that are named after tests, before they are deleted."""

    def __init__(self) -> None:
        self._live: set[ThreadLink] = set()
        self._lock = threading.Lock()  # keeps a kit open while another thread reads it
        self.logs: list[Recorded] = []

    def begin(self, link: ThreadLink, options: Options) -> None:
        self._live.add(link)

    def started(self, link: ThreadLink, options: Options, test: str | None) -> None:
        if test is not None:
            self._live.add(link)

    def tested(self, link: ThreadLink, result: KitTestResult, report: str) -> None:
        """A failed test has needed its ACLs too."""

    def ending(self, link: ThreadLink) -> None:
        with self._lock:
            if link in self._live:
                self._live.remove(link)
                self.logs += link.call(access_logs)

    def finish(self) -> None:
        for link in list(self._live):
            self.ending(link)


def run_and_list(command: Sequence[str], setup: Setup) -> Outcome:
    """Raises what run_once() raises. Prints nothing if a broker has crashed."""
    # Tests often call clear() over HTTP between their cases, and the result must cover all cases.
    preparations, observer = [*setup.preparations, keep_through_clear], _AccessLogs()
    outcome = run_once(command, setup._replace(preparations=preparations, observer=observer))
    if outcome.broker_failure is None:
        caveat = " before it failed" if outcome.exit_code else ""
        needed = needed_by(observer.logs)
        print(f"pykbroker run: the ACLs that the command needed{caveat}:\n\n{needed}", file=sys.stderr)
    return outcome
