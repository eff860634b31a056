"""The progress of pytest --kafka-shake, on a terminal or in a log."""

import os
import sys
from collections.abc import Collection, Generator
from typing import Any, TextIO

import pytest

from pykbroker.broker.node.advanceable_clock import MACHINE
from pykbroker.system.terminal import enable_ansi_escapes
from pykbroker.text.escaping import one_line
from pykbroker.text.words import count
from pykbroker.workbench.shake.runs.tally import Tally

# Makes room below the cursor, replaces the line there without wrapping it, and moves the cursor back.
_LINE_BELOW = "\x1bD\x1b[A\x1b7\x1b[E\x1b[2K\x1b[?7l{}\x1b[?7h\x1b8"
_LOG_INTERVAL = 10.0  # seconds


class ProgressLine:
    """The line below pytest's own. It must be erased before pytest writes again."""

    def __init__(self, config: pytest.Config) -> None:
        self._config = config
        self.label = "kafka-loss-check" if config.getoption("kafka_loss_check") else "kafka-shake"
        self._is_shown = False
        self._next_log_at = 0.0

    def show_step(self, text: str) -> None:
        """Shows the run that starts. Without a terminal, it logs some of the runs to standard error."""
        if self._has_terminal():
            self.show(text)
        elif text and MACHINE.monotonic() >= self._next_log_at:
            self._next_log_at = MACHINE.monotonic() + _LOG_INTERVAL
            self.log(text)

    def log(self, text: str) -> None:
        """Prints a line to standard error. Does nothing on a terminal."""
        if self._has_terminal():
            return
        if reporter := self._config.pluginmanager.get_plugin("terminalreporter"):
            reporter.ensure_newline()  # pytest then repeats the test's name before its outcome
            reporter.flush()
        verb = "shaking" if self.label == "kafka-shake" else "checking"
        print(f"{verb} {one_line(text)}", file=sys.stderr, flush=True)

    def _has_terminal(self) -> bool:
        # A worker of pytest-xdist shares only standard error with the controller, which draws the line.
        return self._can_draw(sys.stderr if hasattr(self._config, "workerinput") else sys.stdout)

    def _can_draw(self, stream: TextIO) -> bool:
        is_capturing = self._config.getoption("capture", "no") != "no"
        return is_capturing and os.environ.get("TERM") != "dumb" and enable_ansi_escapes(stream)

    def show(self, text: str) -> None:
        """Replaces the line. An empty `text` erases it."""
        if (text or self._is_shown) and self._can_draw(sys.stdout):
            self._is_shown = bool(text)
            print(_LINE_BELOW.format(text and one_line(f"{self.label}: {text}")), end="", flush=True)


class WorkerProgress:
    """The plugin for the controller of pytest-xdist. A worker reports a test's runs only when it has ended."""

    def __init__(self, line: ProgressLine, tallies: Collection[Tally]) -> None:
        self._line, self._tallies = line, tallies
        self._running: dict[str, str] = {}  # the names of the tests, by node id

    @pytest.hookimpl(hookwrapper=True)
    def pytest_runtest_logstart(self, nodeid: str, location: tuple[str, int | None, str]) -> Generator[None, Any]:
        self._running[nodeid] = location[2]
        yield from self._redrawn()

    @pytest.hookimpl(hookwrapper=True)
    def pytest_runtest_logreport(self, report: pytest.TestReport) -> Generator[None, Any]:
        if report.when not in ("setup", "call"):  # the teardown, or the crash of a worker
            self._running.pop(report.nodeid, None)
        yield from self._redrawn()

    @pytest.hookimpl(hookwrapper=True)
    def pytest_runtest_logfinish(self) -> Generator[None, Any]:
        yield from self._redrawn()

    @pytest.hookimpl(hookwrapper=True)
    def pytest_runtestloop(self) -> Generator[None, Any]:
        yield
        self._running.clear()
        self._line.show("")

    def _redrawn(self) -> Generator[None, Any]:
        self._line.show("")
        yield
        if self._running:
            runs = count(sum(tally.runs for tally in self._tallies), "run")
            self._line.show(f"{runs} done, running {', '.join(self._running.values())}")
