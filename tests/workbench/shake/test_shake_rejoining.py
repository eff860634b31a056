"""A member that rejoins its group under a mishap, with the requests that Java and franz-go send then."""

from contextlib import ExitStack

import pytest

from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.api_versions import ApiVersionsRequest
from pykbroker.protocol.messages.fetch import FetchPartition, FetchRequest, FetchTopic
from pykbroker.protocol.messages.find_coordinator import FindCoordinatorRequest
from pykbroker.protocol.messages.join_group import JoinGroupRequest, JoinGroupRequestProtocol
from pykbroker.protocol.messages.list_offsets import ListOffsetsPartition, ListOffsetsRequest, ListOffsetsTopic
from pykbroker.protocol.messages.offset_commit import (
    OffsetCommitRequest,
    OffsetCommitRequestPartition,
    OffsetCommitRequestTopic,
)
from pykbroker.protocol.messages.sync_group import SyncGroupRequest, SyncGroupRequestAssignment
from pykbroker.testing import KafkaBroker
from pykbroker.testing.link import method
from pykbroker.workbench.shake.runs import run as shaken
from tests.support.internal_operations import internal
from tests.support.kit_client import Wire
from tests.support.waiting import eventually

SUBSCRIPTION = b"\0\0" + b"\0\0\0\1\0\6orders" + b"\0\0\0\0"  # version, topics, user data
ASSIGNMENT = b"\0\0" + b"\0\0\0\1\0\6orders" + b"\0\0\0\1\0\0\0\0" + b"\0\0\0\0"  # with partition 0
EVICTION = "evict-before-commit"


class Member:
    def __init__(self, kafka, wire, software):
        self.kafka, self.wire, self.id, self.session, self.epoch = kafka, wire, "", 0, 0
        wire.ask(ApiVersionsRequest(client_software_name=software, client_software_version="1"), 3)
        eventually(lambda: not wire.ask(FindCoordinatorRequest(key="g"), 0).error_code)

    def join(self, *, is_new=False):
        protocols = [JoinGroupRequestProtocol("range", SUBSCRIPTION)]
        fields = {"session_timeout_ms": 60_000, "protocol_type": "consumer", "protocols": protocols}
        joined = self.wire.ask(JoinGroupRequest("g", member_id="" if is_new else self.id, **fields), 0)
        self.id, self.generation = joined.member_id, joined.generation_id
        assignments = [SyncGroupRequestAssignment(self.id, ASSIGNMENT)]
        assert not self.wire.ask(SyncGroupRequest("g", self.generation, self.id, assignments=assignments), 0).error_code

    def fetch(self, offset=None):
        """Without an offset, it fetches from the position that its session has."""
        rows = [FetchPartition(0, fetch_offset=offset, partition_max_bytes=1 << 20)]
        topics = [] if offset is None else [FetchTopic("orders", partitions=rows)]
        response = self.wire.ask(FetchRequest(topics=topics, session_id=self.session, session_epoch=self.epoch))
        self.session, self.epoch = response.session_id, self.epoch + 1
        return any(row.records for topic in response.responses for row in topic.partitions)

    def commit(self, offset):
        topics = [OffsetCommitRequestTopic("orders", partitions=[OffsetCommitRequestPartition(0, offset)])]
        response = self.wire.ask(OffsetCommitRequest("g", self.generation, self.id, topics=topics), 8)
        return response.topics[0].partitions[0].error_code

    def damage(self):
        return [each.kind for each in method(shaken.find_damage)(self.kafka)]


@pytest.fixture
def start(monkeypatch):
    """Returns a function that starts a member, which has received the only record."""
    monkeypatch.setattr("pykbroker.workbench.shake.mishaps.evict_before_commit.HEARTBEAT_SECONDS", 0.01)
    monkeypatch.setattr("pykbroker.workbench.shake.observation.settling.MAX_SECONDS", 0)
    with ExitStack() as stack:

        def start(mishap, software="apache-kafka-java"):
            kafka = stack.enter_context(KafkaBroker(settings={"group.initial.rebalance.delay.ms": 0}))
            method(shaken.prepare_shaken_run)(kafka, mishap, None)
            kafka.produce("orders", "tea")
            member = Member(kafka, stack.enter_context(Wire(kafka)), software)
            member.join()
            assert member.fetch(0)
            return member

        yield start


@pytest.mark.parametrize(("seeks_to_end", "expected"), [(False, []), (True, ["skipped-input"])])
def test_a_fetch_that_does_not_name_the_partition_resumes_at_the_committed_offset(start, seeks_to_end, expected):
    member = start("evict-after-commit")
    assert not member.commit(1)
    assert not member.fetch(1)
    member.join(is_new=True)
    member.kafka.produce("orders", "cake")
    assert member.fetch()
    if seeks_to_end:
        latest = [ListOffsetsTopic("orders", [ListOffsetsPartition(timestamp=-1)])]
        member.wire.ask(ListOffsetsRequest(-1, topics=latest), 7)
    member.fetch(2)
    assert member.damage() == expected


@pytest.mark.parametrize(("software", "is_late"), [("kgo", True), ("apache-kafka-java", False)])
def test_only_franz_go_gets_the_error_of_its_commit_late(start, software, is_late):
    member = start(EVICTION, software)
    assert member.commit(1) == ErrorCode.UNKNOWN_MEMBER_ID
    assert ("The response to that commit was" in internal(member.kafka).mishap_state().what) == is_late


def test_franz_go_need_not_commit_again_if_it_has_kept_its_position(start, monkeypatch):
    monkeypatch.setattr("pykbroker.workbench.shake.mishaps.evict_before_commit.REDELIVERY_SECONDS", 0)
    member = start(EVICTION, "kgo")
    member.commit(1)
    with pytest.raises(TimeoutError):
        member.kafka.wait_until_consumed("g", "orders", timeout=0)
    member.join(is_new=True)
    member.fetch(1)
    member.kafka.wait_until_consumed("g", "orders", timeout=30)
    assert member.damage() == []
