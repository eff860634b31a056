"""Finds the partitioners that explain in which partitions some keys are. Sans-I/O."""

from collections.abc import Callable, Iterable, Iterator
from functools import cached_property
from itertools import islice
from math import gcd
from typing import Final

from pykbroker.workbench.serde.framing import FRAME_BYTES, framed, schema_id
from pykbroker.workbench.serde.partitioners import PARTITIONERS, Partitioner
from pykbroker.workbench.serde.record import NewRecord

_MAX_HASHED_KEYS: Final = 1000
_MAX_FILE_KEYS: Final = 100_000
_CONVINCING_KEYS: Final = 10  # fewer keys can match a partitioner by chance
_CONVINCING_ODDS: Final = 1000
_MAJORITY: Final = 0.8
_MAX_COUNT: Final = 1000
_FEW_KEYS: Final = 3  # some large partition count explains so few keys by chance
_MAX_COUNT_FOR_FEW_KEYS: Final = 16


def is_convincing(keys: int, partitions: int) -> bool:
    """Returns whether a wrong partitioner is unlikely to explain that many keys."""
    return bool(partitions ** min(keys, _CONVINCING_KEYS) >= _CONVINCING_ODDS)


class KeyCheck:
    """Compares the partitions of the first keys with those that the known partitioners would choose."""

    def __init__(self, partitions: int) -> None:
        self._partitions = partitions
        self._keys: dict[bytes, int] = {}  # the partition of each key that has been hashed
        self.matching: tuple[Partitioner, ...] = PARTITIONERS

    def add(self, key: bytes, partition: int) -> None:
        if self.matching and len(self._keys) < _MAX_HASHED_KEYS and self._keys.get(key) != partition:
            self._keys[key] = partition
            self.matching = tuple(own for own in self.matching if own.partition(key, self._partitions) == partition)

    @property
    def shown(self) -> Partitioner | None:
        """Returns the only partitioner that matches, unless it may do so by chance."""
        is_proven = len(self.matching) == 1 and is_convincing(len(self._keys), self._partitions)
        return self.matching[0] if is_proven else None


def prevailing(places: list[tuple[bytes, int]], partitions: int) -> tuple[Partitioner, ...]:
    """Returns the one partitioner that has placed nearly all of these keys, or none."""
    places = places[:: len(places) // _MAX_HASHED_KEYS + 1]
    hits = {own: sum(own.partition(key, partitions) == number for key, number in places) for own in PARTITIONERS}
    best = max(hits, key=hits.__getitem__)
    return (best,) if hits[best] >= max(_CONVINCING_KEYS, _MAJORITY * len(places)) else ()


class FileKeys:
    """The first keys of a file, with the partitions that its records name. Let all records pass before any query.

    `inner_key` returns the part of a key that chooses its partition. `former_id` is the schema id with which the keys
    were hashed in their source, if they now have another.
    """

    def __init__(self, inner_key: Callable[[bytes], bytes] | None = None, former_id: int | None = None) -> None:
        self._inner_key, self._former_id = inner_key, former_id
        self.places: dict[bytes, int | None] = {}
        self.split: dict[bytes, set[int]] = {}  # the keys that are in several partitions
        self.is_complete = True

    def passing(self, records: Iterable[NewRecord]) -> Iterator[NewRecord]:
        places, inner_key = self.places, self._inner_key
        for record in records:
            if (key := record.key) is not None:
                key, partition = inner_key(key) if inner_key and key else key, record.partition
                if (first := places.get(key)) is None:
                    if len(places) < _MAX_FILE_KEYS or key in places:
                        places[key] = partition
                    else:
                        self.is_complete = False
                elif first != partition and partition is not None:
                    self.split.setdefault(key, {first}).add(partition)
            yield record

    @cached_property
    def sample(self) -> list[tuple[bytes, int]]:
        """Returns keys from all over `places`, with their partitions. librdkafka does not hash an empty key."""
        spread = islice(self.places.items(), 0, None, len(self.places) // _MAX_HASHED_KEYS + 1)
        return [(self._as_hashed(key), partition) for key, partition in spread if key and partition is not None]

    def _as_hashed(self, key: bytes) -> bytes:
        return framed(self._former_id, key[FRAME_BYTES:]) if self._former_id and schema_id(key) is not None else key

    @property
    def _candidates(self) -> tuple[Partitioner, ...]:
        return () if self.split else PARTITIONERS  # no hash puts a key into two partitions

    def matching(self, partitions: int) -> tuple[Partitioner, ...]:
        """Returns the partitioners that explain the keys in a topic with that many partitions."""
        sample = self.sample
        return tuple(own for own in self._candidates if all(own.partition(key, partitions) == at for key, at in sample))

    def fewest_partitions(self, minimum: int) -> dict[Partitioner, int]:
        """Returns the lowest partition count from `minimum` on under which each partitioner explains the keys."""
        maximum = max(4 * minimum, _MAX_COUNT if len(self.sample) > _FEW_KEYS else _MAX_COUNT_FOR_FEW_KEYS)
        counts = {}
        for own in self._candidates:
            multiple = 0  # the count divides the difference between each hash and its partition
            for key, partition in self.sample if minimum > 1 else ():
                if 0 < (multiple := gcd(multiple, own.hash(key) - partition)) < minimum:
                    break
            candidates = range(minimum, min(maximum, minimum + _MAX_COUNT) + 1)
            if count := next((each for each in candidates if multiple % each == 0), None):
                counts[own] = count
        return counts
