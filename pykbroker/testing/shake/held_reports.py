"""Gives the controller of pytest-xdist a copy of the reports that a worker holds back, in case that worker dies."""

from collections.abc import Generator, Iterable
from functools import partial
from typing import Any

import pytest

from pykbroker.workbench.shake.runs.tally import Tally

TALLY = "kafka_shake"  # the attribute of a teardown report that has the test's Tally, as a list
_CHANNEL = "kafka_shake_held_reports"


def send_copies(config: pytest.Config, reports: Iterable[pytest.TestReport]) -> None:
    """Sends the reports of one test. Does nothing unless this process is a worker."""
    if (channel := getattr(config, "workerinput", {}).get(_CHANNEL)) is not None:
        channel.send([config.hook.pytest_report_to_serializable(config=config, report=each) for each in reports])


class HeldReports:
    """The controller's plugin. It logs the copies whose originals never arrive."""

    def __init__(self, config: pytest.Config) -> None:
        self._config = config
        self._copies: dict[tuple[Any, str], list[dict[str, Any]]] = {}  # by worker and node id

    def tallies(self) -> dict[str, Tally]:
        copies = (each for of_test in list(self._copies.values()) for each in of_test)
        return {each["nodeid"]: Tally(*each[TALLY]) for each in copies if TALLY in each}

    def pytest_configure_node(self, node: Any) -> None:
        channel = node.workerinput[_CHANNEL] = node.gateway.newchannel()
        channel.setcallback(partial(self._keep, node))

    def _keep(self, node: Any, copies: list[dict[str, Any]]) -> None:
        """Runs in the thread that receives all messages of the worker, and so before the originals arrive."""
        self._copies[node, copies[0]["nodeid"]] = copies

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        self._copies.pop((getattr(report, "node", None), report.nodeid), None)

    def pytest_testnodedown(self, node: Any) -> None:
        self._log([key for key in list(self._copies) if key[0] is node])

    @pytest.hookimpl(hookwrapper=True)
    def pytest_runtestloop(self) -> Generator[None, Any]:
        yield
        self._log(list(self._copies))  # an interrupted controller reads no more reports

    def _log(self, keys: list[tuple[Any, str]]) -> None:
        hook = self._config.hook
        for key in keys:
            for data in self._copies.pop(key):
                report = hook.pytest_report_from_serializable(config=self._config, data=data)
                report.node = key[0]
                hook.pytest_runtest_logreport(report=report)
