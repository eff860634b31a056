"""Recognizes the kits and tests of a command's clean run in later runs. Parallel tests start in any order."""

import re
from collections.abc import Iterable, Sequence
from typing import NamedTuple

from pykbroker.workbench.shake.mishaps.spec import address_of, position_in
from pykbroker.workbench.shake.mishaps.text import parse

# A UUID, a word of at least five hexadecimal digits such as Java's hash code, or a number such as a port.
_RANDOM_PART = re.compile(
    r"[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}|(?=[a-f]{0,7}\d)[0-9a-f]{5,}|\d{4,}", re.IGNORECASE
)


class Birth(NamedTuple):
    """Describes a kit when it starts. `place` is its index among all, and `rank` among those with its options.

    The broker of `pykbroker run` itself has the place 0.
    """

    place: int
    options: str
    rank: int


class Traits(NamedTuple):
    """Describes a kit when it ends. `names` are its topics and groups.

    `later_kits` counts the kits that were created during its life.
    """

    birth: Birth
    names: frozenset[str]
    offsets_read: frozenset[str]
    has_own_faults: bool
    later_kits: int


def masked(names: Iterable[str]) -> frozenset[str]:
    """Replaces the parts of names that may differ in each run."""
    return frozenset(
        name if address_of(name, [name], by_position=False) == name else re.sub(r"(?i)[0-9a-f-]{4,}", "#", name)
        for name in names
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


def mask_of(test: str) -> str:
    return _RANDOM_PART.sub("#", test)


def names_in(mishap: str) -> set[str]:
    spec = parse(mishap)
    return {name for name in (spec.topic, spec.group) if name is not None and position_in(name) is None}


def may_be(birth: Birth, target: Traits, known: Sequence[Traits], names: Iterable[str]) -> bool:
    """Returns whether a new kit gets the mishap that is meant for `target`, one of the `known` kits of the clean run.

    If only `target` has used one of the mishap's `names`, each new kit gets it, because no other can reach it.
    """
    if not birth.place or not target.birth.place:
        return birth.place == target.birth.place
    others = [kit for kit in known[1:] if kit is not target]
    if any(all(name not in kit.names for kit in others) for name in names):
        return True
    return (birth.options, birth.rank) == (target.birth.options, target.birth.rank)


def candidates(kit: Traits, known: Sequence[Traits]) -> list[Traits]:
    """Returns the `known` kits that this one resembles most. The one that started at the same place comes first."""
    if not kit.birth.place:
        return list(known[:1])
    # A run that fails early has used only a part of the names, so those that it lacks do not count.
    strangers = {
        other: len(kit.names - other.names)
        for other in known[1:]
        if other.has_own_faults >= kit.has_own_faults and other.offsets_read >= kit.offsets_read
    }
    fewest = min(strangers.values(), default=0)
    best = [other for other, number in strangers.items() if number == fewest]
    return sorted(best, key=lambda other: (other.names != kit.names, other.birth[1:] != kit.birth[1:]))


def confusable(known: Sequence[Traits]) -> list[int]:
    """Returns the places of the kits that ran at the same time as another one with the same options and names."""
    places: set[int] = set()
    last: dict[tuple[str, frozenset[str]], Traits] = {}  # of each kind, the kit that has lived longest
    for kit in known[1:]:
        key = kit.birth.options, kit.names
        if kit.names and (earlier := last.get(key)) and _end(earlier) >= kit.birth.place:
            places |= {earlier.birth.place, kit.birth.place}
        last[key] = max(kit, last.get(key, kit), key=_end)
    return sorted(places)


def _end(kit: Traits) -> int:
    return kit.birth.place + kit.later_kits
