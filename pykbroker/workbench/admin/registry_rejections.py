"""The requests that a cluster's schema registry has rejected, for the account of recent clients."""

from typing import NamedTuple

from pykbroker.broker.node.advanceable_clock import MACHINE
from pykbroker.workbench.admin.cluster import Cluster

_MAX_KEPT, _MAX_CHARACTERS = 12, 500


class Rejected(NamedTuple):
    """`at` is the wall time of the last of the equal requests."""

    at: float
    repeats: int


def _shortened(text: str) -> str:
    return text if len(text) <= _MAX_CHARACTERS else f"{text[:_MAX_CHARACTERS]}…"


class RegistryRejections:
    def __init__(self, _: Cluster) -> None:
        self.last: dict[tuple[str, str], Rejected] = {}  # by request and response, the oldest first

    def add(self, method: str, path: str, status: int, message: str) -> None:
        key = _shortened(f"{method} {path}"), _shortened(f"{status} {message}")
        earlier = self.last.pop(key, None)
        self.last[key] = Rejected(MACHINE.time_ns() / 1e9, earlier.repeats + 1 if earlier else 1)
        if len(self.last) > _MAX_KEPT:
            del self.last[next(iter(self.last))]

    async def clear(self) -> None:
        self.last.clear()
