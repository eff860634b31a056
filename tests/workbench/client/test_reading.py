"""The reader and the group member."""

from contextlib import closing

import pytest
from confluent_kafka import Consumer, Producer

from pykbroker.ids import TopicPartition
from pykbroker.protocol.embedded import consumer_protocol
from pykbroker.protocol.messages.join_group import JoinGroupRequest, JoinGroupRequestProtocol
from pykbroker.testing import KafkaBroker
from pykbroker.workbench.client import Client, ClientError
from pykbroker.workbench.client.assignors import COOPERATIVE, assign, assign_ranges, assign_round_robin
from pykbroker.workbench.client.group_member import GroupMember
from pykbroker.workbench.client.reader import Reader


@pytest.fixture(scope="module")
def kit():
    with KafkaBroker(brokers=2) as cluster:
        yield cluster


@pytest.fixture
def client(kit):
    settings = {"heartbeat.interval.ms": "20", "fetch.max.wait.ms": "20"}
    with Client(kit.bootstrap_servers.split(","), settings) as connected:
        yield connected


def take(reader, count):
    values = []
    while len(values) < count:
        values += [record.text for record in reader.poll(1, count - len(values))]
    return values


@pytest.mark.slow
def test_the_reader_follows_the_leader_and_repeats_a_lost_fetch(kit, client):
    topic = kit.create_topic(replicas=2)
    with closing(Reader(client)) as reader:
        reader.assign({TopicPartition(topic, 0): None})
        kit.produce(topic, "a")
        assert take(reader, 1) == ["a"]
        kit.move_leader(topic)
        kit.produce(topic, "b")
        with kit.lose_answer("Fetch", client_id=client.client_id, times=1):
            assert take(reader, 1) == ["b"]


@pytest.mark.slow
def test_the_position_follows_returned_records_and_stops_at_the_end_offset(kit, client):
    partition = TopicPartition(kit.create_topic(), 0)
    for value in "abcd":
        kit.produce(partition.topic, value)
    with closing(Reader(client, ends={partition: 3})) as reader:
        reader.assign({partition: 0})
        assert (take(reader, 1), reader.positions) == (["a"], {partition: 1})
        assert [record.text for record in reader.poll(1)] == ["b", "c"]
        assert (reader.positions, reader.unfinished) == ({partition: 3}, [])


@pytest.mark.slow
def test_an_offset_out_of_range_is_reset(kit, client):
    partition = TopicPartition(kit.create_topic(), 0)
    kit.produce(partition.topic, "a")
    with closing(Reader(client)) as reader:
        reader.assign({partition: 100})
        assert take(reader, 1) == ["a"]


@pytest.mark.slow
@pytest.mark.parametrize("assignor", ["range", "roundrobin", "cooperative-sticky"])
def test_a_member_shares_a_group_with_librdkafka(kit, client, assignor):
    topic = kit.create_topic(partitions=2)
    first, second = TopicPartition(topic, 0), TopicPartition(topic, 1)
    settings = {"group.id": topic, "partition.assignment.strategy": assignor, "enable.auto.commit": False}
    settings["heartbeat.interval.ms"] = 20
    with closing(GroupMember(client, topic, [topic])) as member:
        assert member.join() == {first: None, second: None}
        assert member.commit({first: 5, second: 7})
        with closing(Consumer(kit.client_config() | settings)) as other:
            other.subscribe([topic])
            own = {}
            while len(own) != 1 or len(other.assignment()) != 1:
                other.poll(0.01)
                own = member.join() if member.needs_join else own
            assert own == [{second: 7}, {first: 5}][other.assignment()[0].partition]


@pytest.mark.slow
def test_a_commit_follows_the_coordinator(kit, client):
    topic = kit.create_topic()
    with closing(GroupMember(client, topic, [topic])) as member:
        member.join()
        kit.move_coordinator(topic)
        assert member.commit({TopicPartition(topic, 0): 5})
    assert kit.committed(topic, topic) == {0: 5}


@pytest.mark.slow
def test_a_member_gets_a_partition_that_librdkafka_revokes(kit, client):
    topic = kit.create_topic(partitions=2)
    protocol = {"partition.assignment.strategy": COOPERATIVE, "heartbeat.interval.ms": 20}
    with closing(Consumer(kit.client_config() | {"group.id": topic} | protocol)) as other:
        other.subscribe([topic])
        while len(other.assignment()) != 2:
            other.poll(0.01)
        with closing(GroupMember(client, topic, [topic])) as member:
            own = member.join()
            assert (own, member.is_incremental) == ({}, True)
            while not own:
                other.poll(0.01)
                own = member.join() if member.needs_join else own
            assert [entry.partition for entry in other.assignment()] == [1 - number for _, number in own]


def owning(*numbers, user_data=None):
    owned = consumer_protocol.ConsumerProtocolSubscriptionTopicPartition("t", list(numbers))
    return consumer_protocol.ConsumerProtocolSubscription(["t"], user_data, [owned])


def test_the_cooperative_assignor_moves_a_partition_only_after_its_owner_has_revoked_it():
    assert assign(COOPERATIVE, {"a": owning(0, 1, 2), "b": owning()}, {"t": 3}) == {"a": [("t", 1), ("t", 2)], "b": []}
    assert assign(COOPERATIVE, {"a": owning(1, 2), "b": owning()}, {"t": 3})["b"] == [("t", 0)]
    assert assign(COOPERATIVE, {"a": owning(0), "b": owning(0)}, {"t": 1}) == {"a": [], "b": []}


def test_the_sticky_assignor_keeps_the_assignment_in_the_user_data():
    previous = bytes.fromhex("00000001 0001 74 00000001 00000000 00000007")
    members = {"a": owning(user_data=b"\x7f" * 9), "b": owning(user_data=previous)}
    assert assign("sticky", members, {"t": 2}) == {"a": [("t", 1)], "b": [("t", 0)]}


@pytest.mark.slow
def test_a_group_of_another_protocol_is_named(kit, client):
    topic = kit.create_topic()
    request = JoinGroupRequest(topic, 45_000, 45_000, "", None, "connect", [JoinGroupRequestProtocol("default", b"")])
    assert client.send_to_coordinator(request, topic, max_version=3).error_code == 0
    with closing(GroupMember(client, topic, [topic])) as member, pytest.raises(ClientError, match="protocol connect"):
        member.join()


def test_the_assignors_respect_each_subscription():
    subscriptions, sizes = {"b": ["t", "u"], "a": ["t"]}, {"t": 3, "u": 1}
    assert assign_ranges(subscriptions, sizes) == {"a": [("t", 0), ("t", 1)], "b": [("t", 2), ("u", 0)]}
    assert assign_round_robin(subscriptions, sizes) == {"a": [("t", 0), ("t", 2)], "b": [("t", 1), ("u", 0)]}


@pytest.mark.slow
def test_read_committed_skips_only_the_aborted_transaction_of_a_producer(kit, client):
    partition = TopicPartition(kit.create_topic(), 0)
    producer = Producer(kit.client_config() | {"transactional.id": partition.topic})
    producer.init_transactions(60)
    for value in ("first", "aborted", "last"):
        producer.begin_transaction()
        producer.produce(partition.topic, value)
        assert producer.flush(60) == 0
        (producer.abort_transaction if value == "aborted" else producer.commit_transaction)(60)
    kit.produce(partition.topic, "end")
    kit.wait_for_records(partition.topic, 3, timeout=60)  # so that one response has all three transactions
    with closing(Reader(client, isolation="read_committed")) as reader:
        reader.assign({partition: 0})
        values = []
        while "end" not in values:
            values += take(reader, 1)
    assert values == ["first", "last", "end"]
