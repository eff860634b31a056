"""Reads some of a topic's newest records for `pykbroker why TOPIC`, and describes their formats and keys."""

import re
from collections import Counter
from typing import Final, NamedTuple

from pykbroker.broker.pending import in_thread
from pykbroker.text import words
from pykbroker.workbench.admin.cluster import Cluster
from pykbroker.workbench.admin.records.decoded import Given, with_decoded
from pykbroker.workbench.admin.records.found import Content, FoundRecord
from pykbroker.workbench.admin.records.search import NoSuchTopic, Search, step
from pykbroker.workbench.schemas.base import AVRO, JSON, PROTOBUF
from pykbroker.workbench.serde.decoding import BINARY, without_schema
from pykbroker.workbench.serde.framing import MAX_LIKELY_ID, schema_id

_MAX_RECORDS: Final = 100  # a search step also limits their bytes
_MAX_FORMATS: Final = 4  # in one sentence
_SCHEMA_FORMATS: Final = {AVRO: "Avro", JSON: "JSON", PROTOBUF: "Protobuf"}
_PLAIN_JSON: Final = "plain JSON"
_TEXT: Final = "text"
_CONTROL: Final = re.compile(rb"[\x00-\x08\x0e-\x1f]")


class TopicSample(NamedTuple):
    """`keys` is the number of different keys. The formats have their numbers of records, the most frequent first.

    `absent` lists the partitions whose leader was not reached. `compression` counts the records of each codec.
    `first_plain` is the partition and offset of the first JSON or text value among values with a schema id, if any.
    """

    records: int
    keys: int
    key_formats: dict[str, int]
    value_formats: dict[str, int]
    absent: list[int]
    compression: dict[str, int]
    first_plain: tuple[int, int] | None


async def read_sample(cluster: Cluster, topic: str) -> TopicSample | None:
    """Returns None if the topic is empty or does not exist. Raises LookupError, ValueError, KafkaError."""
    try:
        newest = await step(cluster, Search(topic, limit=_MAX_RECORDS))
    except NoSuchTopic:
        return None
    if not (newest.records or newest.absent):
        return None
    records = await with_decoded(cluster, topic, newest.records, await Given().for_topic(cluster, topic))
    return await in_thread(lambda: _summarize(records, newest.absent))


def _summarize(records: list[FoundRecord], absent: list[int]) -> TopicSample:
    keys = [record.key for record in records if record.key is not None]
    return TopicSample(
        len(records),
        len({key.data for key in keys}),
        dict(Counter(map(_format, keys)).most_common()),
        dict(Counter(_format(record.value) for record in records).most_common()),
        absent,
        dict(Counter(record.compression or "none" for record in records).most_common()),
        _first_plain(records),
    )


def _first_plain(records: list[FoundRecord]) -> tuple[int, int] | None:
    if all(record.value is None or record.value.schema_id is None for record in records):
        return None
    plain = (record for record in records if _format(record.value) in (_PLAIN_JSON, _TEXT))
    return min(((record.partition, record.offset) for record in plain), default=None)


def mixed_formats_note(topic: str, sample: TopicSample) -> str | None:
    if sample.first_plain is None:
        return None
    partition, offset = sample.first_plain
    return (
        f"The value at offset {offset} of {words.name(topic)}-{partition} has no schema id, unlike other values in "
        "that topic. A schema registry's deserializer fails on it with an unknown magic byte."
    )


def _format(content: Content | None) -> str:
    if content is None:
        return "null"
    name = _SCHEMA_FORMATS.get(content.format, content.format) if content.format else "undecoded"
    if content.type:
        return f"{name} (declared as {content.type})"
    if content.schema_id is not None:
        return f"{name} with schema id {content.schema_id}"
    return name if content.format else _plain_format(content.data)


def _plain_format(data: bytes) -> str:
    if not data:
        return "empty"
    if 0 < (schema_id(data) or 0) < MAX_LIKELY_ID:
        return "binary (perhaps with an unknown schema id)"
    decoded = without_schema(data)
    if decoded.format == BINARY or _CONTROL.search(data):  # a small binary number is valid UTF-8 too
        return "binary"
    return _PLAIN_JSON if isinstance(decoded.value, dict | list) else _TEXT


def describe_sample(sample: TopicSample) -> str:
    unread = f"{words.count(len(sample.absent), 'partition')} whose leader is not available from here"
    if not sample.records:
        return f"No records were sampled, because the topic has {unread}."
    keys = f"{words.count(sample.keys, 'distinct key')} ({_formats(sample.key_formats)})" if sample.keys else "no keys"
    if sample.keys and (keyless := sample.records - sum(sample.key_formats.values())):
        keys += f", and {words.count(keyless, 'record')} without a key"
    text = f"A sample of {words.count(sample.records, 'recent record')} has {keys}."
    text += f" Its values are {_formats(sample.value_formats)}."
    if sample.compression.keys() != {"none"}:
        text += f" Its compression is {_formats(sample.compression)}."
    return f"{text} It leaves out {unread}." if sample.absent else text


def _formats(counts: dict[str, int]) -> str:
    if len(counts) == 1:
        return next(iter(counts))
    named = [f"{count}× {name}" for name, count in counts.items()]
    if len(named) > _MAX_FORMATS:
        named[_MAX_FORMATS - 1 :] = [f"{len(named) - _MAX_FORMATS + 1} other formats"]
    return words.listed(named)
