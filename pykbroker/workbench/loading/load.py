"""Gives each record of a load its partition, schema ids and timestamp, and reports what may surprise the user."""

from collections import deque
from collections.abc import Callable, Iterable, Iterator

from pykbroker.text import words
from pykbroker.workbench.loading.destination import Lookups
from pykbroker.workbench.loading.expiry import PartitionSizes
from pykbroker.workbench.loading.foreign_ids import ForeignIds
from pykbroker.workbench.loading.limits import NO_LIMIT, Extent, Limits
from pykbroker.workbench.loading.options import LoadOptions
from pykbroker.workbench.loading.placement import Placement
from pykbroker.workbench.registry.transfer.frames import Rewriter
from pykbroker.workbench.serde.data_types import WriteRules
from pykbroker.workbench.serde.options import FrontEnd
from pykbroker.workbench.serde.record import NewRecord
from pykbroker.workbench.serde.saved_schema import KEY, Place, SavedSchema
from pykbroker.workbench.serde.saved_topic import SavedTopic


class Load:
    """One load into `topic`, which has `partitions` partitions, or None if the load chooses that count.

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
        self._schemas = () if options.no_schemas else saved.schemas
        # The ids of records that are written by hand are meant for this registry.
        is_trusted = options.no_schemas or saved.is_handwritten
        self._foreign_ids = None if is_trusted else ForeignIds(saved, topic, front_end, rules.typed_roles)
        self._rewriter: Rewriter | None = None
        self._is_read = self._has_timestamps = False
        if partitions is None and not saved.has_settings:
            warn(
                f"{saved.name} was saved without its configs, so {topic} gets the defaults, such as for cleanup.policy"
            )
        self._placement = Placement(saved, topic, partitions, options, front_end, warn, rules)

    @property
    def partitions(self) -> int:
        """Returns the topic's partition count. That of a missing topic is final after check()."""
        return self._placement.partitions

    def measure(self, records: Iterable[NewRecord], limits: Limits, compression: str | None = None) -> Extent:
        """Returns the extent of the file's records, as they will be written. Saves check() a pass over them."""
        records, sizes = self._passing(records), PartitionSizes(self.partitions, self._placement.likely)
        extent = limits.measure(sizes.passing(records) if limits.retention_bytes < NO_LIMIT else records, compression)
        extent = extent._replace(partition_bytes=sizes.largest)
        return extent._replace(oldest=NO_LIMIT, newest=-1) if self._options.now else extent

    def _passing(self, records: Iterable[NewRecord]) -> Iterator[NewRecord]:
        self._is_read = True
        return self._placement.file.passing(self._foreign_ids.passing(records) if self._foreign_ids else records)

    def check(self, lookups: Lookups) -> None:
        """Raises ValueError if a key may get a wrong partition, or a record be misread. Changes nothing."""
        if not self._is_read:
            deque(self._passing(self._saved.records), maxlen=0)
        if self._foreign_ids:
            self._foreign_ids.check(lookups)
        has_key_schemas = any(KEY in schema.used_by for schema in self._schemas)
        new_key = self._new_key(self._restored(lookups, is_forecast=True)) if has_key_schemas else None
        cluster_id = self._saved.origin.cluster_id if self._saved.name == self._topic else None
        is_source = cluster_id is not None and cluster_id == lookups.cluster_id()
        self._placement.check(lookups.read_keys, new_key, is_source=is_source)

    def register(self, lookups: Lookups) -> None:
        """Registers the file's schemas. Raises ValueError if consumers would misread the records."""
        if self._schemas:
            restored = self._restored(lookups, is_forecast=False)
            if (rewriter := Rewriter(self._schemas, restored)).changes_ids:
                self._rewriter = rewriter
            if new_key := self._new_key(restored):  # a registry may ignore the id that it was given
                self._placement.hash_keys(new_key)

    def _restored(self, lookups: Lookups, *, is_forecast: bool) -> dict[Place, SavedSchema]:
        """Registers the schemas, or only predicts their ids. Returns what each becomes."""
        from pykbroker.workbench.registry.transfer.restore import NotRestored, forecast, restore

        schemas, topic, keep_ids = self._schemas, self._topic, self._options.keep_ids
        try:
            if is_forecast:
                return lookups.with_registry(lambda call: forecast(call, schemas, topic, keep_ids=keep_ids))
            return lookups.with_registry(lambda call: restore(call, schemas, self._warn, topic, keep_ids=keep_ids))
        except NotRestored as error:
            advice = f"{self._front_end.option('no_schemas')} writes them with their saved ids"
            raise ValueError(f"{words.ended(error)} No record was written; {advice}") from None

    def _new_key(self, restored: dict[Place, SavedSchema]) -> Callable[[bytes], bytes] | None:
        """Returns the function that gives a key its new schema id, or None if the bytes of no key change."""
        rewriter, file = Rewriter(self._schemas, restored), self._placement.file

        def new_key(key: bytes) -> bytes:
            return rewriter.rewrite(NewRecord(key=key)).key or key

        if not rewriter.may_change_keys or (file.is_complete and all(new_key(own) == own for own in file.places)):
            return None
        return new_key

    def records(self) -> Iterator[NewRecord]:
        """Returns the records as they must be written."""
        return self._placement.placed(self._rewritten(self._saved.records))  # a rewritten key has another hash

    def _rewritten(self, records: Iterable[NewRecord]) -> Iterator[NewRecord]:
        rewriter, is_now = self._rewriter, self._options.now
        for record in self._placement.ordered(records):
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
        if self._foreign_ids and (missing := self._foreign_ids.missing):
            problem = f"the records seem to have schema ids ({words.names(missing)}) whose schemas are not in the file"
            self._warn_of_harm(f"{problem}. `pykbroker save` and `pykbroker clone` copy them, if you give --registry")
        for warning in self._placement.warnings():
            self._warn_of_harm(warning)
        if self._has_timestamps and not limits.keeps_timestamps:
            as_now = f", as with {option('now')}" if self._front_end.has_options else ""
            self._warn(f"{topic} uses LogAppendTime, so the records get new timestamps{as_now}")
