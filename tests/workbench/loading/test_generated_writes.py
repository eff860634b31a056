"""Generated files and topics, through the command, the kit, the page and a project.

The generator knows whether each file must be rejected, and its records. A rejection must change nothing.
"""

import json
import time
from contextlib import ExitStack
from random import Random
from typing import NamedTuple
from urllib.request import urlopen

import pytest

from pykbroker.broker.config.errors import ConfigError
from pykbroker.errors import KafkaError
from pykbroker.testing import KafkaBroker
from pykbroker.workbench.serde.partitioners import MURMUR2
from tests.support.kit_notices import captured_notices
from tests.support.seeds import seeds
from tests.workbench.loading import front_ends
from tests.workbench.loading.front_ends import SETTINGS, TOPIC, Failed

NOW, DAY = int(time.time()) * 1000, 86_400_000
MAX_BYTES = 2000
SCHEMA = {
    "type": "record",
    "name": "Row",
    "fields": [{"name": name, "type": "string"} for name in ("id", "at", "text")],
}
ROW_KINDS, WHOLE_KINDS = ("csv", "jsonl"), ("saved", "dump")
CONFIGS = {
    "cleanup.policy": "compact",
    "max.message.bytes": str(MAX_BYTES),
    "message.timestamp.type": "LogAppendTime",
    "retention.ms": str(DAY),
}


class Row(NamedTuple):
    key: str | None
    timestamp: int
    text: str

    @property
    def fields(self):
        return {"id": self.key, "at": str(self.timestamp), "text": self.text}


class Case(NamedTuple):
    """`configs` and `partitions` are those of the topic, which a project declares unless `state` is "unknown"."""

    kind: str
    rows: list[Row]
    options: dict
    state: str  # exists, deleted or unknown
    partitions: int
    configs: dict[str, str]
    has_schema: bool
    is_damaged: bool

    @property
    def has_keys(self):
        return self.kind in WHOLE_KINDS or "key" in self.options

    @property
    def has_times(self):
        return "timestamp_field" in self.options or (self.kind in WHOLE_KINDS and "now" not in self.options)

    def has(self, is_true):
        return any(map(is_true, self.rows))


def draw(random):
    kind = random.choice([*ROW_KINDS, *WHOLE_KINDS, *ROW_KINDS, *WHOLE_KINDS, "lines", "encoded", "binary"])
    rows = [Row(f"k{random.randrange(9)}", NOW - n, f"text {n}") for n in range(1 if kind == "binary" else 5)]
    for change in (
        {"text": random.randbytes(MAX_BYTES * 2).hex() if kind in WHOLE_KINDS else "x" * MAX_BYTES * 2},
        {"timestamp": NOW - 30 * DAY},
        {"timestamp": NOW + 30 * DAY},
        {"key": None} if kind in ("jsonl", *WHOLE_KINDS) else {},
    ):
        if random.random() < 0.25:
            at = random.randrange(len(rows))
            rows[at] = rows[at]._replace(**change)
    offered = (
        {"now": True} if kind in WHOLE_KINDS else {"key": "id", "timestamp_field": "at"} if kind in ROW_KINDS else {}
    )
    options = {name: value for name, value in offered.items() if random.random() < 0.5}
    options |= {"input": kind} if kind in ("lines", "binary") else {}
    state = random.choice(["exists", "exists", "deleted", "unknown"])
    configs = {} if state == "unknown" else {name: own for name, own in CONFIGS.items() if random.random() < 0.25}
    has_schema = kind in ("csv", "encoded", "saved") and state != "unknown" and random.random() < 0.6
    if kind in ROW_KINDS and not has_schema and random.random() < 0.1:
        options["message"] = "Row"
    is_damaged = kind in (*ROW_KINDS, *WHOLE_KINDS) and random.random() < 0.1
    return Case(kind, rows, options, state, 1 if state == "unknown" else 3, configs, has_schema, is_damaged)


def avro(row):
    def string(text):
        number, length = len(text) * 2, b""
        while number > 127:
            number, length = number >> 7, length + bytes([number & 127 | 128])
        return length + bytes([number]) + text.encode()

    return b"\0\0\0\0\1" + b"".join(string(text or "") for text in row.fields.values())


def value_of(case, row):
    if case.kind == "binary":
        return b"\n\r\xff\0" + row.text.encode() + b"\n"
    if case.kind == "encoded" or (case.has_schema and case.kind == "csv"):
        return avro(row)
    if case.kind in ROW_KINDS:
        return json.dumps(row.fields, separators=(",", ":")).encode()
    return row.text.encode()


def partition_of(case, row):
    return MURMUR2.partition(row.key.encode(), case.partitions) if row.key else 0


def file_of(case, folder):
    values, places = [value_of(case, row) for row in case.rows], [partition_of(case, row) for row in case.rows]
    if case.kind == "csv":
        lines = ["id,at,text", *(",".join(row.fields.values()) for row in case.rows)]
    elif case.kind == "dump":
        lines = [
            json.dumps({"topic": TOPIC, "partition": place, "offset": n, "ts": at, "key": key, "payload": text})
            for n, ((key, at, text), place) in enumerate(zip(case.rows, places, strict=True))
        ]
    elif case.kind == "saved":
        head = {"format": "pykbroker topic 1", "topic": TOPIC, "partitions": case.partitions, "settings": {}}
        head["schemas"] = [{"subject": "other-value", "version": 1, "id": 7, "schema": '"int"', "used_by": ["value"]}]
        lines = [json.dumps(head)] + [
            json.dumps({"value": text, "key": key, "timestamp": at, "partition": place})
            for (key, at, text), place in zip(case.rows, places, strict=True)
        ]
    else:
        lines = values
    data = b"\n".join(line if isinstance(line, bytes) else line.encode() for line in lines)
    if case.kind != "binary":
        data += b'\n"a","b","c","d",{\n' if case.is_damaged else b"\n"
    suffix = {"saved": "kafka", "dump": "json", "lines": "txt", "encoded": "bin", "binary": "pb"}.get(case.kind)
    (path := folder / f"file.{suffix or case.kind}").write_bytes(data)
    return path


def is_rejected(case, front_end):
    """Applies the manual's rules. A project and a command that creates the topic may lift what is not declared."""
    configs, is_whole = case.configs, case.kind in WHOLE_KINDS
    is_new = case.state != "exists" or front_end == "project"
    if case.is_damaged or "message" in case.options:
        return True
    if "cleanup.policy" in configs and (not case.has_keys or case.has(lambda row: row.key is None)):
        return True
    if "max.message.bytes" in configs and case.has(lambda row: len(row.text) > MAX_BYTES):
        return True
    if "message.timestamp.type" in configs and not (is_whole and is_new):
        return "timestamp_field" in case.options
    if case.has_times and case.has(lambda row: row.timestamp > NOW) and not is_new:
        return True
    if not (case.has_times and case.has(lambda row: row.timestamp < NOW - DAY)) or "cleanup.policy" in configs:
        return False
    if front_end == "project":  # in a kit, which must not start to fail by the calendar
        return False
    return "retention.ms" in configs or not (is_new or front_end == "kit")


def project_of(case, folder, path):
    """Writes the project, which loads `path` unless that is None."""
    lines = []
    if case.has_schema:
        (folder / "schemas").mkdir(exist_ok=True)
        (folder / "schemas" / f"{TOPIC}-value.avsc").write_text(json.dumps(SCHEMA), "utf-8")
        lines.append("schemas = 'schemas'")
    if path or case.state != "unknown":
        lines += [f"[topics.{TOPIC}]", f"partitions = {case.partitions}"]
        lines += [f'config."{name}" = "{value}"' for name, value in case.configs.items()]
    if path:
        options = case.options | ({"schema": f"{TOPIC}-value"} if case.has_schema and case.kind == "csv" else {})
        lines += [f"{name} = {json.dumps(value)}" for name, value in {"records": path.name, **options}.items()]
    (project := folder / "pykbroker.toml").write_text("\n".join(lines), "utf-8")
    return project


def state_of(kafka):
    with urlopen(f"{kafka.schema_registry_url}/subjects?deleted=true") as response:
        return {topic: kafka.describe_topic(topic) for topic in kafka.topics()}, json.load(response)


def write(case, front_end, folder, stack):
    """Returns the kit that has the file, or None if it was rejected."""
    path = file_of(case, folder)
    try:
        project = project_of(case, folder, path if front_end == "project" else None)
        kafka = stack.enter_context(KafkaBroker(project=project, settings=SETTINGS))
    except ConfigError:
        assert front_end == "project"
        return None
    if front_end == "project":
        return kafka
    if case.state == "deleted":
        kafka.delete_topic(TOPIC)
    before, prefix = state_of(kafka), "" if case.kind in WHOLE_KINDS or front_end == "page" else "plain_"
    try:
        getattr(front_ends, prefix + front_end)(kafka, path, case.options)
    except (Failed, ValueError, KafkaError):
        assert state_of(kafka) == before
        return None
    return kafka


def check(case, front_end, folder):
    with captured_notices(), ExitStack() as stack:
        kafka = write(case, front_end, folder, stack)
        assert (kafka is None) == is_rejected(case, front_end)
        if kafka is None:
            return
        topic, records = kafka.describe_topic(TOPIC), kafka.records(TOPIC)
    assert topic.partitions == case.partitions
    assert {name: topic.settings.get(name) for name in case.configs if name != "retention.ms"} == {
        name: value for name, value in case.configs.items() if name != "retention.ms"
    }
    keeps_times = "message.timestamp.type" not in case.configs or case.state != "exists" or front_end == "project"
    has_times = case.has_times and keeps_times
    expected = [
        (value_of(case, row), key, partition_of(case, row) if key else None, row.timestamp if has_times else None)
        for row in case.rows
        for key in [row.key.encode() if row.key and case.has_keys else None]
    ]
    stored = [
        (own.value, own.key, own.partition if own.key else None, own.timestamp if has_times else None)
        for own in records
    ]
    assert sorted(stored, key=repr) == sorted(expected, key=repr)


def check_seed(seed, folder, count):
    random = Random(seed)
    for number in range(count):
        case = draw(random)
        # The page creates no topic, and a pipe into `produce` is written as it comes.
        extra = ["page"] * (case.state == "exists") + ["pipe"] * (case.kind in WHOLE_KINDS)
        for front_end in ["command", "kit", "project", *extra]:
            (own := folder / f"{number}-{front_end}").mkdir()
            try:
                check(case, front_end, own)
            except AssertionError as error:
                error.add_note(
                    f"{front_end}: {case._replace(rows=[row._replace(text=row.text[:9]) for row in case.rows])}"
                )
                raise


@pytest.mark.slow
@pytest.mark.parametrize("seed", seeds(8))
def test_all_front_ends_write_the_whole_file_or_change_nothing(seed, tmp_path):
    check_seed(seed, tmp_path, 5)


@pytest.mark.full
@pytest.mark.parametrize("seed", seeds(20))
def test_many_more_files(seed, tmp_path):
    check_seed(seed + 2**32, tmp_path, 25)
