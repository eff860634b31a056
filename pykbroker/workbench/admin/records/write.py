"""The operations that write records: produce and fill."""

from collections.abc import Callable
from functools import partial
from typing import TYPE_CHECKING, NamedTuple

from pykbroker.broker.pending import in_thread
from pykbroker.record.builder import decode_header_name
from pykbroker.workbench.admin.cluster import Cluster
from pykbroker.workbench.admin.operation import operation
from pykbroker.workbench.admin.records.appending import RoundRobin, target_or_create
from pykbroker.workbench.admin.records.destination import OwnTopic, log_warning
from pykbroker.workbench.admin.records.sending import Batch, send
from pykbroker.workbench.admin.records.types import encoded_as, rules_of, topic_types
from pykbroker.workbench.admin.schemas import registry_with
from pykbroker.workbench.admin.topics import PartitionChoices
from pykbroker.workbench.loading.content import Rows
from pykbroker.workbench.serde.batches import batch_of
from pykbroker.workbench.serde.data_types import NO_RULES, NO_TYPES, TopicTypes
from pykbroker.workbench.serde.encoders import encode_given, subject_for
from pykbroker.workbench.serde.framing import without_schema_header
from pykbroker.workbench.serde.options import KIT
from pykbroker.workbench.serde.partitioners import choose_partition, chosen
from pykbroker.workbench.serde.record import NewRecord, Record, SentBytes, name_bytes

if TYPE_CHECKING:
    from pykbroker.workbench.registry.state import Registered


class _Named(NamedTuple):
    """The subject and the Protobuf message that the caller has named for the values or for the keys."""

    schema: str | None = None
    message: str | None = None


@operation
async def produce(
    cluster: Cluster,
    topic: str,
    value: SentBytes | bytes | None = None,
    key: SentBytes | bytes | None = None,
    headers: list[tuple[str | bytes, bytes | None]] | None = None,
    partition: int | None = None,
    timestamp: int | None = None,
    partitioner: str | None = None,
    schema: str | None = None,
    key_schema: str | None = None,
    message: str | None = None,
    raw: bool = False,
    key_message: str | None = None,
) -> Record:
    """Writes a record and returns it as it is stored.

    A key chooses the partition as in the library that `partitioner` names: "java", "librdkafka" or "sarama". The
    default is the project's `partitioner` for the topic, or else "java".

    `schema` and `key_schema` name subjects, whose latest versions encode the value and the key. `message` and
    `key_message` select their Protobuf messages, if there are several. By default, the project's schemas for the topic
    encode all JSON except strings and {"base64": "..."}. Its `value_type` and `key_type` also encode strings. `raw`
    turns these defaults off."""
    hashing = chosen(partitioner, rules_of(cluster, topic))
    record = NewRecord(value, key, headers, partition, timestamp)
    values, keys = _Named(schema, message), _Named(key_schema, key_message)
    for encode in await _encodings(cluster, topic, [record], values, keys, raw=raw):
        record = await in_thread(partial(encode, record))
    value, key, headers = record.value, record.key, list(record.headers or ())
    if partition is not None:
        cluster.part(PartitionChoices).named.add(topic)
    target = await target_or_create(cluster, topic)
    round_robin = cluster.part(RoundRobin).of(topic)
    partition = choose_partition(topic, len(target.leaders), record, round_robin, hashing)
    appended = await send(cluster, target, Batch(partition, [0], batch_of([record], target.now)))
    if appended.log_append_time >= 0:
        timestamp = appended.log_append_time
    stored = [(decode_header_name(name_bytes(name)), content) for name, content in headers]
    return Record(topic, partition, appended.offset, key, value, stored, target.now if timestamp is None else timestamp)


async def _encodings(
    cluster: Cluster, topic: str, records: list[NewRecord], values: _Named, keys: _Named, *, raw: bool
) -> list[Callable[[NewRecord], NewRecord]]:
    """Returns the steps that encode the records: first the schemas, and then the types for what is left."""
    rules, types = (NO_RULES, NO_TYPES) if raw else (rules_of(cluster, topic), await topic_types(cluster, topic))
    steps: list[Callable[[NewRecord], NewRecord]] = []
    declarations = _Named(rules.schema, rules.message), _Named(rules.key_schema, rules.key_message)
    for role, named, declared in zip(("value", "key"), (values, keys), declarations, strict=True):
        subject = declared.schema if named.schema is None else named.schema
        if subject == declared.schema:
            named = named._replace(message=named.message or declared.message)
        if subject is not None and any(_needs_schema(getattr(record, role), named, subject) for record in records):
            found = await (await registry_with(cluster, subject)).by_subject(subject)
            found.schema.require_message(named.message, "`key_message`" if role == "key" else "`message`")
            steps.append(partial(_with_schema, role=role, named=named, found=found))
    return [*steps, partial(_with_types, types=types)] if any(types) else steps


def _needs_schema(data: bytes | None, named: _Named, declared: str) -> bool:
    given = data.sent if isinstance(data, SentBytes) and not data.is_base64 else data
    return subject_for(given, named.schema, declared) is not None


def _with_schema(record: NewRecord, role: str, named: _Named, found: Registered) -> NewRecord:
    from pykbroker.workbench.serde.schema_records import Encoder

    if not _needs_schema(data := getattr(record, role), named, found.subject):
        return record
    encoder = Encoder(found.subject, found.id, found.schema, named.message, is_default=named.schema is None)
    data = encode_given(encoder, data.sent if isinstance(data, SentBytes) else data, role)
    record = record._replace(headers=without_schema_header(record.headers or (), is_key=role == "key"))
    return record._replace(key=data) if role == "key" else record._replace(value=data)


def _with_types(record: NewRecord, types: TopicTypes) -> NewRecord:
    key, value = encoded_as(types.key, record.key, "key"), encoded_as(types.value, record.value, "value")
    return record._replace(key=key, value=value)


@operation
async def fill(
    cluster: Cluster,
    topic: str,
    records: list[NewRecord],
    schema: str | None = None,
    raw: bool = False,
    message: str | None = None,
) -> int:
    """Writes many records in order, and returns their number.

    With --brokers N, the order is kept only within each partition.

    `schema` names a subject, whose latest version encodes the values. If a value does not fit, nothing is written.
    `message`, `raw`, and the project's schemas, types and partitioner apply as in `produce`.
    """
    for encode in await _encodings(cluster, topic, records, _Named(schema, message), _Named(), raw=raw):
        records = await in_thread(partial(_encoded, records, encode))
    return await write_rows(cluster, topic, records)


@operation(public=False)
async def write_rows(cluster: Cluster, topic: str, records: list[NewRecord], has_event_time: bool = False) -> int:
    """Writes encoded records, or none. With `has_event_time`, the timestamps follow the rule for old records."""
    if placed := [record for record in records if record.partition is not None]:
        cluster.part(PartitionChoices).named.add(topic)
    rows = Rows(records, rules_of(cluster, topic), KIT, placed=placed, has_event_time=has_event_time)
    return await OwnTopic(cluster, topic).fill(rows, partial(log_warning, topic))


def _encoded(records: list[NewRecord], encode: Callable[[NewRecord], NewRecord]) -> list[NewRecord]:
    result: list[NewRecord] = []
    for record in records:
        try:
            result.append(encode(record))
        except ValueError as error:
            raise ValueError(f"record {len(result) + 1}: {error}") from None
    return result
