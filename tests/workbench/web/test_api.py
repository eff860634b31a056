"""The HTTP API of the test kit, called on a running broker."""

import json
import os

import pytest

from pykbroker.cli.why import find_broker, parse_address
from pykbroker.testing.own_address import OwnAddress
from pykbroker.workbench.admin.catalog import catalog
from tests.support.http_broker import JSON, served


@pytest.fixture(scope="module")
def api():
    with served() as one:
        yield one


@pytest.mark.slow
def test_values_may_be_text_json_or_base64(api):
    topic = api.call("create_topic", settings={"retention.ms": 10**9})
    for value in ("größe", {"id": 1}, {"base64": "/wA="}, None):
        api.call("produce", topic=topic, value=value, headers={"a": "b"})
    records = api.call("wait_for_records", topic=topic, count=4)
    assert [one["value"] for one in records] == ["größe", '{"id":1}', {"base64": "/wA="}, None]
    assert records[0]["headers"] == [["a", "b"]]


@pytest.mark.parametrize(
    ("name", "body", "status", "text"),
    [
        ("produce", {}, 400, "needs topic"),
        ("produce", {"topic": 1}, 400, "produce.topic: expected string, got 1"),
        ("produce", {"topik": "a"}, 400, "has no 'topik'"),
        ("produce", {"topic": "a", "partition": True}, 400, "expected integer"),
        ("produce", {"topic": "a", "key": {"base64": "?"}}, 400, "expected base64"),
        ("produce", {"topic": "\ud800"}, 400, "surrogate"),
        ("produce", b"{topic}", 400, "not JSON"),
        ("advance_clock", b'{"seconds": 1e999}', 400, "finite"),
        ("createTopic", {}, 404, "did you mean create_topic"),
        ("create_topic", {"name": "a b"}, 422, "INVALID_TOPIC"),
        ("wait_for_records", {"topic": "absent", "timeout": 0}, 504, "absent"),
        ("openapi.json", {}, 405, "takes GET"),
        ("kits", {"test": " "}, 400, "name of the test is empty"),
        ("kits", {"partitions": 0}, 400, "give 1 or more"),
        ("kits/1/test_result", {"test": "a", "outcome": "ok"}, 400, "one of passed, failed, skipped"),
        ("kits/1/test_result", {"test": "a", "outcome": "passed"}, 404, "no kit 1"),
        ("kits", {"settings": {"log.dirs": ""}}, 400, "cannot be given"),
        ("kits", {"settings": {"listeners": "PLAINTEXT://0.0.0.0:0"}}, 400, "cannot be given"),
        ("kits", {"settings": {"listeners": "PLAINTEXT://127.0.0.1:0,SSL://127.0.0.1:1"}}, 400, "cannot be given"),
        ("kits", {"settings": {"listener.name.ssl.ssl.keystore.location": "a"}}, 400, "can be given over HTTP"),
        ("kits", {"settings": {"num.partitons": "3"}}, 400, "did you mean num.partitions?"),
        ("kits", {"settings": {"zookeeper.session.timeout.ms": "1"}}, 400, "a kit has no ZooKeeper"),
        ("kits", {"topics": {"orders": 0}}, 400, "cannot have 0 partitions"),
        ("kits", {"topics": ["a b"]}, 400, "cannot create 'a b'"),
        ("kits", {"settings": {"num.partitions": "many"}}, 400, "num.partitions"),
        ("kits", {"host": "localhost"}, 400, "has no 'host'"),
        ("kits", {"brokers": 10}, 400, "1 to 9"),
    ],
)
def test_errors_name_their_cause(api, name, body, status, text):
    got, error = api.ask(f"/api/{name}", body)
    assert (got, text in error["message"]) == (status, True), error


@pytest.mark.slow
@pytest.mark.parametrize(
    ("headers", "status"),
    [
        ({"Host": "localhost.example"}, 403),
        ({"Origin": "http://localhost:1"}, 403),
        ({"Origin": "null"}, 403),
        ({"Content-Type": "text/plain"}, 415),
        ({"Content-Length": str(2**30)}, 413),
    ],
)
def test_rejected_request_has_no_effect(api, headers, status):
    assert api.ask("/api/create_topic", {"name": "refused"}, headers)[0] == status
    assert "refused" not in api.call("topics")


def test_openapi_has_every_operation(api):
    _, document = api.ask("/api/openapi.json", headers={"Origin": api.url}, method="GET")
    assert all(document["paths"][f"/api/{name}"]["post"]["description"] for name in catalog())
    body = document["paths"]["/api/kits/{kit}/wait_for_records"]["post"]["requestBody"]
    schema = body["content"]["application/json"]["schema"]
    assert (schema["required"], schema["properties"]["count"]) == (["topic"], {"type": "integer", "default": 1})


@pytest.mark.slow
def test_advancing_the_clock_keeps_http_connections_open(api):
    with api.connect() as connection:
        for _ in range(2):
            connection.request("POST", "/api/bootstrap_servers", headers=JSON)
            assert json.load(connection.getresponse()) == api.bootstrap
            api.call("advance_clock", seconds=120)


@pytest.mark.slow
def test_a_fresh_kit_listens_on_the_given_port(api):
    address = OwnAddress([])
    try:
        kit = api.call("kits", port=address.port)
        assert kit["bootstrap_servers"] == f"127.0.0.1:{address.port}"
        status, error = api.ask("/api/kits", {"port": address.port})
        assert (status, f"in use by the kit {kit['id']}; end that one" in error["message"]) == (409, True)
        assert api.ask(kit["path"], method="DELETE")[0] == 200
    finally:
        address.release()
    status, error = api.ask("/api/kits", {"port": 65535, "brokers": 2})
    assert (status, "from 1 to 65534" in error["message"]) == (400, True)
    _, document = api.ask("/api/openapi.json", method="GET")
    assert (
        "port"
        in document["paths"]["/api/kits"]["post"]["requestBody"]["content"]["application/json"]["schema"]["properties"]
    )


@pytest.mark.slow
def test_fresh_kits_are_isolated(api):
    kits = [api.call("kits", brokers=3), *(api.call("kits") for _ in range(40))]
    assert api.ask("/api/kits", method="GET") == (200, kits)
    api.call(f"kits/{kits[0]['id']}/create_topic", name="own", replicas=3)
    assert api.call(f"kits/{kits[1]['id']}/topics") == []
    with api.connect() as waiting:
        waiting.request("POST", kits[-1]["path"] + "/wait_for_records", '{"topic": "a", "timeout": 600}', JSON)
        for kit in kits:
            assert api.ask(kit["path"], method="DELETE")[0] == 200
        assert waiting.getresponse().status == 404


@pytest.mark.slow
def test_http_port_survives_broker_restarts_and_no_temporary_files_remain(tmp_path):
    with served(env=os.environ | {"TMPDIR": str(tmp_path)}) as api:
        api.call("produce", topic=api.call("create_topic", name="kept"), value="a")
        for end in ("kill", "stop"):
            api.call(end)
            assert api.ask("/api/create_topic")[0] == 409
            api.call("start")
            assert len(api.call("records", topic="kept")) == 1
        assert api.call("bootstrap_servers") == api.bootstrap
        api.call("kits")
    assert not list(tmp_path.iterdir())


@pytest.mark.slow
def test_http_modules_are_not_imported_before_the_first_request(tmp_path):
    with (tmp_path / "log").open("w") as log, served(env=os.environ | {"PYTHONPROFILEIMPORTTIME": "1"}, stderr=log):
        pass
    loaded = set((tmp_path / "log").read_text().split())
    assert loaded & {"pykbroker.workbench.web.port", "h11", "pykbroker.testing"} == {"pykbroker.workbench.web.port"}


@pytest.mark.slow
def test_token_is_read_from_a_file(tmp_path):
    (tmp_path / "token").write_text("s3cret\r\n", "utf-16")
    with served("--user", "alice:a", env=os.environ | {"PYKBROKER_HTTP_TOKEN": f"@{tmp_path / 'token'}"}) as api:
        status, error = api.ask("/api/topics")
        assert status == 401
        assert "Java, Go and Node send PYKBROKER_HTTP_TOKEN" in error["message"]
        assert api.ask("/api/topics", headers={"Authorization": "Bearer sécret"})[0] == 401
        _, config = api.ask("/api/client_config", headers={"Authorization": "Bearer s3cret", "Host": "kafka"})
        assert config["sasl.username"] == "alice"


@pytest.mark.slow
def test_supervisor_serves_its_operations_and_exits_when_stdin_closes(tmp_path, monkeypatch):
    monkeypatch.setenv("PYKBROKER_RUNTIME_DIR", str(tmp_path / "runtime"))
    with served("--brokers", "2") as api:
        assert api.call("bootstrap_servers") == api.bootstrap
        api.call("kill", id=2)
        api.call("start")
        assert api.ask("/api/stop", {"id": 3})[0] == 400
        api.call("add_broker")
        first, _, added = map(parse_address, api.call("bootstrap_servers").split(","))
        assert find_broker(added) == find_broker(first)
        assert api.ask("/api/advance_clock", {"seconds": 1})[0] == 501
        assert api.call(f"kits/{api.call('kits')['id']}/topics") == []
