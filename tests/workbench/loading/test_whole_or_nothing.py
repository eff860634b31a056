"""Each front end writes all records of a file or none, and an error names an option that works."""

import json
import re
import sys
from contextlib import nullcontext, redirect_stderr
from io import StringIO
from pathlib import Path
from random import Random
from unittest.mock import patch
from urllib.request import urlopen

import pytest

import pykbroker.workbench.web
from pykbroker.broker.config.errors import ConfigError
from pykbroker.cli.client.writer import Writer
from pykbroker.errors import KafkaError
from pykbroker.testing import KafkaBroker
from pykbroker.workbench.loading.options import LoadOptions
from pykbroker.workbench.serde import saved_topic
from pykbroker.workbench.serde.options import COMMAND, KIT, PAGE, PROJECT
from pykbroker.workbench.serde.record import NewRecord, Record
from pykbroker.workbench.serde.saved_schema import VALUE, SavedSchema
from pykbroker.workbench.web.api.records.uploading import produce_file
from tests.workbench.loading.front_ends import SETTINGS, Failed, plain_pipe, run

pytestmark = pytest.mark.slow
SPELLINGS = {"command": COMMAND, "redirected": COMMAND, "kit": KIT, "page": PAGE, "project": PROJECT}
SCHEMA = '{"type": "record", "name": "R", "fields": [{"name": "id", "type": "int"}]}'
KCAT = '{"topic":"t","partition":0,"offset":0,"tstype":"create","ts":1,"broker":1,"key":"k","payload":"v"}'
ROWS = "".join(f'{{"id": {number}, "text": "{"x" * 500}"}}\n' for number in range(600))
LARGE = Random(1).randbytes(3000).hex()  # a project compresses a record that is too large
COMPACT = {"cleanup.policy": "compact"}


@pytest.fixture(scope="module")
def shared(tmp_path_factory):
    """A kit whose project declares a schema for the topic s."""
    folder = tmp_path_factory.mktemp("project")
    (folder / "schemas").mkdir()
    (folder / "schemas" / "s-value.avsc").write_text(SCHEMA, "utf-8")
    (folder / "pykbroker.toml").write_text("schemas = 'schemas'\n[topics.s]\npartitions = 1", "utf-8")
    with KafkaBroker(project=folder / "pykbroker.toml", settings=SETTINGS) as kafka:
        yield kafka


@pytest.fixture
def kafka(shared):
    for topic in set(shared.topics()) & {"s", "t", "from"}:
        shared.delete_topic(topic)
    shared.create_topic("s", 1)
    return shared


@pytest.fixture
def write(kafka, tmp_path):
    def write(front_end, name, content, topic="t", configs=None, **options):
        """Returns the error, if any, and the records of the topic."""
        (path := tmp_path / name).write_bytes(content if isinstance(content, bytes) else content.encode())
        if topic not in kafka.topics():
            kafka.create_topic(topic, 1, settings=configs or {})
        try:
            with redirect_stderr(StringIO()) as said:
                if front_end == "project":
                    return None, start(path, topic, configs or {}, options)
                if front_end == "kit":
                    kafka.fill(topic, path, **options)
                elif front_end == "page":
                    kafka._call(produce_file, topic, name, path.read_bytes(), **options)
                else:
                    flags = [word for pair in options.items() for word in (COMMAND.name(pair[0]), pair[1])]
                    command(kafka, path, front_end == "redirected", "produce", topic, "FILE", *flags)
        except (Failed, ValueError, KafkaError, ConfigError) as error:
            return f"{said.getvalue()}{error}", kafka.records(topic)
        return None, kafka.records(topic)

    return write


def command(kafka, path, is_redirected, *words):
    with path.open(encoding="utf-8") as file, patch.object(sys, "stdin", file) if is_redirected else nullcontext():
        run(kafka, *(("-" if is_redirected else path) if word == "FILE" else word for word in words))


def start(path, topic, configs, options):
    (folder := path.parent / "schemas").mkdir(exist_ok=True)
    (folder / "s-value.avsc").write_text(SCHEMA, "utf-8")
    lines = ["schemas = 'schemas'", f"[topics.{topic}]", f"records = '{path.name}'"]
    lines += [f"{name} = {json.dumps(value)}" for name, value in options.items()]
    lines += [f'config."{name}" = "{value}"' for name, value in configs.items()]
    (project := path.with_name("pykbroker.toml")).write_text("\n".join(lines), "utf-8")
    with KafkaBroker(project=project, settings=SETTINGS) as kafka:
        return kafka.records(topic)


def values(result):
    error, records = result
    assert error is None
    return [record.value for record in records]


@pytest.mark.parametrize("front_end", SPELLINGS)
@pytest.mark.parametrize(
    ("last", "configs"),
    [('{"id": null}', COMPACT), (f'{{"id": "{LARGE}"}}', {"max.message.bytes": "2000"}), ('{"id": ]', {})],
    ids=["keyless", "large", "invalid"],
)
def test_a_bad_last_record_stops_the_whole_file(write, front_end, last, configs):
    error, records = write(front_end, "a.jsonl", ROWS + last + "\n", configs=configs, key="id")
    assert ("line 601" in error, records) == (True, [])


@pytest.mark.parametrize("front_end", ["command", "redirected", "page", "project"])
def test_a_large_last_line_stops_the_whole_file(write, front_end):
    error, records = write(front_end, "a.txt", "a\n" * 600 + LARGE, configs={"max.message.bytes": "2000"})
    assert ("line 601" in error, records) == (True, [])


def test_redirected_input_is_read_from_its_position(kafka, tmp_path):
    (path := tmp_path / "a.txt").write_bytes(b"a\nb\nc\n")
    with path.open(encoding="utf-8") as file, patch.object(sys, "stdin", file):
        file.buffer.raw.seek(2)
        run(kafka, "produce", "t")
        assert file.read() == ""
    assert [record.value for record in kafka.records("t")] == [b"b", b"c"]


@pytest.mark.parametrize("way", ["command", "redirected", "load", "copy", "page"])
def test_a_saved_record_without_a_key_stops_the_whole_load(kafka, tmp_path, way):
    kafka.create_topic("from", 1)
    (rows := tmp_path / "a.jsonl").write_text(ROWS + '{"id": null}', "utf-8")
    kafka.fill("from", rows, key="id")
    kafka.save("from", path := tmp_path / "a.kafka")
    kafka.create_topic("t", 1, settings=COMPACT)
    ways = {
        "load": lambda: kafka.load(path, "t"),
        "copy": lambda: kafka.copy("from", "t"),
        "page": lambda: kafka._call(produce_file, "t", path.name, path.read_bytes()),
    }
    with pytest.raises((Failed, ValueError, KafkaError)):
        ways.get(way, lambda: command(kafka, path, way == "redirected", "load", "FILE", "t"))()
    assert kafka.records("t") == []


@pytest.mark.parametrize("way", ["load", "page"])
def test_a_timestamp_that_the_topic_rejects_stops_the_whole_load(kafka, tmp_path, way):
    times = [2**40] * 600 + [2**50]
    lines = [saved_topic.record_line(Record("t", 0, n, None, b"x" * 500, [], time)) for n, time in enumerate(times)]
    text = "".join([saved_topic.head_line("t", 1, {}, []), *lines, saved_topic.END_LINE])
    (path := tmp_path / "a.kafka").write_text(text, "utf-8")
    kafka.create_topic("t", 1, settings={"retention.ms": "-1"})
    with pytest.raises((ValueError, KafkaError), match="line 602: the timestamp"):
        kafka.load(path, "t") if way == "load" else kafka._call(produce_file, "t", path.name, text.encode())
    assert kafka.records("t") == []


@pytest.mark.parametrize("front_end", SPELLINGS)
@pytest.mark.parametrize(
    ("name", "content", "form"),
    [
        ("a.json", KCAT[:-1] + ',"cluster":"eu"}', "json"),
        ("a.csv", "version https://git-lfs.github.com/spec/v1", "lines"),
    ],
    ids=["nearly a dump", "pointer"],
)
def test_a_doubtful_file_needs_its_format(write, front_end, name, content, form):
    error, records = write(front_end, name, content)
    assert (SPELLINGS[front_end].setting("input", form) in error, records) == (True, [])
    assert values(write(front_end, name, content, input=form)) == [content.encode()]


@pytest.mark.parametrize("front_end", ["command", "redirected", "kit", "page"])
def test_the_envelopes_of_a_dump_are_no_values(write, front_end):
    error, records = write(front_end, "a.json", KCAT)
    assert (SPELLINGS[front_end].loader.rstrip("`") in error, records) == (True, [])


@pytest.mark.parametrize("front_end", SPELLINGS)
def test_unicode_text_has_rows(write, front_end):
    options = {"input": "tsv"} if front_end == "redirected" else {}  # standard input has no name
    [value] = values(write(front_end, "a.txt", 'id\tname\r\n1\t"Jörg\nMüller"\r\n'.encode("utf-16"), **options))
    assert json.loads(value) == {"id": "1", "name": "Jörg\nMüller"}


def test_the_kit_does_not_take_a_line_for_a_header(write):
    assert "`input='lines'`" in write("kit", "a.txt", "Ann\nBob\n")[0]
    assert values(write("kit", "a.txt", "Ann\nBob\n", input="lines")) == [b"Ann", b"Bob"]


@pytest.mark.parametrize(
    ("front_end", "name", "content"),
    [("command", "a.csv", "id,n\n7,a\n"), ("command", "a.json", '[{"ID": 7}]'), ("redirected", "a", '{"id": 7}\n')],
)
@pytest.mark.parametrize(("step", "key"), [("key", b"7"), ("fixed-key", b"id")])
def test_a_fixed_key_that_names_a_field_is_doubtful(write, front_end, name, content, step, key):
    error, records = write(front_end, name, content, fixed_key="id")
    assert (f"--{step} id" in error, records) == (True, [])
    assert [record.key for record in write(front_end, name, content, **{step: "id"})[1]] == [key]


def test_a_fixed_key_may_equal_a_plain_line(write):
    assert values(write("command", "a.txt", "id\n7\n", fixed_key="id")) == [b"id", b"7"]


@pytest.mark.parametrize("front_end", ["command", "redirected", "kit", "page"])
def test_the_declared_schema_encodes_the_rows(write, front_end):
    plain = {"raw": True} if front_end in ("kit", "page") else {"value_type": "none"}
    write(front_end, "a.jsonl", '{"id": 7}', "s")
    assert values(write(front_end, "a.jsonl", '{"id": 7}', "s", **plain)) == [b"\0\0\0\0\1\x0e", b'{"id": 7}']


@pytest.mark.parametrize("front_end", ["command", "kit", "page", "project"])
@pytest.mark.parametrize(("name", "options"), [("a.bin", {"input": "lines"}), ("a.bin", {}), ("a.txt", {})])
def test_encoded_bytes_are_written_as_they_are(write, front_end, name, options):
    lines = [b"\0\0\0\0\1\x0e", b"\0\0\0\0\1\x0c"]
    assert values(write(front_end, name, b"\n".join(lines), "s", **options)) == lines


@pytest.mark.parametrize("front_end", ["command", "kit", "page", "project"])
@pytest.mark.parametrize("name", ["a.bin", "a.PB"])
@pytest.mark.parametrize("message", [b"\n\3tea\x10\5", b"\0\0\0\0\1\0\n\3tea", b"\x08\1"])
def test_a_binary_file_needs_its_format(write, front_end, name, message):
    error, records = write(front_end, name, message)
    assert ([SPELLINGS[front_end].setting("input", form) in error for form in ("binary", "lines")], records) == (
        [True, True],
        [],
    )
    assert values(write(front_end, name, message, input="binary")) == [message]


@pytest.mark.parametrize("front_end", SPELLINGS)
def test_a_binary_file_without_the_declared_schema_is_rejected(write, front_end):
    error, records = write(front_end, "a.pb", b"\x0e", "s", input="binary")
    assert ("deserializer" in error, records) == (True, [])


@pytest.mark.parametrize("front_end", SPELLINGS)
@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16"])
@pytest.mark.parametrize("text", ['{\n  "a": 1\n}\n{\n  "a": 2\n}\n', '[\r\n{"a": 1},\r\n{"a": 2}]'])
def test_json_of_several_lines_needs_no_name(write, front_end, encoding, text):
    assert list(map(json.loads, values(write(front_end, "a", text.encode(encoding))))) == [{"a": 1}, {"a": 2}]


def test_a_pipe_of_json_may_start_with_an_empty_object(kafka, tmp_path):
    (path := tmp_path / "a").write_text('{}\n{\n  "a": 2\n}\n', "utf-8")
    plain_pipe(kafka, path, {})
    assert [record.json for record in kafka.records("t")] == [{}, {"a": 2}]


@pytest.mark.parametrize("front_end", SPELLINGS)
def test_lines_that_start_like_json_can_be_kept(write, front_end):
    assert SPELLINGS[front_end].setting("input", "lines") in write(front_end, "a", "{\nreturn 1;\n}")[0]
    assert values(write(front_end, "a", "{\nreturn 1;\n}", input="lines")) == [b"{", b"return 1;", b"}"]


@pytest.mark.parametrize("front_end", ["command", "kit", "page", "project"])
def test_the_last_row_leaves_a_footer_out(write, front_end):
    error, records = write(front_end, "a.csv", text := "id,name\n1,tea\n2,jam\n(2 rows)\n")
    assert ("line 4" in error, SPELLINGS[front_end].setting("last_row", 3) in error, records) == (True, True, [])
    assert len(values(write(front_end, "a.csv", text, last_row=3))) == 2


@pytest.mark.parametrize(("step", "value"), [("schema", b"\0\0\0\0\1\x0e"), ("value_type", b'{"id": 7}')])
def test_a_project_must_say_whether_its_schema_encodes_the_rows(write, step, value):
    error, _ = write("project", "a.jsonl", '{"id": 7}', "s")
    advice = re.search(f'`{step} = "(.*?)"`', error)
    assert values(write("project", "a.jsonl", '{"id": 7}', "s", **{step: advice[1]})) == [value]


def test_produce_fails_if_the_topic_loses_its_first_records(kafka, tmp_path, capsys):
    def write_with_a_loss(writer, *_, **__):
        writer.write([NewRecord(b"a")])
        kafka.delete_topic("t")
        kafka.create_topic("t", 1)
        writer.write([NewRecord(b"b")])

    (path := tmp_path / "a.jsonl").write_text("{}", "utf-8")
    with patch.object(Writer, "write_values", write_with_a_loss), pytest.raises(Failed):
        run(kafka, "produce", "t", path)
    assert "t lacks the first records" in capsys.readouterr().err


def test_the_dialog_has_each_option_that_a_message_names():
    package = Path(pykbroker.workbench.web.__file__).parent.parent
    sources = [*(package / "serde").rglob("*.py"), *(package / "loading").rglob("*.py")]
    calls = r"(?:options|front_end)\.(?:name|setting|option)\(['\"](\w+)['\"]"
    named = {name for path in sources for name in re.findall(calls, path.read_text("utf-8"))}
    dialog = (package / "web/page/views/topic/produce.js").read_text("utf-8")
    offered = set(re.findall(r'(?:input|area|checkbox|oneOf|select)\("(\w+)"', dialog))
    offered |= set(re.findall(r'(?m)^  (\w+): "', dialog))
    # The first three are named only for the command and the project, and the last two are in a list of subjects.
    assert {*named, *LoadOptions._fields} - offered <= {"fixed_key", "key_separator", "value_type", "schema", "raw"}


@pytest.mark.parametrize("way", ["produce", "load", "fill", "kit load", "kit produce"])
def test_a_missing_topic_is_created_as_declared_or_left_to_streams(tmp_path, way):
    (project := tmp_path / "pykbroker.toml").write_text(
        "[topics.t]\npartitions = 3\nconfig = { 'retention.ms' = 5000 }\n[topics.s-changelog]\nvalue_type = 'none'",
        "utf-8",
    )
    (path := tmp_path / "a.jsonl").write_text('{"value": "a"}', "utf-8")
    with KafkaBroker(project=project) as kafka:
        write = {
            "produce": lambda topic: run(kafka, "produce", topic, path),
            "load": lambda topic: run(kafka, "load", path, topic),
            "fill": lambda topic: kafka.fill(topic, path),
            "kit load": lambda topic: kafka.load(path, topic),
            "kit produce": lambda topic: kafka.produce(topic, "a"),
        }[way]
        kafka.delete_topic("t")
        write("t")
        with pytest.raises((Failed, ValueError)):
            write("s-changelog")
        topic = kafka.describe_topic("t")
        assert (kafka.topics(), topic.partitions, topic.settings) == (["t"], 3, {"retention.ms": "5000"})


def test_a_smaller_record_that_compresses_less_stops_the_whole_file(write):
    text = "\n".join(["a", "x" * 2 * len(LARGE), LARGE])
    error, records = write("command", "a.txt", text, configs={"max.message.bytes": "2000"}, compression="gzip")
    assert ("line 3" in error, records) == (True, [])


def test_a_topic_that_cannot_be_created_gets_no_schemas(kafka, tmp_path):
    schema = SavedSchema("lost-value", 1, 77, None, "AVRO", '"int"', used_by=(VALUE,))
    (path := tmp_path / "a.kafka").write_text(
        saved_topic.head_line("t", 1, {}, [schema]) + saved_topic.END_LINE, "utf-8"
    )
    with pytest.raises(KafkaError, match="INVALID_TOPIC"):
        kafka.load(path, "bad name")
    with urlopen(f"{kafka.schema_registry_url}/subjects") as response:
        assert "lost-value" not in json.load(response)


def test_the_advice_for_a_missing_declared_topic_names_the_project(tmp_path, capsys):
    configs = "config = { 'retention.ms' = 5000, 'max.message.bytes' = 2000 }"
    (project := tmp_path / "pykbroker.toml").write_text(f"[topics.t]\n{configs}", "utf-8")
    with KafkaBroker(project=project) as kafka:
        kafka.delete_topic("t")
        for record in {"value": LARGE}, {"value": "a", "timestamp": 10**12}:
            (path := tmp_path / "a.jsonl").write_text(json.dumps(record), "utf-8")
            with pytest.raises(Failed):
                run(kafka, "load", path, "t")
            assert "in the `config` of the project's topic" in capsys.readouterr().err
