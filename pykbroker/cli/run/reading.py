"""Reads one result from each kit of a run, before the kit is deleted."""

import threading
from collections.abc import Awaitable, Callable

from pykbroker.testing.thread_link import ThreadLink
from pykbroker.workbench.admin.local.cluster import LocalCluster
from pykbroker.workbench.admin.local.options import Options
from pykbroker.workbench.kit_server.fresh_kits import KitTestResult


class KitReader[T]:
    """Calls `read` on the run's own broker, on the kits that are named after tests, and optionally on the others."""

    def __init__(self, read: Callable[[LocalCluster], Awaitable[T]], *, with_unnamed: bool) -> None:
        self._read, self._with_unnamed = read, with_unnamed
        self._live: set[ThreadLink] = set()
        self._lock = threading.Lock()  # keeps a kit open while another thread reads it
        self.results: list[T] = []

    def begin(self, link: ThreadLink, options: Options) -> None:
        self._live.add(link)

    def started(self, link: ThreadLink, options: Options, test: str | None) -> None:
        if test is not None or self._with_unnamed:
            self._live.add(link)

    def tested(self, link: ThreadLink, result: KitTestResult, report: str) -> None:
        """The kit of a failed test is read too."""

    def ending(self, link: ThreadLink) -> None:
        with self._lock:
            if link in self._live:
                try:
                    self.results.append(link.call(self._read))
                finally:
                    self._live.remove(link)  # only now, so that finish() waits for the result

    def finish(self) -> None:
        for link in list(self._live):
            self.ending(link)
