"""Tests behaviour common to all group APIs: group ids, partition mapping and coordinator errors."""

import json
import logging
import tarfile
from collections import deque
from copy import copy
from gzip import decompress
from typing import Any

import pytest
import trio
import trio.testing

from pykbroker.broker.config.broker_config import BrokerConfig
from pykbroker.broker.coordinator.group.consumer import targets
from pykbroker.broker.coordinator.group.offset import offsets
from pykbroker.broker.coordinator.group.service import MANY_TOPICS, OFFSETS_TOPIC, GroupCoordinatorService
from pykbroker.broker.pending import eventually
from pykbroker.broker.request import RequestContext
from pykbroker.clock import ManualClock
from pykbroker.errors import KafkaError
from pykbroker.ids import TopicPartition, Uuid
from pykbroker.protocol.error_codes import ErrorCode as E
from pykbroker.protocol.messages.consumer_group_heartbeat import ConsumerGroupHeartbeatRequest
from pykbroker.protocol.messages.heartbeat import HeartbeatRequest
from pykbroker.protocol.messages.join_group import JoinGroupRequest, JoinGroupRequestProtocol
from pykbroker.protocol.messages.leave_group import LeaveGroupRequest, MemberIdentity
from pykbroker.protocol.messages.list_groups import ListGroupsRequest
from pykbroker.protocol.messages.offset_commit import (
    OffsetCommitRequest,
    OffsetCommitRequestPartition,
    OffsetCommitRequestTopic,
)
from pykbroker.protocol.messages.offset_delete import OffsetDeleteRequest
from pykbroker.protocol.messages.offset_fetch import OffsetFetchRequestGroup
from pykbroker.protocol.messages.sync_group import SyncGroupRequest
from tests.broker.coordinator.group.consumer.plays import topics_image
from tests.broker.coordinator.memory_log import MemoryLog
from tests.support.golden_data import golden_path

CTX = RequestContext(0, 9)


def make(log: MemoryLog | None = None, *, elected: bool = True, **overrides: Any) -> GroupCoordinatorService:
    config = BrokerConfig()
    for name, value in overrides.items():
        setattr(config, name, value)
    service = GroupCoordinatorService(config, ManualClock(), log or MemoryLog())
    for partition in range(config.offsets_topic_num_partitions if elected else 0):
        service.on_elected(partition, 0)
    return service


def commit_request(group_id: str = "g") -> OffsetCommitRequest:
    topic = OffsetCommitRequestTopic(name="t", partitions=[OffsetCommitRequestPartition(committed_offset=5)])
    return OffsetCommitRequest(group_id=group_id, topics=[topic])


def join_request(session: int = 10_000) -> JoinGroupRequest:
    return JoinGroupRequest(
        group_id="g",
        session_timeout_ms=session,
        protocol_type="consumer",
        protocols=[JoinGroupRequestProtocol(name="range")],
    )


def test_groups_map_to_the_same_partitions_as_in_kafka() -> None:
    service = make(elected=False, offsets_topic_num_partitions=3)
    placed = {
        "group-share": 0,
        "group-deleted": 0,
        "group-tx": 1,
        "group-classic": 1,
        "group-new": 2,
        "group-simple": 2,
    }
    assert {group_id: service.partition_for(group_id) for group_id in placed} == placed


def test_partition_count_is_fixed_once_the_offsets_topic_exists() -> None:
    count: int | None = None
    service = GroupCoordinatorService(BrokerConfig(), ManualClock(), MemoryLog(), lambda: count)
    assert service.partition_for("group-classic") == 24
    count = 3
    assert service.partition_for("group-classic") == 1
    count = 50
    assert service.partition_for("group-classic") == 1


@pytest.mark.parametrize("loading", [False, True])
async def test_every_api_reports_a_missing_or_loading_coordinator(loading: bool) -> None:
    code = E.COORDINATOR_LOAD_IN_PROGRESS if loading else E.NOT_COORDINATOR
    service = make(elected=False)
    if loading:
        service.on_elected(0, 0)
        for partition in range(50):
            service.on_elected(partition, 0)
            service.runtime._contexts[partition].start_loading()
    assert (await service.join_group(CTX, join_request())).error_code == code
    assert (await service.sync_group(CTX, SyncGroupRequest(group_id="g"))).error_code == code
    beat = await eventually(service.heartbeat(CTX, HeartbeatRequest(group_id="g")))
    assert beat.error_code == (0 if loading else code)
    leaving = LeaveGroupRequest(group_id="g", members=[MemberIdentity(member_id="m")])
    assert (await service.leave_group(CTX, leaving)).error_code == code
    committed = await eventually(service.offset_commit(CTX, commit_request()))
    assert committed.topics[0].partitions[0].error_code == code
    assert (await service.offset_delete(CTX, OffsetDeleteRequest(group_id="g"))).error_code == code
    for stable in (True, False):
        with pytest.raises(KafkaError) as caught:
            await service.offset_fetch(CTX, OffsetFetchRequestGroup(group_id="g", topics=None), stable)
        assert caught.value.code == code
    assert (await service.describe_groups(CTX, ["g"]))[0].error_code == code
    assert (await service.delete_groups(CTX, ["g"]))[0].error_code == code
    listed = await service.list_groups(CTX, ListGroupsRequest())
    assert (listed.error_code, listed.groups) == (code if loading else 0, [])


@pytest.mark.parametrize(
    ("failure", "answer"),
    [
        (E.NOT_ENOUGH_REPLICAS, E.COORDINATOR_NOT_AVAILABLE),
        (E.NOT_LEADER_OR_FOLLOWER, E.NOT_COORDINATOR),
        (E.MESSAGE_TOO_LARGE, E.UNKNOWN_SERVER_ERROR),
    ],
)
async def test_log_errors_are_mapped_to_coordinator_errors(failure: E, answer: E) -> None:
    log = MemoryLog()
    service = make(log)
    log.failures.append(KafkaError(failure))
    committed = await eventually(service.offset_commit(CTX, commit_request()))
    assert committed.topics[0].partitions[0].error_code == answer
    log.failures.append(KafkaError(failure))
    joined = await service.join_group(RequestContext(11, 9, client_id="c"), join_request())
    assert joined.error_code in (answer, E.MEMBER_ID_REQUIRED)


async def test_first_member_gets_its_id_before_the_new_group_is_replicated(nursery: trio.Nursery) -> None:
    log, codes = MemoryLog(), []
    log.auto_commit = False
    service = make(log)

    async def join() -> None:
        codes.append((await service.join_group(RequestContext(11, 9, client_id="c"), join_request())).error_code)

    nursery.start_soon(join)
    await trio.testing.wait_all_tasks_blocked()
    assert codes == [E.MEMBER_ID_REQUIRED]


@pytest.mark.parametrize("session", [5999, 1_800_001, -1, 2**31 - 1])
async def test_session_timeout_out_of_bounds_is_rejected(session: int) -> None:
    answer = await make().join_group(CTX, join_request(session))
    assert answer.error_code == E.INVALID_SESSION_TIMEOUT


@pytest.mark.slow
async def test_empty_group_id_is_rejected_except_for_offset_commits() -> None:
    service = make()
    assert (await service.join_group(CTX, JoinGroupRequest())).error_code == E.INVALID_GROUP_ID
    assert (await service.sync_group(CTX, SyncGroupRequest())).error_code == E.INVALID_GROUP_ID
    assert (await eventually(service.heartbeat(CTX, HeartbeatRequest()))).error_code == E.INVALID_GROUP_ID
    assert (await service.leave_group(CTX, LeaveGroupRequest())).error_code == E.INVALID_GROUP_ID
    assert (await service.offset_delete(CTX, OffsetDeleteRequest())).error_code == E.INVALID_GROUP_ID
    committed = await eventually(service.offset_commit(CTX, commit_request("")))
    assert committed.topics[0].partitions[0].error_code == 0


async def test_leaving_an_unknown_group_returns_unknown_member_id() -> None:
    leaving = LeaveGroupRequest(group_id="g", members=[MemberIdentity(member_id="m", group_instance_id="i")])
    answer = await make().leave_group(CTX, leaving)
    assert (answer.error_code, answer.members[0].error_code) == (0, E.UNKNOWN_MEMBER_ID)


@pytest.mark.parametrize("part", [1, offsets.OFFSETS_PER_SLICE])
async def test_offsets_are_deleted_with_their_topic(part: int, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(offsets, "OFFSETS_PER_SLICE", part)
    service = make()
    await eventually(service.offset_commit(CTX, commit_request()))
    deque(service.on_topics_deleted([]), maxlen=0)
    deque(service.on_topics_deleted([("t", Uuid(16))]), maxlen=0)
    group = await service.offset_fetch(CTX, OffsetFetchRequestGroup(group_id="g", topics=None), False)
    assert group.topics == []


@pytest.mark.slow
@pytest.mark.parametrize("release", ["4.3.1", ""])
@pytest.mark.parametrize("archive", ["clean", "killed", "torn"])
async def test_groups_written_by_kafka_are_loaded(archive: str, release: str) -> None:
    """The groups and offsets must match what Kafka served, according to the manifest of the golden directory."""
    log = MemoryLog()
    for partition, content in offset_logs(archive, release=release):
        log.append_log(TopicPartition(OFFSETS_TOPIC, partition), content)
    service = make(log, offsets_topic_num_partitions=3)
    manifest = json.loads(decompress(golden_path("disk", release, f"{archive}.manifest.json.gz").read_bytes()))
    listed = {group.group_id: group for group in (await service.list_groups(CTX, ListGroupsRequest())).groups}
    assert listed.keys() == manifest["served"]["groups"].keys()
    for group_id, expected in manifest["served"]["groups"].items():
        group = listed[group_id]
        assert (group.group_type, group.group_state) == (expected["type"].lower(), expected["state"])
        assert group.protocol_type == expected["protocol"]
        answer = await service.offset_fetch(CTX, OffsetFetchRequestGroup(group_id=group_id, topics=None), False)
        offsets = {
            f"{topic.name}-{row.partition_index}": {
                "offset": row.committed_offset,
                "metadata": row.metadata,
                "leader_epoch": row.committed_leader_epoch,
            }
            for topic in answer.topics
            for row in topic.partitions
        }
        assert offsets == expected.get("offsets", {})


def offset_logs(archive: str, *, release: str = "4.3.1") -> list[tuple[int, bytes]]:
    """Returns (partition, log bytes) for each offsets topic segment in a golden archive.

    `release` is the folder of the archive. "" selects Kafka 4.4.0.
    """
    found = []
    with tarfile.open(golden_path("disk", release, f"{archive}.tar.gz")) as tar:
        for member in tar:
            if f"/{OFFSETS_TOPIC}-" in member.name and member.name.endswith(".log"):
                content = tar.extractfile(member)
                assert content is not None
                found.append((int(member.name.split("/")[-2].rsplit("-", 1)[1]), content.read()))
    return found


async def test_classic_requests_respect_groups_of_other_types() -> None:
    log = MemoryLog()
    for partition, content in offset_logs("clean"):
        log.append_log(TopicPartition(OFFSETS_TOPIC, partition), content)
    service = make(log, offsets_topic_num_partitions=3, group_initial_rebalance_delay_ms=0)
    joining = join_request()
    joining.group_id = "group-share"
    assert (await service.join_group(CTX, joining)).error_code == E.INCONSISTENT_GROUP_PROTOCOL
    (described,) = await service.describe_groups(RequestContext(15, 6), ["group-new"])
    assert (described.error_code, described.group_state) == (E.GROUP_ID_NOT_FOUND, "Dead")
    assert described.error_message == "Group group-new is not a classic group."
    committed = await eventually(service.offset_commit(CTX, commit_request("group-new")))
    assert committed.topics[0].partitions[0].error_code == 0
    joining.group_id = "group-new"  # an empty consumer group becomes a classic one
    assert (await service.join_group(CTX, joining)).error_code == E.MEMBER_ID_REQUIRED
    listed = await service.list_groups(CTX, ListGroupsRequest())
    assert {group.group_id: group.group_type for group in listed.groups}["group-new"] == "classic"
    deleted = await service.delete_groups(CTX, ["group-share", "group-tx"])
    assert [row.error_code for row in deleted] == [0, 0]


HEARTBEAT = {"group_id": "g", "member_id": "m", "rebalance_timeout_ms": 1000, "topic_partitions": []}


async def test_consumer_group_is_created_by_a_heartbeat_and_described() -> None:
    service = make()
    request = ConsumerGroupHeartbeatRequest(**HEARTBEAT, subscribed_topic_names=["t"])
    answer = await service.consumer_group_heartbeat(RequestContext(68, 1), request)
    assert (answer.member_id, answer.member_epoch, answer.heartbeat_interval_ms) == ("m", 2, 100)
    (row, none, nothing) = await service.describe_consumer_groups(["g", "x", ""])
    assert (row.group_state, len(row.members)) == ("Stable", 1)
    assert (none.error_code, none.error_message) == (E.GROUP_ID_NOT_FOUND, "Group x not found.")
    assert nothing.error_code == E.INVALID_GROUP_ID


async def test_consumer_group_requests_fail_without_a_coordinator() -> None:
    service = make(elected=False)
    request = ConsumerGroupHeartbeatRequest(**HEARTBEAT, subscribed_topic_names=["t"])
    with pytest.raises(KafkaError) as caught:
        await service.consumer_group_heartbeat(RequestContext(68, 1), request)
    assert caught.value.code == E.NOT_COORDINATOR
    request.group_id = ""
    with pytest.raises(KafkaError) as caught:
        await service.consumer_group_heartbeat(RequestContext(68, 1), request)
    assert caught.value.code == E.INVALID_REQUEST
    (row,) = await service.describe_consumer_groups(["g"])
    assert row.error_code == E.NOT_COORDINATOR


# -- groups whose assignment is computed in the background

LARGE = 2500
JOINS = ConsumerGroupHeartbeatRequest(
    group_id="g", member_id="m", rebalance_timeout_ms=60_000, subscribed_topic_names=["t"], topic_partitions=[]
)


def with_a_large_topic() -> GroupCoordinatorService:
    image = topics_image({"t": LARGE})
    service = GroupCoordinatorService(BrokerConfig(), ManualClock(), MemoryLog(), image=lambda: image)
    service.on_elected(service.partition_for("g"), 0)
    return service


async def test_join_of_a_large_group_waits_for_its_assignment(nursery: trio.Nursery) -> None:
    service = with_a_large_topic()
    nursery.start_soon(service.runtime.run)
    response = await service.consumer_group_heartbeat(CTX, JOINS)
    assert response.member_epoch == 2
    assert response.assignment is not None
    assert [len(row.partitions) for row in response.assignment.topic_partitions] == [LARGE]


async def test_large_subscription_is_deduplicated_and_sorted(nursery: trio.Nursery) -> None:
    service = with_a_large_topic()
    nursery.start_soon(service.runtime.run)
    names = [f"t{number}" for number in range(MANY_TOPICS + 1)]
    joins = copy(JOINS)
    joins.subscribed_topic_names = [*reversed(names), "t1"]
    await service.consumer_group_heartbeat(CTX, joins)
    (group,) = await service.describe_consumer_groups(["g"])
    assert group.members[0].subscribed_topic_names == sorted(names)


async def test_join_gets_an_empty_assignment_if_the_assignor_raises(
    nursery: trio.Nursery, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    def fail(*_: object) -> None:
        raise RuntimeError("a bug")

    monkeypatch.setattr(targets, "new_targets", fail)
    service = with_a_large_topic()
    nursery.start_soon(service.runtime.run)
    with caplog.at_level(logging.CRITICAL):
        response = await service.consumer_group_heartbeat(CTX, JOINS)
    assert response.assignment is not None
    assert response.assignment.topic_partitions == []


async def test_waiting_join_fails_when_the_coordinator_resigns(nursery: trio.Nursery) -> None:
    service = with_a_large_topic()
    codes: list[int] = []

    async def join() -> None:
        with pytest.raises(KafkaError) as caught:
            await service.consumer_group_heartbeat(CTX, JOINS)
        codes.append(caught.value.code)

    nursery.start_soon(join)
    await trio.testing.wait_all_tasks_blocked()
    service.on_resigned(service.partition_for("g"), 1)
    await trio.testing.wait_all_tasks_blocked()
    assert codes == [E.NOT_COORDINATOR]
