"""Gives each record of a load its partition, schema ids and timestamp, and reports what may surprise the user."""

from collections.abc import Callable, Iterable, Iterator
from typing import TYPE_CHECKING

from pykbroker.loading.destination import Lookups
from pykbroker.loading.expiry import PartitionSizes
from pykbroker.loading.limits import NO_LIMIT, Extent, Limits
from pykbroker.loading.options import LoadOptions
from pykbroker.loading.placement import Placement
from pykbroker.registry.transfer.frames import Rewriter
from pykbroker.serde.data_types import WriteRules
from pykbroker.serde.options import FrontEnd
from pykbroker.serde.record import NewRecord
from pykbroker.serde.saved_topic import SavedTopic
from pykbroker.text import words

if TYPE_CHECKING:
    from pykbroker.registry.transfer.calls import Call


class Load:
    """One load into `topic`, which has `partitions` partitions, or None if the load creates it with the file's.

    Call check(), which only reads, and then register(). Then write records(), and call report().
    `saved.records` is iterated repeatedly.
    `warn_of_harm` replaces `warn` for the warnings that a key may be split or a record misread.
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
        warn_of_harm: Callable[[str], object] | None = None,
    ) -> None:
        self._warn_of_harm = warn_of_harm or warn
        self._saved, self._topic, self._options, self._front_end, self._warn = saved, topic, options, front_end, warn
        self._has_schemas = bool(saved.schemas) and not options.no_schemas
        self._rewriter = None if options.no_schemas else Rewriter((), {})
        self._has_timestamps = False
        if partitions is None and not saved.has_settings:
            warn(
                f"{saved.name} was saved without its configs, so {topic} gets the defaults, such as for cleanup.policy"
            )
        self.partitions = partitions or saved.partitions
        self.placement = Placement(saved, topic, partitions, options, front_end, warn, rules)

    def measure(self, records: Iterable[NewRecord], limits: Limits, compression: str | None = None) -> Extent:
        """Returns the extent of the file's records, as they will be written."""
        sizes = PartitionSizes(self.partitions, self.placement.likely)
        extent = limits.measure(sizes.passing(records) if limits.retention_bytes < NO_LIMIT else records, compression)
        extent = extent._replace(partition_bytes=sizes.largest)
        return extent._replace(oldest=NO_LIMIT, newest=-1) if self._options.now else extent

    def check(self, lookups: Lookups) -> None:
        """Raises ValueError if a key would be in a wrong partition. Changes nothing in the cluster."""
        if self.placement.needs_target:
            lookups.read_keys(self.placement.target)
        if self.placement.needs_check:
            self.placement.check(self._saved.records)

    def register(self, lookups: Lookups) -> None:
        """Registers the file's schemas. Raises ValueError if consumers would misread the records."""
        if self._has_schemas:
            lookups.with_registry(self._restore_schemas)

    def _restore_schemas(self, call: "Call") -> None:
        from pykbroker.registry.transfer.restore import NotRestored, restore

        schemas = self._saved.schemas
        try:
            restored = restore(call, schemas, self._warn, self._topic, keep_ids=self._options.keep_ids)
        except NotRestored as error:
            advice = f"{self._front_end.option('no_schemas')} writes them with their saved ids"
            raise ValueError(f"{words.ended(error)} No record was written; {advice}") from None
        self._rewriter = Rewriter(schemas, restored)

    def records(self) -> Iterator[NewRecord]:
        """Returns the records as they must be written."""
        return self.placement.placed(self._rewritten(self._saved.records))  # a rewritten key has another hash

    def _rewritten(self, records: Iterable[NewRecord]) -> Iterator[NewRecord]:
        rewriter, is_now = self._rewriter, self._options.now
        for record in self.placement.ordered(records):
            if is_now:
                record = record._replace(timestamp=None)
            elif record.timestamp is not None and record.timestamp >= 0:
                self._has_timestamps = True
            yield rewriter.rewrite(record) if rewriter else record

    def report(self, limits: Limits) -> None:
        """Warns about the records that have passed through records()."""
        topic, option = words.name(self._topic), self._front_end.option
        if self._rewriter:
            self._rewriter.report(self._warn, self._warn_of_harm)
        for warning in self.placement.warnings():
            self._warn_of_harm(warning)
        if self._has_timestamps and not limits.keeps_timestamps:
            self._warn(f"{topic} uses LogAppendTime, so the records get new timestamps, as with {option('now')}")
