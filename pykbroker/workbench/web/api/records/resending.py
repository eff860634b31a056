"""The endpoints that send a stored record again. The broker copies it, so the page never needs all of its bytes.

Unless a partition is given, a copy keeps its partition in its own topic. In another topic its key chooses one.
An edit that does not fit the schema is rejected with the field's path.
"""

from collections.abc import Callable
from typing import Any, NamedTuple

from pykbroker.broker.pending import in_thread
from pykbroker.text import words
from pykbroker.workbench.admin.cluster import Cluster
from pykbroker.workbench.admin.local_broker import BrokerUnavailable
from pykbroker.workbench.admin.records.decoded import Given, registered_schemas
from pykbroker.workbench.admin.records.found import Content
from pykbroker.workbench.admin.records.search import Search, step
from pykbroker.workbench.admin.records.sending import Target, send, target_of
from pykbroker.workbench.admin.records.types import topic_types
from pykbroker.workbench.loading.dead_letters import source_candidates, source_partition
from pykbroker.workbench.loading.headers import HeaderFilter
from pykbroker.workbench.schemas.base import AVRO, JSON, Schema
from pykbroker.workbench.serde.data_types import DataType
from pykbroker.workbench.serde.decoding import BINARY, Decoded, Lookup, decode, encode_like, parse_json
from pykbroker.workbench.serde.framing import FRAME_BYTES, Headers, frame_of, schema_id, schema_keys, with_payload
from pykbroker.workbench.serde.record import NewRecord
from pykbroker.workbench.serde.shown import CONTROL
from pykbroker.workbench.web.api.endpoint import endpoint
from pykbroker.workbench.web.api.records.producing import checked_batch, existing_target

MAX_EDITED_BYTES = 1_000_000
_TOO_LARGE = "The value is larger than 1 MB, so it cannot be edited here."


class Draft(NamedTuple):
    """`text` is the value for editing, or null if it cannot be edited. With a schema's `format`, it is JSON.

    `note` says why the value cannot be edited, or what else an edit would change.
    `sources` lists the existing topics that the record may have come from as a dead letter. `partitions` has the
    partition that a copy gets in the record's own topic, and in each source for which it is known.
    """

    topic_id: str
    text: str | None
    format: str | None
    note: str | None
    sources: list[str]
    partitions: dict[str, int]


class _Editable(NamedTuple):
    """A value as text. `encode` turns the edited text into bytes, and raises ValueError."""

    text: str
    format: str | None
    encode: Callable[[str], bytes]


class Resent(NamedTuple):
    partition: int
    offset: int
    warnings: list[str]


@endpoint("POST", "/api/records/draft")
async def draft_record(cluster: Cluster, topic: str, partition: int, offset: int, schema: str = "") -> Draft:
    """Returns what is needed to edit a record for /api/records/resend. It changes nothing.

    `schema` is for Avro that names no known schema.
    """
    topic_id, record = await _stored(cluster, topic, partition, offset)
    candidates = await in_thread(lambda: source_candidates(topic, record.headers or ()))
    sources, partitions = [], {topic: partition}
    for name in candidates:
        if target := await cluster.brokers.call_any(target_of, name):
            sources.append(name)
            if (number := await _original_partition(cluster, target, record)) is not None:
                partitions[name] = number
    try:
        editable = await _editable(cluster, topic, record, schema)
    except ValueError as error:
        return Draft(topic_id, None, None, str(error), sources, partitions)
    note = await in_thread(lambda: _side_effect(editable, record.value))
    return Draft(topic_id, editable.text, editable.format, note, sources, partitions)


@endpoint("POST", "/api/records/resend", public=True)
async def resend_record(
    cluster: Cluster,
    topic: str,
    partition: int,
    offset: int,
    to: str | None = None,
    to_partition: int | None = None,
    value: str | None = None,
    schema: str = "",
    topic_id: str | None = None,
    drop_headers: str = "",
) -> Resent:
    """Writes a copy of a record to the topic `to` (default: its own). Key and headers stay; the timestamp is new.

    Without `to_partition`, the copy keeps its partition in its own topic. A dead letter that goes back to its source
    gets the partition that its headers name, or else that of the newest record with its key. Otherwise the key chooses
    the partition as in /api/records/produce.

    `value` is the text of a new value, and is encoded like the stored value. If it is null, the stored bytes are
    copied. With `topic_id`, the call fails if the topic has been deleted and created again.

    `drop_headers` has globs with commas between them, such as `kafka_dlt-*`. The copy lacks the headers that match,
    except those that name a schema.
    """
    headers = HeaderFilter(drop_headers)
    stored_id, record = await _stored(cluster, topic, partition, offset)
    if topic_id not in (None, stored_id):
        raise LookupError(f"{topic} has been deleted and created again, so the record no longer exists")
    target = await existing_target(cluster, topic if to is None else to)
    if value is not None:
        editable = await _editable(cluster, topic, record, schema)
        record = record._replace(value=await in_thread(lambda: editable.encode(value)))
    if to_partition is None and target.topic == topic:
        to_partition = partition
    elif to_partition is None and target.topic in await in_thread(
        lambda: source_candidates(topic, record.headers or ())
    ):
        to_partition = await _original_partition(cluster, target, record)
    copy = await in_thread(lambda: headers.apply(record._replace(partition=to_partition)))
    # The stored record may fit into max.message.bytes only because it is compressed.
    batch = await checked_batch(cluster, target, copy, may_compress=True)
    warnings = [f"No header matches {words.names(sorted(headers.unmatched))}."] if headers.unmatched else []
    return Resent(batch.partition, (await send(cluster, target, batch)).offset, warnings)


async def _original_partition(cluster: Cluster, source: Target, record: NewRecord) -> int | None:
    """Returns the partition that a dead letter had. Its key alone does not tell, because clients' hashes differ."""
    number = await in_thread(lambda: source_partition(source.topic, record.headers or ()))
    if number is not None and number < len(source.leaders):
        return number
    if record.key is None:
        return None
    result = await step(cluster, Search(source.topic, key=record.key, limit=1, cut=0))
    return result.records[0].partition if result.records else None


async def _stored(cluster: Cluster, topic: str, partition: int, offset: int) -> tuple[str, NewRecord]:
    """Returns the topic's id and the whole record."""

    def data(content: Content | None) -> bytes | None:
        return None if content is None else content.data

    result = await step(cluster, Search(topic, partition, low={partition: offset}, high={partition: offset + 1}))
    if result.absent:
        raise BrokerUnavailable(f"the leader of partition {partition} does not respond")
    if not result.records:
        raise LookupError(f"partition {partition} of {topic} has no record at offset {offset}")
    [record] = result.records
    headers = [(name, data(content)) for name, content in record.headers]
    return result.topic_id, NewRecord(data(record.value), data(record.key), headers)


async def _editable(cluster: Cluster, topic: str, record: NewRecord, schema: str) -> _Editable:
    """Returns the record's value as text. Raises ValueError with the reason why it cannot be edited."""
    if (data := record.value) is None:
        raise ValueError("The record is a tombstone, so it has no value to edit.")
    if len(data) > MAX_EDITED_BYTES:
        raise ValueError(_TOO_LARGE)
    known = await registered_schemas(cluster, topic, schema_keys(None, data, record.headers or ()))
    given = await Given.of("", schema)
    if declared := (await topic_types(cluster, topic)).value:
        return await in_thread(lambda: _by_type(data, record, known.schema, declared))
    return await in_thread(lambda: _as_text(data, record, known.schema, given.value))


def _by_type(data: bytes, record: NewRecord, lookup: Lookup, declared: DataType) -> _Editable:
    decoded = decode(data, record.headers or (), lookup, declared=declared)
    if decoded.problem:
        raise ValueError(f"The value cannot be edited here. {decoded.problem}")
    return _with_schema(_text_of(decoded), decoded.format, lambda value: declared.encode(value, "value", like=data))


def _as_text(data: bytes, record: NewRecord, lookup: Lookup, given: Schema | None) -> _Editable:
    headers = record.headers or ()
    decoded = decode(data, headers, lookup)
    if decoded.format == JSON and (as_stored := _as_stored_json(data, headers, lookup)):
        return as_stored
    if decoded.has_schema and decoded.key is not None:
        return _with_schema(_text_of(decoded), decoded.format, lambda value: encode_like(value, data, headers, lookup))
    if decoded.has_schema:
        raise ValueError("The value is an Avro container file, which cannot be edited here.")
    if given is not None and (pasted := decode(data, headers, lookup, given=given)).has_schema:
        return _by_given(_text_of(pasted), data, given)
    if decoded.format == BINARY or CONTROL.search(data):
        raise ValueError(f"The value is binary, so it cannot be edited here. {decoded.problem or ''}".strip())
    return _Editable(data.decode(), None, str.encode)


def _as_stored_json(data: bytes, headers: Headers, lookup: Lookup) -> _Editable | None:
    """Makes the JSON of a JSON Schema editable with its own spelling. Returns None unless it is UTF-8."""
    frame = frame_of(data, headers)
    if frame is None or not frame.payload.lstrip()[:1].isascii() or b"\0" in frame.payload:
        return None

    def encode(edited: str) -> bytes:
        encode_like(parse_json(edited.encode()), data, headers, lookup)  # checks it against the schema
        return with_payload(data, frame, edited.encode())

    return _Editable(frame.payload.decode(), JSON, encode)


def _text_of(decoded: Decoded) -> str:
    try:
        return decoded.as_text(MAX_EDITED_BYTES)
    except ValueError:
        raise ValueError(_TOO_LARGE) from None


def _by_given(text: str, data: bytes, schema: Schema) -> _Editable:
    """Makes a value editable with an Avro schema that the user has pasted.

    If the stored value starts with a schema id, the edited value keeps that id.
    """
    payload = schema.encode(parse_json(text.encode()))
    prefix = data.removesuffix(payload)
    if not data.endswith(payload) or (prefix and (len(prefix) != FRAME_BYTES or schema_id(prefix) is None)):
        raise ValueError("The pasted schema does not reproduce the value's bytes, so the value cannot be edited here.")
    return _with_schema(text, AVRO, lambda value: prefix + schema.encode(value))


def _with_schema(text: str, schema_type: str, encode: Callable[[Any], bytes]) -> _Editable:
    return _Editable(text, schema_type, lambda edited: encode(parse_json(edited.encode())))


def _side_effect(editable: _Editable, stored: bytes | None) -> str | None:
    """Returns a warning if the value's text does not encode to the stored bytes again."""
    try:
        encoded = editable.encode(editable.text)
    except ValueError as error:
        return f"The stored value does not fit its schema: {error}"
    if encoded != stored and editable.format == JSON:
        return "An edit also changes the encoding, white space, escapes or repeated names of this value."
    if encoded != stored:
        return (
            "An edit also changes other bytes of this value. It may have fields that its schema lacks, "
            "which would be lost, or its producer chose another order or union branch."
        )
    return None
