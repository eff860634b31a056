"""Known records are exported by each tool, or written by hand. They must be loaded exactly, or be rejected."""

import json
import random
import re
from base64 import b64encode
from datetime import UTC, datetime, timedelta, timezone
from functools import partial

import pytest

from pykbroker.workbench.schemas.formats import schema_class
from pykbroker.workbench.serde import saved_topic
from pykbroker.workbench.serde.data_types import parse_type
from pykbroker.workbench.serde.schema_records import Encoder
from pykbroker.workbench.serde.text import in_memory
from tests.support import exports
from tests.support.exports import SCHEMAS, Stored, draw
from tests.support.seeds import seeds

ENCODERS = {kind: Encoder("t", exports.SCHEMA_ID, schema_class(kind).parse(SCHEMAS[kind], {})) for kind in SCHEMAS}
ENCODERS["long"] = Encoder.of_type(parse_type("long"))
TIME = 1_714_564_800_000
# Each tool, with the library that decodes its Avro.
TOOLS = {
    "Redpanda Console": partial(exports.redpanda, library="twmb", raw="none"),
    "Redpanda Console of 2025": partial(exports.redpanda, library="hamba", raw="none"),
    "Redpanda Console of 2023": partial(exports.redpanda, library="goavro", raw="none"),
    "Redpanda Console with raw data": partial(exports.redpanda, library="twmb", raw="all"),
    "Redpanda Console with empty raw data": partial(exports.redpanda, library="twmb", raw="empty"),
    "Confluent": partial(exports.confluent, library="java"),
    "kafka-ui": partial(exports.kafka_ui, library="kafka-ui"),
    "kafkactl": partial(exports.kafkactl, library="bare goavro"),
    "rpk": partial(exports.rpk, library="goavro"),
    "rpk without a registry": partial(exports.rpk, library=None),
}


def loaded(data, value_kind=None, key_kind=None):
    encoders = ENCODERS.get(value_kind), ENCODERS.get(key_kind)
    _, records = saved_topic.stream_file(in_memory(data), "t", pytest.fail, encoders=lambda _: encoders)
    return [record[:5] for record in records]


def comparable(data, *, is_json):
    """Removes the white space from JSON, which the tools do not keep in a value."""
    if not is_json or data is None:
        return data
    return re.sub(rb'("(?:[^"\\]|\\.)*")| ', lambda match: match[1] or b"", data)


def export_fault(rng, tool):
    """Returns what is wrong with the load of one export, or None."""
    is_ordinary = rng.random() < 0.4
    kind = rng.choice(["text", "json", *SCHEMAS] + ["binary", "xml", "long"] * (not is_ordinary))
    key_kind = rng.choice(["text", "text", "AVRO"] + ["long"] * (not is_ordinary))
    headers = [("trace", b"a-1"), ("städte", "Köln".encode())] + [("partition", b"\0\0\0\xc8")] * (not is_ordinary)
    records = [
        Stored(
            draw(rng, kind, is_ordinary=is_ordinary) if rng.random() < 0.9 else None,
            draw(rng, key_kind, is_ordinary=is_ordinary) if rng.random() < 0.7 else None,
            [header for header in headers if rng.random() < 0.2],
            rng.randrange(3),
            TIME + number,
        )
        for number in range(rng.randint(1, 3))
    ]
    text = json.dumps(TOOLS[tool](records), indent=rng.choice([None, 2]), ensure_ascii=False)
    # Only Redpanda Console marks what it has decoded. For the other tools, the declaration is the only sure sign.
    is_declared = not tool.startswith("Redpanda") or rng.random() < 0.7
    has_schema = kind in SCHEMAS or key_kind in SCHEMAS
    try:
        result = loaded(text.encode(), *[kind, key_kind] * is_declared)
    except ValueError as error:
        may_fail = not is_ordinary or (has_schema and (not is_declared or tool == "rpk without a registry"))
        return None if may_fail else f"rejected ({error}): {text:.1000}"
    is_json = kind in ("json", "JSON")
    expected = [
        (comparable(value and value.data, is_json=is_json), key and key.data, *rest) for value, key, *rest in records
    ]
    result = [(comparable(value, is_json=is_json), *rest) for value, *rest in result]
    return None if result == expected else f"misread as {result!r:.600}, not {expected!r:.600}: {text:.1000}"


def spelled(rng, datum, *, is_declared):
    """Returns a way to write a key or value by hand."""
    if datum is None:
        return None
    if rng.random() < 0.2 or datum.kind == "binary" or (datum.kind in ENCODERS and not is_declared):
        return {"base64": b64encode(datum.data).decode()}
    if datum.kind == "long":
        return int.from_bytes(datum.data)
    if datum.kind == "AVRO":
        fields = exports.avro_json(datum.fields, "twmb")
        return fields | {"day": exports.avro_json(datum.fields, "kafka-ui")["day"]}
    return datum.fields or datum.data.decode()


def handwritten_fault(rng):
    kind, key_kind = rng.choice(["text", "json", "binary", "long", *SCHEMAS]), rng.choice(["text", "long", "AVRO"])
    is_declared, is_json = rng.random() < 0.7, kind in ("json", "JSON")
    rows, expected = [], []
    for _ in range(rng.randint(1, 4)):
        value, key = (draw(rng, each, is_ordinary=False) if rng.random() < 0.8 else None for each in (kind, key_kind))
        headers = [("h", rng.choice(exports.WORDS))] * rng.randrange(2)
        partition, time = rng.choice([None, 0, 2]), rng.choice([None, TIME + rng.randrange(10**9)])
        moment = datetime.fromtimestamp(0, UTC) + timedelta(milliseconds=time or 0)
        row = {"key": spelled(rng, key, is_declared=is_declared), "headers": rng.choice([dict, list])(headers)}
        iso = moment.astimezone(timezone(timedelta(hours=rng.randint(-8, 8)))).isoformat()
        row |= {"partition": partition, "timestamp": time and rng.choice([time, iso])}
        row = {name: each for name, each in row.items() if each not in (None, [], {}) or rng.random() < 0.3}
        members = [*row.items(), ("value", spelled(rng, value, is_declared=is_declared))]
        rows.append(dict(rng.sample(members, len(members))))
        data = comparable(value and value.data, is_json=is_json)
        expected.append((data, key and key.data, [(name, text.encode()) for name, text in headers], partition, time))
    problem = None
    if rng.random() < 0.3:
        number, typo = rng.randrange(len(rows)), rng.choice(["vaule", "Key", "ts", "header"])
        rows[number][typo] = rows[number].pop("value") if typo == "vaule" else 1
        problem = f"line {2 * number + 1} has the field '{typo}'"
    end = rng.choice(["\n", "\r\n"])
    text = (2 * end).join(json.dumps(row, ensure_ascii=rng.random() < 0.5) for row in rows) + rng.choice(["", end])
    try:
        result = loaded(text.encode(rng.choice(["utf-8", "utf-8-sig", "utf-16"])), *[kind, key_kind] * is_declared)
    except ValueError as error:
        return None if problem and problem in str(error) else f"rejected ({error}): {text:.1000}"
    result = [(comparable(value, is_json=is_json), *rest) for value, *rest in result]
    return None if result == expected and not problem else f"misread as {result!r:.600}: {text:.1000}"


def check(fault_of, seed, count):
    rng = random.Random(seed)
    faults = list(filter(None, (fault_of(rng) for _ in range(count))))
    assert not faults, f"{len(faults)} of {count} files, such as one that was {faults[0]}"


@pytest.mark.slow
@pytest.mark.parametrize("seed", seeds(2))
@pytest.mark.parametrize("count", [150, pytest.param(3000, marks=pytest.mark.full)])
@pytest.mark.parametrize("tool", TOOLS)
def test_an_export_is_loaded_exactly_or_rejected(tool, count, seed):
    check(partial(export_fault, tool=tool), seed, count)


@pytest.mark.slow
@pytest.mark.parametrize("seed", seeds(2))
@pytest.mark.parametrize("count", [300, pytest.param(6000, marks=pytest.mark.full)])
def test_records_written_by_hand_are_loaded_exactly(count, seed):
    check(handwritten_fault, seed, count)
