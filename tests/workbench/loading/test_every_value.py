"""Checks and options reach every value of a file, wherever it stands, and a refusal leaves nothing behind."""

import json
import subprocess
import sys

import pytest

from pykbroker.testing import KafkaBroker
from pykbroker.workbench.schemas.avro.schema import AvroSchema
from pykbroker.workbench.schemas.json_schema.schema import JsonSchema
from pykbroker.workbench.schemas.protobuf.schema import ProtobufSchema
from pykbroker.workbench.serde.input_file import InputFormat, InputReader
from pykbroker.workbench.serde.options import COMMAND, ReadOptions
from pykbroker.workbench.serde.schema_records import Encoder
from pykbroker.workbench.serde.text import in_memory
from tests.workbench.loading.front_ends import SETTINGS, Failed, run
from tests.workbench.schemas.avro.builders import logical, record

MILLIS = logical("long", "timestamp-millis")
INNER = record("Inner", at=MILLIS)
REDPANDA = "timestamp,partitionID,offset,key,value,keySize,valueSize,compression,isTransactional\n1,0,0,k,v,1,1,lz4,a\n"
CONFLUENT = "topic,partition,offset,timestamp,timestampType,key,value,headers\nt,0,1,1,CREATE_TIME,k,v,[]\n"


def avro(field):
    return AvroSchema.parse(json.dumps(record("R", f=field)), {})


def json_schema(form):
    return JsonSchema.parse(json.dumps({"type": "object", "properties": {"f": {"type": "string", "format": form}}}), {})


def proto(field):
    imports = 'import "google/protobuf/timestamp.proto"; import "google/type/date.proto";'
    return ProtobufSchema.parse(f'syntax = "proto3"; {imports} message R {{ {field} f = 1; }}', {})


def values(text, name, schema=None, form=None, is_default=False, **options):
    encoder = schema and Encoder("s", 1, schema, is_default=is_default)
    reader = InputReader(InputFormat(name, **form or {}), ReadOptions(front_end=COMMAND, **options), encoder)
    return [each.value for each in reader.records(in_memory(text.encode()))]


def file_with(value, name):
    return f'{{"f": {value}}}\n' if name == "a.jsonl" else 'f\n"{}"\n'.format(value.replace('"', '""'))


PLACES = [
    (avro(["null", INNER]), '{"Inner": {"at": %s}}'),
    (avro(record("Outer", at=["null", MILLIS])), '{"at": {"long": %s}}'),
    (avro(record("Outer", at=["null", "string", MILLIS])), '{"at": {"long": %s}}'),
    (avro(INNER), '{"at": %s}'),
    (avro([record("Other", n="int"), INNER]), '{"at": %s}'),
    (avro({"type": "array", "items": MILLIS}), "[%s]"),
    (avro({"type": "map", "values": INNER}), '{"a": {"at": %s}}'),
    (avro(["null", {"type": "map", "values": MILLIS}]), '{"map": {"a": %s}}'),
    (proto("map<string, google.protobuf.Timestamp>"), '{"a": %s}'),
]


@pytest.mark.parametrize("name", ["a.jsonl", "a.csv"])
@pytest.mark.parametrize(("schema", "shape"), PLACES)
def test_a_nested_time_is_read_like_a_cell(schema, shape, name):
    def read(value, **options):
        return values(file_with(shape % value, name), name, schema, **options)

    expected = read('"2026-03-01T14:00:00Z"')
    assert read("1772373600", units=["seconds"]) == expected
    assert read('"2026-03-01T15:00:00"', time_zone="+01:00") == expected
    if isinstance(schema, AvroSchema):
        with pytest.raises(ValueError, match=r"fit s: f[.\w]*: '1772373600' can be .*--unit '?f[.\w]*=seconds"):
            read("1772373600")


@pytest.mark.parametrize("name", ["a.jsonl", "a.csv"])
@pytest.mark.parametrize(
    ("schema", "value", "advice", "options"),
    [
        (avro(MILLIS), "1772373600000000", "--unit f=micros", {"units": ["f=micros"]}),
        (avro(MILLIS), '"2026-03-01T14:00:00.123456Z"', "--unit f=rounded", {"units": ["f=rounded"]}),
        (avro("int"), "1.5", "--unit f=rounded", {"units": ["f=rounded"]}),
        (avro(logical("int", "date")), '"2026-03-01T14:00:00"', "--unit f=rounded", {"units": ["f=rounded"]}),
        (json_schema("date"), '"31.03.49"', "--first-year", {"first_year": 1930}),
    ],
)
def test_json_and_csv_name_the_same_option(schema, value, advice, options, name):
    text = file_with(value.strip('"') if name == "a.csv" else value, name)
    with pytest.raises(ValueError, match=advice):
        values(text, name, schema)
    assert len(values(text, name, schema, **options)) == 1


def test_each_spelling_of_a_date_time_becomes_rfc_3339():
    first, second = values("f\n2026-03-31 14:00\n31.03.2026 14:00\n", "a.csv", json_schema("date-time"))
    assert first == second
    assert b"2026-03-31T14:00:00Z" in first


def test_a_protobuf_date_must_exist():
    schema = proto("google.type.Date")
    assert schema.encode({"f": {"month": 2, "day": 29}})
    with pytest.raises(ValueError, match="the month 13"):
        schema.encode({"f": {"year": 2026, "month": 13, "day": 1}})


@pytest.mark.parametrize("schema", [None, avro("int")])
@pytest.mark.parametrize(("name", "form"), [("a.jsonl", None), ("a.json", None), ("a.txt", None), ("a", "lines")])
def test_with_tombstones_an_empty_line_is_one(schema, name, form):
    read = values('{"f": 1}\n\n{"f": 2}\n', name, schema, {"input": form, "has_tombstones": True})
    assert [each is None for each in read] == [False, True, False]


@pytest.mark.parametrize(
    "text",
    [
        "state,2018\nAlabama,R+27\n",
        "State,2018\nAlabama,R+27\n",
        "country,2023\nDE,up\n",
        "name,score\nAnn,absent\nBob,12\nCy,14\n",
        "team,0,1,2,3,4\nHawks,0.5,0.6,0.5,0.4,0.3\n",
        "code,n\n" + "A1 ,1\nA1,2\n" * 100 + "B, 3\n",
    ],
)
def test_an_ordinary_file_is_stored_as_it_is(text):
    names, *rows = (line.split(",") for line in text.splitlines())
    assert list(map(json.loads, values(text, "a.csv"))) == [dict(zip(names, row, strict=True)) for row in rows]


@pytest.mark.parametrize(
    ("text", "form"), [('{"a":1,"b":2}\n', "json"), (REDPANDA, "csv"), (CONFLUENT, "csv")], ids=["json", "rp", "cc"]
)
def test_other_content_in_a_csv_file_needs_its_format(text, form):
    with pytest.raises(ValueError, match=f"et --input {form}$"):
        values(text, "a.csv")
    assert len(values(text, "a.csv", form={"input": form})) == 1


def test_advice_is_left_out_where_it_would_not_work():
    with pytest.raises(ValueError, match=r"a quote is not closed.* Correct it$"):
        values('id,"name,city\n1,a,b\n', "a.csv")
    with pytest.raises(ValueError, match="use --value-type none"):
        values("hello\n", "-", avro("int"), is_default=True)


def test_a_fixed_key_may_name_a_field_of_a_later_row():
    with pytest.raises(ValueError, match="'id' is a field"):
        values('{"n": 1}\n{"id": 2}\n', "a.jsonl", form={"doubtful_key": "id"})


@pytest.mark.slow
def test_a_refused_command_leaves_no_topic_and_no_record(tmp_path, capsys):
    def dumped(offset, timestamp):
        fields = {"topic": "t", "partition": 0, "offset": offset, "tstype": "create", "ts": timestamp}
        return json.dumps(fields | {"key": "k", "payload": "v" * 200_000}) + "\n"

    def refusal(text, *words):
        (path := tmp_path / "file").write_text(text, "utf-8")
        with pytest.raises(Failed):
            run(kafka, *(path if word == "FILE" else word for word in words))
        return capsys.readouterr().err

    with KafkaBroker(settings=SETTINGS) as kafka:
        assert "line 2" in refusal("a\n" + "x" * 2_000_000, "produce", "t", "FILE")
        assert "Export them as JSON" in refusal(REDPANDA, "load", "FILE", "t")
        command = [sys.executable, "-m", "pykbroker", "produce", "t", "-b", kafka.bootstrap_servers]
        assert b"is a dump" in subprocess.run(command, input=dumped(0, 1).encode(), capture_output=True).stderr
        assert "t" not in kafka.topics()
        kafka.create_topic("t", 1, settings={"retention.ms": "-1", "message.timestamp.after.max.ms": "1000"})
        assert "use --now" in refusal(dumped(0, 1) + dumped(1, 2**42), "load", "FILE", "t")
        assert kafka.records("t") == []
        run(kafka, "load", tmp_path / "file", "t", "--now")
        assert len(kafka.records("t")) == 2


@pytest.mark.parametrize("union", [["null", "string", MILLIS], [MILLIS, "string"]])
def test_a_json_number_is_a_time_although_the_field_may_be_a_string(union):
    with pytest.raises(ValueError, match="--unit f=seconds"):
        values('{"f": 1772373600}', "a.jsonl", avro(union))
    assert len(values('{"f": 1772373600000}\n{"f": "soon"}', "a.jsonl", avro(union))) == 2
