"""wait_until_assigned() tells consumers apart that have the same client id, and confirms that they are ready."""

from contextlib import ExitStack

import pytest

from pykbroker.protocol.messages import consumer_group_heartbeat as heartbeats
from pykbroker.protocol.messages import offset_commit as commits
from pykbroker.protocol.messages.fetch import FetchPartition, FetchRequest, FetchTopic
from pykbroker.protocol.messages.find_coordinator import FindCoordinatorRequest
from pykbroker.protocol.messages.heartbeat import HeartbeatRequest
from pykbroker.protocol.messages.join_group import JoinGroupRequest, JoinGroupRequestProtocol
from pykbroker.protocol.messages.leave_group import LeaveGroupRequest
from pykbroker.protocol.messages.list_offsets import ListOffsetsPartition, ListOffsetsRequest, ListOffsetsTopic
from pykbroker.protocol.messages.metadata import MetadataRequest
from pykbroker.protocol.messages.sync_group import SyncGroupRequest, SyncGroupRequestAssignment
from pykbroker.testing import KafkaBroker
from pykbroker.testing.link import method
from pykbroker.workbench.admin.waits import why_not_assigned
from tests.support.raw_client import RawClient
from tests.support.waiting import eventually

pytestmark = pytest.mark.slow
SUBSCRIPTION = bytes.fromhex("0000 00000001 000174 ffffffff")
ASSIGNMENT = bytes.fromhex("0000 00000001 000174 00000001 00000000 ffffffff")
BOTH_PARTITIONS = bytes.fromhex("0000 00000001 000174 00000002 00000000 00000001 ffffffff")


class Consumer:
    """Sends a consumer's requests on demand. Like a real one, it has its own connection to the coordinator."""

    def __init__(self, coordinator, leader):
        self.coordinator, self.leader = coordinator, leader
        self.partitions = []

    def join(self, group, assignment=ASSIGNMENT, member_id=""):
        protocols = [JoinGroupRequestProtocol(name="range", metadata=SUBSCRIPTION)]
        timeouts = {"session_timeout_ms": 300_000, "rebalance_timeout_ms": 300_000}
        request = JoinGroupRequest(group_id=group, protocol_type="consumer", protocols=protocols, **timeouts)
        request.member_id = member_id
        joined = self.coordinator.ask(request, 3)
        self.member_id = joined.member_id
        assignments = [SyncGroupRequestAssignment(joined.member_id, assignment)]
        request = SyncGroupRequest(group, joined.generation_id, joined.member_id, assignments=assignments)
        assert not self.coordinator.ask(request, 2).error_code

    def subscribe(self, member_id):
        self.request = heartbeats.ConsumerGroupHeartbeatRequest(
            "g", member_id, rebalance_timeout_ms=60_000, subscribed_topic_names=["t"], topic_partitions=[]
        )

    def heartbeat(self):
        response = self.coordinator.ask(self.request, 1)
        assert not response.error_code
        self.request.member_epoch = response.member_epoch
        if response.assignment is not None:
            topics = response.assignment.topic_partitions
            self.request.topic_partitions = [heartbeats.TopicPartitions(own.topic_id, own.partitions) for own in topics]
            self.partitions = [number for topic in topics for number in topic.partitions]
        return len(self.partitions)

    def fetch(self, numbers=(0,)):
        partitions = [FetchPartition(number, partition_max_bytes=1000) for number in numbers]
        self.leader.ask(FetchRequest(topics=[FetchTopic("t", partitions=partitions)]), 12)

    def look_up_end(self):
        self.leader.ask(ListOffsetsRequest(-1, 0, [ListOffsetsTopic("t", [ListOffsetsPartition(0, timestamp=-1)])]), 5)


@pytest.fixture
def kafka():
    with KafkaBroker(topics={"t": 2}) as kafka:
        yield kafka


@pytest.fixture
def consumers(kafka):
    with ExitStack() as stack:
        clients = [stack.enter_context(RawClient(kafka.bootstrap_servers, "rdkafka")) for _ in range(4)]
        eventually(lambda: not clients[0].ask(FindCoordinatorRequest(key="g"), 3).error_code)
        yield Consumer(*clients[:2]), Consumer(*clients[2:])


def is_assigned(kafka, group="g", members=1):
    obstacle = method(why_not_assigned)(kafka, group, members)
    assert obstacle is None or obstacle.startswith("no consumer fetches from t-")
    return obstacle is None


def test_the_fetches_of_a_consumer_without_a_group_do_not_count(kafka, consumers):
    stranger, member = consumers
    stranger.fetch()
    member.join("g")
    stranger.fetch()
    assert not is_assigned(kafka)
    member.fetch()
    assert is_assigned(kafka)


def test_the_fetches_of_a_partitions_previous_owner_do_not_count(kafka, consumers):
    first, second = consumers
    first.subscribe("first")
    eventually(lambda: first.heartbeat() == 2)
    second.subscribe("second")
    second.heartbeat()
    first.fetch([0, 1])
    eventually(lambda: (first.heartbeat(), second.heartbeat()) == (1, 1))
    first.fetch(first.partitions)
    assert not is_assigned(kafka, members=2)
    second.fetch(second.partitions)
    assert is_assigned(kafka, members=2)


def test_a_paused_member_of_another_group_does_not_hold_up_the_wait(kafka, consumers):
    paused, member = consumers
    member.join("g")
    member.fetch()
    paused.join("other")
    assert is_assigned(kafka)
    assert not is_assigned(kafka, "other")


def test_groups_that_start_together_each_need_a_connection(kafka, consumers):
    consumers[0].join("other")
    consumers[1].join("g")
    consumers[0].fetch()
    assert not is_assigned(kafka)
    consumers[1].fetch()
    assert is_assigned(kafka)


def test_a_consumer_that_joins_again_keeps_its_connection(kafka, consumers):
    member, _ = consumers
    member.join("g")
    member.fetch()
    member.coordinator.ask(LeaveGroupRequest("g", member.member_id), 2)
    member.join("g")
    assert not is_assigned(kafka)
    member.fetch()
    assert is_assigned(kafka)


def test_a_consumer_that_has_fetched_before_it_joins_counts_once_it_has_its_position(kafka, consumers):
    member, _ = consumers
    member.fetch()
    member.join("g")
    member.look_up_end()
    assert not is_assigned(kafka)
    member.fetch()
    assert is_assigned(kafka)


def test_a_consumer_that_has_fetched_before_it_joins_and_then_seeks_counts_after_a_delay(kafka, consumers):
    member, _ = consumers
    member.fetch()
    member.join("g")

    def fetches_and_counts():
        member.fetch()
        return is_assigned(kafka)

    eventually(fetches_and_counts)


@pytest.mark.parametrize("timeout", [0, 0.01])
def test_a_timeout_that_is_shorter_than_that_delay_does_not_expire(kafka, consumers, timeout):
    member, _ = consumers
    member.fetch()
    member.join("g")
    with pytest.raises(TimeoutError):
        kafka.wait_until_assigned("g", timeout=timeout)
    member.fetch()
    kafka.wait_until_assigned("g", timeout=timeout)


def lacking(kafka):
    return method(why_not_assigned)(kafka, "g", 1)


@pytest.mark.parametrize("end", ["exit", "stop", "kill"])
def test_the_fetches_of_a_closed_connection_do_not_confirm_the_wait(kafka, consumers, end):
    member, _ = consumers
    member.join("g")
    member.fetch()
    assert lacking(kafka) is None
    if end == "exit":
        member.leader.close()
    else:
        getattr(kafka, end)()
        kafka.start()
    eventually(lambda: lacking(kafka) == "no consumer fetches from t-0")
    with RawClient(kafka.bootstrap_servers, "rdkafka") as member.leader:
        member.fetch()
        assert lacking(kafka) is None


def test_a_closed_connection_does_not_prolong_the_wait_if_the_group_has_committed(kafka, consumers):
    member, _ = consumers
    member.join("g")
    member.fetch()
    member.leader.close()
    eventually(lambda: lacking(kafka))
    topics = [commits.OffsetCommitRequestTopic("t", partitions=[commits.OffsetCommitRequestPartition(0, 0)])]
    member.coordinator.ask(commits.OffsetCommitRequest("g", 1, member.member_id, topics=topics), 5)
    assert lacking(kafka) is None


def test_a_member_that_still_sends_heartbeats_needs_no_new_fetch(kafka, consumers):
    member, _ = consumers
    member.join("g")
    member.fetch()
    member.leader.close()
    eventually(lambda: lacking(kafka))
    member.coordinator.ask(HeartbeatRequest("g", 1, member.member_id), 2)
    assert lacking(kafka) is None
    member.coordinator.close()
    eventually(lambda: lacking(kafka))


def test_a_fetch_confirms_the_wait_even_if_no_handler_has_seen_it(kafka, consumers):
    member, _ = consumers
    member.join("g")
    with kafka.fail("Fetch", "NOT_LEADER_OR_FOLLOWER"):
        member.fetch()
        assert lacking(kafka) is None


def give_up_a_partition(member):
    member.join("g", BOTH_PARTITIONS)
    member.join("g", member_id=member.member_id)
    member.fetch()


@pytest.mark.parametrize("timeout", [0, 0.01])
def test_between_cooperative_rounds_the_wait_times_out(kafka, consumers, timeout):
    give_up_a_partition(consumers[0])
    with pytest.raises(TimeoutError, match="group g: no member has t-1"):
        kafka.wait_until_assigned("g", timeout=timeout)


@pytest.mark.parametrize("sign", ["connected later", "other group"])
def test_an_older_consumer_with_the_same_id_never_counts(kafka, consumers, sign):
    with ExitStack() as stack:
        # Another client id than the fixture's, whose lookup of the group comes before every fetch.
        clients = [stack.enter_context(RawClient(kafka.bootstrap_servers, "app")) for _ in range(4)]
        older, member = Consumer(*clients[:2]), Consumer(*clients[2:])
        if sign == "other group":
            member.coordinator.ask(FindCoordinatorRequest(key="g"), 3)
            older.coordinator.ask(FindCoordinatorRequest(key="other"), 3)
        older.fetch()
        member.coordinator.ask(FindCoordinatorRequest(key="g"), 3)
        member.join("g")
        member.look_up_end()
        older.fetch()
        with pytest.raises(TimeoutError, match=r"t-0 on a connection that is known to be the member's .* id 'app'"):
            kafka.wait_until_assigned("g", timeout=0)
        member.fetch()
        kafka.wait_until_assigned("g", timeout=0)


def test_a_consumer_counts_if_it_looks_its_coordinator_up_only_after_its_first_fetch(kafka, consumers):
    with RawClient(kafka.bootstrap_servers, "app") as coordinator, RawClient(kafka.bootstrap_servers, "app") as leader:
        member = Consumer(coordinator, leader)
        leader.ask(MetadataRequest(topics=[]), 9)
        member.fetch()
        leader.ask(FindCoordinatorRequest(key="g"), 3)
        member.join("g")
        member.fetch()
        kafka.wait_until_assigned("g", timeout=0)
