"""`pykbroker why` has a note on each client that a quota makes wait, and does not call it or its group well."""

import re

import pytest

from pykbroker.cli.main import main
from pykbroker.protocol.messages.alter_client_quotas import AlterClientQuotasRequest, EntityData, EntryData, OpData
from pykbroker.protocol.messages.create_topics import CreatableTopic, CreateTopicsRequest
from pykbroker.protocol.messages.describe_client_quotas import DescribeClientQuotasRequest
from pykbroker.protocol.messages.fetch import FetchPartition, FetchRequest, FetchTopic
from pykbroker.testing import KafkaBroker
from tests.support import http_broker
from tests.support.kit_client import produce
from tests.support.raw_client import RawClient
from tests.support.waiting import eventually
from tests.workbench.diagnostics.test_recent_clients import commit, fetch, look_up_offset
from tests.workbench.diagnostics.test_why_output import why

LARGE = bytes(20_000)


def limit(bootstrap, entity, **quotas):
    """Sets the cluster's only quotas, and waits until each broker has them."""
    entry = EntryData([EntityData(*part) for part in entity.items()], [OpData(*quota) for quota in quotas.items()])
    for address in bootstrap.split(","):
        with RawClient(address, "admin") as admin:
            assert admin.ask(AlterClientQuotasRequest([entry]), 1).entries[0].error_code == 0
            eventually(lambda: admin.ask(DescribeClientQuotasRequest([]), 1).entries)


def notes(kafka, name=None):
    found = [note for note in why(kafka, name).get("notes", ()) if "throttled" in note]
    return [re.sub(r"another [^,]+", "a while", note) for note in found]


def test_a_throttled_producer_and_its_topic_are_not_well_until_the_wait_ends():
    note = (
        "Client shop is throttled at broker 1 for a while, "
        "by the quota producer_byte_rate=100 of user ANONYMOUS and the default client-id."
    )
    with KafkaBroker(topics=["t", "other"]) as kafka:
        limit(kafka.bootstrap_servers, {"user": "ANONYMOUS", "client-id": None}, producer_byte_rate=100.0)
        with RawClient(kafka.bootstrap_servers, "shop") as shop, RawClient(kafka.bootstrap_servers, "calm") as calm:
            assert calm.ask(produce("other"), 9).throttle_time_ms == 0
            assert shop.ask(produce("t", value=LARGE), 9).throttle_time_ms > 0
            assert notes(kafka) == [note]
            for name, is_throttled in (("shop", True), ("t", True), ("calm", False), ("other", False)):
                assert notes(kafka, name) == ([note] if is_throttled else [])
                assert ("is well" in why(kafka, name)["about"][0]) == (name == "calm")
            kafka.clock.advance(minutes=4)
            assert notes(kafka) == []
            assert "is well" in why(kafka, "shop")["about"][0]


def test_a_group_gets_no_note_for_a_producer_with_the_same_client_id():
    with KafkaBroker(topics=["t", "other"]) as kafka:
        limit(kafka.bootstrap_servers, {"client-id": "app"}, producer_byte_rate=100.0)
        with RawClient(kafka.bootstrap_servers, "app") as reader, RawClient(kafka.bootstrap_servers, "app") as writer:
            look_up_offset(reader, "g")
            eventually(lambda: commit(reader, 0) == 0)
            fetch(reader, 0)
            writer.ask(produce("other", value=LARGE), 9)
            assert (len(notes(kafka, "app")), notes(kafka, "g"), notes(kafka, "t")) == (1, [], [])


def test_the_note_ends_when_the_client_disconnects():
    with KafkaBroker(topics=["t"]) as kafka:
        limit(kafka.bootstrap_servers, {"client-id": "shop"}, producer_byte_rate=100.0)
        with RawClient(kafka.bootstrap_servers, "shop") as shop:
            shop.ask(produce("t", value=LARGE), 9)
            assert notes(kafka)
        eventually(lambda: not notes(kafka))


def test_the_note_names_the_quota_with_the_longest_wait():
    with KafkaBroker() as kafka:
        limit(kafka.bootstrap_servers, {"client-id": "tool"}, controller_mutation_rate=0.01, request_percentage=1e-6)
        with RawClient(kafka.bootstrap_servers, "tool") as tool:
            tool.ask(CreateTopicsRequest([CreatableTopic("t", 3, 1)], timeout_ms=20_000), 5)
            assert notes(kafka)[0].endswith("by the quota controller_mutation_rate=0.01 of client-id tool.")


@pytest.mark.slow
def test_a_group_is_throttled_at_another_broker_than_its_coordinator():
    with KafkaBroker(brokers=2) as kafka:
        kafka.create_topic("t", replicas=2)
        limit(kafka.bootstrap_servers, {"client-id": "app"}, consumer_byte_rate=100.0)
        addresses = kafka.bootstrap_servers.split(",")
        kafka.produce("t", LARGE)
        with RawClient(addresses[0], "app") as first, RawClient(addresses[1], "app") as second:
            look_up_offset(first, "g")
            eventually(lambda: 0 in (commit(first, 0), commit(second, 0)))
            leader = 2 if commit(first, 0) == 0 else 1
            kafka.move_leader("t", 0, leader)
        with RawClient(addresses[2 - leader], "app") as member, RawClient(addresses[leader - 1], "app") as reader:
            assert commit(member, 0) == 0
            wanted = FetchTopic("t", partitions=[FetchPartition(partition_max_bytes=len(LARGE))])
            assert reader.ask(FetchRequest(topics=[wanted]), 12).throttle_time_ms > 0
            assert notes(kafka, "g") == [
                f"Client app of group g is throttled at broker {leader} for a while, "
                "by the quota consumer_byte_rate=100 of client-id app."
            ]


@pytest.mark.slow
def test_the_note_leaves_the_exit_code_alone(capsys):
    with http_broker.served("--topic=t") as api, RawClient(api.bootstrap, "shop") as shop:
        limit(api.bootstrap, {"client-id": "shop"}, producer_byte_rate=100.0)
        shop.ask(produce("t", value=LARGE), 9)
        assert main(["why", "--url", api.url]) == 0
        assert capsys.readouterr().out.startswith("Client shop is throttled at broker 1 for another ")
