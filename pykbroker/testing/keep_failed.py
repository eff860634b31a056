"""`pytest --kafka-keep-failed`: saves the kits of each failed test, and names the files in its report."""

import json
import os
from collections.abc import Callable, Collection, Generator
from typing import Any

import pytest

from pykbroker.testing import running
from pykbroker.testing.link import Face, method
from pykbroker.workbench.admin.local.keeping import KEEPER_VARIABLE, Keeper, Kept
from pykbroker.workbench.admin.local.options import Options

NAME = "kafka-keep-failed"
_TOO_LATE = Kept("No snapshot was saved of a kit that was closed before pytest saw the failure.", [])


class KeepFailed:
    """A pytest plugin. `kits_of` returns the running kits that a test has used. `summary` gets the line for the end.

    Without `folder`, the snapshots belong to the enclosing `pykbroker run --keep-failed`.
    """

    def __init__(
        self,
        config: pytest.Config,
        folder: str | None,
        kits_of: Callable[[pytest.Item], Collection[Face]],
        add_note: Callable[[pytest.TestReport, str], None],
        summary: list[str],
    ) -> None:
        given = getattr(config, "workerinput", {}).get(NAME)
        self._owns_keeper = not given and folder is not None
        if given or folder is None:
            self._keeper = Keeper(*(given or json.loads(os.environ[KEEPER_VARIABLE])))
        else:
            try:
                self._keeper = Keeper.for_new_run(folder)
            except ValueError as error:
                raise pytest.UsageError(f"--{NAME}: {error}") from None
        self._kits_of, self._add_note, self._summary = kits_of, add_note, summary
        self._test: str | None = None
        self._closed: dict[Face, Kept] = {}  # a kit that an exception closes is saved, but the test may still catch it
        running.ON_ERROR.append(self._on_error)
        running.WATCHERS.append(self)

    def pytest_unconfigure(self) -> None:
        running.ON_ERROR.remove(self._on_error)
        running.WATCHERS[:] = [watcher for watcher in running.WATCHERS if watcher is not self]

    def before_start(self, options: Options) -> Options:
        return options

    def on_start(self, broker: Face) -> None:
        pass

    def on_close(self, broker: Face) -> None:
        self._closed.setdefault(broker, _TOO_LATE)

    @pytest.hookimpl(optionalhook=True)
    def pytest_configure_node(self, node: Any) -> None:
        node.workerinput[NAME] = list(self._keeper)

    def pytest_runtest_logstart(self, nodeid: str) -> None:
        self._test = nodeid

    def _on_error(self, kit: Face) -> None:
        if self._test is not None:
            self._closed[kit] = self._keep(kit, self._test)

    def _keep(self, kit: Face, test: str) -> Kept:
        return self._keeper.keep(lambda operation, path: method(operation)(kit, path), test)

    @pytest.hookimpl(hookwrapper=True)
    def pytest_runtest_makereport(self, item: pytest.Item) -> Generator[None, Any]:
        outcome = yield
        kept, self._closed = list(self._closed.values()), {}
        if outcome.excinfo or not (report := outcome.get_result()).failed:
            for each in kept:
                each.discard()
            return
        if report.when != "teardown":
            # A test without a known kit may have used any, for example through a fixture that yields only an address.
            kits = self._kits_of(item) or ([] if any(each.files for each in kept) else list(running.RUNNING))
            kept += [self._keep(kit, item.nodeid) for kit in kits]
        if kept:
            self._add_note(report, "\n".join(dict.fromkeys(each.text for each in kept)))

    def pytest_sessionfinish(self) -> None:
        if self._owns_keeper and (summary := self._keeper.finish()):
            self._summary.append(f"pykbroker: {summary}")
