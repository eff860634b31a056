"""Every front end takes timestamps from a field in the same way, and treats old ones like those of a load."""

import json
import re
import time

import pytest

from pykbroker.testing import KafkaBroker
from pykbroker.workbench.schemas.avro.schema import AvroSchema
from pykbroker.workbench.serde.input_file import InputFormat, InputReader
from pykbroker.workbench.serde.options import COMMAND, ReadOptions
from pykbroker.workbench.serde.schema_records import Encoder
from pykbroker.workbench.serde.text import in_memory
from tests.workbench.loading import front_ends
from tests.workbench.loading.front_ends import TOPIC, outcome_of

MARCH = 1_772_323_200_000  # 2026-03-01T00:00Z
HOUR, DAY = 3_600_000, 86_400_000
OLD = 1_577_836_800_000  # 2020-01-01T00:00Z
OPTIONS = {"timestamp_field": "at"}
ALL = ["plain_command", "plain_pipe", "plain_kit", "page", "project"]
MILLIS, LOCAL = ({"type": "long", "logicalType": name} for name in ("timestamp-millis", "local-timestamp-millis"))
PROTO = """syntax = "proto3"; import "google/protobuf/timestamp.proto"; import "google/type/date.proto";
message R { %s at = 1; }"""


def timestamps(text, at=None, name="a", **options):
    schema = {"type": "record", "name": "R", "fields": [{"name": "id", "type": "long"}, {"name": "at", "type": at}]}
    encoder = Encoder("s", 1, AvroSchema.parse(json.dumps(schema), {})) if at else None
    reader = InputReader(InputFormat(name), ReadOptions(front_end=COMMAND, **OPTIONS, **options), encoder)
    return [record.timestamp for record in reader.records(in_memory(text.encode()))]


@pytest.mark.parametrize(
    ("text", "options", "expected"),
    [
        ('{"at":"2026-03-01T01:00:00+01:00"}', {}, [MARCH]),
        ('{"at":"2026-03-01T00:00:00.001999"}', {}, [MARCH + 1]),
        (f'[{{"at":{MARCH}}},{{"at":"{MARCH}"}}]', {}, [MARCH, MARCH]),
        ('{"at":0}\n{"at":60000}', {}, [0, 60_000]),
        ('{"at":0}\n{"at":1999}\n{"at":59999}', {}, [0, 1999, 59_999]),
        ("id,at\n1,0\n2,59999", {}, [0, 59_999]),
        ("id,at\n1,0\n2,59999\n3,60000", {}, [0, 59_999, 60_000]),
        ('{"at":59999}\n{"at":120001}', {}, [59_999, 120_001]),
        ("id,at\n1,59999\n2,5", {"at": "long"}, [59_999, 5]),
        ("id,at\n1,59999\n2,5", {"at": ["null", "long"]}, [59_999, 5]),
        ("id,at\n1,1999\n2,2001", {}, [1999, 2001]),
        ("id,at\n1,40000\n2,60000", {}, [40_000, 60_000]),
        ("id,at\n1,46082", {"units": ["millis"]}, [46_082]),
        (f'{{"at":{MARCH}.456}}', {}, [MARCH]),
        (f"id;at\n1;{MARCH},456", {}, [MARCH]),
        ('{"at":40000.25}', {"units": ["millis"]}, [40_000]),
        ('{"at":46082.5}', {"units": ["excel"]}, [MARCH + DAY // 2]),
        ("id,At\n1,60", {"units": ["At=seconds"]}, [60_000]),
        ("id,At\n1,60", {"units": ["at=seconds"]}, [60_000]),
        ("id;at\n1;60.000", {"at": "long", "decimal": ","}, [60_000]),
        ('{"id":1,"at":{"long":60}}', {"at": ["null", "long"], "units": ["at=seconds"]}, [60_000]),
        ('{"id":1,"at":60,"x":1}', {"at": "long", "columns": ["at=", "x=at"]}, [60]),
        ("id,at\n1,01.03.2026 01:00", {"at": LOCAL, "time_zone": "+01:00"}, [MARCH]),
        ('{"at":1772323200.5}', {"units": ["at=seconds"]}, [MARCH + 500]),
        ("id,At\n1,01/03/2026\n2,31/03/2026", {}, [MARCH, MARCH + 30 * DAY]),
        ("id;at\n1;01.03.2026 01:00", {"time_zone": "+01:00"}, [MARCH]),
        ("id,at\n1,1772323200", {"at": "long", "units": ["at=seconds"]}, [MARCH]),
        ('{"id":1,"at":"2026-03-01"}', {"at": "string"}, [MARCH]),
        ('{"id":1,"at":5000000}', {"at": {"type": "long", "logicalType": "timestamp-micros"}}, [5000]),
        ('{"id":1,"at":20513}', {"at": {"type": "int", "logicalType": "date"}}, [MARCH]),
    ],
)
def test_the_field_is_read_like_a_time_cell(text, options, expected):
    assert timestamps(text, **options) == expected


@pytest.mark.parametrize(
    ("at", "spellings"),
    [
        ({"type": "int", "logicalType": "date"}, ["2026-03-01", 20513]),
        (["null", {"type": "int", "logicalType": "date"}], ["2026-03-01", 20513, {"int": 20513}]),
        (LOCAL, ["2026-03-01T00:00:00", MARCH]),
        (LOCAL | {"logicalType": "local-timestamp-micros"}, ["2026-03-01T00:00:00.000999", MARCH * 1000 + 999]),
        (MILLIS, ["2026-03-01T00:00:00", MARCH + 5 * HOUR]),
    ],
)
def test_one_stored_value_gives_one_timestamp_in_a_time_zone(at, spellings):
    text = "\n".join(json.dumps({"id": 1, "at": each}) for each in spellings)
    assert timestamps(text, at, time_zone="America/New_York") == [MARCH + 5 * HOUR] * len(spellings)


@pytest.mark.parametrize(
    ("text", "problem"),
    [
        ('{"at":1772323200}', "2026-03-01 with --unit at=seconds"),
        ('{"at":1772323200.5}', "with --unit at=seconds"),
        ('{"at":1772323200000001}', "with --unit at=micros"),
        ('{"at":40000.25}', "with --unit at=excel"),
        ('{"at":46082}', "2026-03-01 with --unit at=excel"),
        ("id,at\n1,45999\n2,46000\n3,46082", "with --unit at=excel"),
        ('{"at":202603011000}', "with --unit at=yyyymmdd"),
        ('{"at":{"long":5}}', "expected a time"),
        ("id,at\n1,01/03/2026", "with --date-order dmy"),
        ("id,at\n1,2026-03-01\n2,", "line 3: the timestamp in 'at': expected a time"),
        ('{"at":null}', "but got 'null'"),
        ('{"at":true}', "but got 'true'"),
        ('{"at":"soon"}', "but got 'soon'"),
        ('{"at":"2026-02-30T00:00:00Z"}', "is not a valid time"),
        ('{"at":"1969-12-31"}', "from 1970 to 9999"),
        ('{"at":1e30}', "expected a time"),
        ('{"at":0}\n{"id":1}', "line 2 has no field 'at' for the timestamp"),
        ("one line", "--timestamp-field needs JSON or CSV rows"),
    ],
)
def test_a_doubtful_or_missing_time_is_an_error(text, problem):
    with pytest.raises(ValueError, match=re.escape(problem)):
        timestamps(text)


def avro(at):
    fields = [{"name": "paid", "type": MILLIS, "default": 0}, {"name": "at", "type": at}]
    return json.dumps({"type": "record", "name": "R", "fields": fields})


@pytest.fixture(scope="module")
def kit():
    with KafkaBroker(settings=front_ends.SETTINGS) as kafka:
        yield kafka


@pytest.mark.slow
@pytest.mark.parametrize("front_end", ["plain_command", "plain_kit"])
@pytest.mark.parametrize(
    ("schema", "text", "unit", "expected"),
    [
        (avro(MILLIS), "paid,at\n04.25.2026 00:00,03.04.2026 00:00", None, MARCH + 3 * DAY),
        (avro(MILLIS), "paid,at\n25/04/2026,01/03/2026", None, MARCH),
        (avro("string"), "paid,at\n25/04/2026,01/03/2026", None, MARCH),
        (avro(MILLIS), "paid,At\n0,60", "At=seconds", 60_000),
        (avro(MILLIS), '{"at":60}', "at=seconds", 60_000),
        (avro(MILLIS), "paid,at\n0,31/3/2569", "at=buddhist", MARCH + 30 * DAY),
        (avro(MILLIS), "paid,at\n0,2026-03-01T00:00:00.0009Z", "rounded", MARCH + 1),
        (avro(["null", MILLIS]), f'{{"at":{{"long":{MARCH}}}}}', None, MARCH),
        (avro([MILLIS, "string"]), "paid,at\n0,2026-03-01T00:00:00Z", None, MARCH),
        (PROTO % "google.protobuf.Timestamp", '{"at":{"seconds":"1772323200","nanos":5000001}}', None, MARCH + 5),
        (PROTO % "google.type.Date", "at\n01.03.2026", None, MARCH),
        (None, '{"at":60}', "ts=seconds", None),
    ],
)
def test_the_timestamp_is_the_stored_field(kit, front_end, schema, text, unit, expected, tmp_path):
    """`expected` is None for a file that is rejected."""
    kit.clear()
    options = OPTIONS | ({"unit": unit} if front_end == "plain_command" else {"units": [unit]}) if unit else OPTIONS
    if schema:
        kit.register_schema(tmp_path.name, schema)
        options = options | {"schema": tmp_path.name}
    (path := tmp_path / ("a.jsonl" if text[0] == "{" else "a.csv")).write_text(text + "\n", "utf-8")
    if expected is None:
        with pytest.raises((front_ends.Failed, ValueError)):
            getattr(front_ends, front_end)(kit, path, options)
    else:
        getattr(front_ends, front_end)(kit, path, options)
        assert [record.timestamp for record in kit.records(TOPIC)] == [expected]


def write(folder, *times):
    (path := folder / "a.csv").write_text("id,at\n" + "".join(f"1,{each}\n" for each in times), "utf-8")
    return path


def with_configs(configs):
    return lambda kafka: kafka.create_topic(TOPIC, settings=configs)


def outcome_with(front_end, path, configs, options=OPTIONS):
    """Writes to a topic that has `configs`."""
    if front_end != "project":
        return outcome_of(front_end, path, options=options, prepare=with_configs(configs))
    declared = {f'config."{name}"': value for name, value in configs.items()}
    return outcome_of(front_end, path, options=options | declared)


@pytest.mark.slow
@pytest.mark.parametrize("front_end", ALL)
def test_records_get_their_times(front_end, tmp_path):
    path = write(tmp_path, "01/03/2026 01:00", "02/03/2026 01:00")
    options = OPTIONS | {"date_order": "dmy", "time_zone": "+01:00"}
    outcome = outcome_with(front_end, path, {"retention.ms": -1}, options)
    assert [record.timestamp for record in outcome.records] == [MARCH, MARCH + DAY], outcome.said


@pytest.mark.slow
@pytest.mark.parametrize("front_end", [each for each in ALL if each != "page"])
def test_a_new_topic_keeps_old_and_future_records(front_end, tmp_path):
    times = [OLD, int(time.time() * 1000) + 9 * DAY]
    outcome = outcome_of(front_end, write(tmp_path, *times), options=OPTIONS)
    assert [record.timestamp for record in outcome.records] == times, outcome.said
    assert outcome.configs["retention.ms"] == "-1"
    assert "gets retention.ms=-1" in outcome.said


@pytest.mark.slow
@pytest.mark.parametrize("front_end", ALL)
@pytest.mark.parametrize(
    ("configs", "lead", "named"),
    [
        ({"retention.ms": DAY}, -2 * DAY, "retention.ms"),
        ({"message.timestamp.after.max.ms": DAY}, 2 * DAY, "line 3"),
        ({"message.timestamp.type": "LogAppendTime"}, 0, "message.timestamp.type=CreateTime"),
    ],
)
def test_a_time_that_the_topic_would_not_keep_is_rejected_before_it_is_written(
    front_end, configs, lead, named, tmp_path
):
    now = int(time.time() * 1000)
    outcome = outcome_with(front_end, write(tmp_path, now, now + lead), configs)
    if (front_end, named) == ("project", "retention.ms"):  # it runs in a kit, which must not fail by the calendar
        assert (len(outcome.records), outcome.configs[named]) == (2, "-1")
        return
    assert outcome.has_failed
    assert named in outcome.said
    assert not re.search("--now|`now", outcome.said)
    # A pipe is written as it comes.
    assert len(outcome.records) == (front_end == "plain_pipe" and lead != 0)
    assert not (outcome.records and "No record was written" in outcome.said)


@pytest.mark.slow
@pytest.mark.parametrize("process", [False, True])
def test_fill_lifts_only_a_default_retention_and_clear_restores_it(process, tmp_path):
    with KafkaBroker(topics=[TOPIC], process=process) as kafka:
        kafka.fill(TOPIC, write(tmp_path, OLD), **OPTIONS)
        kafka.clock.advance(minutes=6)
        assert [record.timestamp for record in kafka.records(TOPIC)] == [OLD]
        kafka.clear()
        assert "retention.ms" not in kafka.describe_topic(TOPIC).settings


@pytest.mark.slow
def test_produce_keeps_the_times_with_a_common_key(tmp_path):
    with KafkaBroker(settings=front_ends.SETTINGS) as kafka:
        front_ends.run(kafka, "produce", TOPIC, write(tmp_path, OLD), "--timestamp-field", "at", "-k", "shop")
        assert [(record.key, record.timestamp) for record in kafka.records(TOPIC)] == [(b"shop", OLD)]
