"""No front end writes a value that its type cannot hold, or guesses which Protobuf message a value is."""

import json
from contextlib import redirect_stderr
from io import StringIO

import pytest

from pykbroker.broker.config.errors import ConfigError
from pykbroker.testing import KafkaBroker
from pykbroker.workbench.admin.records import write as operations
from pykbroker.workbench.serde.record import NewRecord, SentBytes
from pykbroker.workbench.web.api.records import producing
from pykbroker.workbench.web.api.records.uploading import produce_file
from tests.workbench.loading.front_ends import SETTINGS, Failed, run

pytestmark = pytest.mark.slow
FRONT_ENDS = ("command", "kit", "page", "project", "kit's record", "page's record", "route's record", "route's records")
EVENTS = 'syntax = "proto3"; message Created { string id = 1; } message Cancelled { string id = 1; }'
SUFFIXES = {"AVRO": "avsc", "JSON": "json", "PROTOBUF": "proto"}


def avro(**field):
    return json.dumps({"type": "record", "name": "Row", "fields": [{"name": "v", **field}]})


@pytest.fixture(scope="module")
def kafka():
    with KafkaBroker(settings=SETTINGS) as broker:
        yield broker


@pytest.fixture(params=FRONT_ENDS)
def write(request, kafka, tmp_path):
    topic = kafka.create_topic()
    subject, path = f"{topic}-value", tmp_path / "rows.jsonl"

    def start(kind, schema, options):
        (folder := tmp_path / "schemas").mkdir(exist_ok=True)
        (folder / f"{subject}.{SUFFIXES[kind]}").write_text(schema, "utf-8")
        lines = ["schemas = 'schemas'", f"[topics.{topic}]", f"records = '{path.name}'"]
        lines += [f"{name} = '{value}'" for name, value in options.items()]
        (project := tmp_path / "pykbroker.toml").write_text("\n".join(lines), "utf-8")
        with KafkaBroker(project=project, settings=SETTINGS) as started:
            return [record.value[5:] for record in started.records(topic)]

    def write(kind, schema, value, **options):
        """Returns the error, or else the payloads that the topic has."""
        options["schema"], data = subject, json.dumps(value).encode()
        path.write_bytes(data + b"\n")
        kafka.register_schema(subject, schema, schema_type=kind)
        flags = [f"--{name}={each}" for name, each in options.items()]
        sent = SentBytes(data)
        sent.sent = value
        ways = {
            "command": lambda: run(kafka, "produce", topic, path, *flags),
            "kit": lambda: kafka.fill(topic, path, **options),
            "page": lambda: kafka._call(produce_file, topic, path.name, data, **options),
            "kit's record": lambda: kafka.produce(topic, value, **options),
            "page's record": lambda: kafka._call(producing.produce_record, topic, value=data, **options),
            "route's record": lambda: kafka._call(operations.produce, topic, value=sent, **options),
            "route's records": lambda: kafka._call(operations.fill, topic, [NewRecord(sent)], **options),
        }
        try:
            with redirect_stderr(StringIO()) as said:
                if request.param == "project":
                    return start(kind, schema, options)
                ways[request.param]()
        except (Failed, ValueError, ConfigError) as error:
            assert not kafka.records(topic)
            return f"{said.getvalue()}{error}"
        return [record.value[5:] for record in kafka.records(topic)]

    return write


def test_several_messages_need_a_choice(write):
    assert "message to one of Created, Cancelled" in write("PROTOBUF", EVENTS, {"id": "a"}).replace("`", "")
    assert write("PROTOBUF", EVENTS, {"id": "a"}, message="Cancelled") == [b"\2\2\n\1a"]


@pytest.mark.parametrize(
    ("kind", "schema", "value", "error"),
    [
        ("AVRO", avro(type={"type": "string", "logicalType": "uuid"}), "abc", "expected a uuid"),
        ("AVRO", avro(type={"type": "long", "logicalType": "timestamp-millis"}), 10**17, "100000000000000000"),
        ("AVRO", avro(type="bytes", logicalType="decimal", precision=9, scale=2), "12.50", "Avro ignores"),
        ("JSON", '{"type": "object", "properties": {"v": {"format": "uuid"}}}', "abc", "the format uuid"),
        ("PROTOBUF", 'syntax = "proto3"; message Row { string v = 1; }', {"base64": "/w=="}, "expected a string"),
    ],
    ids=["uuid", "timestamp", "ignored decimal", "format", "string"],
)
def test_a_value_that_its_type_cannot_hold_is_refused(write, kind, schema, value, error):
    assert error in write(kind, schema, {"v": value})


def test_a_proto3_string_that_is_not_utf8_is_reported(kafka):
    topic = kafka.create_topic()
    schema = 'syntax = "proto3"; message Row { string v = 1; }'
    number = kafka.register_schema(f"{topic}-value", schema, schema_type="PROTOBUF")
    kafka.produce(topic, b"\0" + number.to_bytes(4) + b"\0\n\1\xff")
    with pytest.raises(ValueError, match="v: the string is not UTF-8"):
        assert kafka.records(topic)[0].decoded
