"""Saved topics, dumps and records written by hand, and topics that would not keep them."""

import json
import time

from pykbroker.workbench.serde.partitioners import BY_NAME
from pykbroker.workbench.serde.record import NewRecord
from pykbroker.workbench.serde.saved_schema import VALUE, SavedSchema
from pykbroker.workbench.serde.saved_topic import END_LINE, head_line, record_line
from tests.workbench.advice.case import Case
from tests.workbench.loading.front_ends import TOPIC
from tests.workbench.schemas.avro.builders import record

_NOW, _OLD, _FUTURE = time.time_ns() // 10**6, 1_600_000_000_000, 4_000_000_000_000
_KEYS = [b"key-%d" % number for number in range(12)]
_LIVE = "kit page command"  # a project fills only an empty topic
_AT, _DAY = {"timestamp_field": "at"}, {"retention.ms": 86_400_000}
_SCHEMA = record("R", id="int")
_FRAMED = b"\0\0\0\0\7\2"


def _dump(*records, **fields):
    """Returns what `consume --json` prints. A record is a key and its partition."""
    usual = {
        "topic": "source",
        "partition": 0,
        "offset": 0,
        "timestamp": _NOW,
        "key": None,
        "value": "a",
        "headers": [],
    }
    own = [{"partition": at, "offset": offset, "key": key.decode()} for offset, (key, at) in enumerate(records)]
    return "".join(json.dumps(usual | each | fields) + "\n" for each in own or [{}])


def _kafkactl(value):
    return json.dumps({"Partition": 0, "Offset": 0, "Value": value})


def _saved(*records, partitions=1, value=b"a", schema=None):
    schemas = [SavedSchema("source-value", 1, 7, None, "AVRO", schema, used_by=(VALUE,))] if schema else []
    lines = (record_line(NewRecord(value, key, [], at, _NOW)) for key, at in records or [(None, 0)])
    return head_line("source", partitions, {}, schemas) + "".join(lines) + END_LINE


def _hashed(name, partitions=3):
    return [(key, BY_NAME[name].partition(key, partitions)) for key in _KEYS]


def _holding(records):
    return lambda kafka: [kafka.produce(TOPIC, key=key, partition=at) for key, at in records]


def _load(says, content, *more, **named):
    return Case(says, "a.jsonl", content, *more, loads=True, **named)


def _split(says, present, *more, **named):
    """Returns a file of Java's producers, for a topic that has its keys in other partitions."""
    content = _saved(*_hashed("java"), partitions=3)
    return _load(says, content, *more, partitions=3, prepare=_holding(present), only=_LIVE, **named)


def _rows(says, *times, **named):
    return Case(says, "a.jsonl", "".join(f'{{"at": {each}}}\n' for each in times), _AT, **named)


DUMP, SAVED = _dump(), _saved()
_CUSTOM = [(key, number % 3) for number, key in enumerate(_KEYS)]
_WITH_SCHEMA = {"save": _saved(value=_FRAMED, schema=json.dumps(_SCHEMA))}

CASES = [
    # Time and size
    _load("would soon delete it", _dump(timestamp=_OLD), config=_DAY),
    _load("declare", _dump(timestamp=_OLD), config=_DAY, declared="", partitions=None, only="kit command"),
    _rows("would soon delete it", _OLD, config=_DAY),
    _load("would soon delete some", _dump(value="a" * 200), config={"retention.bytes": 100}),
    _load("further from now", _dump(timestamp=_FUTURE), config={"message.timestamp.after.max.ms": 1000}, only=_LIVE),
    _rows("further from now", _FUTURE, only=_LIVE),
    _rows("further from now", _NOW, _FUTURE, only="pipe"),
    _rows("would replace the timestamps", _NOW, config={"message.timestamp.type": "LogAppendTime"}),
    _load("get new timestamps", DUMP, config={"message.timestamp.type": "LogAppendTime"}, only=_LIVE),
    # Text and schemas
    _load("To load the text as it is", _kafkactl("AAAAAAAAAMg="), files={"save": SAVED}),
    Case("written by hand need", "a.jsonl", f'{{"key": "a", "value": {SAVED.splitlines()[0]}}}', only="page project"),
    _load(
        "was decoded",
        _dump(value={"id": 1}, value_schema=7),
        files={"consume": DUMP, **_WITH_SCHEMA},
        schema=_SCHEMA,
    ),
    _load("with their saved ids", _saved(value=_FRAMED, schema="{")),
    _load("has the schema id 7", _dump(value=_FRAMED.decode()), files=_WITH_SCHEMA),
    _load(
        "whose schemas are not in the file", _saved(value=_FRAMED), files=_WITH_SCHEMA | {"clone": _WITH_SCHEMA["save"]}
    ),
    _load(
        "may have been decoded",
        _kafkactl('{"id": 1}'),
        schema=_SCHEMA,
        prepare=lambda kafka: kafka.register_schema(f"{TOPIC}-value", _SCHEMA),
        only=_LIVE,
    ),
    # Partitions
    _load("has no partition 2", '{"key": "a", "value": 1, "partition": 2}', only="kit command"),
    _load("has no partition 2", '{"key": "a", "value": 1, "partition": 2}', {"input": "records"}),
    _load("the records keep them", _saved((b"a", 0), (b"a", 1), partitions=2), partitions=2),
    _load("which hash the producers use", _saved(*_CUSTOM, partitions=3), partitions=4),
    _load(
        "suggest a topic with",
        _dump(*_hashed("java")),
        files={"save": _saved(*_hashed("java"), partitions=3)},
        partitions=4,
    ),
    _load(
        "follows the partitioner",
        _saved(*_hashed("java"), partitions=3),
        partitions=3,
        declared="partitioner = 'sarama'",
        only=_LIVE,
    ),
    _split("follows the topic's records", _hashed("librdkafka")),
    _split("follows the topic's records", _hashed("librdkafka"), {"partitioner": "java"}),
    _split("without", [*_hashed("librdkafka"), *_CUSTOM[:3]], {"partitioner": "java"}),
    _split("empty the topic first", _CUSTOM, declared="partitioner = 'java'"),
]
