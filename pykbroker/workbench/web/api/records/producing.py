"""The endpoint that writes one record, and the checks of all endpoints that write. They create no topic."""

from contextlib import suppress
from functools import partial
from itertools import count
from secrets import randbelow
from typing import NamedTuple

from pykbroker.broker.metadata.topic_names import is_internal
from pykbroker.broker.pending import in_thread
from pykbroker.workbench.admin.cluster import Cluster
from pykbroker.workbench.admin.records.search import NoSuchTopic
from pykbroker.workbench.admin.records.sending import Batch, Target, encode_batches, send, target_of
from pykbroker.workbench.admin.records.types import rules_of, topic_types
from pykbroker.workbench.admin.schemas import encode_with
from pykbroker.workbench.schemas.base import DataError
from pykbroker.workbench.serde.data_types import DataType
from pykbroker.workbench.serde.decoding import parse_json
from pykbroker.workbench.serde.framing import without_schema_header
from pykbroker.workbench.serde.partitioners import chosen
from pykbroker.workbench.serde.record import NewRecord, SentBytes
from pykbroker.workbench.web.api.endpoint import endpoint


class Written(NamedTuple):
    partition: int
    offset: int


@endpoint("POST", "/api/records/produce", public=True)
async def produce_record(
    cluster: Cluster,
    topic: str,
    value: SentBytes | bytes | None,
    key: SentBytes | bytes | None = None,
    headers: list[tuple[str, bytes | None]] | None = None,
    partition: int | None = None,
    schema: str | int | None = None,
    key_schema: str | int | None = None,
    message: str | None = None,
    key_message: str | None = None,
    raw: bool = False,
    key_raw: bool = False,
) -> Written:
    """Writes a record with acks=all. A null value is a tombstone.

    A key chooses the partition with the project's `partitioner`, or else as in Java's client.

    `schema` is a subject or a schema id. With it, `value` is JSON text, which that schema encodes. `message` selects
    a Protobuf message. `key_schema` and `key_message` do the same for the key, where a string needs no quotes.

    Without a schema, the project's `value_type` and `key_type` encode JSON text in the same way, except base64.
    `raw` and `key_raw` turn that off.
    """
    target = await existing_target(cluster, topic)
    types = await topic_types(cluster, topic)
    if types.value and schema is None and not raw:
        value = await in_thread(partial(_as_type, types.value, value, "value"))
    if types.key and key_schema is None and not key_raw:
        key = await in_thread(partial(_as_type, types.key, key, "key"))
    record = NewRecord(value, key, headers, partition)
    if schema is not None and value is not None:
        parsed = await in_thread(partial(parse_json, value))
        value = await encode_with(cluster, schema, parsed, topic, message, "`message`")
        record = record._replace(value=value, headers=without_schema_header(record.headers or ()))
    if key_schema is not None and key is not None:
        key = await _encoded_key(cluster, key_schema, key, topic, key_message)
        record = record._replace(key=key, headers=without_schema_header(record.headers or (), is_key=True))
    batch = await checked_batch(cluster, target, record)
    return Written(batch.partition, (await send(cluster, target, batch)).offset)


async def _encoded_key(cluster: Cluster, schema: str | int, key: bytes, topic: str, message: str | None) -> bytes:
    """Encodes a key's JSON. As in `produce -k`, a string needs no quotes."""
    encode = partial(encode_with, cluster, schema)
    try:
        return await encode(await in_thread(partial(parse_json, key)), topic, message, "`key_message`")
    except DataError as error:
        if not key.lstrip().startswith((b"{", b"[", b'"')):
            with suppress(DataError, UnicodeDecodeError):  # the first error describes what the schema needs
                return await encode(key.decode(), topic, message, "`key_message`")
        raise DataError(f"The key: {error}") from None


def _as_type(declared: DataType, text: bytes | None, role: str) -> bytes | None:
    if not isinstance(text, SentBytes) or text.is_base64:
        return text
    try:
        value = parse_json(text)
    except DataError as error:
        raise DataError(f"The {role} needs JSON for the type {declared.text}: {error}") from None
    return declared.encode(value, role)


async def existing_target(cluster: Cluster, topic: str) -> Target:
    if is_internal(topic):
        raise ValueError(f"{topic} is an internal topic, which only the brokers write")
    if (target := await cluster.brokers.call_any(target_of, topic)) is None:
        raise NoSuchTopic(topic)
    return target


async def checked_batch(cluster: Cluster, target: Target, record: NewRecord, *, may_compress: bool = False) -> Batch:
    """Encodes the record. Raises ValueError if it is too large for the topic."""
    hashing, round_robin = chosen(None, rules_of(cluster, target.topic)), count(randbelow(len(target.leaders)))
    [batch] = await in_thread(lambda: encode_batches(target, [record], round_robin, hashing, may_compress=may_compress))
    for name, limit in ("max.message.bytes", target.max_message_bytes), ("segment.bytes", target.segment_bytes):
        if len(batch.data) > limit:
            raise ValueError(f"The record is larger than the topic's {name}, {limit:,}")
    return batch
