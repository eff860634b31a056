"""The table [service], which tells shaking which clients are under test, and what they promise."""

import json
from collections.abc import Iterable
from fnmatch import fnmatchcase
from typing import Literal, NamedTuple

NAME_KEYS = ("groups", "writes", "dead_letters")


def matches(name: str, patterns: Iterable[str]) -> bool:
    """Returns whether a glob matches. A name also matches itself, because a group id may contain brackets."""
    return any(name == pattern or fnmatchcase(name, pattern) for pattern in patterns)


class Service(NamedTuple):
    """The names may be globs. `is_inferred` is true if they come from a clean run, and not from the user."""

    groups: tuple[str, ...] = ()
    writes: tuple[str, ...] = ()
    dead_letters: tuple[str, ...] = ()
    duplicates: Literal["allowed", "forbidden"] = "forbidden"
    restarts: bool = False
    is_inferred: bool = False

    def has_group(self, name: str) -> bool:
        return matches(name, self.groups)

    def writes_to(self, topic: str) -> bool:
        return matches(topic, self.writes)

    def is_dead_letter(self, topic: str) -> bool:
        return matches(topic, self.dead_letters)

    def as_toml(self) -> str:
        """Returns the table for pykbroker.toml, without its empty lists."""
        keys = [*(key for key in NAME_KEYS if getattr(self, key)), "duplicates", "restarts"]
        pairs = (f"{key} = {json.dumps(getattr(self, key), ensure_ascii=False)}" for key in keys)
        return "\n".join(["[service]", *pairs])
