"""State that is created at its first use and lives as long as its owner."""

from collections.abc import Callable
from typing import Any, Self, cast


class HasParts:
    """The base of Cluster and LocalBroker."""

    def __init__(self) -> None:
        self.parts: dict[object, Any] = {}

    def part[T](self, kind: Callable[[Self], T]) -> T:
        """Returns the one instance of `kind`. The first call creates it as `kind(self)`."""
        if kind not in self.parts:
            self.parts[kind] = kind(self)
            self._on_part(self.parts[kind])
        return cast("T", self.parts[kind])

    def _on_part(self, part: object) -> None:
        """Called once with each new part."""
