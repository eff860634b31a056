"""Gets the schemas that records name from the registry, and decodes and filters the records of a search."""

import time
from collections.abc import Collection
from contextlib import suppress
from itertools import takewhile
from typing import TYPE_CHECKING, NamedTuple

import trio

from pykbroker.broker.pending import in_thread
from pykbroker.workbench.admin.cluster import Cluster
from pykbroker.workbench.admin.records.clues import clue_of
from pykbroker.workbench.admin.records.found import UNCUT, Content, FoundRecord, cut_record
from pykbroker.workbench.admin.records.scanner import RecordFilter
from pykbroker.workbench.admin.records.search import MAX_STEP_WORK, Search, Step, step
from pykbroker.workbench.admin.records.types import topic_types
from pykbroker.workbench.admin.schemas import find_version, has_registry, registry_of, registry_with, type_texts
from pykbroker.workbench.schemas.base import JSON, Schema, SchemaError
from pykbroker.workbench.serde.data_types import NO_TYPES, DataType, TopicTypes, parse_type
from pykbroker.workbench.serde.decoding import Decoded, decode
from pykbroker.workbench.serde.encoders import Encoders, type_encoders
from pykbroker.workbench.serde.filtering.field_filter import FIRST_RECORDS, FieldFilter
from pykbroker.workbench.serde.filtering.notice import Notice
from pykbroker.workbench.serde.filtering.prefilter import Prefix
from pykbroker.workbench.serde.framing import (
    AVRO_CONTAINER,
    KEY_HEADER,
    VALUE_HEADER,
    Headers,
    SchemaKey,
    frame_of,
    framed,
    has_schema,
    part_has_schema,
    schema_keys,
)
from pykbroker.workbench.serde.schema_cache import NO_REGISTRY
from pykbroker.workbench.serde.schema_file import parse_given
from pykbroker.workbench.serde.shown import TypedKey, from_hex

if TYPE_CHECKING:
    from pykbroker.workbench.registry.state import Registered, State
    from pykbroker.workbench.serde.schema_records import Encoder

MAX_DECODED_BYTES = 1_000_000  # bytes of JSON text for one key or value
MAX_DECODING_SECONDS = 1.0  # CPU seconds for the records of one response
MAX_FILTERING_SECONDS = 0.25  # CPU seconds for one search step; the current record is still finished
MAX_FILTERED_RECORDS = 4000  # records per search step
_MIN_PARTITION_RECORDS = 30  # a step reads every partition again, which costs about as much as filtering ten records
_SAMPLED_KEYS, _SAMPLED_BYTES = 20, 1000

_Parts = tuple[bytes | None, bytes | None, Headers]  # the key, the value and the headers


class KnownSchemas:
    """Holds parsed schemas by id or GUID. `problems` has the reason for each schema that was not found."""

    def __init__(self) -> None:
        self.registered: dict[SchemaKey, Registered] = {}
        self.problems: dict[SchemaKey, str] = {}

    def schema(self, key: SchemaKey) -> Schema:
        """Returns the schema with this id or GUID. Raises SchemaError."""
        if key not in self.registered:
            raise SchemaError(self.problems.get(key, NO_REGISTRY))
        return self.registered[key].schema


class Given(NamedTuple):
    """The Avro schemas that a user has pasted, for data that names no known schema, and the topic's types."""

    key: Schema | None = None
    value: Schema | None = None
    types: TopicTypes = NO_TYPES

    @classmethod
    async def of(cls, key_text: str, value_text: str) -> Given:
        """Parses the schemas for the key and the value. Raises SchemaError."""
        if not (key_text or value_text):
            return cls()
        key, value = await in_thread(lambda: [parse_given(text) if text else None for text in (key_text, value_text)])
        return cls(key, value)

    async def for_topic(self, cluster: Cluster, topic: str, key_type: str = "") -> Given:
        """Adds the project's types for the topic. `key_type` replaces that of the keys. Raises ValueError."""
        types = await topic_types(cluster, topic)
        if key_type := key_type.strip():
            types = types._replace(key=await _chosen_type(cluster, key_type))
        return self._replace(types=types)


async def _chosen_type(cluster: Cluster, text: str) -> DataType | None:
    chosen = parse_type(text)
    if chosen and chosen.kind == "file":  # An HTTP client must not make the broker read its files.
        raise ValueError("A key type cannot be a file here: register the schema, and use subject:NAME")
    if chosen and chosen.kind == "subject":
        chosen = chosen._replace(texts=await type_texts(cluster, chosen))
        await in_thread(chosen.codec)  # fails, for example, if the Protobuf schema lacks the message
    return chosen


async def registered_schemas(cluster: Cluster, topic: str, keys: Collection[SchemaKey]) -> KnownSchemas:
    """Looks up the schemas with the ids or GUIDs in `keys`.

    Loads the registry only if `keys` is not empty and the topic `_schemas` exists.
    """
    known = KnownSchemas()

    def look_up(state: State) -> None:
        for key in keys:
            try:
                version = find_version(state, topic, key)
                known.registered[key] = state.by_id(version.id, version.subject)
            except ValueError as error:
                known.problems[key] = str(error)

    if keys and await has_registry(cluster):
        try:
            await (await registry_of(cluster)).read(look_up)
        except ValueError as error:
            known.problems = dict.fromkeys(keys, str(error))
    return known


class OwnSchemas(NamedTuple):
    """The SchemaSource inside the brokers. Use it in a thread."""

    cluster: Cluster
    topic: str

    def registered(self, schema: str | int) -> Encoder:
        from pykbroker.workbench.serde.schema_records import Encoder

        found = trio.from_thread.run(self._find, schema)
        return Encoder(found.subject, found.id, found.schema)

    async def _find(self, schema: str | int) -> Registered:
        if isinstance(schema, str):
            return await (await registry_with(self.cluster, schema)).by_subject(schema)
        known = await registered_schemas(self.cluster, self.topic, [schema])
        if schema not in known.registered:
            raise ValueError(known.problems.get(schema, f"Schema {schema} not found"))
        return known.registered[schema]

    def typed(self, *, values: bool, keys: bool) -> Encoders:
        return type_encoders(trio.from_thread.run(topic_types, self.cluster, self.topic), values=values, keys=keys)


async def with_decoded(cluster: Cluster, topic: str, records: list[FoundRecord], given: Given) -> list[FoundRecord]:
    """Adds the JSON text or a problem to each key and value that has a schema or a declared type."""
    if given == Given() and not await in_thread(lambda: any(has_schema(*_parts(record)) for record in records)):
        return records
    known = await _schemas_of(cluster, topic, records)

    def decode_all() -> list[FoundRecord]:
        deadline = time.thread_time() + MAX_DECODING_SECONDS
        return [
            record._replace(
                key=_shown(record, known, given, deadline, is_key=True),
                value=_shown(record, known, given, deadline, is_key=False),
            )
            for record in records
        ]

    return await in_thread(decode_all)


async def with_typed_key(cluster: Cluster, search: Search, text: bytes, given: Given) -> Search:
    """Returns the search for the keys that are stored or shown as `text`."""
    if (binary := from_hex(text)) is not None:
        return search._replace(key=text, other_key=binary)
    has_schemas = given.key is not None or await _has_key_schemas(cluster, search.topic)
    if has_schemas or TypedKey(text).is_container:
        return search._replace(shown_key=text, has_key_schemas=has_schemas)
    return search._replace(key=text)


async def _has_key_schemas(cluster: Cluster, topic: str) -> bool:
    """Returns whether the topic has a subject for its keys, or one of its newest keys names a known schema."""
    if not await has_registry(cluster):
        return False
    with suppress(ValueError):  # Without the registry, no key is shown decoded.
        registry, subject = await registry_of(cluster), f"{topic}-key"
        if await registry.read(lambda state: state.latest(subject, deleted=True) is not None):
            return True
    newest = await step(cluster, Search(topic, limit=_SAMPLED_KEYS, cut=_SAMPLED_BYTES))
    frames = [frame_of(key, headers, is_key=True) for key, _, headers in map(_parts, newest.records)]
    return bool((await registered_schemas(cluster, topic, {frame.key for frame in frames if frame})).registered)


async def filtered_step(cluster: Cluster, search: Search, where: str, given: Given) -> Step:
    """Runs one search step, which also finds the text in decoded keys and values. `where` is a field filter."""
    field_filter = FieldFilter(where) if where.strip() else None
    text = search.text
    text_filter = RecordFilter(None, text)
    typed_key = None if search.shown_key is None else TypedKey(search.shown_key)
    if search.shown_key is not None:  # The brokers select the records that contain the key as a text.
        search = search._replace(text=search.shown_key.decode(errors="replace"))
    if search.text and (typed_key is None or search.has_key_schemas):
        search = await _with_schema_signs(cluster, search, given)

    def needs_decoding(parts: _Parts) -> bool:
        # Stored numbers can spell a text by chance: the double 1.2 has the bytes "333333". A clue is a real word.
        return bool(text and not search.clue) and (given != Given() or has_schema(*parts))

    def is_certain(record: FoundRecord) -> bool:
        parts = _parts(record)
        if needs_decoding(parts) or (typed_key and (record.is_cut or not typed_key.is_stored_as(parts[0]))):
            return False
        return text_filter.finds_text(*parts) and not (field_filter and field_filter.reads_schema(*parts))

    result = None
    if field_filter is None:
        first = await step(cluster, search)
        if not (search.text or typed_key) or await in_thread(lambda: all(map(is_certain, first.records))):
            return first
    elif not field_filter.reads_any(given.key or given.types.key, given.value or given.types.value):
        search = search._replace(where=where)
        first = await step(cluster, search._replace(cut=UNCUT), field_filter)
        if await in_thread(lambda: all(map(is_certain, first.records))):
            result = first
        elif first.left and (prefixes := await _prefixes(cluster, search, field_filter, first.records)):
            limit = max(search.limit, FIRST_RECORDS)
            result = await step(cluster, search._replace(limit=limit, cut=UNCUT, prefixes=prefixes), field_filter)
        elif len(first.records) < search.limit:
            result = first
    if result is None:  # Records that need a schema may not match, so the step reads more than the limit of them.
        records = max(MAX_FILTERED_RECORDS, _MIN_PARTITION_RECORDS * len(search.low or search.high or ()))
        limit = max(search.limit, records * search.work // MAX_STEP_WORK)
        result = await step(cluster, search._replace(limit=limit, cut=UNCUT), field_filter)
    known = await _schemas_of(cluster, search.topic, result.records)
    doubts: list[Notice] = []  # the first about a record whose text may be missed, because it is decoded wrongly

    def is_match(record: FoundRecord) -> bool:
        parts = _parts(record)
        if typed_key and not (
            typed_key.is_stored_as(parts[0])
            or typed_key.is_decoded_as(_json_of(parts, known, given, doubts, is_key=True))
        ):
            return False
        if needs_decoding(parts) or not text_filter.finds_text(*parts):
            key, value = (_json_of(parts, known, given, doubts, is_key=is_key) for is_key in (True, False))
            if not text_filter.finds_text(key or parts[0], value or parts[1], parts[2]):
                return False
        return field_filter is None or field_filter.accepts(
            *parts, lambda is_key: _decode(parts, known, given, is_key=is_key, is_typed=True)
        )

    def select() -> Step:
        deadline = time.thread_time() + MAX_FILTERING_SECONDS
        matches: list[FoundRecord] = []
        for count, record in enumerate(result.records, 1):
            if is_match(record):
                matches.append(cut_record(record, search.cut))
            if len(matches) == search.limit or time.thread_time() > deadline:
                return _ending_before(result.records[count:], result, search)._replace(records=matches)
        return result._replace(records=matches)

    def with_notices(selected: Step) -> Step:
        if field_filter is None:
            return selected._replace(notices=result.notices + doubts)
        notices = dict.fromkeys(result.notices + doubts + field_filter.notices())
        return selected._replace(notices=list(notices), resolved=field_filter.resolved())

    return await in_thread(lambda: with_notices(select()))


async def _prefixes(
    cluster: Cluster, search: Search, field_filter: FieldFilter, records: list[FoundRecord]
) -> tuple[Prefix, ...]:
    """Returns the prefixes with which a prefilter rules out all of the first `records`, or else none.

    The filter sees these records, so that it has their notices.
    """
    if search.text or search.key is not None or (prefilter := field_filter.prefilter()) is None:
        return ()
    first = records[:FIRST_RECORDS]
    known = await _schemas_of(cluster, search.topic, first)

    def can_rule_out(parts: _Parts) -> bool:
        key, value, headers = parts
        if prefilter.may_be_in(b"".join(filter(None, [key, value, *(content for _, content in headers)]))):
            return False
        try:
            is_key_allowed = prefilter.allow(key, headers, known.schema, is_key=True)
            return is_key_allowed and prefilter.allow(value, headers, known.schema, is_key=False)
        except SchemaError:  # the search reports it
            return False

    def examine() -> tuple[Prefix, ...]:
        if not all(map(can_rule_out, map(_parts, first))):
            return ()
        deadline = time.thread_time() + MAX_FILTERING_SECONDS
        for key, value, headers in takewhile(lambda _: time.thread_time() <= deadline, map(_parts, first)):
            field_filter.matches(key, value, headers, known.schema)
        return () if field_filter.has_doubt else tuple(prefilter.prefixes)

    return await in_thread(examine)


async def _with_schema_signs(cluster: Cluster, search: Search, given: Given) -> Search:
    """Adds what marks a record whose decoded JSON may have the text. A text search does not decode other records."""
    signs, texts = [AVRO_CONTAINER], [schema.text for schema in (given.key, given.value) if schema]
    for declared in filter(None, given.types):
        texts += [stored.text for _, stored in declared.texts.schemas] or ['"long"']

    def add_registered(state: State) -> None:
        versions = [stored for name in state.subject_names() for stored in state.newest_first(name, deleted=True)]
        # Without its last byte, one frame stands for 256 ids.
        signs.extend({KEY_HEADER.encode(), VALUE_HEADER.encode(), *(framed(each.id, b"")[:-1] for each in versions)})
        texts.extend(each.content.text for each in versions if each.content.schema_type != JSON)

    if await has_registry(cluster):
        with suppress(ValueError):  # The records then stay encoded, and each of them reports the registry's problem.
            await (await registry_of(cluster)).read(add_registered)
    if given != Given():
        signs = [b""]  # A given schema or a type applies to every record.
    elif signs == [AVRO_CONTAINER]:
        return search._replace(schema_signs=tuple(signs))
    return search._replace(schema_signs=tuple(signs), clue=await in_thread(lambda: clue_of(search.text, texts)))


def _ending_before(rest: list[FoundRecord], result: Step, search: Search) -> Step:
    """Shrinks the searched range, so that the next step starts with the records in `rest`."""
    first = {record.partition: record.offset for record in reversed(rest)}
    low, high = result.low, result.high
    if search.oldest_first:
        high = high | first
    else:
        low = low | {partition: offset + 1 for partition, offset in first.items()}
    searched = sum(high.values()) - sum(low.values())
    older = result.older + sum(low.values()) - sum(result.low.values())
    return result._replace(
        low=low, high=high, searched=searched, left=result.left + result.searched - searched, older=older
    )


async def _schemas_of(cluster: Cluster, topic: str, records: list[FoundRecord]) -> KnownSchemas:
    keys = await in_thread(lambda: {key for record in records for key in schema_keys(*_parts(record))})
    return await registered_schemas(cluster, topic, keys)


def _parts(record: FoundRecord) -> _Parts:
    headers = [(name, content and content.data) for name, content in record.headers]
    return record.key and record.key.data, record.value and record.value.data, headers


def _may_decode(parts: _Parts, given: Given, *, is_key: bool) -> bool:
    key, value, headers = parts
    if is_key:
        return bool(given.key or given.types.key) or part_has_schema(key, headers, is_key=True)
    return bool(given.value or given.types.value) or part_has_schema(value, headers)


def _json_of(parts: _Parts, known: KnownSchemas, given: Given, doubts: list[Notice], *, is_key: bool) -> bytes | None:
    """Returns the JSON that _shown() gives a key or a value, or None if it gives none. Fills empty `doubts`."""
    if not _may_decode(parts, given, is_key=is_key):
        return None
    decoded = _decode(parts, known, given, is_key=is_key)
    if decoded.doubt and not doubts:
        doubts.append(Notice(decoded.doubt))
    try:
        return decoded.as_text(MAX_DECODED_BYTES, is_spaced=True).encode() if decoded.has_schema else None
    except ValueError:  # it is too large to be shown
        return None


def _decode(parts: _Parts, known: KnownSchemas, given: Given, *, is_key: bool, is_typed: bool = False) -> Decoded:
    key, value, headers = parts
    data, pasted, declared = (key, given.key, given.types.key) if is_key else (value, given.value, given.types.value)
    return decode(data, headers, known.schema, is_key=is_key, is_typed=is_typed, given=pasted, declared=declared)


def _with_schema(content: Content, registered: Registered) -> Content:
    return content._replace(schema_id=registered.id, subject=registered.subject, version=registered.version)


def _shown(record: FoundRecord, known: KnownSchemas, given: Given, deadline: float, *, is_key: bool) -> Content | None:
    _, _, headers = parts = _parts(record)
    content, header = (record.key, KEY_HEADER) if is_key else (record.value, VALUE_HEADER)
    if content is None or not _may_decode(parts, given, is_key=is_key):
        return content
    if declared := given.types.of(is_key=is_key):
        content = content._replace(type=declared.text)
    needed = [content, *(part for name, part in record.headers if name == header and part)]
    if (is_cut := any(len(part.data) < part.size for part in needed)) or time.thread_time() > deadline:
        frame = frame_of(content.data, headers, is_key=is_key)
        if frame and not declared and (named := known.registered.get(frame.key)):
            content = _with_schema(content, named)._replace(format=named.schema.TYPE)
        if is_cut:
            return content._replace(problem="Only a whole value can be decoded, and this one is cut.")
        return content._replace(problem="Decoding these records takes too long. Open this one to decode it.")
    decoded = _decode(parts, known, given, is_key=is_key)
    if decoded.key is not None and (registered := known.registered.get(decoded.key)):
        content = _with_schema(content, registered)
    if not decoded.has_schema:
        is_number = decoded.key == 0 and 0 not in known.registered  # a small binary number starts like that id
        return content._replace(problem=None if is_number else decoded.problem)
    try:
        text = decoded.as_text(MAX_DECODED_BYTES, is_spaced=True)
    except ValueError as error:
        return content._replace(problem=f"The decoded value cannot be shown: {error}.")
    return content._replace(avro=text, format=decoded.format, message=decoded.message, warning=decoded.doubt)
