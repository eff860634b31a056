"""pykbroker.toml as people write and save it, its messages, and its JSON Schema."""

import json
import pickle
import tomllib

import pytest
from jsonschema import Draft7Validator

from pykbroker.cli import commands
from pykbroker.workbench.project import document
from pykbroker.workbench.project.keys import RECORDS_KEYS
from pykbroker.workbench.project.model import DeclaredTopic, Project, ProjectError, RecordsFile
from pykbroker.workbench.project.reader import read_project
from tools.generate.command_reference import help_of

EXAMPLE = """\
# Aufträge
kafka_version = "3.9"
schemas = "data"
[settings]
"auto.create.topics.enable" = false
"ssl.keystore.location" = "key.pem"
[topics."shop.config"]
partitions = 6
config = { "cleanup.policy" = "compact,delete", "compression.type" = "gzip", "retention.ms" = 86400000 }
records = "data/new.csv"
key = "id"
[topics.plain]
"""
TOPIC = "[topics.t]\n"
CONFIG = "[topics.t.config]\n"
RECORDS = TOPIC + 'records = "data/new.csv"\n'


@pytest.fixture
def read(tmp_path):
    (tmp_path / "data").mkdir()
    (tmp_path / "data" / "new.csv").touch()

    def read(content):
        (tmp_path / "pykbroker.toml").write_bytes(content if isinstance(content, bytes) else content.encode())
        return read_project(tmp_path / "pykbroker.toml")

    return read


def test_the_example_is_read_and_can_be_pickled(read, tmp_path):
    config = {"cleanup.policy": "compact,delete", "compression.type": "gzip", "retention.ms": "86400000"}
    records = RecordsFile(tmp_path / "data" / "new.csv", "shop.config", key="id")
    assert pickle.loads(pickle.dumps(read(EXAMPLE))) == Project(
        tmp_path / "pykbroker.toml",
        "3.9",
        tmp_path / "data",
        {"auto.create.topics.enable": "false", "ssl.keystore.location": str(tmp_path / "key.pem")},
        {"shop.config": DeclaredTopic(6, None, config, records), "plain": DeclaredTopic(None, None, {}, None)},
    )


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16", "utf-16-be", "utf-32", "cp1252"])
def test_the_encoding_does_not_matter(read, encoding):
    assert read(EXAMPLE.replace("\n", "\r\n").encode(encoding)) == read(EXAMPLE)


@pytest.mark.parametrize(
    ("usual", "other"),
    [
        ("\n", "\r"),
        ('"3.9"', "3.9"),
        ('"3.9"', '"3.9.1"'),
        ('"auto.create.topics.enable"', "auto.create.topics.enable"),
        ('"compression.type"', "compression.type"),
        ('"compact,delete"', '["compact", "delete"]'),
        ("86400000", '"1d"'),
        ('"data/new.csv"', r"'data\new.csv'"),
        ("[topics.plain]", "[topics.plain]\nconfig = {}\nnow = false"),
    ],
)
def test_another_spelling_means_the_same(read, usual, other):
    assert usual in EXAMPLE
    assert read(EXAMPLE.replace(usual, other)) == read(EXAMPLE)


MISTAKES = [
    ("kafka-version = 3.9", "kafka-version: unknown key; did you mean kafka_version?"),
    ("kafka_version = 3.10", "kafka_version: '3.10': must be one of these releases"),
    ("kafka_version = 3.9.1", "write text in quotes"),
    ("[topic.t]", "did you mean topics?"),
    ("[[topics]]\nname = 't'", "write [topics.NAME]"),
    ("[topics]\nt = 3", "write [topics.t]"),
    ("num.partitions = 3", 'write "num.partitions" below [settings]'),
    ("[settings]\nschemas = 'data'", "move it above"),
    ("[settings]\nnum.partitons = 3", 'partitons": unknown broker setting; did you mean "num.partitions"?'),
    ("[settings]\nmax.message.bytes = 3", 'did you mean "message.max.bytes"?'),
    ("[settings]\nnum.partitions = 0", 'settings."num.partitions": Value must be at least 1'),
    ("[settings]\nnum.partitions = 1\n'num.partitions' = 2", "given twice"),
    ("[settings]\nmax.connections = 9\nmax.connections.per.ip = 2", 'write "max.connections.per.ip" in quotes'),
    ('[settings]\nlog.dirs = "C:\\temp"', "a backslash"),
    ("[topics.shop.orders]\npartitions = 1", 'write [topics."shop.orders"]'),
    ("[topics.shop]\n[topics.shop.orders.v1]", 'write [topics."shop.orders.v1"]'),
    ("[topics.shop.orders.config]\nretention.ms = 1", 'write [topics."shop.orders"]'),
    ("[topics.shop.orders]\npartitons = 1", 'write [topics."shop.orders"]'),
    (TOPIC + "settings = { retention.ms = 1 }", "did you mean config?"),
    ("[topics.shop.records]", 'write [topics."shop.records"]'),
    ("[topics.shop.config]", 'write [topics."shop.config"]; otherwise remove'),
    ("[topics.shop.config]\npartitions = 1", 'write [topics."shop.config"]; otherwise move partitions up'),
    ("[topics.'a b']", "Topic name is invalid"),
    ("[topics.'a.b']\n[topics.a_b]", "collides with a.b"),
    ("[topics._schemas]", "creates this topic itself"),
    (TOPIC + TOPIC, "give each key and table once"),
    (TOPIC + "partitons = 3", "topics.t.partitons: unknown key; did you mean partitions?"),
    (TOPIC + "partition = 3", "did you mean partitions?"),
    (TOPIC + "replicas = 3", "did you mean replication_factor?"),
    (TOPIC + "partitions = true", "must be a whole number"),
    (TOPIC + "partitions = 0", "must be a whole number from 1"),
    (TOPIC + "partitions: 3", "write KEY = VALUE"),
    (TOPIC + "partitions =\xa03", "U+00A0"),
    (TOPIC + "retention.ms = 1", 'write config = { "retention.ms" = ... }'),
    (TOPIC + "compression.type = 'gzip'", 'write config = { "compression.type" = ... }'),
    (TOPIC + "configs = { retention.ms = 1 }", "did you mean config?"),
    (TOPIC + "key = 'id'", "topics.t.key: needs records"),
    (TOPIC + "records = “data/new.csv”", "curly quotes"),
    (TOPIC + 'records = "data/new.csv”', "curly quotes"),
    (TOPIC + r'records = "data\new.csv"', "topics.t.records: a backslash"),
    (TOPIC + r'records = "data\orders.csv"', "a backslash"),
    (TOPIC + "records = 'data/neww.csv'", "does not exist; did you mean new.csv?"),
    (TOPIC + "records = 'data'", "is not a regular file"),
    (CONFIG + "compression = 'gzip'", 'did you mean "compression.type"?'),
    (CONFIG + "retension.ms = 1", 'did you mean "retention.ms"?'),
    (CONFIG + "log.retention.hours = 1", 'did you mean "retention.ms"?'),
    (CONFIG + "cleanup.policy = 'compacted'", "must be one of: compact, delete"),
    (CONFIG + "retention.ms = 2026-01-01", "must be a string, a number"),
    (CONFIG + "min.compaction.lag.ms = 9\nmax.compaction.lag.ms = 1", "topics.t.config: conflict"),
    (RECORDS + "input = 'xml'", "must be one of lines,"),
    (RECORDS + "key = 'id'\ninput = 'lines'", 'cannot be combined with input = "lines"'),
    (RECORDS + "key = 'id'\nfixed_key = 'k'", "cannot be combined with key"),
    (RECORDS + "header = 'source'", "NAME=VALUE"),
    (RECORDS + "null = 'n/a'", "`null` needs `schema`"),
    (RECORDS + "columns = ['a']", "`columns` needs `no_header`, or `header_row = 1`"),
    (RECORDS + "partitions = 2\npartition = 2", "last partition is 1"),
    (b"schemas = 'sch\xe9mas'", "line 1 is not UTF-8"),
    (b"PK\3\4\0\0\0", "not a text file"),
    ("a = " + "[" * 5000, "nested"),
]


@pytest.mark.parametrize(("content", "message"), MISTAKES, ids=[message for _, message in MISTAKES])
def test_a_mistake_is_named(read, tmp_path, content, message):
    with pytest.raises(ProjectError) as caught:
        read(content)
    path, _, problem = str(caught.value).partition(": ")
    assert path == str(tmp_path / "pykbroker.toml")
    assert message in problem


@pytest.mark.parametrize(("name", "value"), [("message.downconversion.enable", "true"), ("segment.bytes", "1000")])
def test_configs_are_checked_for_the_declared_release(read, name, value):
    text = f"{CONFIG}{name} = {value}"
    with pytest.raises(ProjectError, match="so does kafka_version = "):
        read(text)
    assert read(f"kafka_version = 3.9\n{text}").topics["t"].config == {name: value}


@pytest.mark.parametrize("line", ["ssl.key.password = hunter2", "ssl.key.pasword = 'hunter2'"])
def test_a_message_shows_no_password(read, line):
    with pytest.raises(ProjectError, match=r"ssl\.key\.password") as caught:
        read(f"[settings]\n{line}")
    assert "hunter2" not in str(caught.value)


def test_the_size_is_limited(read):
    with pytest.raises(ProjectError, match="10 MB at most"):
        read(b"#" * (document.MAX_FILE_BYTES + 1))


def test_each_option_of_produce_and_load_has_a_key():
    def options(command):
        actions = help_of(commands.run, [command, "--help"])._actions
        return {action.option_strings[-1]: tuple(action.choices or ()) for action in actions if action.option_strings}

    own = options("produce") | options("load")
    flags = {"key_separator": "-K"}
    keys = {flags.get(name, f"--{name.replace('_', '-')}"): key for name, key in RECORDS_KEYS.items()}
    assert own.keys() - options("schemas").keys() - {"-k", "-t", "--rate", "--repeat", "--drop-headers"} == {
        *keys,
        "--key-type",
        "--value-type",
    }
    own["--input"] += ("records",)  # which `load` reads without an option
    assert all(own[flag] in ((), key.choices) for flag, key in keys.items())
    assert set(RecordsFile._fields) == {"path", "topic", "types", "generate", *RECORDS_KEYS}


def test_the_printed_schema_accepts_the_example_and_rejects_mistakes(capsys):
    assert commands.run(["help", "--project-schema"]) == 0
    schema = json.loads(capsys.readouterr().out)
    Draft7Validator.check_schema(schema)
    validator = Draft7Validator(schema)
    validator.validate(tomllib.loads(EXAMPLE))
    validator.validate({"topics": {"t": tomllib.loads("".join(f"{n}={k.example}\n" for n, k in RECORDS_KEYS.items()))}})
    for text in ("[topic.t]", "[topics.a.b]", TOPIC + "partitions = 0", "kafka_version = '3.10'"):
        assert not validator.is_valid(tomllib.loads(text))
