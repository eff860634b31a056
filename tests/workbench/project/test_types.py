"""Tests that the kit, the commands and the page use the key and value types of a project."""

import json
import pickle

import pytest

from pykbroker.broker.config.errors import ConfigError
from pykbroker.cli.main import main
from pykbroker.testing import KafkaBroker
from pykbroker.workbench.discovery.declared_types import published_types, running_types
from tests.support.http_broker import served
from tests.support.typed_project import ORDER, ORDER_BYTES, USER, write_project

pytestmark = pytest.mark.slow
SEVEN = (7).to_bytes(8)
FRAMED = b"\0\0\0\0\1\4Al\6"


@pytest.fixture(scope="module")
def project(tmp_path_factory):
    return write_project(tmp_path_factory.mktemp("typed"))


@pytest.fixture
def kit(project):
    with KafkaBroker(project=project) as started:
        yield started


@pytest.fixture
def command(capfd):
    def run(bootstrap, *arguments, code=0):
        assert main([*map(str, arguments), "-b", bootstrap]) == code
        return capfd.readouterr()

    return run


@pytest.mark.parametrize("process", [False, True])
def test_the_kit_writes_and_reads_the_types(project, process):
    with KafkaBroker(project=project, process=process) as kit:
        [user] = kit.records("users")
        assert (user.key, user.value, user.decoded_key) == (b"\0\0\0\3", b"\4Al\6", 3)
        assert kit.fill("users", project.with_name("users.csv"), key="age") == 1
        assert kit.records("users")[1][3:5] == user[3:5]
        order = kit.produce("orders", ORDER, key=7)
        assert (order.key, order.value, order.decoded) == (SEVEN, ORDER_BYTES, ORDER)
        assert kit.produce("orders", ORDER_BYTES, key=SEVEN)[:2] == order[:2]
        with pytest.raises(ValueError, match="the key does not fit the type long"):
            kit.produce("orders", ORDER, key="seven")
        kit.produce("orders", ORDER, key=8)
        assert len(kit.wait_for_records("orders", where="$key = 7 and price.cents = 5", timeout=0)) == 2
        with pytest.raises(ValueError, match="start like a record with the schema id 1"):
            _ = kit.produce("users", {"name": "Al", "age": 3}, schema="user").decoded
    assert pickle.loads(pickle.dumps(order)).decoded == ORDER


def test_a_subject_that_is_registered_after_clear_replaces_the_declared_one(kit):
    kit.clear()
    kit.register_schema("user", USER | {"fields": USER["fields"][::-1]})
    assert kit.produce("users", {"name": "Al", "age": 3}).value == b"\6\4Al"


def test_a_kit_sees_a_change_of_an_imported_file(tmp_path):
    project = write_project(tmp_path)
    KafkaBroker(project=project).start().close()
    (tmp_path / "protos/common/money.proto").write_text("message {")
    with pytest.raises(ConfigError, match=r"topics\.orders\.value_type: .*money\.proto"):
        KafkaBroker(project=project).start()


def test_the_commands_use_the_types_of_the_brokers_project(kit, command, tmp_path):
    (file := tmp_path / "orders.txt").write_text(f"7={json.dumps(ORDER)}\n8={{}}\n")
    command(kit.bootstrap_servers, "produce", "orders", file, "-K", "=")
    assert kit.records("orders", kit.produce("orders", None, key=SEVEN).partition)[0][3:5] == (SEVEN, ORDER_BYTES)
    consume = kit.bootstrap_servers, "consume", "-e", "-f", r"%k %v\n"
    assert command(*consume, "orders", "--decode", "-k", "8").out == '8 {"id":""}\n'
    assert command(*consume, "users", "--where", "age = 3").out == "\0\0\0\3 \4Al\6\n"
    kit.produce("users", FRAMED)
    kit.produce("users", FRAMED)
    output = command(*consume, "users", "--decode", "--key-type", "none", code=1)
    assert output.out.startswith('\0\0\0\3 {"name":"Al","age":3}\n')
    assert "users:0:1 is not decoded. The bytes do not fit the type subject:user" in output.err
    assert "2 records could not be decoded" in output.err


def test_types_never_reach_another_cluster_or_outlive_their_broker(kafka, project, command, monkeypatch):
    monkeypatch.chdir(project.parent)
    with (
        KafkaBroker(project=project) as own,
        published_types("another id", [kafka.bootstrap_servers], running_types()[0].topics),
    ):
        port = int(own.bootstrap_servers.rpartition(":")[2])
        command(kafka.bootstrap_servers, "produce", "users", "users.csv", "--key", "age")
    assert kafka.records("users")[0].key == b"3"
    assert not any(port in published.ports for published in running_types())


def test_the_commands_take_types_as_options(kafka, project, command, monkeypatch):
    monkeypatch.chdir(project.parent)
    address, types = kafka.bootstrap_servers, ("--key-type", "long", "--value-type", "user.avsc")
    command(address, "produce", "t", "users.csv", "--key", "age", *types)
    assert kafka.records("t")[0][3:5] == ((3).to_bytes(8), b"\4Al\6")
    line = json.loads(command(address, "consume", "t", "-e", "--json", *types).out)
    assert (line["key"], line["value"]) == (3, {"name": "Al", "age": 3})
    assert "subject:user" in command(address, "consume", "t", "-e", "--value-type", "subject:user", code=1).err
    kafka.register_schema("user", USER)
    assert command(address, "consume", "t", "-e", "--value-type", "subject:user").out == '{"name":"Al","age":3}\n'


def test_the_page_and_the_http_api_use_the_types_in_a_cluster(project, command):
    with served("--brokers", "2", "--project", project) as cluster:
        for value in (ORDER, json.dumps(ORDER)):
            record = cluster.call("produce", topic="orders", key=7, value=value)
            assert (record["decoded_key"], record["decoded"]) == (7, ORDER)
        assert cluster.call("fill", topic="orders", records=[{"key": "8", "value": {"id": "o-2"}}]) == 1
        place = cluster.call("records/produce", topic="orders", key="9", value='{"id": "o-3"}')
        cluster.call("records/produce", topic="orders", key="10", value="plain", raw=True)
        cluster.call("records/produce_file", topic="orders", name="a.json", content='{"id": "11"}', key="id")
        cluster.call("records/resend", topic="orders", **place, value='{"id": "o-4"}')

        def found(**question):
            records = cluster.call("records/find", topic="orders", **question)["records"]
            return sorted((record["key"]["avro"], record["value"]["avro"]) for record in records)

        assert found(key="9") == [("9", '{"id": "o-3"}'), ("9", '{"id": "o-4"}')]
        assert found(where="$key > 10") == [("11", '{"id": "11"}')]
        assert [key for key, _ in found(text='"cents": 5')] == ["7", "7"]
        [misfit] = cluster.call("records/find", topic="orders", key="10")["records"]
        assert "do not fit the type protos/shop/order.proto#Order" in misfit["value"]["problem"]
        assert cluster.get("topics/schemas", topic="orders")["key_type"]["format"] == "Long"
        assert command(cluster.bootstrap, "consume", "orders", "-e", "--decode", "-k", "8").out == '{"id":"o-2"}\n'


@pytest.fixture
def versioned(kafka):
    """Writes PAID with version 1 of the subject, whose version 2 reads that as CANCELLED."""
    for symbols in (["NEW", "PAID"], ["NEW", "CANCELLED", "PAID"]):
        kafka.register_schema("s", status_schema(symbols))
    kafka.produce("t", b"\2")
    return kafka.bootstrap_servers


def status_schema(symbols):
    status = {"type": "enum", "name": "Status", "symbols": symbols}
    return {"type": "record", "name": "Order", "fields": [{"name": "status", "type": status}]}


def test_the_commands_reject_another_versions_reading_and_take_a_version(versioned, command):
    consume = versioned, "consume", "t", "-e", "--where", "status = PAID", "--value-type"
    latest, first = command(*consume, "subject:s", code=1), command(*consume, "subject@1:s")
    assert not latest.out
    assert "t:0:0 cannot match --where" in latest.err
    assert "subject@1:s" in latest.err
    assert (first.out, first.err) == ('{"status":"PAID"}\n', "")
    assert "Version 3 not found" in command(*consume, "subject@3:s", code=1).err


def test_a_project_can_name_a_version_and_its_kit_does_not_guess_one(tmp_path):
    (tmp_path / "s.avsc").write_text(json.dumps(status_schema(["NEW", "PAID"])))
    (tmp_path / "paid.json").write_text('{"status": "PAID"}')
    topics = 'first = { value_type = "subject@1:s", records = "paid.json" }\nlatest.value_type = "subject:s"'
    (project := tmp_path / "pykbroker.toml").write_text(f'schemas = "s.avsc"\n[topics]\n{topics}')
    with KafkaBroker(project=project) as kit:
        kit.register_schema("s", status_schema(["NEW", "CANCELLED", "PAID"]))
        assert kit.produce("first", {"status": "PAID"}).value == b"\2"
        assert [record.decoded for record in kit.records("first")] == [{"status": "PAID"}] * 2
        with pytest.raises(ValueError, match="subject@1:s or subject@2:s"):
            _ = kit.produce("latest", b"\2").decoded
