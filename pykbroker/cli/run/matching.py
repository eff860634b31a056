"""Recognizes the names of a command's clean run in later runs, even if they have a random part."""

import re
from collections.abc import Iterable

# A UUID, a word of at least five hexadecimal digits such as Java's hash code, or a number such as a port.
_RANDOM_PART = re.compile(
    r"[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}|(?=[a-f]{0,7}\d)[0-9a-f]{5,}|\d{4,}", re.IGNORECASE
)


class Names:
    """Finds the names of the clean run's tests in a later run, even if a part such as an id has changed."""

    def __init__(self, known: Iterable[str]) -> None:
        self._known = frozenset(known)
        self._by_mask: dict[str, list[str]] = {}
        for name in self._known:
            self._by_mask.setdefault(mask_of(name), []).append(name)

    def find(self, name: str) -> str:
        """Returns `name` itself unless exactly one known name differs from it only in such parts."""
        similar = self._by_mask.get(mask_of(name), [])
        return similar[0] if name not in self._known and len(similar) == 1 else name


def mask_of(name: str) -> str:
    return _RANDOM_PART.sub("#", name)
