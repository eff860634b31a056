"""The operations that write records: produce and fill."""

from collections.abc import Callable
from functools import partial
from typing import TYPE_CHECKING

from pykbroker.broker.pending import in_thread
from pykbroker.record.builder import decode_header_name
from pykbroker.workbench.admin.cluster import Cluster
from pykbroker.workbench.admin.operation import operation
from pykbroker.workbench.admin.records.appending import RoundRobin, target_or_create
from pykbroker.workbench.admin.records.destination import OwnTopic, log_warning
from pykbroker.workbench.admin.records.sending import Batch, send
from pykbroker.workbench.admin.records.types import encoded_as, rules_of, topic_types
from pykbroker.workbench.admin.schemas import encode_with, registry_with
from pykbroker.workbench.admin.topics import PartitionChoices
from pykbroker.workbench.loading.content import Rows
from pykbroker.workbench.serde.batches import batch_of
from pykbroker.workbench.serde.data_types import TopicTypes
from pykbroker.workbench.serde.framing import framed, without_schema_header
from pykbroker.workbench.serde.options import KIT
from pykbroker.workbench.serde.partitioners import choose_partition, chosen
from pykbroker.workbench.serde.record import NewRecord, Record, SentBytes, name_bytes

if TYPE_CHECKING:
    from pykbroker.workbench.registry.state import Registered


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
    `key_message` select their Protobuf messages, if there are several. Without them, the project's `value_type` and
    `key_type` encode all JSON except {"base64": "..."}, unless `raw` is true."""
    hashing = chosen(partitioner, rules_of(cluster, topic))
    if not raw and any(types := _unless_named(await topic_types(cluster, topic), schema, key_schema)):
        value, key, *_ = await in_thread(partial(_with_types, NewRecord(value, key), types))
    if schema is not None and value is not None:
        value = await encode_with(cluster, schema, _as_sent(value), topic, message, "`message`")
        headers = without_schema_header(headers or ())
    if key_schema is not None and key is not None:
        key = await encode_with(cluster, key_schema, _as_sent(key), topic, key_message, "`key_message`")
        headers = without_schema_header(headers or (), is_key=True)
    if partition is not None:
        cluster.part(PartitionChoices).named.add(topic)
    record, target = NewRecord(value, key, headers, partition, timestamp), await target_or_create(cluster, topic)
    round_robin = cluster.part(RoundRobin).of(topic)
    partition = choose_partition(topic, len(target.leaders), record, round_robin, hashing)
    appended = await send(cluster, target, Batch(partition, [0], batch_of([record], target.now)))
    if appended.log_append_time >= 0:
        timestamp = appended.log_append_time
    stored = [(decode_header_name(name_bytes(name)), content) for name, content in headers or ()]
    return Record(topic, partition, appended.offset, key, value, stored, target.now if timestamp is None else timestamp)


def _unless_named(types: TopicTypes, schema: str | None, key_schema: str | None = None) -> TopicTypes:
    return TopicTypes(types.key if key_schema is None else None, types.value if schema is None else None)


def _with_types(record: NewRecord, types: TopicTypes) -> NewRecord:
    key, value = encoded_as(types.key, record.key, "key"), encoded_as(types.value, record.value, "value")
    return record._replace(key=key, value=value)


def _as_sent(data: bytes) -> object:
    return data.sent if isinstance(data, SentBytes) else data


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
    `message`, and the project's types and partitioner, apply as in `produce`.
    """
    if not raw and any(types := _unless_named(await topic_types(cluster, topic), schema)):
        records = await in_thread(partial(_encoded, records, partial(_with_types, types=types)))
    if schema is not None:
        found = await (await registry_with(cluster, schema)).by_subject(schema)
        found.schema.require_message(message, "`message`")
        records = await in_thread(partial(_encoded, records, partial(_with_schema, found=found, message=message)))
    return await write_rows(cluster, topic, records)


@operation(public=False)
async def write_rows(cluster: Cluster, topic: str, records: list[NewRecord], has_event_time: bool = False) -> int:
    """Writes encoded records, or none. With `has_event_time`, the timestamps follow the rule for old records."""
    if placed := [record for record in records if record.partition is not None]:
        cluster.part(PartitionChoices).named.add(topic)
    rows = Rows(records, rules_of(cluster, topic), KIT, placed=placed, has_event_time=has_event_time)
    return await OwnTopic(cluster, topic).fill(rows, partial(log_warning, topic))


def _with_schema(record: NewRecord, found: "Registered", message: str | None) -> NewRecord:
    if record.value is None:
        return record
    value = framed(found.id, found.schema.encode(_as_sent(record.value), message=message))
    return record._replace(value=value, headers=without_schema_header(record.headers or ()))


def _encoded(records: list[NewRecord], encode: Callable[[NewRecord], NewRecord]) -> list[NewRecord]:
    result: list[NewRecord] = []
    for record in records:
        try:
            result.append(encode(record))
        except ValueError as error:
            raise ValueError(f"record {len(result) + 1}: {error}") from None
    return result
