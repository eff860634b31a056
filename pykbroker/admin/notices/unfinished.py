"""Remembers the waits that have returned although something was still missing."""

from collections import deque

from pykbroker.admin.cluster import Cluster
from pykbroker.text.escaping import one_line

_MAX_LINES = 50


class UnfinishedWaits:
    """`lines` has the latest distinct notices."""

    def __init__(self, _: Cluster) -> None:
        self.lines: deque[str] = deque(maxlen=_MAX_LINES)


def note_unfinished(cluster: Cluster, operation: str, missing: str) -> None:
    lines = cluster.part(UnfinishedWaits).lines
    if (line := one_line(f"{operation}() ran out of time and returned anyway: {missing}")) not in lines:
        lines.append(line)
