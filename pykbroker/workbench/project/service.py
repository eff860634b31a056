"""The table [service], which tells the loss check and shaking which clients are under test."""

import json
from collections.abc import Iterable
from typing import Literal, NamedTuple

from pykbroker.text.globs import matches_glob

NAME_KEYS = ("groups", "writes", "dead_letters", "retries")


def matches(name: str, patterns: Iterable[str]) -> bool:
    """Returns whether a glob matches. A name also matches itself, because a group id may contain brackets."""
    return any(name == pattern or matches_glob(name, pattern) for pattern in patterns)


class Service(NamedTuple):
    """The names may be globs. `is_inferred` is true if they come from a clean run, and not from the user."""

    groups: tuple[str, ...] = ()
    writes: tuple[str, ...] = ()
    dead_letters: tuple[str, ...] = ()
    duplicates: Literal["allowed", "forbidden"] = "forbidden"
    restarts: bool = False
    is_inferred: bool = False
    retries: tuple[str, ...] = ()
    outbox: bool = False
    wait_seconds: int = 6  # longer than the 5 s between two automatic commits
    after_failure: Literal["unknown", "waits", "combines"] = "unknown"

    def has_group(self, name: str) -> bool:
        return matches(name, self.groups)

    def writes_to(self, topic: str) -> bool:
        return matches(topic, (*self.writes, *self.retries))

    def is_dead_letter(self, topic: str) -> bool:
        return matches(topic, self.dead_letters)

    def as_toml(self) -> str:
        """Returns the table for pykbroker.toml, without its empty lists and an unknown `after_failure`."""
        keys = [*(key for key in NAME_KEYS if getattr(self, key)), "duplicates", "restarts"]
        keys += [] if self.after_failure == "unknown" else ["after_failure"]
        pairs = (f"{key} = {json.dumps(getattr(self, key), ensure_ascii=False)}" for key in keys)
        return "\n".join(["[service]", *pairs])
