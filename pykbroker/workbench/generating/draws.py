"""The parts from which values are drawn. A draw makes a column at a time, because a call costs more than a value.

Each draw has its own random numbers, so the values do not depend on how many are drawn at a time.
"""

from collections import Counter
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from datetime import UTC, datetime, timedelta
from itertools import islice
from random import Random
from typing import Any, Final

# Takes the number of the record of each value. A number is repeated for the items of a list.
type Draw = Callable[[Sequence[int]], list[Any]]
# The rules at and below a part of a value. An empty mapping asks only that the part is not null.
type Ruled = Draw | Mapping[str, Ruled] | None

ITEM: Final = ""  # the step from a list to its items, if they have a rule
MAX_DEPTH: Final = 6  # optional parts are left out below this depth, or after this many parts
MAX_PARTS: Final = 2000
SMALL: Final = 1000  # the largest integer
DAY_MS: Final = 86_400_000
_NULL_SHARE: Final = 0.1
_MAX_EXACT_CHOICES: Final = 2**40  # choices() scales a float, which would skip values of a larger range
_LIST_DEPTH: Final = 3  # a deeper list has one item, so that nested lists stay small
_UUID: Final = b"xxxxxxxx-xxxx-4xxx-yxxx-xxxxxxxxxxxx "  # version 4, and a separator
_UUID_PLACES: Final = [at for at, letter in enumerate(_UUID) if letter in b"xy"]
_UUID_VARIANTS: Final = bytes.maketrans(b"0123456789abcdef", b"89ab" * 4)
_EPOCH: Final = datetime(1970, 1, 1, tzinfo=UTC)


class Draws:
    """Makes the draws of one generator. `times` is the draw of each record's time, in milliseconds."""

    def __init__(self, seed: int, times: Draw) -> None:
        self.times = times
        self._path, self._seeds = str(seed), Random(seed)
        self._visits = Counter[str]()

    @contextmanager
    def within(self, name: str) -> Iterator[None]:
        """Seeds the draws of a field by its path, so that other fields and their order do not change its values."""
        outer = self._path, self._seeds
        self._path += f".{name}"
        self._visits[self._path] += 1  # the branches of a union may have fields of the same name
        self._seeds = Random(f"{self._path} {self._visits[self._path]}")
        try:
            yield
        finally:
            self._path, self._seeds = outer

    def random(self) -> Random:
        return Random(self._seeds.getrandbits(64))

    def choice(self, values: Sequence[Any], weights: Sequence[float] | None = None) -> Draw:
        choices = self.random().choices
        return lambda numbers: choices(values, weights, k=len(numbers))

    def integers(self, low: int = 1, high: int = SMALL) -> Draw:
        if high - low < _MAX_EXACT_CHOICES:
            return self.choice(range(low, high + 1))
        randint = self.random().randint
        return lambda numbers: [randint(low, high) for _ in numbers]

    def reals(self) -> Draw:
        return converted(self.integers(1, 10 * SMALL), (100.0).__rtruediv__)

    def texts(self, name: str) -> Draw:
        return converted(self.integers(), f"{(name or 'text').replace('%', '%%')}-%d".__mod__)

    def uuids(self) -> Draw:
        randbytes, width = self.random().randbytes, len(_UUID)

        def draw(numbers: Sequence[int]) -> list[str]:
            text, digits = bytearray(_UUID * len(numbers)), randbytes(16 * len(numbers)).hex().encode()
            for at, place in enumerate(_UUID_PLACES):  # each step fills one digit of all UUIDs
                text[place::width] = digits[at::32].translate(_UUID_VARIANTS if _UUID[place] == ord("y") else None)
            return text.decode().split()

        return draw

    def moments(self, convert: Callable[[int], Any]) -> Draw:
        """Converts the time of each record. Most records share theirs."""

        def draw(numbers: Sequence[int]) -> list[Any]:
            times = self.times(numbers)
            return list(map({time: convert(time) for time in set(times)}.__getitem__, times))

        return draw

    def days(self) -> Draw:
        """Draws one of the last 30 days, counted from 1970."""
        ages = self.integers(0, 29)
        return lambda numbers: [
            now // DAY_MS - age for now, age in zip(self.times(numbers), ages(numbers), strict=True)
        ]

    def one_of(self, draws: Sequence[Draw], weights: Sequence[float] | None = None) -> Draw:
        if len(draws) == 1:
            return draws[0]
        choose = self.choice(range(len(draws)), weights)

        def draw(numbers: Sequence[int]) -> list[Any]:
            chosen = choose(numbers)
            shares: dict[int, list[int]] = {}
            for at, number in zip(chosen, numbers, strict=True):
                shares.setdefault(at, []).append(number)
            values = {at: iter(draws[at](own)) for at, own in shares.items()}
            return [next(values[at]) for at in chosen]

        return draw

    def sometimes_null(self, draw: Draw) -> Draw:
        return self.one_of([draw, constant(None)], [1 - _NULL_SHARE, _NULL_SHARE])

    def lists(self, item: Draw, depth: int, shortest: int = 0, longest: float = SMALL) -> Draw:
        low = int(min(max(shortest, 1), longest))
        lengths = self.integers(low, int(min(low + 2 * (depth < _LIST_DEPTH), longest)))

        def draw(numbers: Sequence[int]) -> list[list[Any]]:
            counts = lengths(numbers)
            items = iter(item([number for number, count in zip(numbers, counts, strict=True) for _ in range(count)]))
            return [list(islice(items, count)) for count in counts]

        return draw

    def maps(self, key: Draw, item: Draw, depth: int) -> Draw:
        return converted(self.lists(lambda numbers: [*zip(key(numbers), item(numbers), strict=True)], depth), dict)


def constant(value: Any) -> Draw:
    return lambda numbers: [value] * len(numbers)


def converted(draw: Draw, convert: Callable[[Any], Any]) -> Draw:
    return lambda numbers: list(map(convert, draw(numbers)))


def objects(members: Mapping[str, Draw]) -> Draw:
    names, draws = list(members), list(members.values())
    if not members:
        return constant({})

    def draw(numbers: Sequence[int]) -> list[Any]:
        rows = zip(*[each(numbers) for each in draws], strict=True)
        return [dict(zip(names, row)) for row in rows]  # noqa: B905 (the keyword would slow down each row)

    return draw


def for_items(ruled: Ruled) -> Ruled:
    """Returns the rules for the items of a list that has no rule itself."""
    return ruled.get(ITEM, ruled) if isinstance(ruled, Mapping) else ruled


def only_rules(ruled: Mapping[str, Ruled]) -> Draw:
    """Draws an object that has no declared fields, from its rules."""
    return objects({name: own if callable(own) else only_rules(own or {}) for name, own in ruled.items()})


def moment_of(milliseconds: int) -> datetime:
    return _EPOCH + timedelta(milliseconds=milliseconds)


def moment_text(milliseconds: int) -> str:
    return moment_of(milliseconds).isoformat(timespec="milliseconds")
