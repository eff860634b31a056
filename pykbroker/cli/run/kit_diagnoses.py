"""Keeps the diagnoses of the kits that get no test result, as with Node's startKafka(). No test prints those."""

import threading

from pykbroker.testing.thread_link import ThreadLink
from pykbroker.workbench.admin.local.options import Options
from pykbroker.workbench.admin.report import diagnoses, shortened
from pykbroker.workbench.kit_server.fresh_kits import KitObserver, KitTestResult

_MAX_LINES = 50


class KitDiagnoses:
    """Observes the kits of one run, and passes each call on to `other`."""

    def __init__(self, other: KitObserver | None) -> None:
        self._other = other
        self._unreported: dict[ThreadLink, str] = {}  # the names of the running kits that have got no result
        self._lock = threading.Lock()  # keeps a kit open while another thread reads it
        self._lines: list[str] = []
        self.has_kits = False
        self.has_failed_test = False

    @property
    def unreported(self) -> int:
        """Returns the number of running kits that have got no result."""
        return len(self._unreported)

    def started(self, link: ThreadLink, options: Options, test: str | None) -> None:
        self.has_kits = True
        self._unreported[link] = test or "a kit without a name"
        if self._other:
            self._other.started(link, options, test)

    def tested(self, link: ThreadLink, result: KitTestResult, report: str) -> None:
        self._unreported.pop(link, None)
        if result.outcome == "failed":
            self.has_failed_test = True
        if self._other:
            self._other.tested(link, result, report)

    def ending(self, link: ThreadLink) -> None:
        if self._other:
            self._other.ending(link)
        self._read(link)

    def finish(self) -> list[str]:
        """Reads the kits that remain, and returns all diagnoses, each with the name of its kit."""
        for link in list(self._unreported):
            self._read(link)
        with self._lock:
            return shortened(self._lines, _MAX_LINES)

    def _read(self, link: ThreadLink) -> None:
        with self._lock:
            if name := self._unreported.pop(link, None):
                self._lines += [f"{name}: {line}" for line in link.call(diagnoses)]
