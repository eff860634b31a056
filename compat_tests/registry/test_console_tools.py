"""The replacements of Confluent's console tools exchange records with confluent-kafka's serializers."""

import json
import socket
import sys
from datetime import date
from decimal import Decimal

import pytest
from confluent_kafka.schema_registry import Schema, SchemaRegistryClient

from compat_tests.registry import orders
from compat_tests.registry.orders import FORMATS, ORDER
from pykbroker.cli.main import main
from pykbroker.cli.scripts.formats import schema_registry
from pykbroker.image import scripts
from pykbroker.workbench.discovery.projects import BrokerProcess
from pykbroker.workbench.discovery.running import RunningBroker

pytestmark = pytest.mark.own_broker
NAMES = {"AVRO": "avro", "JSON": "json-schema", "PROTOBUF": "protobuf"}
ENTRIES = {"prefix": main, "image": lambda words: scripts.main(words[0], words[1:])}
JAVA = "org.apache.kafka.common.serialization."
PRICE = {"type": "bytes", "logicalType": "decimal", "precision": 9, "scale": 2}
DAY = {"type": "int", "logicalType": "date"}
WITH_TIME = 'syntax = "proto3"; import "google/protobuf/timestamp.proto"; message R {google.protobuf.Timestamp a = 1;}'


def record_of(**types):
    fields = [{"name": name, "type": kind} for name, kind in types.items()]
    return json.dumps({"type": "record", "name": "shop.Row", "fields": fields})


class Tools:
    """Runs the tools on one topic. The methods return the output, or the errors if the expected `code` is not 0."""

    kind, entry = "AVRO", "prefix"
    warning = None  # a part of the only warning that is expected

    def __init__(self, broker, folder, capfd):
        self.broker, self.folder, self.capfd, self.topic = broker, folder, capfd, folder.name

    def produce(self, lines, *properties, code=0):
        (self.folder / "input").write_text(lines, "utf-8")
        with (self.folder / "input").open("rb") as stdin, pytest.MonkeyPatch.context() as patch:
            patch.setattr(sys, "stdin", stdin)
            return self._run("producer", [], properties, code)

    def consume(self, count, *properties, code=0):
        return self._run("consumer", ["--partition=0", "--offset=0", f"--max-messages={count}"], properties, code)

    def first_value(self):
        return orders.read(self.broker.bootstrap, self.broker.url, self.topic, self.kind, "prefix")

    def _run(self, role, options, properties, code):
        words = [f"kafka-{NAMES[self.kind]}-console-{role}", f"--bootstrap-server={self.broker.bootstrap}", *options]
        words += [f"--property={each}" for each in (f"schema.registry.url={self.broker.url}", *properties)]
        result = ENTRIES[self.entry]([*words, "--topic", self.topic])
        output, errors = self.capfd.readouterr()
        assert result == code, errors
        assert errors.count("Warning") == bool(self.warning), errors
        assert (self.warning or "") in errors
        return errors if code else output


@pytest.fixture
def tools(broker, tmp_path, capfd):
    return Tools(broker, tmp_path, capfd)


@pytest.fixture
def client(broker):
    with SchemaRegistryClient({"url": broker.url}) as client:
        yield client


@pytest.mark.parametrize("kind", FORMATS)
@pytest.mark.parametrize(("entry", "place"), [("prefix", "prefix"), ("image", "header")])
def test_the_consumer_reads_a_serializer(tools, broker, kind, entry, place):
    tools.kind, tools.entry = kind, entry
    orders.write(broker.bootstrap, broker.url, tools.topic, kind, place)
    assert tools.consume(1) == json.dumps(ORDER, separators=(",", ":"), ensure_ascii=False) + "\n"
    tools.kind = "JSON" if kind == "AVRO" else "AVRO"
    assert f"Use kafka-{NAMES[kind]}-console-consumer" in tools.consume(1, code=1)


@pytest.mark.parametrize("kind", FORMATS)
@pytest.mark.parametrize(("entry", "source"), [("prefix", "schema"), ("image", "schema.file"), ("prefix", "schema.id")])
def test_a_deserializer_reads_the_producer(tools, client, tmp_path, kind, entry, source):
    tools.kind, tools.entry = kind, entry
    schema = orders.schema_of(client, kind)
    (file := tmp_path / "schema").write_text(schema.schema_str)
    given = {"schema": schema.schema_str, "schema.file": file, "schema.id": client.register_schema(kind, schema)}
    properties = [f"value.{source}={given[source]}", "value.schema.full.name=shop.Basket.Order"]
    tools.produce(json.dumps(ORDER), *properties, f"value.refs={json.dumps([schema.references[0].to_dict()])}")
    assert tools.first_value() == ORDER
    assert client.get_latest_version(f"{tools.topic}-value").schema_id == given["schema.id"]


def test_avro_has_its_json_encoding(tools):
    schema = record_of(a=["null", "string", "bytes"], b=["null", "int"], price=PRICE, day=DAY, size="double")
    line = '{"a":{"bytes":"ÿ\\u001F\\\\uabcd"},"b":null,"price":"12","day":1,"size":1.0E10}\n'
    tools.produce(line, f"value.schema={schema}")
    assert list(tools.first_value().values()) == [b"\xff\x1f\\uabcd", None, Decimal("125.94"), date(1970, 1, 2), 1e10]
    assert tools.consume(1) == line


def test_a_top_level_union_has_no_branch_name(tools):
    tools.produce('null\n{"int":1}', 'value.schema=["null","int"]')
    assert tools.consume(2, "null.literal=tombstone") == "tombstone\n1\n"


def test_protobuf_has_its_json_mapping(tools):
    tools.kind = "PROTOBUF"
    schema = """syntax = "proto3"; import "google/protobuf/duration.proto";
        message Row { bytes raw = 2; int64 row_id = 1; bool ok = 3; google.protobuf.Duration age = 4; }"""
    tools.produce('{"row_id": 7, "raw": "/w==", "age": "3s"}', f"value.schema={schema}")
    assert tools.consume(1) == '{"rowId":"7","raw":"/w==","ok":false,"age":"3s"}\n'
    assert tools.consume(1, "preserve.json.field.name=true").startswith('{"row_id":"7",')


def test_keys_ids_and_nulls(tools, client):
    keys = ("parse.key=true", "key.separator=:", 'key.schema="string"')
    tools.produce('"a":1\n"b":-\n', *keys, 'value.schema="int"', "null.marker=-")
    key, value = (client.get_latest_version(f"{tools.topic}-{part}").schema_id for part in ("key", "value"))
    output = tools.consume(2, "print.key=true", "print.schema.ids=true", "schema.id.separator=#")
    assert output == f'"a"#{key}\t1#{value}\n"b"#{key}\tnull#null\n'


@pytest.mark.parametrize(("name", "data"), [("String", b"12"), ("Integer", b"\0\0\0\x0c")])
def test_a_key_without_a_schema(tools, broker, name, data):
    tools.produce("12\t1", "parse.key=true", f"key.serializer={JAVA}{name}Serializer", 'value.schema="int"')
    assert orders.first_record(broker.bootstrap, tools.topic).key() == data
    assert tools.consume(1, "print.key=true", f"key.deserializer={JAVA}{name}Deserializer") == "12\t1\n"
    assert "Unknown magic byte! The key" in tools.consume(1, "print.key=true", code=1)


@pytest.mark.parametrize(
    ("kind", "schema", "good", "bad"),
    [
        ("AVRO", record_of(a=["null", "string"]), '{"a":null}', '{"a":"x"}'),
        ("AVRO", record_of(a=["null", "string"]), '{"a":null}', "{}"),
        ("AVRO", record_of(a=PRICE), '{"a":"x"}', '{"a":1.5}'),
        ("AVRO", record_of(a="string"), '{"a":"x"}', '{"a":{"base64":"eA=="}}'),
        ("AVRO", record_of(a=PRICE), '{"a":"x"}', '{"a":"12.50"}'),
        ("AVRO", record_of(a=DAY), '{"a":1}', '{"a":20260331}'),
        ("JSON", '{"properties":{"a":{"format":"date"}}}', '{"a":"2026-03-31"}', '{"a":"abc"}'),
        ("PROTOBUF", WITH_TIME, '{"a":"2026-03-31T12:00:00Z"}', '{"a":"2026-03-31T12:00:00"}'),
        ("JSON", '{"properties":{"a":{"minimum":1}}}', '{"a":1.10}', '{"a":0}'),
        ("PROTOBUF", 'syntax = "proto3"; message Row { int32 a = 1; }', '{"a":1}', '{"a":"x"}'),
    ],
    ids=[
        "unnamed branch",
        "missing field",
        "decimal as a number",
        "object as a string",
        "digits",
        "range",
        "format",
        "no zone",
        "json",
        "protobuf",
    ],
)
def test_a_misfit_is_named_and_not_written(tools, kind, schema, good, bad):
    tools.kind = kind
    assert "line 2 does not fit: a: " in tools.produce(f"{good}\n{bad}\n{good}", f"value.schema={schema}", code=1)
    tools.produce("end", f"value.schema={schema}", "null.marker=end")
    assert tools.consume(2) == f"{good}\nnull\n"


def test_validation_can_be_turned_off(tools):
    tools.kind = "JSON"
    tools.produce("1", 'value.schema={"type":"string"}', "json.fail.invalid.schema=false")
    assert "cannot be read with the schema" in tools.consume(1, code=1)
    assert tools.consume(1, "json.fail.invalid.schema=false") == "1\n"


def test_the_subject_and_its_version(tools, client):
    strategy = "value.subject.name.strategy=io.confluent.kafka.serializers.subject.TopicRecordNameStrategy"
    given = '{"a":1}', f"value.schema={record_of(a='int')}", strategy
    assert "error code: 40401" in tools.produce(*given, "auto.register.schemas=false", code=1)
    latest = client.register_schema(f"{tools.topic}-shop.Row", Schema(record_of(a="double"), "AVRO"))
    assert "error code: 409" in tools.produce(*given, code=1)
    tools.produce(*given, "auto.register=false", "use.latest.version=true")
    assert tools.consume(1, "print.schema.ids=true") == f'{{"a":1.0}}\t{latest}\n'


LATEST = "auto.register=false", "use.latest.version=true"
CREATED, CANCELLED = (f"message {name} {{ string id = 1; }}" for name in ("Created", "Cancelled"))


def proto(messages):
    return f'syntax = "proto3"; package shop; {messages}'


@pytest.mark.parametrize("source", ["schema", "schema.id"])
@pytest.mark.parametrize(
    ("messages", "name", "indexes"),
    [(CANCELLED, "", b"\2\2"), (f"message Order {{ {CANCELLED} }}", "shop.Order.Cancelled", b"\4\2\0")],
    ids=["second", "nested"],
)
def test_the_latest_version_keeps_the_given_message(tools, broker, client, source, messages, name, indexes):
    tools.kind, given = "PROTOBUF", proto(messages)
    if source == "schema.id":
        given = client.register_schema(f"{tools.topic}-given", Schema(given, "PROTOBUF"))
    for part in ("key", "value"):
        latest = client.register_schema(f"{tools.topic}-{part}", Schema(proto(CREATED + messages), "PROTOBUF"))
    own = [f"{part}.{each}" for part in ("key", "value") for each in (f"{source}={given}", f"schema.full.name={name}")]
    tools.produce('{"id":"a"}\t{"id":"a"}', "parse.key=true", *own, *LATEST)
    record = orders.first_record(broker.bootstrap, tools.topic)
    assert record.key() == record.value() == b"\0" + latest.to_bytes(4) + indexes + b"\n\1a"


def event(name, **more):
    return {"type": "record", "name": name, "fields": [{"name": "id", "type": "string"}], **more}


@pytest.mark.parametrize(
    ("latest", "branch"),
    [([event("Created"), event("Cancelled")], b"\2"), (event("Void", aliases=["Cancelled"]), b"")],
    ids=["union", "alias"],
)
def test_the_latest_version_keeps_the_given_record(tools, broker, client, latest, branch):
    client.register_schema(f"{tools.topic}-value", Schema(json.dumps(latest), "AVRO"))
    tools.produce('{"id":"a"}', f"value.schema={json.dumps(event('Cancelled'))}", *LATEST)
    assert orders.first_record(broker.bootstrap, tools.topic).value()[5:] == branch + b"\2a"


@pytest.mark.parametrize(
    ("kind", "given", "latest"),
    [
        ("PROTOBUF", proto(CANCELLED), proto("message Created { string id = 1; message Line {} }")),
        ("PROTOBUF", proto(CANCELLED), proto("message Created { string id = 1; message Cancelled {} }")),
        ("PROTOBUF", proto(CANCELLED), proto("message Created { string id = 1; A a = 2; } message A {}")),
        ("AVRO", json.dumps(event("shop.Cancelled")), json.dumps(event("shop.Created"))),
    ],
    ids=["protobuf", "nested namesake", "type of a field", "avro"],
)
def test_the_only_type_of_another_schema_is_not_written(tools, client, kind, given, latest):
    tools.kind = kind
    schema_id = client.register_schema(f"{tools.topic}-value", Schema(latest, kind))
    for properties in (LATEST, [f"value.schema.id={schema_id}"]):
        errors = tools.produce('{"id":"a"}', f"value.schema={given}", *properties, code=1)
        assert "no type is named shop.Cancelled: give the schema of shop.Created" in errors
    tools.produce('{"id":"b"}', f"value.schema={latest}", *LATEST)
    assert json.loads(tools.consume(1)) == {"id": "b"}


@pytest.mark.parametrize(
    ("kind", "given", "latest"),
    [
        ("PROTOBUF", proto(CANCELLED), proto(CREATED + "message Paid {}")),
        ("AVRO", json.dumps(event("Cancelled")), json.dumps([event("Created"), event("Paid")])),
    ],
    ids=["protobuf", "avro"],
)
def test_none_of_several_other_types_is_written(tools, client, kind, given, latest):
    tools.kind = kind
    client.register_schema(f"{tools.topic}-value", Schema(latest, kind))
    assert "Paid" in tools.produce('{"id":"a"}', f"value.schema={given}", *LATEST, code=1)


@pytest.mark.parametrize(
    "given", [json.dumps([event("Cancelled")]), record_of(Cancelled=event("Inner"))], ids=["union", "envelope"]
)
def test_a_line_may_name_its_branch_of_the_latest_version(tools, broker, client, given):
    client.register_schema(f"{tools.topic}-value", Schema(json.dumps([event("Created"), event("Cancelled")]), "AVRO"))
    tools.produce('{"Cancelled":{"id":"a"}}', f"value.schema={given}", *LATEST)
    assert orders.first_record(broker.bootstrap, tools.topic).value()[5:] == b"\2\2a"


@pytest.mark.parametrize(
    ("messages", "properties", "indexes", "warning"),
    [
        (CREATED, [f"value.schema={proto(CANCELLED)}"], b"\2\2", "value.schema only names the type"),
        (CREATED, [f"value.schema={proto(CANCELLED + CREATED)}"], b"\2\2", "value.schema only names the type"),
        ("", ["value.schema.file=missing.proto"], b"\0", "value.schema.file is ignored"),
        (CREATED, ["value.schema.full.name=shop.Cancelled"], b"\2\2", None),
        ("message Order { string id = 1; Cancelled last = 2; }", [], b"\0", None),
    ],
    ids=["given", "several", "unreadable", "named", "field"],
)
def test_an_id_of_a_file_with_several_messages(tools, broker, client, messages, properties, indexes, warning):
    tools.kind, tools.warning = "PROTOBUF", warning
    schema_id = client.register_schema(f"{tools.topic}-value", Schema(proto(messages + CANCELLED), "PROTOBUF"))
    tools.produce('{"id":"a"}', f"value.schema.id={schema_id}", *properties)
    assert orders.first_record(broker.bootstrap, tools.topic).value()[5:] == indexes + b"\n\1a"


def test_an_id_alone_does_not_choose_among_messages(tools, client):
    tools.kind = "PROTOBUF"
    schema_id = client.register_schema(f"{tools.topic}-value", Schema(proto(CREATED + CANCELLED), "PROTOBUF"))
    errors = tools.produce('{"id":"a"}', f"value.schema.id={schema_id}", code=1)
    assert "set value.schema.full.name to one of Created, Cancelled" in errors


@pytest.mark.parametrize(
    ("kind", "name"), [("AVRO", "Avro"), ("JSON", "json.JsonSchema"), ("PROTOBUF", "protobuf.Protobuf")]
)
def test_kafkas_consumer_has_confluents_formatters(tools, broker, capfd, kind, name):
    orders.write(broker.bootstrap, broker.url, tools.topic, kind, "prefix")
    line = f"kafka-console-consumer --bootstrap-server {broker.bootstrap} --topic {tools.topic} --max-messages 1"
    line += f" --partition 0 --offset 0 --formatter io.confluent.kafka.formatter.{name}MessageFormatter"
    assert main([*line.split(), "--property", f"schema.registry.url={broker.url}"]) == 0
    assert json.loads(capfd.readouterr().out) == ORDER


def test_an_unknown_field_names_the_property_that_chooses_the_message(tools):
    tools.kind = "PROTOBUF"
    for messages, has_advice in ((CREATED + CANCELLED, True), (CREATED, False)):
        errors = tools.produce('{"reason":"a"}', f"value.schema={proto(messages)}", code=1)
        assert ("set value.schema.full.name" in errors) == has_advice


def test_a_deserializer_of_confluent_names_our_script(tools, broker, capfd):
    line = f"kafka-console-consumer --bootstrap-server {broker.bootstrap} --topic {tools.topic} --value-deserializer"
    assert main([*line.split(), "io.confluent.kafka.serializers.json.KafkaJsonSchemaDeserializer"]) == 1
    assert "with kafka-json-schema-console-consumer" in capfd.readouterr().err


def test_unsupported_properties_are_rejected(tools):
    for name in ("value.rule.set", "use.schema.id", "value.schema.id.serializer", "value.subject.name.strategy"):
        assert name in tools.produce("1", 'value.schema="int"', f"{name}=1", code=1)
    assert "use.latest.version is not supported" in tools.consume(1, "use.latest.version=true", code=1)


@pytest.mark.parametrize(
    ("page", "ports", "is_owned", "ending"),
    [
        ("http://localhost:9080", [9080], True, "too, run `pykbroker down` and `pykbroker up --registry-port 8081`"),
        ("http://localhost:9080", [9080], False, "too, start the broker with --registry-port 8081"),
        ("http://localhost:9080", [9080, 8081], True, "url=http://localhost:8081 or http://localhost:9080/registry"),
        (None, [8082], True, "url=http://localhost:8082"),
        (None, [], True, "--registry-port 8081`, and give --property schema.registry.url=http://localhost:8081"),
    ],
)
def test_a_closed_port_names_the_running_registry(tools, monkeypatch, page, ports, is_owned, ending):
    process = BrokerProcess("", [], 1, ["localhost:9092"], [9092, *ports], is_owned)
    monkeypatch.setattr(schema_registry, "running", lambda: [RunningBroker("", "", process.addresses, page)])
    monkeypatch.setattr(schema_registry, "broker_processes", lambda: [process])
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        url = f"schema.registry.url=http://127.0.0.1:{closed.getsockname()[1]}"
        errors = tools.produce("1", 'value.schema="int"', url, code=1)
    assert errors.strip().endswith(ending)
    assert page is None or f"{page}/registry" in errors


def test_a_repeated_name_is_rejected_with_a_schema_file_in_utf_16(tools, tmp_path):
    (file := tmp_path / "row.avsc").write_text(record_of(a="int"), "utf-16")
    assert "has a name twice" in tools.produce('{"a":1,"a":2}', f"value.schema.file={file}", code=1)


def test_input_in_utf_16_is_rejected(tools):
    assert "Save the input as UTF-8" in tools.produce("1\0", 'value.schema="int"', code=1)
