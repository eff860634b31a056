"""The two kinds of content that the procedure writes: the rows or lines of a file, and a saved topic or a dump."""

from abc import ABC, abstractmethod
from collections.abc import Callable, Iterable, Sequence
from typing import TYPE_CHECKING

from pykbroker.workbench.loading.destination import Destination, NewTopic, check_creation, new_topic
from pykbroker.workbench.loading.expiry import check_create_time
from pykbroker.workbench.loading.limits import Extent, Limits
from pykbroker.workbench.loading.options import LoadOptions
from pykbroker.workbench.serde.data_types import DeclaredShape, WriteRules
from pykbroker.workbench.serde.options import FrontEnd
from pykbroker.workbench.serde.partitioners import choose_partition
from pykbroker.workbench.serde.record import NewRecord

if TYPE_CHECKING:
    from pykbroker.workbench.serde.saved_topic import SavedTopic

_UNDECLARED = DeclaredShape(None, None, {})


class Content(ABC):
    """The steps of the procedure that depend on the kind of file, in the order of their calls.

    `compression` is the writer's codec, or None if it compresses only a record that is too large.
    """

    partitions: int | None = None  # of the topic; for a missing one it is final after check()
    restores_timestamps = False  # if so, a new topic has CreateTime while it is filled

    def __init__(self, rules: WriteRules, front_end: FrontEnd, compression: str | None) -> None:
        self._rules, self.front_end, self._compression = rules, front_end, compression
        self._shape = rules.shape or _UNDECLARED
        self.declared, self.is_declared = self._shape.config, rules.shape is not None

    @abstractmethod
    def look(self, topic: Destination) -> NewTopic | None:
        """Returns how to create the topic, or None if it exists."""

    @abstractmethod
    def measure(self, limits: Limits) -> Extent:
        """Reads all records, and returns their extent."""

    @abstractmethod
    def kept(self, extent: Extent) -> Extent:
        """Returns the part of the extent that retention must not delete, and for which a new topic gets its configs."""

    @abstractmethod
    def check(self, topic: Destination, limits: Limits, extent: Extent, now: int) -> None:
        """Raises ValueError if a record would be rejected, misplaced or misread."""

    def register(self, topic: Destination) -> None:  # noqa: B027 (only a saved topic has schemas)
        """Registers the schemas that the file brings."""

    @abstractmethod
    def records(self) -> Iterable[NewRecord]:
        """Returns the records as they must be written."""

    @abstractmethod
    def has_late_timestamps(self, limits: Limits, *, is_new: bool) -> bool:
        """Returns whether the timestamps need a check while they are written."""

    def report(self, limits: Limits) -> None:  # noqa: B027 (rows have no warnings)
        """Warns about the records that were written."""


class Rows(Content):
    """Records that are written as a producer would write them. `records` is iterated repeatedly.

    `extremes` returns some records. If a topic accepts these uncompressed, it accepts all. The rows of a pipe may never
    end, so with `is_streamed` they are iterated once, and `extremes` returns the first. `placed` has the records that
    name a partition. With `has_event_time`, the timestamps follow the rule for old records.
    """

    def __init__(
        self,
        records: Iterable[NewRecord],
        rules: WriteRules,
        front_end: FrontEnd,
        compression: str = "none",
        *,
        extremes: Callable[[], Iterable[NewRecord]] | None = None,
        placed: Sequence[NewRecord] = (),
        has_event_time: bool = False,
        is_streamed: bool = False,
    ) -> None:
        super().__init__(rules, front_end.for_event_time if has_event_time else front_end, compression)
        self._records, self._extremes = records, extremes or (lambda: records)
        self._placed, self._has_event_time, self._is_streamed = placed, has_event_time, is_streamed

    def look(self, topic: Destination) -> NewTopic | None:
        new = None
        if (count := topic.partitions()) is None:
            new = new_topic(topic.name, self._rules)
            self.partitions = new.partitions
            count = topic.auto_created_partitions() if new.is_automatic else new.partitions
        for record in self._placed if count else ():
            choose_partition(topic.name, count or 0, record, iter(()))  # raises KafkaError if it is missing
        return new

    def measure(self, limits: Limits) -> Extent:
        extent = limits.measure(self._extremes(), self._compression)
        if extent.max_bytes > limits.safe_bytes and not self._is_streamed:  # a smaller record may compress less
            return limits.measure(self._records, self._compression)
        return extent

    def kept(self, extent: Extent) -> Extent:
        return Extent(oldest=extent.oldest, newest=extent.newest) if self._has_event_time else Extent()

    def check(self, topic: Destination, limits: Limits, extent: Extent, now: int) -> None:
        if self._has_event_time:
            check_create_time(topic.name, limits, self.front_end)
        records = self._extremes() if self._is_streamed else self._records
        advice = self.front_end.current_time if self._has_event_time else ""
        limits.check(records, extent, topic.name, self._compression, now, advice)

    def records(self) -> Iterable[NewRecord]:
        return self._records

    def has_late_timestamps(self, limits: Limits, *, is_new: bool) -> bool:
        return self._has_event_time and (self._is_streamed or (is_new and limits.limits_age))


class SavedRecords(Content):
    """A saved topic or a dump. Its `records` are iterated repeatedly, and its `settings` are those of a new topic.

    `warn_of_harm` replaces `warn` for the warnings that a key may be split or a record misread.
    """

    def __init__(
        self,
        saved: SavedTopic,
        options: LoadOptions,
        rules: WriteRules,
        front_end: FrontEnd,
        warn: Callable[[str], object],
        warn_of_harm: Callable[[str], object] | None = None,
        compression: str | None = None,
    ) -> None:
        super().__init__(rules, front_end, compression)
        self._saved, self._options, self._warn, self._warn_of_harm = saved, options, warn, warn_of_harm
        self.restores_timestamps = not options.now

    def look(self, topic: Destination) -> NewTopic | None:
        from pykbroker.workbench.loading.load import Load  # `produce` starts faster without it

        saved, name, count = self._saved, topic.name, topic.partitions()
        if count is None and saved.is_dump:
            check_creation(name, self._rules)  # a saved topic brings the right configs
        chosen = count or self._shape.partitions
        self._load = Load(
            saved, name, chosen, self._options, self.front_end, self._warn, self._rules, self._warn_of_harm
        )
        settings = saved.settings | self.declared
        return None if count else NewTopic(chosen or saved.partitions, self._shape.replicas, settings)

    def measure(self, limits: Limits) -> Extent:
        return self._load.measure(self._saved.records, limits, self._compression)

    def kept(self, extent: Extent) -> Extent:
        return extent

    def check(self, topic: Destination, limits: Limits, extent: Extent, now: int) -> None:
        checked_time = None if self._options.now else now
        advice = self.front_end.current_time if self.front_end.has_options else ""
        limits.check(self._saved.records, extent, topic.name, self._compression, checked_time, advice)
        self._load.check(topic)
        self.partitions = self._load.partitions

    def register(self, topic: Destination) -> None:
        self._load.register(topic)

    def records(self) -> Iterable[NewRecord]:
        return self._load.records()

    def has_late_timestamps(self, limits: Limits, *, is_new: bool) -> bool:
        return is_new and limits.limits_age and not self._options.now  # records age while they are written

    def report(self, limits: Limits) -> None:
        self._load.report(limits)
