"""Advancing the clock expires only members that cannot send heartbeats, in every type of group."""

import pytest

from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.consumer_group_heartbeat import ConsumerGroupHeartbeatRequest
from pykbroker.protocol.messages.find_coordinator import FindCoordinatorRequest
from pykbroker.protocol.messages.heartbeat import HeartbeatRequest
from pykbroker.protocol.messages.join_group import JoinGroupRequest, JoinGroupRequestProtocol
from pykbroker.protocol.messages.share_group_heartbeat import ShareGroupHeartbeatRequest
from pykbroker.protocol.messages.streams_group_heartbeat import StreamsGroupHeartbeatRequest, Subtopology, Topology
from pykbroker.protocol.messages.sync_group import SyncGroupRequest
from pykbroker.workbench.admin.groups import describe_group
from tests.testing.timing.client import Client

REBALANCE_MS = 300_000


class Classic(Client):
    HEARTBEAT = "Heartbeat"

    def begin_join(self):
        request = JoinGroupRequest(group_id="g", session_timeout_ms=45_000, rebalance_timeout_ms=REBALANCE_MS)
        request.protocol_type, request.protocols = "own", [JoinGroupRequestProtocol("any", b"")]
        self.send(request, 3)

    def join(self, syncs=True):
        self.begin_join()
        answer = self.receive()
        self._who = {"group_id": "g", "generation_id": answer.generation_id, "member_id": answer.member_id}
        return answer.error_code or (syncs and self.ask(SyncGroupRequest(**self._who), 2).error_code)

    def beat(self):
        return self.ask(HeartbeatRequest(**self._who), 2).error_code


class Consumer(Client):
    HEARTBEAT, REQUEST, VERSION = "ConsumerGroupHeartbeat", ConsumerGroupHeartbeatRequest, 1

    def introduction(self):
        return {"subscribed_topic_names": ["t"], "rebalance_timeout_ms": REBALANCE_MS, "topic_partitions": []}

    def join(self):
        self._epoch = 0
        return self.beat(**self.introduction())

    def beat(self, **fields):
        request = self.REQUEST(group_id="g", member_id=self.name, member_epoch=self._epoch, **fields)
        answer = self.ask(request, self.VERSION)
        self._epoch = answer.member_epoch
        return answer.error_code


class Share(Consumer):
    HEARTBEAT, REQUEST = "ShareGroupHeartbeat", ShareGroupHeartbeatRequest

    def introduction(self):
        return {"subscribed_topic_names": ["t"]}


class Streams(Consumer):
    HEARTBEAT, REQUEST, VERSION = "StreamsGroupHeartbeat", StreamsGroupHeartbeatRequest, 0

    def introduction(self):
        topology = Topology(epoch=1, subtopologies=[Subtopology(subtopology_id="0", source_topics=["t"])])
        tasks = {"active_tasks": [], "standby_tasks": [], "warmup_tasks": []}
        return {"topology": topology, "rebalance_timeout_ms": REBALANCE_MS, "process_id": self.name, **tasks}


@pytest.fixture(autouse=True)
def topics(kafka):
    kafka.create_topic("t", partitions=2)
    with Client(kafka) as client:
        assert client.ask(FindCoordinatorRequest(key="g"), 2).error_code == 0


@pytest.fixture(params=[Classic, Consumer, Share, Streams])
def member(request, kafka):
    with request.param(kafka, "a") as joined:
        assert joined.join() == 0
        yield joined


def members(kafka):
    async def client_ids(kit):
        group = await describe_group(kit, "g")
        return sorted(member.client for member in group.members) if group else []

    return kafka._call(client_ids)


@pytest.mark.slow
def test_a_healthy_member_survives_an_advance(kafka, member):
    kafka.hold(member.HEARTBEAT, client_id="another")
    kafka.hold(member.HEARTBEAT, group="another")
    kafka.clock.advance(days=30)
    assert member.beat() == 0


@pytest.mark.slow
@pytest.mark.parametrize("silence", ["gone", "cut off", "held"])
def test_the_session_of_an_unreachable_member_expires_on_time(kafka, member, silence):
    if silence == "gone":
        member.hang_up()
    elif silence == "cut off":
        kafka.cut_off("a")
    else:
        kafka.hold(member.HEARTBEAT, group="g")
    kafka.clock.advance(seconds=20)
    assert members(kafka) == ["a"]
    kafka.clock.advance(seconds=25)
    assert members(kafka) == []


@pytest.mark.slow
def test_an_advance_after_a_broker_restart_does_not_expire_a_member(kafka, member):
    kafka.kill()
    kafka.start()
    kafka.clock.advance(hours=1)
    assert members(kafka) == ["a"]


@pytest.mark.slow
@pytest.mark.parametrize("member", [Classic, Consumer, Streams], indirect=True)
def test_a_rebalance_times_out_only_for_a_member_that_ignores_it(kafka, member):
    assert member.beat() == 0
    with type(member)(kafka, "b") as second:
        if isinstance(second, Classic):
            second.begin_join()
            kafka.wait_for_request("JoinGroup", client_id="b")
        else:
            assert second.join() == 0
        member.beat()
        kafka.clock.advance(hours=1)
        assert members(kafka) == ["a", "b"]
        member.beat()
        member.beat()
        kafka.clock.advance(minutes=4)
        assert members(kafka) == ["a", "b"]
        kafka.clock.advance(hours=1)
        assert members(kafka) == ["b"]


@pytest.mark.slow
def test_a_rebalance_times_out_for_a_member_whose_sync_is_held(kafka):
    with Classic(kafka, "a") as member:
        assert member.join(syncs=False) == 0
        kafka.clock.advance(hours=1)
        assert members(kafka) == ["a"]
        kafka.hold("SyncGroup")
        kafka.clock.advance(minutes=5)
        assert members(kafka) == []


def test_an_evicted_member_cannot_rejoin_until_the_fault_is_lifted(kafka, member):
    with kafka.evict("g", "a") as fault:
        assert (members(kafka), fault.fired) == ([], 1)
        assert member.beat() == ErrorCode.UNKNOWN_MEMBER_ID
        assert member.join() == ErrorCode.COORDINATOR_LOAD_IN_PROGRESS
        assert (members(kafka), fault.fired) == ([], 2)
    assert member.join() == 0


def test_a_member_can_be_evicted_while_its_join_is_pending(kafka):
    with Classic(kafka, "a") as first, Classic(kafka, "b") as second:
        first.join()
        second.begin_join()
        kafka.wait_for_request("JoinGroup", client_id="b")
        with pytest.raises(ValueError, match="group 'g' has no member with client id 'c'; it has 'a', 'b'"):
            kafka.evict("g", "c")
        kafka.evict("g", "b")
        assert second.receive().error_code == ErrorCode.UNKNOWN_MEMBER_ID
        assert members(kafka) == ["a"]
