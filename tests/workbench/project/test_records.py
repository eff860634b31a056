"""The records files of a project."""

import pickle
from unittest.mock import Mock

import pytest

from pykbroker.broker.config.broker_config import BrokerConfig
from pykbroker.testing import KafkaBroker
from pykbroker.workbench.admin.project import checking, prepare
from pykbroker.workbench.project import records as project_records
from pykbroker.workbench.project.model import ProjectError
from pykbroker.workbench.project.reader import read_project
from pykbroker.workbench.project.records import read_records
from pykbroker.workbench.serde import saved_topic
from pykbroker.workbench.serde.dumps import reader
from pykbroker.workbench.serde.record import NewRecord
from pykbroker.workbench.serde.schema_file import parse_given
from pykbroker.workbench.serde.schema_records import Encoder

RECORD = NewRecord(b"v", b"k", [], 1, 1000)
SAVED = saved_topic.head_line("old", 2, {}) + saved_topic.record_line(RECORD) + saved_topic.END_LINE
DUMP = '{"topic":"old","partition":1,"offset":0,"tstype":"create","ts":1000,"broker":1,"key":"k","payload":"v"}\n'


def read_saved(file, warn):
    return project_records.read_saved(file, warn, project_records.Declarations(), lambda _: (None, None))


@pytest.fixture
def declare(tmp_path):
    def declare(name, content, options=""):
        (tmp_path / name).write_bytes(content if isinstance(content, bytes) else content.encode())
        (tmp_path / "pykbroker.toml").write_text(f"[topics.t]\nrecords = '{name}'\n{options}")
        return read_project(tmp_path / "pykbroker.toml").topics["t"].records

    return declare


@pytest.mark.parametrize(
    ("name", "content", "options", "pairs"),
    [
        ("a.json", '[{"id":7}]', "key = 'id'", [(b"7", b'{"id":7}')]),
        ("a.csv", "7;x\n", "no_header = true\ncolumns = 'a,b'\nkey = 'a'", [(b"7", b'{"a":"7","b":"x"}')]),
        ("a.txt", "a\tb\nc\t\n", "key_separator = '\\t'\ntombstones = true", [(b"a", b"b"), (b"c", None)]),
        ("a.txt", "да\n".encode("cp1251"), "encoding = 'cp1251'\nfixed_key = 'k'", [(b"k", "да".encode())]),
        ("a.json", DUMP, "input = 'lines'", [(None, DUMP.strip().encode())]),
    ],
)
def test_a_file_is_read_as_produce_reads_it(declare, name, content, options, pairs):
    file = declare(name, content, options)
    assert read_saved(file, pytest.fail) is None
    assert [(record.key, record.value) for record in read_records(file, pytest.fail)] == pairs


def test_schemas_headers_and_the_partition_apply(declare):
    options = "schema = 'v'\nkey_schema = 'k'\nfixed_key = '3'\nheader = 'a=b=c'\npartition = 0\n"
    file = declare("a.csv", "Preis;x\n1.234;y\n", options + "decimal = ','\ncolumn = ['Preis=price', 'x=']")
    schema = parse_given('{"type": "record", "name": "R", "fields": [{"name": "price", "type": "int"}]}')
    values, keys = Encoder("v", 1, schema), Encoder("k", 2, parse_given('"int"'))
    assert list(read_records(file, pytest.fail, values, keys)) == [
        NewRecord(values.encode({"price": 1234}), keys.encode(3), [("a", b"b=c")], 0, None, 2)
    ]


@pytest.mark.parametrize("content", [SAVED, SAVED.encode("utf-16"), DUMP], ids=["saved", "UTF-16", "dump"])
def test_a_file_is_read_as_load_reads_it(declare, content):
    saved = read_saved(declare("a.json", content), pytest.fail)
    assert saved.partitions == 2
    [record] = saved.records
    assert list(saved.records) == list(pickle.loads(pickle.dumps(saved)).records) == [record]
    assert (record.key, record.value, record.partition, record.timestamp) == (b"k", b"v", 1, 1000)


def test_a_dump_is_parsed_once(declare, monkeypatch):
    monkeypatch.setattr(reader, "read", read := Mock(wraps=reader.read))
    monkeypatch.setattr(checking, "_MAX_KEPT_BYTES", 1)
    with KafkaBroker(project=declare("a.json", DUMP, "now = true").path.with_name("pykbroker.toml")) as kafka:
        assert (len(kafka.records("t")), read.call_count) == (1, 1)


def test_the_rows_of_any_dump_are_values_only_with_input(declare):
    rpk = '{"topic":"t","key":"k","value":"v","timestamp":1000,"partition":0,"offset":0}'
    assert read_saved(declare("a.json", rpk), print).is_dump
    with pytest.raises(ProjectError, match='set `input = "json"`'):
        read_saved(declare("a.json", rpk, "key = 'key'"), pytest.fail)
    file = declare("a.json", rpk, "key = 'key'\ninput = 'json'")
    assert read_saved(file, pytest.fail) is None
    assert [(record.key, record.value) for record in read_records(file, pytest.fail)] == [(b"k", rpk.encode())]


@pytest.mark.parametrize("advised", ['key_type = "none"', 'key_schema = "t-key"'])
def test_plain_keys_beside_their_schema_need_a_choice(tmp_path, advised):
    (tmp_path / "s").mkdir()
    (tmp_path / "s" / "t-key.avsc").write_text('"int"')
    (tmp_path / "s" / "t-value.avsc").write_text('{"type":"record","name":"R","fields":[{"name":"id","type":"int"}]}')
    (tmp_path / "a.jsonl").write_text('{"id": 1}')
    text = "schemas = 's'\n[topics.t]\nrecords = 'a.jsonl'\nkey = 'id'\nschema = 't-value'\n"
    (tmp_path / "a.toml").write_text(text)
    with pytest.raises(ProjectError, match=f"`{advised}`"):
        prepare(read_project(tmp_path / "a.toml"), {}, pytest.fail)
    (tmp_path / "a.toml").write_text(text + advised)
    prepare(read_project(tmp_path / "a.toml"), {}, pytest.fail)


def test_a_declared_config_is_not_lifted(declare):
    file = declare("a.kafka", SAVED, "config = { 'message.timestamp.before.max.ms' = 1000 }")
    with pytest.raises(ProjectError, match=r"a\.kafka: line 2: Timestamp"):
        prepare(read_project(file.path.with_name("pykbroker.toml")), {}, print, config=BrokerConfig())


@pytest.mark.parametrize(
    ("name", "content", "options", "problem"),
    [
        ("a.kafka", SAVED, "key = 'id'", "`key` does not apply"),
        ("a.kafka", SAVED[:40], "", "incomplete"),
        ("a.kafka", SAVED.removesuffix(saved_topic.END_LINE), "", "incomplete"),
        ("a.jsonl", '{"id": 1}\n{}\n', "key = 'id'", "line 2 has no field 'id'"),
        ("a.txt", "id\n", "key = 'id'", "use `fixed_key`"),
    ],
)
def test_an_error_names_the_file(declare, name, content, options, problem):
    project = read_project(declare(name, content, options).path.with_name("pykbroker.toml"))
    with pytest.raises(ProjectError, match=f"{name}: .*{problem}"):
        prepare(project, {}, print)


@pytest.mark.parametrize(("options", "schema_id"), [("", 2), ("no_schemas = true", 1)])
def test_no_schemas_keeps_an_id_that_is_taken(tmp_path, recwarn, options, schema_id):
    for kind in ("int", "long"):
        (tmp_path / kind).mkdir()
        (tmp_path / kind / f"{kind}.avsc").write_text(f'"{kind}"')
    (tmp_path / "a.txt").write_text("1")
    (tmp_path / "a.toml").write_text("schemas = 'int'\n[topics.t]\nrecords = 'a.txt'\nschema = 'int'")
    (tmp_path / "b.toml").write_text(f"schemas = 'long'\n[topics.t]\nrecords = 't.kafka'\n{options}")
    with KafkaBroker(project=tmp_path / "a.toml") as source:
        source.save("t", tmp_path / "t.kafka")
    with KafkaBroker(project=tmp_path / "b.toml") as target:
        assert [record.value for record in target.records("t")] == [bytes([0, 0, 0, 0, schema_id, 2])]


def test_an_empty_file_is_reported(declare):
    file, warnings = declare("a.txt", ""), []
    assert list(read_records(file, warnings.append)) == []
    assert warnings == [f"{file.path}: it has no records"]
