"""Remembers the warnings of operations, because a passing test does not show the log."""

from pykbroker.workbench.admin.cluster import Cluster

_MAX_WARNINGS = 100


class CallWarnings:
    """`lines` has the first distinct warnings that keys may be split, or records misread or left out."""

    def __init__(self, _: Cluster) -> None:
        self.lines: list[str] = []

    def add(self, line: str) -> None:
        if len(self.lines) < _MAX_WARNINGS and line not in self.lines:
            self.lines.append(line)
