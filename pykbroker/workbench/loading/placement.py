"""Chooses the partitions of a load's records, and rejects a load that may put a key into two. Sans-I/O."""

from collections.abc import Callable, Iterable, Iterator
from functools import cached_property
from typing import Final, NamedTuple

from pykbroker.text import words
from pykbroker.workbench.loading.keys import FileKeys, is_convincing, prevailing
from pykbroker.workbench.loading.options import LoadOptions
from pykbroker.workbench.loading.target_keys import TargetKeys
from pykbroker.workbench.serde import partitioners
from pykbroker.workbench.serde.data_types import WriteRules
from pykbroker.workbench.serde.options import FrontEnd
from pykbroker.workbench.serde.partitioners import BY_NAME, MURMUR2, PARTITIONERS, Partitioner
from pykbroker.workbench.serde.record import NewRecord
from pykbroker.workbench.serde.saved_topic import SavedTopic

_MAX_CACHED_KEYS: Final = 100_000
_HARM: Final = "which breaks their order and compaction"

Hashes = tuple[Partitioner, ...]
NewKey = Callable[[bytes], bytes] | None


def fitting_hashes(named: Partitioner | None, of_target: Hashes, of_file: Hashes) -> Hashes:
    """Returns the hash that the user has named or declared, else the target's, else the file's.

    If the target's keys fit several hashes, the file's keys choose among those.
    """
    if named:
        return (named,)
    return tuple(own for own in of_target if own in of_file) or of_target or of_file


class _Conflict(NamedTuple):
    """`key` is the first key of the file that shows the problem, if a single one does. `advice` replaces the usual."""

    problem: str
    key: bytes | None = None
    advice: str = ""


class Placement:
    """Places the records in `topic`, which has `partitions` partitions, or None if the load chooses that count.

    Let all records pass through `file`, and call check(). Then write placed(), and report warnings().
    Unlike the option, the partitioner in `rules` does not imply `by_key`. All windows of a key count as that one key.
    """

    def __init__(
        self,
        saved: SavedTopic,
        topic: str,
        partitions: int | None,
        options: LoadOptions,
        front_end: FrontEnd,
        warn: Callable[[str], object],
        rules: WriteRules,
    ) -> None:
        self._saved, self._topic, self._front_end, self._warn = saved, words.name(topic), front_end, warn
        self._is_new, self.partitions = partitions is None, partitions or saved.partitions
        self._inner_key = rules.inner_key
        self._declared = None if rules.partitioner is None else partitioners.named(rules.partitioner)
        self._option = None if options.partitioner is None else partitioners.named(options.partitioner)
        self._named = self._option or self._declared
        self._is_by_key = bool(options.by_key or options.partitioner)
        # Records without a key keep their numbers even if the keys are hashed again.
        self._keeps_keyless = self._keeps_keys = not self._is_by_key and saved.fits(self.partitions)
        if saved.encoded.former_key_id is not None:  # the keys were encoded again, perhaps with another schema id
            self._keeps_keys = False
        self.file = FileKeys(self._inner_key, saved.encoded.former_key_id)
        self._target = TargetKeys(self.partitions)
        self._chosen: dict[bytes, int] = {}
        self._merged = 0  # the number of keys whose records came from several partitions

    # Before writing

    def check(
        self, read_keys: Callable[[TargetKeys], None], new_key: NewKey = None, *, is_source: bool = False
    ) -> None:
        """Decides the partition count and how keys are placed. Raises ValueError.

        `new_key` gives a key the schema id with which it will be written, if that changes any key.
        `is_source` says that the file is a dump of this very topic.
        """
        saved = self._saved
        if self._is_new and self._dump_counts:
            counts = self._dump_counts
            self.partitions = counts[self._named] if self._named in counts else min(counts.values())
        if saved.is_handwritten and not (self._is_by_key or saved.fits(self.partitions)):
            raise ValueError(self._missing_partition())
        if new_key:
            self._keeps_keys = False
        has_choice = self.partitions > 1 and bool(self.file.places)
        may_hash = not self._keeps_keys or saved.is_handwritten
        self._target = TargetKeys(self.partitions, self._inner_key, is_thorough=may_hash)
        if has_choice and not self._is_new:
            read_keys(self._target)
        if has_choice:
            self._reject(self._conflict(new_key) or self._doubt(new_key, is_source=is_source))
        if not (self._is_by_key or self._keeps_keyless):
            file = "the dump needs" if saved.is_dump else "the saved topic has"
            self._warn(f"{file} {words.count(saved.partitions, 'partition')}, so its records are partitioned again")

    def hash_keys(self, new_key: NewKey) -> None:
        """Places all keys by their hashes, because their bytes change after check(). Raises ValueError."""
        if self._keeps_keys:
            self._keeps_keys = False
            self._reject(self._unknown_hash(new_key))

    def _reject(self, conflict: _Conflict | None) -> None:
        if conflict:
            key = conflict.key
            first = (own for own in self._saved.records if key is not None and self._key(own) == key)
            advice = (conflict.advice or self._advice()) if self._front_end.has_options else "use save() and load()"
            message = f"{conflict.problem}, {_HARM}. No record was written; {advice}"
            raise ValueError(next(first, NewRecord()).explain(message))

    def _key(self, record: NewRecord) -> bytes | None:
        return self._inner_key(record.key) if self._inner_key and record.key else record.key

    def _missing_partition(self) -> str:
        record = next(own for own in self._saved.records if (own.partition or 0) >= self.partitions)
        problem = f"{self._topic} has no partition {record.partition}: its last partition is {self.partitions - 1}"
        advice = f"{self._front_end.option('by_key')} chooses each partition by the key"
        return record.explain(f"{problem}. No record was written; {advice}")

    @cached_property
    def _dump_counts(self) -> dict[Partitioner, int]:
        """Returns the partition count that a dump's source had if it used each hash."""
        saved = self._saved
        is_evidence = saved.is_dump and not saved.is_handwritten and self.file.sample
        return self.file.fewest_partitions(saved.partitions) if is_evidence else {}

    @cached_property
    def _file_matching(self) -> Hashes:
        """Returns the hashes under which the file's numbers are right for the target."""
        return self.file.matching(self.partitions)

    def _conflict(self, new_key: NewKey) -> _Conflict | None:
        """Finds a key that would be split from the target's records, or from those that its producers will write."""
        target, named, shown = self._target, self._named, self._target.shown
        # If no hash explains the target, its keys stay where they are, and the option is for the others.
        must_agree = self._keeps_keys or (target.likeliest() if self._option else named)
        if target.places and must_agree and (strays := self._strays(new_key)):
            return _Conflict(f"{self._topic} already has {len(strays):,} of the keys in another partition", strays[0])
        if named and shown and named is not shown and (not self._keeps_keys or None in self.file.places.values()):
            return _Conflict(f"the keys of {self._topic} show {shown.name}, but the load would use {named.name}")
        if not self._keeps_keys:
            return None
        elsewhere = "sends keys to other partitions than the file has"
        if named and (key := self._misplaced(named, self._all_keys())):
            return _Conflict(f"the declared partitioner {named.name} {elsewhere}", key)
        if shown and shown is not named and (key := self._misplaced(shown, self.file.sample)):
            return _Conflict(f"the keys of {self._topic} show {shown.name}, and that hash {elsewhere}", key)
        return None

    def _doubt(self, new_key: NewKey, *, is_source: bool) -> _Conflict | None:
        """Finds a key that the target lacks, and whose partition nothing proves."""
        if not self._keeps_keys:
            return self._unknown_hash(new_key)
        if is_source or self._saved.is_handwritten or not any(self._new_keys(None)):
            return None
        target, of_file = self._target, self._file_matching
        if of_file and not self._named and target.matching and not any(own in of_file for own in target.matching):
            return _Conflict(f"the keys of {self._topic} fit {target.matching[0].name}, but those of the file do not")
        if of_file or not self._dump_counts:
            return None
        count = words.count(min(self._dump_counts.values()), "partition")
        return _Conflict(
            f"the dump's keys suggest a topic with {count}, but {self._topic} has {self.partitions}, so its producers "
            "may send them to other partitions than the dump has",
            advice=f"{self._by_key('chooses each partition by the key')}. To keep the numbers, load the dump into a "
            f"topic with {count}, or copy the topic with `pykbroker save`",
        )

    def _unknown_hash(self, new_key: NewKey) -> _Conflict | None:
        """Finds a key that the target lacks, and for which no hash is named or evident."""
        saved, hashes, count = self._saved, self._hashes, self.partitions
        # Such a file cannot show any hash. The kit's copy() has no option, and its produce() uses Java's.
        has_default = saved.is_handwritten or saved.partitions == 1 or not self._front_end.has_options
        if count == 1 or self._named or self._target.shown or (has_default and (MURMUR2 in hashes or len(hashes) == 1)):
            return None
        keys = self._new_keys(new_key)
        if len(hashes) > 1:
            keys = (key for key in keys if len({own.partition(key, count) for own in hashes}) > 1)
        elif hashes and self._is_evident(hashes[0]):
            return None
        if not any(keys):
            return None
        cause = "the keys get another schema id here, and " if new_key else ""
        return _Conflict(
            f"{cause}neither {self._topic} nor the file shows which hash the producers use, so they may send the keys "
            "to other partitions than the load",
            advice=f"set {self._front_end.name('partitioner')} to {' or '.join(BY_NAME)}",
        )

    def _is_evident(self, only: Partitioner) -> bool:
        """Returns whether the only hash that fits is unlikely to do so by chance."""
        if not self._target.matching:
            return only in self._target.likeliest()
        is_likely = only is MURMUR2 or is_convincing(len(self.file.sample), self._saved.partitions)
        return is_likely and only in self._file_hashes

    def _new_keys(self, new_key: NewKey) -> Iterator[bytes]:
        """Yields the keys that the target lacks, as they will be written."""
        keys = (new_key(key) if new_key else key for key, _ in self._all_keys())
        return (key for key in keys if key not in self._target.places)

    def _all_keys(self) -> Iterable[tuple[bytes, int | None]]:
        """Returns each key of the file at least once, with its partition."""
        if self.file.is_complete:
            return self.file.places.items()
        return ((key, own.partition) for own in self._saved.records if (key := self._key(own)) is not None)

    def _strays(self, new_key: NewKey) -> list[bytes]:
        """Returns the keys of the file that the target has, but in none of the partitions that they would get."""
        target, strays = self._target, dict[bytes, None]()
        for saved_key, partition in self._all_keys():
            key = new_key(saved_key) if new_key else saved_key
            if not key or (place := target.places.get(key)) is None:
                continue
            if self._keeps_keys and partition is not None:
                is_stray = partition != place and key not in target.split and place not in self.file.split.get(key, ())
            else:
                number = self._named.partition(key, self.partitions) if self._named else place
                is_stray = target.partition_of(key, number) != number
            if is_stray:
                strays[saved_key] = None
        return list(strays)

    def _misplaced(self, partitioner: Partitioner, keys: Iterable[tuple[bytes, int | None]]) -> bytes | None:
        """Returns the first key that the target lacks, and that the file has only where the partitioner has not."""
        for key, partition in keys:
            if key and partition is not None and key not in self._target.places:
                number = partitioner.partition(key, self.partitions)
                if number != partition and number not in self.file.split.get(key, ()):
                    return key
        return None

    def _advice(self) -> str:
        """Returns the step after which the load has no conflict."""
        target, named, front_end = self._target, self._named, self._front_end
        places = (pair for pair in target.places.items() if pair[0] in self.file.places)
        if not named:
            return self._by_key("follows the topic's records")
        if named in target.matching or (
            self._keeps_keys
            and not target.shown
            and all(target.partition_of(key, at := named.partition(key, self.partitions)) == at for key, _ in places)
        ):
            return f"{front_end.option('by_key')} follows the partitioner"
        if target.matching:
            name = next(name for name, own in BY_NAME.items() if own in target.matching)
            return f"{front_end.setting('partitioner', name)} follows the topic's records"
        if self._declared:
            return f"empty the topic first, and use {front_end.option('by_key')}"
        return f"{front_end.option('by_key')} without {front_end.name('partitioner')} follows the topic's records"

    def _by_key(self, effect: str) -> str:
        """Returns the advice to load by key, with the hash if that load would ask for it."""
        unknown = self._unknown_hash(None)
        return f"{self._front_end.option('by_key')} {effect}{f', if you also {unknown.advice}' if unknown else ''}"

    def likely(self, record: NewRecord) -> int | None:
        """Returns the partition that the record will probably get, or None if it may get any. Works before check()."""
        key = self._key(record)
        if record.partition is not None and (self._keeps_keyless if key is None else self._keeps_keys):
            return record.partition
        return None if key is None else (self._named or MURMUR2).partition(key, self.partitions)

    # Writing

    def ordered(self, records: Iterable[NewRecord]) -> Iterable[NewRecord]:
        """Returns the records in the order in which they must be written. It may read all of them first."""
        saved = self._saved
        is_ordered = saved.partitions == 1 or saved.is_handwritten or (self.file.is_complete and not self.file.split)
        if self._keeps_keys or is_ordered:
            return records
        from pykbroker.workbench.loading.key_order import KeyOrder

        ordered = KeyOrder(records)
        self._merged = len(ordered.split)
        return ordered

    def placed(self, records: Iterable[NewRecord]) -> Iterator[NewRecord]:
        """Yields the records with their partitions. Only a record without a key may have none."""
        chosen, keeps_keys, inner_key = self._chosen, self._keeps_keys, self._inner_key
        for record in records:
            if (key := record.key) is None:
                yield record if self._keeps_keyless else record._replace(partition=None)
            elif keeps_keys and record.partition is not None:
                yield record
            else:
                key = inner_key(key) if inner_key and key else key
                yield record._replace(partition=chosen[key] if key in chosen else self._choose(key))

    def _choose(self, key: bytes) -> int:
        # Another record of the key may name its partition.
        partition = self.file.places.get(key) if self._keeps_keys else None
        if partition is None:
            partition = self._hashed(key)
        if len(self._chosen) < _MAX_CACHED_KEYS:
            self._chosen[key] = partition
        return partition

    def _hashed(self, key: bytes) -> int:
        """Returns the key's partition in the target, else that of a fitting hash. Java's is the default."""
        target, hashes = self._target, self._hashes
        if key in target.places and key not in target.split:
            return target.places[key]
        used = hashes[0] if hashes and MURMUR2 not in hashes else MURMUR2
        return target.partition_of(key, used.partition(key, self.partitions))

    @cached_property
    def _hashes(self) -> Hashes:
        if self.partitions == 1 or (self._saved.is_handwritten and not (self._named or self._target.places)):
            return (MURMUR2,)  # as `produce` does
        of_target = self._target.likeliest() if self._target.places else ()
        return fitting_hashes(self._named, of_target, self._file_hashes)

    @cached_property
    def _file_hashes(self) -> Hashes:
        """Returns the hashes that may have filled the file's source."""
        saved = self._saved
        if saved.is_handwritten:
            return PARTITIONERS
        matching = tuple(self._dump_counts) if saved.is_dump else self.file.matching(saved.partitions)
        return matching or prevailing(self.file.sample, saved.partitions)

    def warnings(self) -> Iterator[str]:
        """Yields the warnings about the records that have passed through placed()."""
        if self._merged:
            problem = f"the file has {words.count(self._merged, 'key')} in several partitions"
            yield f"{problem}, so the records of each such key are merged by their timestamps"
        elif self._keeps_keys and self.file.split:
            problem = f"the file has {words.count(len(self.file.split), 'key')} in several partitions"
            advice = f"; {self._by_key('puts each key into one partition')}" if self._front_end.has_options else ""
            yield f"{problem}, and the records keep them{advice}"
        if self._target.problem:
            yield f"cannot check in which partitions {self._topic} already has the keys: {self._target.problem}"
