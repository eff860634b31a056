"""Tests that all front ends read the windowed keys of Kafka Streams. The windows' bytes are from Streams 4.4.0."""

import json
from base64 import b64encode
from datetime import UTC, datetime

import pytest

from pykbroker.broker.config.errors import ConfigError
from pykbroker.cli.client.screen import Failure
from pykbroker.cli.main import main
from pykbroker.cli.scripts.formats.default_formatter import Formatter
from pykbroker.testing import KafkaBroker
from pykbroker.workbench.project.reader import read_project
from pykbroker.workbench.schemas.example import example_of
from pykbroker.workbench.schemas.formats import schema_class
from pykbroker.workbench.serde.data_types import parse_type
from pykbroker.workbench.serde.decoding import decode, encode
from pykbroker.workbench.serde.options import KIT
from pykbroker.workbench.serde.partitioners import MURMUR2
from pykbroker.workbench.serde.record import Record
from pykbroker.workbench.serde.schema_records import stored_key
from tests.support.http_broker import served
from tests.support.typed_project import USER, write_schemas

START, END = "2023-11-14 22:14:00+00:00", "2023-11-14 22:15:00+00:00"
WINDOWS = {
    "window": (bytes.fromhex("0000018bcfe60440"), {"start": START}),
    "window-changelog": (bytes.fromhex("0000018bcfe6044000000007"), {"start": START, "sequence": 7}),
    "session": (bytes.fromhex("0000018bcfe6eea00000018bcfe60440"), {"start": START, "end": END}),
}
TIME, CHANGELOG, SESSION = (data for data, _ in WINDOWS.values())
AL, AL_BYTES = {"name": "Al", "age": 3}, b"\4Al\6"
SPELLINGS = [
    json.dumps({"end": END, "key": AL, "start": start}) for start in (START, "2023-11-14T22:14:00Z", 1700000040000)
]
SCHEMAS = {
    "AVRO": json.dumps(USER),
    "JSON": '{"type": "object"}',
    "PROTOBUF": 'syntax = "proto3"; message User { string name = 1; int32 age = 2; }',
}


def read(data, text=None, kind="AVRO", is_key=True):
    schema = schema_class(kind).parse(SCHEMAS[kind], {})
    return decode(data, (), lambda _: schema, is_key=is_key, declared=text and parse_type(text))


@pytest.mark.parametrize("layout", WINDOWS)
@pytest.mark.parametrize(
    ("inner", "data", "key"),
    [("string", b"ann", "ann"), ("long", (7).to_bytes(8), 7), ("json", b'{"a":1}', {"a": 1})],
)
def test_a_declared_window_is_read_and_written(layout, inner, data, key):
    suffix, window = WINDOWS[layout]
    decoded = read(data + suffix, f"{layout}:{inner}")
    assert (json.loads(decoded.as_text()), decoded.doubt) == ({"key": key, **window}, None)
    assert parse_type(f"{layout}:{inner}").encode(decoded.value, "key") == data + suffix


@pytest.mark.parametrize("inner", ["string", "long", "json"])
@pytest.mark.parametrize(("stored", "declared"), [(a, b) for a in WINDOWS for b in WINDOWS if a != b])
def test_the_wrong_kind_of_window_names_the_right_one(inner, stored, declared):
    data = {"string": b"customer-1", "long": (7).to_bytes(8), "json": b'"customer-1"'}[inner]
    decoded = read(data + WINDOWS[stored][0], f"{declared}:{inner}")
    assert f"the type {stored}:{inner}." in (decoded.problem or decoded.doubt)


def test_a_session_whose_end_is_text_does_not_pass_for_a_time_window():
    assert "session:string" in read(b"ann" + (9).to_bytes(8) + (5).to_bytes(8), "window:string").doubt


def test_a_long_does_not_pass_for_the_window_of_an_empty_string():
    assert "may be a number" in read((7).to_bytes(8), "window:string").doubt


@pytest.mark.parametrize("kind", SCHEMAS)
@pytest.mark.parametrize("layout", WINDOWS)
def test_a_window_after_a_schema_is_a_guess_until_it_is_declared(layout, kind):
    suffix, window = WINDOWS[layout]
    data = encode(AL, 1, schema_class(kind).parse(SCHEMAS[kind], {})) + suffix
    guess = read(data, kind=kind)
    assert json.loads(guess.as_text()) == {"key": AL, **window}
    declared = read(data, guess.doubt.split()[-1].rstrip("."), kind)
    assert (declared.value, declared.key, declared.doubt) == (guess.value, 1, None)
    assert read(data, kind=kind, is_key=False).problem
    for other in WINDOWS.keys() - {layout}:
        assert f"the type {layout}:schema-id." in read(data, f"{other}:schema-id", kind).problem


@pytest.mark.parametrize("text", [None, "window:schema-id", "session:schema-id"])
@pytest.mark.parametrize("damage", [b"garbage!", b"\xff" * 8, TIME[:-1], TIME + b"\0", SESSION[8:] + SESSION[:8]])
def test_damage_is_no_window(damage, text):
    assert read(b"\0\0\0\0\1" + AL_BYTES + damage, text).problem


@pytest.mark.parametrize(
    ("text", "value", "problem"),
    [
        ("window:string", "ann", "the fields key and start"),
        ("window:string", {"key": 1, "start": 0}, "must be a string"),
        ("window:string", {"key": "a", "start": -1}, "start is out of range"),
        ("window:string", {"key": "a", "start": "soon"}, "the field start"),
        ("session:string", {"key": "a", "start": 2, "end": 1}, "end is before the start"),
        ("window:schema-id", {"key": AL, "start": 0}, "only for reading"),
    ],
)
def test_a_bad_key_is_not_written(text, value, problem):
    with pytest.raises(ValueError, match=problem):
        parse_type(text).encode(value, "key")


@pytest.mark.parametrize("layout", WINDOWS)
def test_the_example_is_a_valid_key_and_an_inner_key_is_not(layout):
    declared = parse_type(f"{layout}:string")
    assert stored_key(declared, example_of(declared.codec().schema).encode(), KIT)
    with pytest.raises(ValueError, match=r"filter by \$key\.key"):
        stored_key(declared, b"ann", KIT)


@pytest.mark.parametrize("text", ["window", "window:", "window:none", "window:window:long", "session:text"])
def test_a_bad_type_lists_the_windowed_ones(text):
    with pytest.raises(ValueError, match="use window:KEY"):
        parse_type(text)


def test_a_value_has_no_window(tmp_path, capfd):
    with pytest.raises(SystemExit):
        main(["consume", "counts", "--value-type", "window:string", "--help"])
    assert "only for keys" in capfd.readouterr().err
    (path := tmp_path / "pykbroker.toml").write_text('[topics.counts]\nvalue_type = "window:string"')
    with pytest.raises(ConfigError, match="only for keys"):
        read_project(path)


def printed(data, name, **nested):
    properties = {f"value.deserializer.{key.replace('_', '.')}": value for key, value in nested.items()}
    package = "streams.kstream" if "Windowed" in name else "common.serialization"
    properties["value.deserializer"] = f"org.apache.kafka.{package}.{name}Deserializer"
    return Formatter(properties, str).format(Record("t", 0, 0, None, data, [], 0)).decode().removesuffix("\n")


@pytest.mark.parametrize(
    ("name", "data", "text"),
    [
        ("Float", bytes.fromhex("3dcccccd"), "0.1"),
        ("Float", bytes.fromhex("00000001"), "1.4E-45"),
        ("Float", bytes.fromhex("7f7fffff"), "3.4028235E38"),
        ("Float", bytes.fromhex("47f12065"), "123456.79"),
        ("Float", bytes.fromhex("7fc00000"), "NaN"),
        ("Bytes", b"\0a \\~\x7f\xc8\n", r"\x00a \x5C~\x7F\xC8\x0A"),
        ("ByteArray", b"abc", "abc"),
        ("UUID", b"123E4567-E89B-12D3-A456-426614174000", "123e4567-e89b-12d3-a456-426614174000"),
        ("UUID", b"1-2-3-4-5", "00000001-0002-0003-0004-000000000005"),
        ("Void", None, "null"),
    ],
)
def test_the_console_consumer_prints_as_java(name, data, text):
    assert printed(data, name) == text


@pytest.mark.parametrize("name", ["Float", "UUID", "Void"])
def test_the_console_consumer_rejects_other_data(name):
    with pytest.raises(Failure):
        printed(b"x", name)


@pytest.mark.parametrize(
    "inner",
    [
        {"windowed_inner_class_serde": "org.apache.kafka.common.serialization.Serdes$StringSerde"},
        {"windowed_inner_deserializer_class": "org.apache.kafka.common.serialization.Serdes$StringSerde"},
    ],
)
def test_the_console_consumer_prints_windows(inner, capfd):
    text = "[ann@1700000040000/1700000100000]"
    assert printed(b"ann" + TIME, "TimeWindowed", window_size_ms="60000", **inner) == text
    assert printed(b"ann" + SESSION, "SessionWindowed", **inner) == text
    assert not capfd.readouterr().err
    with pytest.raises(Failure, match="not a window"):
        printed(b"ann" + CHANGELOG, "TimeWindowed", window_size_ms="60000", **inner)
    with pytest.raises(Failure, match=r"value\.deserializer\.window\.size\.ms="):
        printed(b"ann" + TIME, "TimeWindowed", **inner)


@pytest.fixture
def command(capfd):
    def run(kit, *arguments):
        assert main([*map(str, arguments), "-b", kit.bootstrap_servers]) == 0
        return capfd.readouterr()

    return run


@pytest.fixture
def project(tmp_path):
    write_schemas(tmp_path)
    (tmp_path / "seeds.jsonl").write_text(json.dumps({"id": {"key": AL, "start": START}}) + "\n")
    (path := tmp_path / "pykbroker.toml").write_text("""
schemas = "schemas"
[topics.counts]
key_type = "window:string"
[topics.sessions]
key_type = "session:schema-id"
[topics.by-file]
key_type = "window:user.avsc"
[topics.by-subject]
key_type = "window:subject@1:user"
records = "seeds.jsonl"
key = "id"
""")
    return path


@pytest.mark.slow
def test_the_kit_and_the_commands_use_a_projects_windows(project, command):
    start = datetime(2023, 11, 14, 22, 14, tzinfo=UTC)
    with KafkaBroker(project=project) as kit:
        [seed] = kit.records("by-subject")
        assert (seed.key, seed.decoded_key) == (AL_BYTES + TIME, {"key": AL, "start": start})
        assert kit.produce("by-file", "x", key=seed.decoded_key).key == seed.key
        kit.produce("sessions", "x", key=b"\0\0\0\0\1" + AL_BYTES + SESSION)
        [session] = kit.wait_for_records("sessions", where="$key.key.name = Al", timeout=0)
        assert session.decoded_key["start"] == start
        key = command(kit, "consume", "sessions", "-e", "--decode", "-f", "%k").out
        assert json.loads(key)["end"] == END
        assert command(kit, "consume", "sessions", "-e", "--decode", "-f", "%v", "--key", key).out == "x"
        for key in SPELLINGS:
            assert command(kit, "consume", "sessions", "-e", "-f", "%v", "--key", key).out == "x"
        assert not command(kit, "consume", "sessions", "-e", "--key", key.replace("40000", "40001")).out
        assert main(["consume", "sessions", "-e", "--key", "Al", "-b", kit.bootstrap_servers]) == 2
        kit.produce("counts", "1", key=b"ann" + TIME)
        kit.produce("counts", "2", key={"key": "ann", "start": 0})
        kit.produce("counts", "3", key=b"bob" + TIME)
        key = command(kit, "consume", "counts", "-e", "--decode", "-f", "%k", "--where", "$key.key = bob").out
        assert json.loads(key) == {"key": "bob", "start": START}
        assert command(kit, "consume", "counts", "-e", "-f", "%v", "--key", key).out == "3"
        assert command(kit, "consume", "counts", "-e", "-f", "%v", "--where", "$key.start > 2023-01-01").out == "13"


ANN = MURMUR2.partition(b"ann", 6)
MINUTES = [{"key": "ann", "start": 60_000 * minute} for minute in range(8)]


@pytest.fixture
def partitioned(tmp_path):
    (tmp_path / "keys.jsonl").write_text("".join(json.dumps({"id": key}) + "\n" for key in MINUTES))
    topic = 'partitions = 6\nkey_type = "window:string"\n'
    text = "".join(f"[topics.{name}]\n{topic}" for name in ("written", "loaded", "seeded"))
    (path := tmp_path / "pykbroker.toml").write_text(f'{text}records = "keys.jsonl"\nkey = "id"')
    return path


@pytest.mark.slow
def test_all_windows_of_a_key_go_to_the_partition_of_the_inner_key(partitioned, command, tmp_path):
    rows, saved = tmp_path / "keys.jsonl", tmp_path / "saved.jsonl"
    with KafkaBroker(project=partitioned) as kit:

        def partitions(topic):
            return {record.partition for record in kit.records(topic)}

        assert partitions("seeded") == {ANN}
        for key in MINUTES:
            kit.produce("written", "x", key=key)
        kit.fill("written", rows, key="id")
        command(kit, "produce", "written", rows, "--key", "id")
        assert partitions("written") == {ANN}

        kit.create_topic("undeclared", partitions=3)
        command(kit, "produce", "undeclared", rows, "--key", "id", "--key-type", "window:string")
        assert partitions("undeclared") == {ANN % 3}

        kit.save("undeclared", saved)
        command(kit, "load", saved, "loaded")
        kit.load(saved, "loaded", by_key=True)
        assert partitions("loaded") == {ANN}

        # New windows follow the key's other windows, wherever the topic has them.
        kit.delete_topic("loaded")
        kit.create_topic("loaded", partitions=6)
        kit.produce("loaded", "x", key=b"ann" + TIME, partition=(ANN + 1) % 6)
        command(kit, "load", saved, "loaded")
        assert partitions("loaded") == {(ANN + 1) % 6}


@pytest.mark.slow
def test_the_page_places_a_window_by_its_inner_key(partitioned):
    with served("--project", str(partitioned)) as broker:
        for key in MINUTES:
            assert broker.call("records/produce", topic="written", key=json.dumps(key), value="x")["partition"] == ANN


@pytest.mark.slow
def test_the_page_shows_finds_and_writes_windows(project):
    with served("--project", str(project)) as broker:
        framed = {"base64": b64encode(b"\0\0\0\0\1" + AL_BYTES + SESSION).decode()}
        broker.call("topics/create", name="undeclared", partitions=1)
        for topic, key in (
            ("counts", json.dumps({"key": "ann", "start": START})),
            ("sessions", framed),
            ("undeclared", framed),
        ):
            broker.call("records/produce", topic=topic, key=key, value="x")
            [record] = broker.call("records/find", topic=topic)["records"]
            shown = record["key"]["avro"]
            assert json.loads(shown)["start"] == START
            assert bool(record["key"].get("warning")) == (topic == "undeclared")
            for search in {"key": shown}, {"text": "22:14:00"}, {"text": "start"}, {"where": "$key.start = 2023-11-14"}:
                assert broker.call("records/find", topic=topic, **search)["records"] == [record]
            assert not broker.call("records/find", topic=topic, key=shown.replace(":14:", ":13:"))["records"]
        for key in SPELLINGS:
            assert broker.call("records/find", topic="sessions", key=key)["records"]


@pytest.mark.slow
def test_load_gives_a_windowed_key_its_new_schema_id(tmp_path, command, capfd):
    with KafkaBroker() as source:
        source.register_schema("counts-key", USER)
        for suffix in TIME, CHANGELOG, SESSION:
            source.produce("counts", "x", key=b"\0\0\0\0\1" + AL_BYTES + suffix)
        source.save("counts", tmp_path / "counts.jsonl")
    with KafkaBroker() as kit:
        kit.register_schema("other-key", '"string"')
        kit.load(tmp_path / "counts.jsonl")
        assert [record.key[:5] for record in kit.records("counts")] == [b"\0\0\0\0\2"] * 3
        output = command(kit, "consume", "counts", "-e", "--decode", "-f", r"%k\n")
        assert [json.loads(line)["key"] for line in output.out.splitlines()] == [AL] * 3
        assert "taken for a window" in output.err
        script = "kafka-avro-console-consumer --topic counts --from-beginning --max-messages 3 --bootstrap-server"
        properties = ["print.key=true", "print.value=false", f"schema.registry.url={kit.schema_registry_url}"]
        assert main([*script.split(), kit.bootstrap_servers, *(f"--property={each}" for each in properties)]) == 0
        output = capfd.readouterr()
        assert [json.loads(line) for line in output.out.splitlines()] == [AL] * 3
        assert "taken for a window" in output.err


@pytest.mark.slow
def test_load_keeps_a_windowed_long_that_looks_like_a_schema_id(tmp_path):
    keys = [(7).to_bytes(8) + TIME, b"\0\0\0\0\1\4Al" + TIME]
    with KafkaBroker() as source:
        source.register_schema("name", '"string"')
        for key in keys:
            source.produce("counts", "x", key=key)
        source.save("counts", tmp_path / "counts.jsonl")
    with KafkaBroker() as kit:
        kit.register_schema("other-key", USER)
        kit.load(tmp_path / "counts.jsonl")
        assert [record.key for record in kit.records("counts")] == keys
