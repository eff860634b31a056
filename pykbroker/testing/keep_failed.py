"""`pytest --kafka-keep-failed`: saves the kits of each failed test, and names the files in its report."""

from collections.abc import Callable, Generator, Iterable
from typing import Any

import pytest

from pykbroker.testing import running
from pykbroker.testing.link import Face, method
from pykbroker.workbench.admin.local.keeping import Keeper, Kept

NAME = "kafka-keep-failed"


class KeepFailed:
    """A pytest plugin. `kits_of` returns the running kits that a test has used. `summary` gets the line for the end."""

    def __init__(
        self,
        config: pytest.Config,
        folder: str,
        kits_of: Callable[[pytest.Item], Iterable[Face]],
        add_note: Callable[[pytest.TestReport, str], None],
        summary: list[str],
    ) -> None:
        given = getattr(config, "workerinput", {}).get(NAME)
        self._keeper = Keeper(*given) if given else Keeper.for_new_run(folder)
        self._is_worker = bool(given)
        self._kits_of, self._add_note, self._summary = kits_of, add_note, summary
        self._test: str | None = None
        self._closed: list[Kept] = []  # of the kits that an exception has closed, which the test may still catch
        running.ON_ERROR.append(self._on_error)

    def pytest_unconfigure(self) -> None:
        running.ON_ERROR.remove(self._on_error)

    @pytest.hookimpl(optionalhook=True)
    def pytest_configure_node(self, node: Any) -> None:
        node.workerinput[NAME] = list(self._keeper)

    def pytest_runtest_logstart(self, nodeid: str) -> None:
        self._test = nodeid

    def _on_error(self, kit: Face) -> None:
        if self._test is not None:
            self._closed.append(self._keep(kit, self._test))

    def _keep(self, kit: Face, test: str) -> Kept:
        return self._keeper.keep(lambda operation, path: method(operation)(kit, path), test)

    @pytest.hookimpl(hookwrapper=True)
    def pytest_runtest_makereport(self, item: pytest.Item) -> Generator[None, Any]:
        outcome = yield
        kept, self._closed = self._closed, []
        if outcome.excinfo or not (report := outcome.get_result()).failed:
            for each in kept:
                each.discard()
            return
        if report.when != "teardown":
            kept += [self._keep(kit, item.nodeid) for kit in self._kits_of(item)]
        if kept:
            self._add_note(report, "\n".join(each.text for each in kept))

    def pytest_sessionfinish(self) -> None:
        if not self._is_worker and (summary := self._keeper.finish()):
            self._summary.append(f"pykbroker: {summary}")
