"""State shared by the tests of one pytest process: the run in progress, and which brokers a test has used."""

import re
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager, suppress
from weakref import WeakSet

from pykbroker.testing.link import Face, method
from pykbroker.testing.running import RUNNING
from pykbroker.testing.shake.elsewhere import Elsewhere
from pykbroker.testing.shake.item_run import ItemRun
from pykbroker.testing.shake.run_brokers import Selection
from pykbroker.testing.shake.same_ports import with_ports_of
from pykbroker.testing.shake.survivors import Survivors
from pykbroker.workbench.admin.local.options import Options
from pykbroker.workbench.shake.judge import Judging
from pykbroker.workbench.shake.runs.use import count_uses


class Uses:
    """Tells which of its brokers are still running, and were used after they had been added."""

    def __init__(self, brokers: Iterable[Face]) -> None:
        self._counts = {broker: _count(broker) for broker in brokers}
        self.started: list[Face] = []

    def add_started(self, broker: Face) -> None:
        self._counts[broker] = _count(broker)
        self.started.append(broker)

    def used(self) -> list[Face]:
        counts = list(self._counts.items())
        return [broker for broker, count in counts if broker in RUNNING and _count(broker) not in (count, None)]


def _count(broker: Face) -> int | None:
    with suppress(RuntimeError):  # another thread has closed the broker, or it has failed
        return method(count_uses)(broker)
    return None


class Stage:
    """The watcher of the running brokers. It gives each broker that starts to the run in progress."""

    def __init__(
        self, judging: Judging, selection: Selection, show_progress: Callable[[str], None], log: Callable[[str], None]
    ) -> None:
        self.judging, self.selection, self.show_progress, self.log = judging, selection, show_progress, log
        self.survivors, self.elsewhere = Survivors(), Elsewhere(judging.terms)
        self.of_fixtures: WeakSet[Face] = WeakSet()  # a teardown closes these, and the next setup starts new ones
        self.is_setting_up = False
        self.longest_setup = 0.0
        self.prefers_same_ports = False  # whether the last test with a shared broker has needed them
        self.run: ItemRun | None = None
        self._uses: Uses | None = None
        self._is_recording = False

    @contextmanager
    def showing(self, run: ItemRun, uses: Uses | None = None, *, is_recording: bool = True) -> Iterator[None]:
        self.run, self._uses, self._is_recording = run, uses, is_recording
        try:
            with run.watching():
                yield
        finally:
            self.run, self._uses, self._is_recording = None, None, False

    def before_start(self, options: Options) -> Options:
        if (run := self.run) is None:
            return options
        if run.old_listeners:
            options = with_ports_of(run.old_listeners.pop(0), options)
        run.has_fixed_port |= bool(options.port or re.search(r":[1-9]", options.settings.get("listeners", "")))
        return options

    def on_start(self, broker: Face) -> None:
        if self.is_setting_up:
            self.of_fixtures.add(broker)
        if (run := self.run) is None:
            return
        if self._uses:
            self._uses.add_started(broker)
        if self._is_recording:
            run.brokers.add(broker)

    def on_close(self, broker: Face) -> None:
        if run := self.run:
            run.brokers.remove(broker)
            run.release_frames()  # Once the broker is gone, a consumer's close() can block for minutes.
