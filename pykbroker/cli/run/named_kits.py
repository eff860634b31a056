"""Sorts the kits of one run by the test that they are named after, and keeps the results that the tests report."""

import threading
from collections import Counter
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from time import monotonic

from pykbroker.broker.node.shared_server import BrokerFailure
from pykbroker.cli.run.kits import Kits
from pykbroker.testing.thread_link import ThreadLink
from pykbroker.text.escaping import one_line
from pykbroker.workbench.admin.local.options import Options
from pykbroker.workbench.kit_server.fresh_kits import KitTestResult

_MAX_EVENTS = 1000  # of one name that count as progress, so that a test which creates kits for ever is ended


@dataclass
class Named[K: Kits]:
    """The kits with one name. `kits` is None if they are not observed. `reports` are those of its failed tests."""

    kits: K | None
    results: list[KitTestResult] = field(default_factory=list)
    reports: list[str] = field(default_factory=list)
    events: int = 0


class RunKits[K: Kits]:
    """The observer of one run. `unnamed` observes the run's own broker and the kits without a name.

    `observer_for` returns the observer for the kits with a name. `rename` returns the name that they had before.
    """

    def __init__(
        self,
        unnamed: K | None,
        observer_for: Callable[[str], K | None] = lambda _: None,
        rename: Callable[[str], str] = str,
    ) -> None:
        self.unnamed, self._observer_for, self._rename = unnamed, observer_for, rename
        self._owners: dict[ThreadLink, Named[K]] = {}
        self._lock = threading.Lock()
        self._failure: BrokerFailure | None = None
        self._began_at = self._active_at = self._last_event_at = monotonic()
        self.named: dict[str, Named[K]] = {}
        self.expected = 1  # the number of observers that get a mishap

    @property
    def active_age(self) -> float:
        """The run's age when a named kit last started or ended, or got a result, in seconds."""
        return self._active_at - self._began_at

    @property
    def last_event_age(self) -> float:
        """Like `active_age`, but however many events a name has had."""
        return max(self._last_event_at - self._began_at, 0)

    @property
    def events(self) -> Counter[str]:
        """How many starts, results and ends the kits of each name have had."""
        with self._lock:
            return Counter({name: each.events for name, each in self.named.items()})

    @property
    def has_failed_test(self) -> bool:
        with self._lock:
            return any(result.outcome == "failed" for each in self.named.values() for result in each.results)

    @property
    def have_all_ended(self) -> bool:
        """Whether there were named kits, and none of them is running."""
        return bool(self.named) and not self._owners

    def observers(self) -> Iterator[K]:
        with self._lock:
            return filter(None, [self.unnamed, *(each.kits for each in self.named.values())])

    def begin(self, link: ThreadLink, options: Options) -> None:
        self.started(link, options, None)
        self._began_at = self._active_at = monotonic()

    def started(self, link: ThreadLink, options: Options, test: str | None) -> None:
        kits = self.unnamed
        if test is not None:
            name = self._rename(one_line(test))  # a replay line must be able to show it
            with self._lock:
                if name not in self.named:
                    self.named[name] = Named(self._observer_for(name))
                owner = self._owners[link] = self.named[name]
            kits = owner.kits
            self._note_progress(owner)
        if kits:
            kits.started(link, options)

    def tested(self, link: ThreadLink, result: KitTestResult, report: str) -> None:
        """Raises BrokerFailure, like finish() later."""
        try:
            link.check_brokers()
        except BrokerFailure as failure:
            self._failure = failure
            raise
        if (owner := self._owners.get(link)) is None:
            return
        owner.results.append(result._replace(test=one_line(result.test)))
        owner.reports += filter(None, [report])
        if owner.kits:
            owner.kits.settle(link)
        self._note_progress(owner)

    def ending(self, link: ThreadLink) -> None:
        owner = self._owners.get(link)
        if kits := owner.kits if owner else self.unnamed:
            kits.ending(link)
        if owner:
            self._note_progress(owner)
            self._owners.pop(link, None)  # only now, because the command waits while its clients settle

    def finish(self) -> None:
        """Reads the kits that remain. Raises BrokerFailure if a broker of any kit has crashed."""
        for kits in self.observers():
            kits.finish()
        if self._failure:
            raise self._failure

    def _note_progress(self, owner: Named[K]) -> None:
        owner.events += 1
        self._last_event_at = monotonic()
        if owner.events <= _MAX_EVENTS:
            self._active_at = self._last_event_at
