"""Stopping, starting and adding brokers, moving leaders, client settings and events under `--brokers 3`."""

import socket

import pytest
from kafka import KafkaAdminClient

from pykbroker.workbench.web.connection import MAX_BODY_BYTES
from tests.support.http_broker import served


def is_listening(address):
    host, _, port = address.rpartition(":")
    try:
        socket.create_connection((host, int(port))).close()
    except ConnectionRefusedError:
        return False
    return True


@pytest.mark.parametrize("end", ["stop", "kill"])
def test_leadership_has_moved_when_stop_or_kill_returns(api, end):
    topic = api.call("create_topic", replicas=3)
    first = api.call("leader", topic=topic)
    address = api.bootstrap.split(",")[first - 1]
    api.call(end, id=first)
    assert not is_listening(address)
    assert api.call("leader", topic=topic) in {1, 2, 3} - {first}
    status, error = api.ask("/api/move_leader", {"topic": topic, "to": first})
    assert (status, error["message"]) == (400, f"broker {first} is down and cannot lead: start({first}) first")
    api.call("check_brokers")
    api.call("start")
    assert is_listening(address)
    assert api.call("move_leader", topic=topic, to=first) == api.call("leader", topic=topic) == first


@pytest.mark.parametrize("name", ["group", "transactional_id"])
def test_move_coordinator_changes_the_coordinator(api, name):
    before = api.call("coordinator", **{name: "billing"})
    after = api.call("move_coordinator", **{name: "billing"})
    assert before != after == api.call("coordinator", **{name: "billing"})


def test_client_config_names_the_bootstrap_servers(api):
    assert api.call("listeners") == {"PLAINTEXT": api.call("bootstrap_servers")}
    assert api.call("client_config")["bootstrap.servers"] == api.call("bootstrap_servers")
    assert api.ask("/api/client_config", {"listener": "OTHER"})[0] == 400
    assert api.ask("/api/client_certificate", {"name": "bob"})[0] == 400


def test_an_added_broker_can_lead(api):
    topic = api.call("create_topic")
    assert api.call("add_broker") == 4
    assert is_listening(api.call("bootstrap_servers").split(",")[3])
    assert api.call("move_leader", topic=topic, to=4) == api.call("leader", topic=topic) == 4


def test_a_value_larger_than_an_http_body_reaches_a_broker(api):
    """The request fits into a body, but the base64 text of its record batch does not."""
    value = "x" * (MAX_BODY_BYTES * 7 // 8)
    topic = api.call("create_topic", settings={"max.message.bytes": 2 * MAX_BODY_BYTES})
    assert api.call("produce", topic=topic, value=value)["offset"] == 0


def test_an_event_of_any_broker_is_found(api):
    assert api.ask("/api/wait_for_event", {"rule": "http_to_kafka_port", "timeout": 0})[0] == 504
    host, _, port = api.bootstrap.split(",")[2].rpartition(":")
    with socket.create_connection((host, int(port))) as connection:
        connection.sendall(b"GET / HTTP/1.1\r\nHost: localhost\r\n\r\n")
        event = api.call("wait_for_event", rule="http_to_kafka_port", timeout=30)
    assert event["text"] in [each["text"] for each in api.call("events")]
    assert f"why: {event['text']}" in api.call("reasons")


def test_secured_cluster_provides_credentials_and_certificates():
    with served("--brokers", "2", "--tls", "--user", "alice:a-secret", "--http-token", "token") as api:

        def call(name, /, **arguments):
            status, result = api.ask(f"/api/{name}", arguments, {"Authorization": "Bearer token"})
            assert status == 200, result
            return result

        admin = KafkaAdminClient(**call("client_kwargs"))
        try:
            assert len(admin.describe_cluster()["brokers"]) == 2
        finally:
            admin.close()
        assert call("client_certificate", name="bob")["subject"] == "CN=bob"


def test_all_brokers_stop_and_start_again_with_their_data(api):
    topic = api.call("create_topic")
    api.call("produce", topic=topic, value="kept")
    api.call("stop")
    assert api.call("leader", topic=topic) is None
    api.call("start")
    assert [record["value"] for record in api.call("records", topic=topic)] == ["kept"]
