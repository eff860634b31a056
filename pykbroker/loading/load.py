"""Gives each record of a load its partition, schema ids and timestamp, and reports what may surprise the user."""

from collections.abc import Callable, Iterable, Iterator
from typing import TYPE_CHECKING

from pykbroker.loading.keys import KeyCheck
from pykbroker.loading.limits import NO_LIMIT, Extent, Limits
from pykbroker.loading.options import FrontEnd, LoadOptions
from pykbroker.registry.transfer.frames import Rewriter
from pykbroker.serde.record import NewRecord
from pykbroker.serde.saved_topic import SavedTopic
from pykbroker.text import words

if TYPE_CHECKING:
    from pykbroker.registry.transfer.calls import Call


class Load:
    """One load into `topic`, which has `partitions` partitions, or None if the load creates it with the file's.

    Call restore_schemas() if `has_schemas` is true, before the topic is created. Then write records(), and call
    report(). Raises ValueError if the records do not fit the partitions.
    """

    def __init__(
        self,
        saved: SavedTopic,
        topic: str,
        partitions: int | None,
        options: LoadOptions,
        front_end: FrontEnd,
        warn: Callable[[str], object],
    ) -> None:
        self._saved, self._topic, self._options, self._front_end, self._warn = saved, topic, options, front_end, warn
        self.has_schemas = bool(saved.schemas) and not options.no_schemas
        self._rewriter = None if options.no_schemas else Rewriter((), {})
        self._oldest = NO_LIMIT
        if partitions is None and not saved.has_settings:
            warn(
                f"{saved.name} was saved without its configs, so {topic} gets the defaults, such as for cleanup.policy"
            )
        self.place(partitions)

    def place(self, partitions: int | None) -> None:
        """Decides whether the records keep their partitions. Call it again if the topic gets another count."""
        saved = self._saved
        self._partitions = partitions or saved.partitions
        self._keeps_partitions = not self._options.by_key and self._fits()
        is_restore = partitions is None or (partitions == saved.partitions and self._topic == saved.name)
        self._keys = KeyCheck(self._partitions) if self._keeps_partitions and not is_restore else None

    def _fits(self) -> bool:
        """Returns whether the records can keep their partition numbers."""
        saved, topic, partitions = self._saved, self._topic, self._partitions
        if not self._front_end.keeps_numbers:
            if not saved.fits(partitions):
                file = "the dump needs" if saved.is_dump else "the saved topic has"
                self._warn(f"{file} {words.count(saved.partitions, 'partition')}, so its records are partitioned again")
            return saved.fits(partitions)
        if partitions < saved.partitions:
            raise ValueError(
                f"the file has {saved.partitions} partitions, {topic} only {partitions}: name another topic, add "
                f"{self._front_end.option('by_key')}, or run `pykbroker topics alter {topic} -p {saved.partitions}`"
            )
        return True

    def measure(self, records: Iterable[NewRecord], limits: Limits, compression: str | None = None) -> Extent:
        """Returns the extent of the file's records, as they will be written."""
        extent = limits.measure(records, compression)
        return extent._replace(oldest=NO_LIMIT, newest=-1) if self._options.now else extent

    def restore_schemas(self, call: "Call") -> None:
        """Registers the file's schemas. Raises ValueError if consumers would misread the records."""
        from pykbroker.registry.transfer.restore import NotRestored, restore

        schemas = self._saved.schemas
        try:
            restored = restore(call, schemas, self._warn, self._topic, keep_ids=self._options.keep_ids)
        except NotRestored as error:
            advice = f"{self._front_end.option('no_schemas')} writes them with their saved ids"
            raise ValueError(f"{str(error).removesuffix('.')}. No record was written; {advice}") from None
        self._rewriter = Rewriter(schemas, restored)

    def records(self, records: Iterable[NewRecord]) -> Iterator[NewRecord]:
        """Yields the records as they must be written. One without a partition goes to that of its key."""
        keys, rewriter, is_now = self._keys, self._rewriter, self._options.now
        for record in records:
            if not self._keeps_partitions:
                record = record._replace(partition=None)
            elif keys and record.key and record.partition is not None:
                keys.add(record.key, record.partition)
            if is_now:
                record = record._replace(timestamp=None)
            elif record.timestamp is not None and 0 <= record.timestamp < self._oldest:
                self._oldest = record.timestamp
            yield rewriter.rewrite(record) if rewriter else record

    def report(self, limits: Limits, now: int) -> None:
        """Warns about the records that have passed through records(). `now` is the broker's time in ms."""
        saved, topic, option = self._saved, words.name(self._topic), self._front_end.option
        if self._rewriter:
            self._rewriter.report(self._warn)
        # A topic's own dump does not show its empty partitions, so a lower count proves nothing.
        is_suspect = self._partitions != saved.partitions and not (saved.is_dump and saved.name == self._topic)
        if self._keys and self._keys.may_split(is_suspect=is_suspect):
            self._warn(
                f"the records keep their partition numbers, but producers may send the same keys to others of the "
                f"{self._partitions} partitions of {topic}, which breaks their order and compaction; "
                f"{option('by_key')} chooses each partition by the key"
            )
        if self._oldest < now - limits.retention_ms:
            problem = f"some records are older than retention.ms ({words.duration(limits.retention_ms / 1000)})"
            self._warn(f"{problem} and may soon be deleted; {option('now')} avoids that")
        elif self._oldest < NO_LIMIT and not limits.keeps_timestamps:
            self._warn(f"{topic} uses LogAppendTime, so the records get new timestamps, as with {option('now')}")
