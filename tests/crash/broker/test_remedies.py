"""`why` names what a broker cannot repair after a power failure, and the remedies that it prints work."""

import re
import shlex
import subprocess
import sys

import pytest

from pykbroker.ids import TopicPartition
from pykbroker.protocol.messages.describe_producers import DescribeProducersRequest, TopicRequest
from pykbroker.protocol.messages.write_txn_markers import (
    WritableTxnMarker,
    WritableTxnMarkerTopic,
    WriteTxnMarkersRequest,
)
from pykbroker.testing import KafkaBroker
from tests.crash.broker.running import Client
from tests.support.raw_client import RawClient
from tests.support.requests.asker import Topic, batch, fetch, produce, wants
from tests.support.requests.cluster_asker import metadata

pytestmark = pytest.mark.slow
GROUP = "the billing"


def commit(kafka, offset):
    async def call(cluster):
        client = Client(cluster)
        await client.find_coordinators()
        await client.commit(GROUP, TopicPartition("orders", 0), offset)

    kafka._call(call)


def write(kafka, count):
    for _ in range(count):
        kafka.produce("orders", b"order")


def reported(kafka, rule="offset_beyond_end"):
    return [event for event in kafka.events() if event.rule == rule and not event.ended]


def restarted_with(kafka, offset):
    kafka.create_topic("orders")
    write(kafka, 2)
    commit(kafka, offset)
    kafka.kill()
    kafka.start()


def test_an_offset_beyond_the_end_is_reported_until_the_printed_reset(kafka):
    restarted_with(kafka, 4)
    write(kafka, 5)
    [event] = reported(kafka)
    assert (event.level, event.group) == ("warning", GROUP)
    assert "committed offset 4 of orders-0, but the log ended at 2" in event.text
    command = shlex.split(re.findall("`(.*?)`", event.text)[0])
    subprocess.run([sys.executable, "-m", *command, "--yes", "-b", kafka.bootstrap_servers], check=True)
    assert kafka.committed(GROUP, "orders") == {0: 2}
    assert not reported(kafka)


def test_a_group_that_has_skipped_records_is_reported_for_some_minutes(kafka):
    restarted_with(kafka, 4)
    write(kafka, 5)
    commit(kafka, 7)
    assert "may have skipped the offsets 2 to 3" in reported(kafka)[0].text
    kafka.clock.advance(minutes=6)
    assert not reported(kafka)


@pytest.mark.parametrize("offset", [0, 2])
def test_an_offset_within_the_log_is_not_reported(kafka, offset):
    restarted_with(kafka, offset)
    for _ in range(3):
        assert not reported(kafka)
        kafka.clock.advance(seconds=6)


def test_an_offset_that_is_committed_beyond_the_end_gets_a_note(kafka):
    restarted_with(kafka, 4)
    commit(kafka, 0)
    assert not reported(kafka)
    commit(kafka, 9)
    for _ in range(3):
        reported(kafka)
        kafka.clock.advance(seconds=6)
    assert [event.level for event in reported(kafka)] == ["info"]


def abort_as_kafkas_tool(client, command):
    """Sends the requests of `kafka-transactions.sh abort --start-offset`."""
    options = dict(re.findall(r"--(\S+) (\S+)", command))
    topic, number = options["topic"], int(options["partition"])
    described = client.ask(DescribeProducersRequest([TopicRequest(topic, [number])]), 0)
    producers = described.topics[0].partitions[0].active_producers
    [found] = [each for each in producers if each.current_txn_start_offset == int(options["start-offset"])]
    topics = [WritableTxnMarkerTopic(topic, [number])]
    marker = WritableTxnMarker(found.producer_id, found.producer_epoch, False, topics, max(found.coordinator_epoch, 0))
    assert client.ask(WriteTxnMarkersRequest([marker]), 1).markers[0].topics[0].partitions[0].error_code == 0


def test_the_printed_abort_ends_a_hanging_transaction_in_a_cluster():
    # Without verification, a partition can have a transaction that no coordinator knows, as after a power failure.
    with KafkaBroker(brokers=2, settings={"transaction.partition.verification.enable": False}) as kafka:
        kafka.create_topic("orders")
        write(kafka, 1)
        with RawClient(kafka.bootstrap_servers.split(",")[0]) as client:
            cluster = metadata(client, ["orders"])
        [described] = cluster.topics
        [leader] = [broker for broker in cluster.brokers if broker.node_id == described.partitions[0].leader_id]
        topic = Topic("orders", described.topic_id)
        with RawClient(f"{leader.host}:{leader.port}") as client:
            hanging = batch(producer_id=77, producer_epoch=3, base_sequence=0, is_transactional=True)
            assert produce(client, topic, [(0, hanging)], transactional_id="lost")[0].error_code == 0
            write(kafka, 1)
            for _ in range(3):
                fetch(client, (topic, [wants(0, 1)]), isolation_level=1, max_wait_ms=0)
                events = reported(kafka, "open_transaction")
                kafka.clock.advance(seconds=6)
            abort_as_kafkas_tool(client, re.findall("`(.*?)`", events[0].text)[-1])
        assert [record.offset for record in kafka.records("orders")] == [0, 2]
