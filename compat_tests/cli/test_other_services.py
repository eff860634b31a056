"""The commands against imitations of services that lack an API, or that read from tiered storage."""

from pathlib import Path

import pytest

from pykbroker.protocol.apis import ApiKey
from pykbroker.protocol.messages.fetch import FetchRequest, FetchResponse
from pykbroker.workbench.client import Client, cluster, topic_watch
from pykbroker.workbench.client.connection import Connection
from pykbroker.workbench.client.producer import Producer
from pykbroker.workbench.serde.record import NewRecord

pytestmark = pytest.mark.own_broker
OPTIONAL = ("DescribeConfigs", "DescribeLogDirs", "DescribeProducers", "ListGroups", "InitProducerId")
# The highest versions of an early Azure Event Hubs.
EVENT_HUBS = {"PRODUCE": 5, "FETCH": 6, "LIST_OFFSETS": 2, "METADATA": 5, "API_VERSIONS": 1, "CREATE_TOPICS": 2}
EVENT_HUBS |= {"OFFSET_FETCH": 3, "FIND_COORDINATOR": 1, "DESCRIBE_GROUPS": 1, "LIST_GROUPS": 1}


def offer_only(monkeypatch, highest):
    negotiate = Connection._negotiate

    def limited(self, timeout):
        negotiate(self, timeout)
        self.versions = {ApiKey[name]: (0, version) for name, version in highest.items()}

    monkeypatch.setattr(Connection, "_negotiate", limited)


@pytest.mark.parametrize("lack", ["event hubs", "oldest", "error", "closed", "empty"])
def test_commands_work_without_the_optional_apis(cli, kit, monkeypatch, lack):
    monkeypatch.setattr(cluster, "_MAX_DROPS", 2)
    monkeypatch.setattr(topic_watch, "DELETED_AFTER_SECONDS", 0)
    if lack == "event hubs":
        offer_only(monkeypatch, EVENT_HUBS)
    elif lack == "oldest":
        offer_only(
            monkeypatch,
            {"PRODUCE": 3, "FETCH": 4, "LIST_OFFSETS": 1, "METADATA": 4, "API_VERSIONS": 0, "CREATE_TOPICS": 2},
        )
    elif lack == "empty":
        kit.answer("DescribeConfigs", {})
    else:
        for api in OPTIONAL:
            kit.fail(api, "UNSUPPORTED_VERSION") if lack == "error" else kit.disconnect(api)
    Path("lines.txt").write_text("a\nb\n")
    cli("produce orders lines.txt")
    assert "does not report its configs" in cli("save orders", 1)
    cli("load orders.kafka again")
    assert cli("consume again -e") == "a\nb\n"
    assert "config\tunknown" in cli("topics orders")
    assert cli.json("topics orders")["records"] == 2
    assert "configs of orders are unknown" in cli.remarks
    assert ("groups are unknown" in cli("topics")) == (lack not in ("event hubs", "empty"))
    assert cli.json("clone copy --records 5 --no-strict")["records"] == 4
    assert "which are unknown, so the clone has the defaults: again and orders" in cli.remarks


def test_a_connection_that_closes_once_does_not_hide_the_configs(cli, kit):
    kit.create_topic("orders", settings={"segment.ms": "9000"})
    kit.disconnect("DescribeConfigs", times=3)
    assert cli.json("topics orders")["configs"] == {"segment.ms": "9000"}


def test_a_retry_without_a_producer_id_is_reported(kit):
    kit.fail("InitProducerId", "UNSUPPORTED_VERSION")
    kit.lose_answer("Produce", times=1)
    with Client([kit.bootstrap_servers], {}) as client:
        producer = Producer(client, kit.create_topic())
        producer.send(NewRecord(b"a"))
        producer.flush()
        producer.close()
    assert producer.may_have_duplicates


def tiered(monkeypatch, needed_ms):
    """Lets a fetch return only its first partition's records, and none if it waits less than `needed_ms`."""
    send, receive, waits = Connection.send, Connection.receive, []

    def sending(self, request, *arguments, **options):
        if isinstance(request, FetchRequest):
            waits.append(request.max_wait_ms)
        send(self, request, *arguments, **options)

    def receiving(self):
        response = receive(self)
        if isinstance(response, FetchResponse):
            entries = [entry for topic in response.responses for entry in topic.partitions if entry.records]
            for entry in entries[waits[-1] >= needed_ms :]:
                entry.records = b""
        return response

    monkeypatch.setattr(Connection, "send", sending)
    monkeypatch.setattr(Connection, "receive", receiving)
    return waits


@pytest.mark.parametrize("needed_ms", [60, 9000])
def test_tiered_storage_is_read(cli, kit, monkeypatch, needed_ms):
    kit.create_topic("orders", 3)
    for number in range(3):
        kit.produce("orders", str(number), partition=number)
    tiered(monkeypatch, needed_ms)
    assert sorted(cli("consume orders -e").split()) == ["0", "1", "2"]
    assert sorted(cli("consume orders -o start -n 3").split()) == ["0", "1", "2"]
    assert cli.json("save orders")["records"] == cli.json("clone copy --records 5 --strict")["records"] == 3


def test_a_store_that_is_too_slow_is_no_success(cli, kit, monkeypatch):
    kit.produce("orders", "tea")
    monkeypatch.setattr(
        "pykbroker.cli.client.reader.Reader._stalled_seconds", property(lambda _: 99, lambda *_: None), raising=False
    )
    tiered(monkeypatch, float("inf"))
    assert "tiered storage" in cli("consume orders -e", expect=1)
    assert "some or all records (timed out" in cli("clone copy --records 1 --strict", expect=1)
