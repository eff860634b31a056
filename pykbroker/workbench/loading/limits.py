"""Measures records, and finds the configs with which a new topic accepts them.

A topic can hold records that it would reject today, because they have aged or its configs have changed since.
"""

from collections.abc import Iterable, Mapping
from typing import TYPE_CHECKING, Final, NamedTuple

from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.record.batch import HEADER_SIZE
from pykbroker.record.compression import CODEC_NAMES, Codec
from pykbroker.record.varints import read_varint
from pykbroker.workbench.serde.batches import batch_of, fitting_batch, size_of
from pykbroker.workbench.serde.record import NewRecord

if TYPE_CHECKING:
    from pykbroker.broker.config.topic_config import TopicConfig

NO_LIMIT: Final = 2**63 - 1
RETENTION: Final = "retention.ms"
RETENTION_BYTES: Final = "retention.bytes"
_TIMESTAMP_TYPE: Final = "message.timestamp.type"
CREATE_TIME: Final = {_TIMESTAMP_TYPE: "CreateTime"}
_SIZES: Final = ("max.message.bytes", "segment.bytes")
_DECOMPRESSED: Final = "max.decompressed.message.bytes"
_SIZE_ERRORS: Final = {
    "max.message.bytes": ErrorCode.MESSAGE_TOO_LARGE,
    "segment.bytes": ErrorCode.RECORD_LIST_TOO_LARGE,
    _DECOMPRESSED: ErrorCode.INVALID_RECORD,
}
_BEFORE, _AFTER = "message.timestamp.before.max.ms", "message.timestamp.after.max.ms"
_DIFFERENCE: Final = "message.timestamp.difference.max.ms"  # Kafka 3 and 2 limit both directions with it
_TEXTS: Final = ("cleanup.policy", "compression.type", _TIMESTAMP_TYPE)
_NAMES: Final = (*_SIZES, _DECOMPRESSED, _BEFORE, _AFTER, _DIFFERENCE, RETENTION, RETENTION_BYTES, *_TEXTS)
_AGING_MS: Final = 10_000  # records get older while they are written
_MAX_EXPIRY_MARGIN_MS: Final = 86_400_000
_EXPIRING: Final = "the records would expire otherwise"


class RecordRejected(ValueError):
    """The topic would reject a record with the error `code`. `sizes` has the size limits under which it accepts all."""

    def __init__(self, code: ErrorCode, message: str, sizes: Mapping[str, str] | None = None) -> None:
        super().__init__(message)
        self.code, self.sizes = code, sizes or {}


class Extent(NamedTuple):
    """The extremes of some records.

    `max_bytes` is enough for a batch of any one record, and `max_batch_bytes` is enough if a load may compress it.
    `partition_bytes` is the size of the fullest partition, which measure() leaves to PartitionSizes.
    """

    max_bytes: int = 0
    max_batch_bytes: int = 0
    oldest: int = NO_LIMIT
    newest: int = -1
    has_keyless: bool = False
    partition_bytes: int = 0

    @classmethod
    def of_times(cls, records: Iterable[NewRecord]) -> Extent:
        """Returns the extent of the timestamps alone."""
        oldest, newest = NO_LIMIT, -1
        for record in records:
            if record.timestamp is not None:
                oldest, newest = min(oldest, record.timestamp), max(newest, record.timestamp)
        return cls(oldest=oldest, newest=newest)


class Lift(NamedTuple):
    """A config that a topic needs instead of its `former` value."""

    name: str
    former: str
    value: str
    reason: str

    def notice(self, topic: str) -> str:
        return f"{topic} gets {self.name}={self.value} instead of {self.former}, because {self.reason}"


class Limits:
    """The configs that decide whether a topic accepts and keeps a record. A config that is unknown sets no limit.

    `advanced_ms` is how far a test has advanced the broker's clock. Retention does not add that to a new record's age.
    """

    def __init__(self, configs: Mapping[str, str], advanced_ms: int = 0) -> None:
        self.configs, self.advanced_ms = configs, advanced_ms
        self._policies = [policy.strip() for policy in configs.get("cleanup.policy", "").split(",")]
        self.needs_key = "compact" in self._policies
        self.keeps_timestamps = configs.get(_TIMESTAMP_TYPE) != "LogAppendTime"
        self.max_batch_bytes = min(map(self._number, _SIZES))
        # Compression can enlarge a record a little.
        self.safe_bytes = min(self.max_batch_bytes, self._number(_DECOMPRESSED)) * 99 // 100 - 64
        self._max_age, self._max_lead = (
            self._number(_DIFFERENCE if self._number(own) == NO_LIMIT else own) for own in (_BEFORE, _AFTER)
        )
        retention = self.retention_ms
        self._max_kept_age = retention - expiry_margin_ms(retention) + advanced_ms

    @classmethod
    def of(cls, config: TopicConfig) -> Limits:
        from pykbroker.broker.config.types import to_text  # the commands start faster without the tables of configs

        return cls({name: to_text(config.get(name)) for name in _NAMES if name in config.TABLE})

    def changed(self, configs: Mapping[str, str]) -> Limits:
        return Limits({**self.configs, **configs}, self.advanced_ms)

    def after_filling(self, settings: Mapping[str, str], *, now: bool) -> dict[str, str | None]:
        """Returns the change that a new topic with `settings` needs after a load. None restores a default.

        If there is one, the topic must have CREATE_TIME until then, because LogAppendTime replaces the timestamps.
        """
        return {} if self.keeps_timestamps or now else {_TIMESTAMP_TYPE: settings.get(_TIMESTAMP_TYPE)}

    def _number(self, name: str) -> int:
        return int(self.configs.get(name, NO_LIMIT))

    @property
    def retention_ms(self) -> int:
        """Returns the age at which a loaded record expires."""
        retention = self._number(RETENTION)
        return retention if retention >= 0 and "delete" in self._policies and self.keeps_timestamps else NO_LIMIT

    def would_expire(self, timestamp: int | None, now: int) -> bool:
        """Returns whether a record has expired, or has less than a tenth of the retention and less than a day left."""
        return timestamp is not None and 0 <= timestamp < now - self._max_kept_age

    @property
    def retention_bytes(self) -> int:
        """Returns the size above which a partition loses its oldest records."""
        size = self._number(RETENTION_BYTES)
        return size if size >= 0 and "delete" in self._policies else NO_LIMIT

    def deleting(self, extent: Extent, now: int) -> list[str]:
        """Returns the configs because of which the topic would soon delete some of the records."""
        by_time, by_size = self.would_expire(extent.oldest, now), extent.partition_bytes > self.retention_bytes
        return [RETENTION] * by_time + [RETENTION_BYTES] * by_size

    @property
    def limits_age(self) -> bool:
        """Returns whether a record that the topic accepts now can become too old for it."""
        return self._max_age < NO_LIMIT

    def may_reject(self, record: NewRecord, now: int) -> bool:
        """Returns false for most records that need no lift, much faster than lifts() does."""
        timestamp = record.timestamp
        return (
            size_of(record) > self.safe_bytes
            or (self.needs_key and record.key is None)
            or (timestamp is not None and not now + _AGING_MS - self._max_age <= timestamp <= now + self._max_lead)
            or self.would_expire(timestamp, now)
        )

    def check_timestamp(self, record: NewRecord, topic: str, now: int, current_time: str) -> None:
        """Raises RecordRejected for a timestamp too far from `now`. `current_time` is a step that avoids it."""
        lead = 0 if record.timestamp is None or record.timestamp < 0 else record.timestamp - now
        if lead and self.keeps_timestamps and not -self._max_age <= lead <= self._max_lead:
            own = _BEFORE if lead < 0 else _AFTER
            name = _DIFFERENCE if self._number(own) == NO_LIMIT else own
            problem = f"the timestamp is further from now than {name} of {topic} allows"
            advice = f", or {current_time}" if current_time else ""
            raise RecordRejected(ErrorCode.INVALID_TIMESTAMP, record.explain(f"{problem}. Raise that config{advice}"))

    def check(
        self,
        records: Iterable[NewRecord],
        extent: Extent,
        topic: str,
        compression: str | None,
        now: int | None,
        current_time: str,
    ) -> None:
        """Raises RecordRejected for a missing key or a large record, and with `now` for a timestamp too far from it.

        It reads the records only if their `extent` shows that one of them may be rejected.
        """
        sizes = as_configs(self.lifts(Extent(extent.max_bytes, extent.max_batch_bytes), 0))
        is_timely = now is None or (now - self._max_age <= extent.oldest and extent.newest <= now + self._max_lead)
        if not sizes and is_timely and not (self.needs_key and extent.has_keyless):
            return
        for number, record in enumerate(records, 1):
            try:
                if now is not None:
                    self.check_timestamp(record, topic, now, current_time)
                self._check_content(record, topic, compression)
            except RecordRejected as error:
                place = f"record {number}: " if record.line is None else ""
                raise RecordRejected(error.code, f"{place}{error}", sizes if error.sizes else None) from None

    def _check_content(self, record: NewRecord, topic: str, compression: str | None) -> None:
        if self.needs_key and record.key is None:
            problem = f"{topic} is compacted, so each record needs a key"
            raise RecordRejected(ErrorCode.INVALID_RECORD, record.explain(problem))
        if size_of(record) > self.safe_bytes and (name := self._exceeded(record, compression)):
            problem = f"the record is larger than {name} of {topic} allows ({self._number(name):,})"
            raise RecordRejected(_SIZE_ERRORS[name], record.explain(problem), {name: str(size_of(record))})

    def _exceeded(self, record: NewRecord, compression: str | None) -> str | None:
        """Returns the size limit that rejects the record."""
        if self._batch_bytes(record, compression) > self.max_batch_bytes:
            return min(_SIZES, key=self._number)
        plain = batch_of([record], 0)
        is_compressed = len(plain) > self.max_batch_bytes if compression is None else compression != "none"
        is_too_large = is_compressed and read_varint(plain, HEADER_SIZE)[0] > self._number(_DECOMPRESSED)
        return _DECOMPRESSED if is_too_large else None

    def measure(
        self, records: Iterable[NewRecord], compression: str | None = None, earlier: Extent | None = None
    ) -> Extent:
        """Returns the extent of the records together with `earlier` ones.

        `compression` is the writer's codec, or None if it compresses only what is too large.
        """
        max_bytes, max_batch_bytes, oldest, newest, has_keyless, partition_bytes = earlier or Extent()
        safe_bytes = self.safe_bytes
        for record in records:
            if (size := size_of(record)) > max_batch_bytes or size > safe_bytes:
                encoded = size if size <= safe_bytes else self._batch_bytes(record, compression)
                max_bytes, max_batch_bytes = max(max_bytes, size, encoded), max(max_batch_bytes, encoded)
            if (timestamp := record.timestamp) is not None and timestamp >= 0:
                oldest = timestamp if timestamp < oldest else oldest  # faster than min()
                newest = timestamp if timestamp > newest else newest
            has_keyless |= record.key is None
        return Extent(max_bytes, max_batch_bytes, oldest, newest, has_keyless, partition_bytes)

    def _batch_bytes(self, record: NewRecord, compression: str | None) -> int:
        """Returns the size of the record's batch, which a broker checks before and after it changes the codec."""
        codec = self.configs.get("compression.type", "producer")
        stored = 0 if codec == "producer" else len(batch_of([record], 0, CODEC_NAMES.get(codec, Codec.NONE)))
        return max(stored, self._sent_bytes(record, compression))

    def _sent_bytes(self, record: NewRecord, compression: str | None) -> int:
        if compression is None:
            return len(fitting_batch([record], 0, self.max_batch_bytes))
        return len(batch_of([record], 0, CODEC_NAMES[compression]))

    def lifts(self, extent: Extent, now: int, *, is_lasting: bool = False) -> list[Lift]:
        """Returns the changes with which the topic accepts the records, and does not soon delete them.

        With `is_lasting`, it also accepts and keeps them at any later time, and without compression.
        """
        needed: dict[str, tuple[object, str]] = {}
        size = f"a record has up to {extent.max_bytes:,} bytes"
        for name in (*_SIZES, _DECOMPRESSED):
            if (extent.max_bytes if is_lasting or name == _DECOMPRESSED else extent.max_batch_bytes) > self._number(
                name
            ):
                needed[name] = extent.max_bytes, size
        loses_policy = self.needs_key and extent.has_keyless
        if loses_policy:
            needed["cleanup.policy"] = "delete", "a record has no key"
        if ("delete" in self._policies and is_lasting) or ("delete" not in self._policies and loses_policy):
            needed |= dict.fromkeys((RETENTION, RETENTION_BYTES), (-1, _EXPIRING))
        else:
            needed |= dict.fromkeys(self.deleting(extent, now), (-1, _EXPIRING))
        if self.keeps_timestamps:
            age = NO_LIMIT if is_lasting else now + _AGING_MS - extent.oldest
            for own, limit, distance, reason in (
                (_BEFORE, self._max_age, age, "a record is older than that"),
                (_AFTER, self._max_lead, extent.newest - now, "a record's timestamp is further in the future"),
            ):
                if distance > limit:
                    needed |= {name: (NO_LIMIT, reason) for name in (own, _DIFFERENCE) if distance > self._number(name)}
        return [
            Lift(name, self.configs[name], str(value), reason)
            for name, (value, reason) in needed.items()
            if self.configs.get(name, str(value)) != str(value)
        ]

    def retention_lift(self, name: str = RETENTION, value: str = "-1") -> Lift:
        return Lift(name, self.configs[name], value, _EXPIRING)


def expiry_margin_ms(retention_ms: int) -> int:
    """Returns how long before its expiry a record already counts as expiring."""
    return max(0, min(retention_ms // 10, _MAX_EXPIRY_MARGIN_MS))


def as_configs(lifts: Iterable[Lift]) -> dict[str, str]:
    return {lift.name: lift.value for lift in lifts}
