"""Decodes and filters records for pykbroker consume.

Data that cannot be decoded keeps its bytes, with a warning. The command then fails at its end if the registry could not
be read, or if the data has a schema or a type. Other data may only look as if it began with a schema id.
"""

import time
from argparse import Namespace
from functools import partial
from typing import TYPE_CHECKING, NamedTuple

from pykbroker.broker.metadata.topic_names import INTERNAL_TOPICS
from pykbroker.cli.client.connection import Kafka
from pykbroker.cli.client.screen import Failure, remark
from pykbroker.text import words
from pykbroker.workbench.schemas.base import Schema, SchemaError
from pykbroker.workbench.serde.data_types import NO_TYPES, DataType, TopicTypes
from pykbroker.workbench.serde.decoding import Decoded, Lookup, decode, without_schema
from pykbroker.workbench.serde.filtering.field_filter import FieldFilter
from pykbroker.workbench.serde.filtering.prefilter import Prefilter
from pykbroker.workbench.serde.framing import SchemaKey, frame_of, part_has_schema
from pykbroker.workbench.serde.record import Record
from pykbroker.workbench.serde.shown import with_letters

if TYPE_CHECKING:
    from pykbroker.cli.schemas.sources import Source

MAX_WARNINGS = 5
DOUBT_DELAY = 2.0  # seconds of reading before it is reported that no record has a field
_MAX_RETRY_WAIT_SECONDS = 1.0  # no records are printed during the wait
_MAX_COUNTED_RECORDS = 10_000
_LONG_BYTES = 8
_MAX_PROBED_IDS = 100  # for data of a declared type, whose first bytes may look like any number of schema ids
RETRY_DELAY = 30.0  # seconds to wait before the next request, after the registry could not be read


class _Part(NamedTuple):
    """How the keys or the values of one topic are decoded."""

    declared: DataType | None
    lookup: Lookup


class Decoder:
    """Contacts the registry when the first record names a schema. The constructor raises UsageError."""

    def __init__(self, kafka: Kafka, options: Namespace, types: dict[str, TopicTypes]) -> None:
        self._kafka, self._options, self._types = kafka, options, types
        self._probed: set[SchemaKey] = set()
        self._undecoded: set[object] = set()  # the places of the records, which --where and the output both decode
        self._first_problem = ""
        self._filter = FieldFilter(*options.where or ())
        self._typed_topics = {topic for topic, own in types.items() if self._filter.reads_any(*own)}
        self._prefilters: dict[str, Prefilter] = {}  # by topic
        self._used: set[tuple[str, bool, SchemaKey | None]] = set()  # the schemas that were offered to them
        self._reported: set[str] = set()
        self._doubt_time: float | None = None
        self._source: Source | None = None
        self._known: set[tuple[str, SchemaKey]] = set()  # the schemas that were already fetched
        self._latest: dict[str, tuple[SchemaKey, Schema]] = {}  # by subject
        self._parts: dict[tuple[str, bool], _Part] = {}  # by topic, and whether it is the key
        self._failure, self._retry_time = "", 0.0
        self._has_registry = True  # until a lookup shows that the cluster has none
        self._warned: set[str] = set()
        self._is_missing: dict[str, bool] = {}  # by subject
        if options.registry is not None:
            self._opened()

    def close(self) -> None:
        if self._source is not None:
            self._source.close()

    def forget_schemas(self) -> None:
        """Drops the cached schemas, because a new cluster at the same address gives their ids to other schemas."""
        self.close()
        self._source, self._known, self._failure, self._is_missing = None, set(), "", {}
        self._latest.clear()
        self._used.clear()
        for prefilter in self._prefilters.values():
            prefilter.forget_schemas()

    def prefilters(self, topics: list[str]) -> dict[str, Prefilter]:
        """Returns the prefilters of --where by topic. matches() gives them the schemas that it has used."""
        for topic in set(topics) - self._typed_topics:
            if prefilter := self._filter.prefilter():
                self._prefilters[topic] = prefilter
        return self._prefilters

    @property
    def has_filtered(self) -> bool:
        """Returns whether --where was applied to any record."""
        return self._filter.examined > 0

    def matches(self, record: Record) -> bool:
        """Returns whether the record matches --where.

        Raises Failure if the registry cannot be read, and the command has no end or would commit the skipped record.
        """
        topic, _, _, key, value, headers, _ = record
        is_match = None if topic in self._typed_topics else self._filter.matches_plain(key, value, headers)
        if is_match is None:
            return self._filter.accepts(key, value, headers, partial(self._for_filter, record))
        return is_match

    def report_on_filter(self, *, is_idle: bool = False, is_final: bool = False) -> None:
        """Prints each new notice about --where.

        A notice that later records can disprove waits until the reader is idle or done, or for DOUBT_DELAY.
        """
        if not self.has_filtered:
            return
        self._doubt_time = self._doubt_time or time.monotonic() + DOUBT_DELAY
        has_waited = is_idle or is_final or time.monotonic() >= self._doubt_time
        for text, doubt in self._filter.notices(with_decoding=False):
            if (doubt or text) not in self._reported and (has_waited or not doubt):
                self._reported.add(doubt or text)
                remark(f"Warning about --where{', so far' if doubt and not is_final else ''}: {text}")

    def require_all_decoded(self) -> None:
        """Raises Failure if a record that has a schema or a type was not decoded."""
        if count := len(self._undecoded):
            records = f"{'at least ' * (count == _MAX_COUNTED_RECORDS)}{words.count(count, 'record')}"
            raise Failure(f"{records} could not be decoded, {'first ' * (count > 1)}at {self._first_problem}")

    def decoded(self, record: Record, is_key: bool) -> tuple[str, SchemaKey | None] | None:
        """Returns the key or value as JSON with its schema id, or None if it has no schema or cannot be decoded."""
        data = record.key if is_key else record.value
        part = self._part(record, is_key)
        if not (part.declared or part_has_schema(data, record.headers, is_key=is_key)):
            return None  # the data has no schema, so skip decode(), which would needlessly parse plain JSON
        decoded = self._decode(record, is_key, part, is_typed=False)
        if not decoded.has_schema:
            self._report(record, is_key, "is not decoded", decoded)
            return None
        try:
            return decoded.as_text(), decoded.key
        except ValueError as error:
            problem = f"As JSON it is too large ({error})."
            self._warn(record, is_key, "is not decoded", problem)
            self._count(record, problem)
            return None

    def readable(self, record: Record, is_key: bool) -> bytes:
        """Returns the key or value as JSON if it can be decoded, and otherwise without needless escapes."""
        decoded = self.decoded(record, is_key)
        return decoded[0].encode() if decoded else with_letters((record.key if is_key else record.value) or b"")

    def quietly_decoded(self, record: Record, is_key: bool, is_typed: bool) -> Decoded:
        """Decodes the key or the value, and leaves it to the caller to report a problem."""
        data, (declared, lookup) = record.key if is_key else record.value, self._part(record, is_key)
        return decode(data, record.headers, lookup, is_key=is_key, is_typed=is_typed, declared=declared)

    def schema_texts(self) -> list[str] | None:
        """Returns the registry's schemas and the declared ones, or None if the registry does not list them all."""
        from pykbroker.cli.schemas.location import NoRegistry
        from pykbroker.workbench.registry.errors import RegistryError
        from pykbroker.workbench.serde.schema_cache import StoredSchema

        declared = [text for types in self._types.values() for text in types.schema_texts]
        cuts: list[str] = []
        try:
            (source := self._opened()).report_cut_lists(cuts.append)
            # A registry without contexts finds no subject with their wildcard.
            listed = source.get("/schemas", deleted=True, subjectPrefix=":*:") or source.get("/schemas", deleted=True)
            if cuts or not isinstance(listed, list):
                return None
            return declared + [StoredSchema.of(each).text for each in listed]
        except NoRegistry:
            return declared
        except Failure, RegistryError, SchemaError:
            return None

    def _for_filter(self, record: Record, is_key: bool) -> Decoded:
        decoded = self._decode(record, is_key, part := self._part(record, is_key), is_typed=True)
        prefilter, use = self._prefilters.get(record.topic), (record.topic, is_key, decoded.key)
        if prefilter and use not in self._used and decoded.has_schema:
            self._used.add(use)
            prefilter.allow(record.key if is_key else record.value, record.headers, part.lookup, is_key=is_key)
        if decoded.has_schema or (decoded.problem and not self._filter.needs_schema(decoded, is_key=is_key)):
            return decoded
        self._report(record, is_key, "cannot match --where", decoded)
        if decoded.problem and decoded.key and self._lookup_failed(record, is_key, decoded.key):
            options = self._options
            if not options.exit or (options.group and not options.peek):
                raise Failure(f"--where needs the schema {decoded.key}, but {self._failure}")
            self._count(record, decoded.problem)
        return decoded

    def _decode(self, record: Record, is_key: bool, part: _Part, *, is_typed: bool) -> Decoded:
        data, (declared, lookup) = record.key if is_key else record.value, part
        if data is not None and not declared and record.topic in INTERNAL_TOPICS:
            return without_schema(data)  # it begins with a version number, which looks like a schema id
        decoded = decode(data, record.headers, lookup, is_key=is_key, is_typed=is_typed, declared=declared)
        if decoded.doubt:
            self._warn(record, is_key, "may be misread", decoded.doubt)
        return decoded

    def _part(self, record: Record, is_key: bool) -> _Part:
        if (part := self._parts.get((record.topic, is_key))) is None:
            declared = self._types.get(record.topic, NO_TYPES).of(is_key=is_key)
            find = self._probe if declared and not declared.has_schema_id else self._schema
            part = self._parts[record.topic, is_key] = _Part(declared, partial(find, _subject(record, is_key)))
        return part

    def _probe(self, subject: str, key: SchemaKey) -> Schema:
        if len(self._probed) < _MAX_PROBED_IDS:
            self._probed.add(key)
        if key not in self._probed:
            raise LookupError(key)
        return self._schema(subject, key)

    def _report(self, record: Record, is_key: bool, consequence: str, decoded: Decoded) -> None:
        """Warns of data that was not decoded, and counts it if it should have been."""
        if record.topic in INTERNAL_TOPICS and not decoded.type:
            return
        data, problem = record.key if is_key else record.value, decoded.problem
        frame = None if decoded.type else frame_of(data, record.headers, is_key=is_key)
        if frame is None:  # a declared type or an Avro container needs no registry
            is_failure = bool(problem)
        elif frame.key == 0:  # a small binary number looks like data with this id
            return
        elif self._has_registry and self._lookup_failed(record, is_key, frame.key):
            # decode() does not report a GUID that it cannot look up.
            is_failure, problem = True, problem or words.ended(f"The registry cannot be read: {self._failure}")
        else:
            is_failure = self._source is not None and frame.key in self._source.found
            may_be_long = not frame.is_in_header and len(data or b"") == _LONG_BYTES
            if may_be_long and (is_key or (is_failure and self._lacks(_subject(record, is_key)))):
                return  # a larger Long looks like data with any id
        if problem:
            self._warn(record, is_key, consequence, problem)
            if is_failure:
                self._count(record, problem)

    def _lacks(self, subject: str) -> bool:
        """Returns whether the registry says that it has no such subject."""
        from pykbroker.workbench.registry.errors import Code, RegistryError
        from pykbroker.workbench.registry.rest import path_of

        if subject not in self._is_missing:
            try:
                self._is_missing[subject] = not self._opened().get(path_of("subjects", subject, "versions"))
            except (RegistryError, Failure) as error:
                self._is_missing[subject] = isinstance(error, RegistryError) and error.code == Code.SUBJECT_NOT_FOUND
        return self._is_missing[subject]

    def _lookup_failed(self, record: Record, is_key: bool, key: SchemaKey) -> bool:
        return bool(self._failure) and (_subject(record, is_key), key) not in self._known

    def _count(self, record: Record, problem: str) -> None:
        self._first_problem = self._first_problem or f"{_place(record)}. {problem}"
        if len(self._undecoded) < _MAX_COUNTED_RECORDS:
            self._undecoded.add(record[:3])

    def _warn(self, record: Record, is_key: bool, consequence: str, problem: str) -> None:
        if problem not in self._warned and len(self._warned) < MAX_WARNINGS:
            self._warned.add(problem)
            part = f"the {'key' if is_key else 'value'} at {_place(record)}"
            last = " Further problems are not reported." if len(self._warned) == MAX_WARNINGS else ""
            remark(f"Warning: {part} {consequence}. {problem}{last}")

    def _schema(self, subject: str, key: SchemaKey) -> Schema:
        if (latest := self._latest.get(subject)) and latest[0] == key:
            return latest[1]
        if (subject, key) not in self._known:
            if self._failure and time.monotonic() < self._retry_time:
                raise LookupError(self._failure)
            self._failure = ""
        try:
            schema = self._opened().schema(key, subject)
        except Failure as failure:
            from pykbroker.cli.schemas.location import NoRegistry

            self._has_registry = not isinstance(failure, NoRegistry)
            self._known.discard((subject, key))
            self._failure, self._retry_time = str(failure), time.monotonic() + RETRY_DELAY
            raise LookupError(self._failure) from None
        self._known.add((subject, key))
        self._latest[subject] = key, schema
        return schema

    def _opened(self) -> Source:
        if self._source is None:
            from pykbroker.cli.schemas.sources import Source

            self._source = Source(self._kafka, self._options, self._options.timeout, _MAX_RETRY_WAIT_SECONDS)
        return self._source


def _subject(record: Record, is_key: bool) -> str:
    return f"{record.topic}-{'key' if is_key else 'value'}"


def _place(record: Record) -> str:
    return f"{record.topic}:{record.partition}:{record.offset}"
