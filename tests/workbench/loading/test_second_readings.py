"""Input with two readings is an error whose advice works. Input with one reading needs no option."""

import json

import pytest

from pykbroker.broker.config.errors import ConfigError
from pykbroker.testing import KafkaBroker
from pykbroker.workbench.serde.input_file import InputFormat, InputReader
from pykbroker.workbench.serde.options import COMMAND, ReadOptions
from pykbroker.workbench.serde.text import in_memory
from tests.workbench.loading import front_ends
from tests.workbench.loading.test_doubtful_layouts import rows
from tests.workbench.serde.test_dumps import KAFKACTL, KCAT, PLACE, lines

KEYS = 'syntax = "proto3"; message A { int32 id = 1; } message B { int32 id = 1; }'


@pytest.mark.parametrize(
    "text",
    [
        "Name\nde la cruz, maria\nMeier, Anna\nSchmidt, Jo",
        "Name\nSmith, name unknown\nMeier, Anna",
        "Address\nMain Street, Springfield\nHigh Street, 12345",
        "rent,2000\nfood,300\ncar,150",
    ],
)
def test_a_header_that_may_be_a_record_is_rejected(text):
    with pytest.raises(ValueError, match="--header-row 1"):
        rows(text)
    assert len(rows(text, header_row=1)) == text.count("\n")


@pytest.mark.parametrize(
    ("text", "key", "names"),
    [
        ("state,2018\nAlabama,R+27", None, "state 2018"),
        ("key,value\nhost,localhost\nport,8080\ntimeout,30", None, "key value"),
        ("option,set\nhost,localhost\nport,8080\ntimeout,30", "option", "option set"),
        ("Staff\nFirst;Last;City\nAnna;Berg;Rome", None, "First Last City"),
        ("Staff\nFirst,Last,City\nAnna,Berg,Rome", None, "First Last City"),
    ],
)
def test_an_ordinary_table_is_read(text, key, names):
    assert list(rows(text, key=key)[0]) == names.split()


def values(data, name, form=None):
    reader = InputReader(InputFormat(name, form), ReadOptions(front_end=COMMAND))
    return [record.value.decode() for record in reader.records(in_memory(data))]


@pytest.mark.parametrize("name", ["app.log", "app.txt", "-"])
def test_a_log_in_utf_16_may_be_lines(name):
    data = "INFO\tstarted\r\nWARN\tslow\r\n".encode("utf-16")
    with pytest.raises(ValueError, match="--input tsv or --input lines"):
        values(data, name)
    assert values(data, name, "lines") == ["INFO\tstarted", "WARN\tslow"]
    assert list(map(json.loads, values(data, name, "tsv"))) == [{"INFO": "WARN", "started": "slow"}]


def test_dead_letters_get_the_advice_for_values_first():
    data = lines(letter := PLACE | {"key": "k", "value": "v", "error": "late"})
    with pytest.raises(ValueError, match=r"^set --input json"):
        values(data, "a.json")
    assert list(map(json.loads, values(data, "a.json", "json"))) == [letter]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("front_end", "data", "key"),
    [
        ("command", lines(KCAT | {"key": "\ufffd"}), "\ufffd"),
        ("kit", lines(KAFKACTL | {"Key": "AAAA"}), "AAAA"),
        ("page", lines(KAFKACTL | {"Key": "AAAA"}), "AAAA"),
        ("project", "\ufeff".encode() + lines(KCAT | {"key": "groß“"}), "groß“"),
    ],
    ids=["command", "kit", "page", "project"],
)
def test_the_encoding_settles_text_that_looks_garbled(tmp_path, front_end, data, key):
    (path := tmp_path / "a.json").write_bytes(data)
    options = {"now": True, "by_key": True, "partitioner": "java"}
    refused = front_ends.outcome_of(front_end, path, partitions=3, options=options)
    assert (refused.records, "encoding" in refused.said, "utf-8" in refused.said) == ([], True, True)
    loaded = front_ends.outcome_of(front_end, path, partitions=3, options=options | {"encoding": "utf-8"})
    assert [record.key for record in loaded.records] == [key.encode()], loaded.said


@pytest.mark.slow
def test_a_key_needs_its_protobuf_message(tmp_path, capsys):
    (tmp_path / "schemas").mkdir()
    (tmp_path / "schemas/t-key.proto").write_text(KEYS)
    (tmp_path / "schemas/.gitignore").write_text("t-key.proto")  # it is a source, because its folder is named
    (path := tmp_path / "a.jsonl").write_text('{"k": {"id": 1}}\n')
    text = 'schemas = "schemas"\n[topics.t]\nrecords = "a.jsonl"\nkey = "k"\nkey_schema = "t-key"\n'
    (project := tmp_path / "pykbroker.toml").write_text(text)
    with pytest.raises(ConfigError, match="set `key_message` to one of A, B"), KafkaBroker(project=project):
        pytest.fail("the project has started")
    project.write_text(text + 'key_message = "B"')
    with KafkaBroker(project=project) as kafka:
        kafka.produce("t", "v", key={"id": 1})
        kafka.fill("t", path, "k")
        front_ends.run(kafka, "produce", "t", path, "--key", "k")
        assert [record.key[5:] for record in kafka.records("t")] == [b"\2\2\x08\1"] * 4
    project.write_text('schemas = "schemas"\n[topics.t]')
    with KafkaBroker(project=project) as kafka:
        with pytest.raises(ValueError, match="set `key_message`"):
            kafka.produce("t", "v", key={"id": 1}, key_schema="t-key")
        with pytest.raises(ValueError, match="set `key_message`"):
            kafka.fill("t", path, "k")
        command = ("produce", "t", path, "--key", "k", "--key-schema", "t-key")
        with pytest.raises((front_ends.Failed, SystemExit)):
            front_ends.run(kafka, *command)
        assert "set --key-message" in capsys.readouterr().err
        kafka.produce("t", "v", key={"id": 1}, key_schema="t-key", key_message="B")
        kafka.fill("t", path, "k", key_message="B")
        front_ends.run(kafka, *command, "--key-message", "B")
        assert [record.key[5:] for record in kafka.records("t")] == [b"\2\2\x08\1"] * 3


@pytest.mark.slow
def test_the_limits_of_a_long_are_valid_timestamps(tmp_path):
    field = {"name": "at", "type": ["null", {"type": "long", "logicalType": "timestamp-millis"}]}
    ends = [{"at": 2**63 - 1}, {"at": -(2**63)}]
    (path := tmp_path / "a.jsonl").write_bytes(lines(*ends))
    with KafkaBroker() as kafka:
        kafka.register_schema("end", {"type": "record", "name": "R", "fields": [field]})
        kafka.create_topic("t", 1)
        for unit in (), ("--unit", "millis"):
            front_ends.run(kafka, "produce", "t", path, "--schema", "end", *unit)
        assert [record.decoded for record in kafka.records("t")] == ends * 2
