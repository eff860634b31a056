"""Tests StreamsGroupHeartbeat: the steps of a rebalance, the ways to leave, timeouts and group states."""

from typing import Any

import pytest

from pykbroker.broker.coordinator.group.streams.configured_topology import Status
from pykbroker.broker.coordinator.group.streams.member import MemberState
from pykbroker.broker.coordinator.group.streams.records import current_assignment_record, group_epoch_record
from pykbroker.broker.coordinator.shard import Outcome
from pykbroker.errors import KafkaError
from pykbroker.protocol.error_codes import ErrorCode as E
from pykbroker.protocol.messages.streams_group_heartbeat import Endpoint
from tests.broker.coordinator.group.plays import (
    GROUP,
    commit,
    commit_answered,
    committed,
    delete_groups,
    delete_offsets,
    in_state,
    join,
    reload,
)
from tests.broker.coordinator.group.streams.plays import (
    StreamsPlay,
    beat,
    joins,
    keeps_state,
    reads_t,
    receives,
    rejected,
)
from tests.support.playbook import after, answered

DELAYED = Status.ASSIGNMENT_DELAYED
DAY = 24 * 3600


def pair() -> StreamsPlay:
    """Forms a stable group in epoch 3, in which a has tasks 0 and 1, and b has tasks 2 and 3."""
    play = StreamsPlay()
    play << joins("a") >> receives("a", 2, {"0": [0, 1, 2, 3]})
    play << joins("b") >> receives("b", 3, {}) >> in_state("Reconciling")
    play << beat("a", 2, {"0": [0, 1, 2, 3]}) >> receives("a", 2, {"0": [0, 1]})
    play << beat("b", 3, {}) >> receives("b", 3)
    play << beat("a", 2, {"0": [0, 1]}) >> receives("a", 3)
    play << beat("b", 3, {}) >> receives("b", 3, {"0": [2, 3]}) >> in_state("Stable")
    return play


def test_tasks_move_after_they_are_revoked() -> None:
    play = pair()
    play << reload
    play << beat("a", 3) >> receives("a", 3) << beat("b", 3) >> receives("b", 3) >> in_state("Stable")


def test_the_first_assignment_waits_for_more_members() -> None:
    play = StreamsPlay(group_streams_initial_rebalance_delay_ms=3000)
    play << joins("a") >> receives("a", 1, {}, None, DELAYED) << after(2)
    play << joins("b") >> receives("b", 1, {}, None, DELAYED) >> in_state("Assigning")
    play << beat("a", 1) >> receives("a", 1, None, None, DELAYED)
    play << after(1.1) >> in_state("Reconciling")
    play << beat("a", 1) << beat("b", 1) >> in_state("Stable")
    returned = [play.take(name).response for name in "ab"]
    assert [(row.member_epoch, len(row.active_tasks[0].partitions)) for row in returned] == [(3, 2), (3, 2)]


def test_a_group_that_is_deleted_and_created_again_gets_the_whole_initial_delay() -> None:
    play = StreamsPlay(group_streams_initial_rebalance_delay_ms=3000)
    play << joins("a") >> receives("a", 1, {}, None, DELAYED) << after(2)
    play << beat("a", -1) >> receives("a", -1) << delete_groups("x")
    play.take("x")
    play << joins("b") >> receives("b", 1, {}, None, DELAYED) << after(2)
    play << beat("b", 1) >> receives("b", 1, None, None, DELAYED)
    play << after(1.1) >> in_state("Reconciling")


def test_single_member_gets_its_tasks_with_its_next_heartbeat() -> None:
    """As in Kafka, the group knows its configured topology only from the second heartbeat on."""
    play = StreamsPlay(group_streams_initial_rebalance_delay_ms=3000)
    play << joins("a") >> receives("a", 1, {}, None, DELAYED) << after(4) >> in_state("Assigning")
    play << beat("a", 1) >> receives("a", 2, {"0": [0, 1, 2, 3]}) >> in_state("Stable")


def test_new_target_assignment_waits_for_the_assignment_interval() -> None:
    play = StreamsPlay(group_streams_assignment_interval_ms=1000)
    play << joins("a") >> receives("a", 2, {"0": [0, 1, 2, 3]})
    play << joins("b") >> receives("b", 2, {}, None, DELAYED) >> in_state("Assigning")
    play << after(1) << beat("b", 2) >> receives("b", 3)


def test_previous_epoch_is_accepted_after_a_lost_response() -> None:
    play = StreamsPlay()
    play << joins("a")
    play.take("a")
    play << beat("a", 2, process_id="p2") >> receives("a", 3)
    play << beat("a", 2, {"0": [0]}) >> receives("a", 3)
    play << beat("a", 2) >> rejected("a", E.FENCED_MEMBER_EPOCH)
    play << beat("a", 2, {"0": [0], "1": [0]}) >> rejected("a", E.FENCED_MEMBER_EPOCH)
    play << beat("a", 1, {"0": [0]}) >> rejected("a", E.FENCED_MEMBER_EPOCH)
    play << beat("a", 4, {"0": [0]}) >> rejected("a", E.FENCED_MEMBER_EPOCH)


def test_tasks_of_a_leaving_member_are_reassigned() -> None:
    play = pair()
    play << beat("b", -1) >> receives("b", -1) >> in_state("Assigning")
    play << beat("a", 3) >> receives("a", 4, {"0": [0, 1, 2, 3]}) >> in_state("Stable")
    play << beat("a", -1) >> receives("a", -1) >> in_state("Empty") << reload >> in_state("Empty")
    play << joins("a") >> receives("a", 6, {"0": [0, 1, 2, 3]})


def test_member_is_removed_when_its_session_expires() -> None:
    play = pair()
    play << after(30) << beat("a", 3) << after(20) >> in_state("Assigning")
    assert set(play.streams.members) == {"a"}
    play << beat("b", 3) >> rejected("b", E.UNKNOWN_MEMBER_ID)


def test_session_expiry_is_retried_until_the_write_succeeds() -> None:
    """The offsets topic is temporarily below min.insync.replicas."""
    play = pair()
    play.log.failures += [KafkaError(E.NOT_ENOUGH_REPLICAS)] * 3
    play << after(30) << beat("a", 3) << after(16)
    assert set(play.streams.members) == {"a", "b"}
    play << after(1)
    assert set(play.streams.members) == {"a"}


def test_member_whose_leave_failed_is_removed_by_its_session_timeout() -> None:
    """A leaving client does not retry."""
    play = pair()
    play.log.failures.append(KafkaError(E.NOT_ENOUGH_REPLICAS))
    play << beat("b", -1) >> rejected("b", E.NOT_ENOUGH_REPLICAS) << after(30) << beat("a", 3) << after(16)
    assert set(play.streams.members) == {"a"}


def test_session_timeouts_restart_after_a_reload() -> None:
    play = pair()
    play << after(44) << reload << after(44)
    assert set(play.streams.members) == {"a", "b"}
    play << after(2)
    assert play.streams.is_empty


@pytest.mark.parametrize("reloaded", [False, True])
def test_member_that_does_not_revoke_in_time_is_fenced(reloaded: bool) -> None:
    play = StreamsPlay()
    play << joins("a", rebalance_timeout_ms=10_000)
    play << joins("b")
    everything = {"0": [0, 1, 2, 3]}
    play << beat("a", 2, everything) << after(5) << beat("a", 2, everything) << after(4.9)
    assert play.streams.members["a"].state == MemberState.UNREVOKED_TASKS
    if reloaded:
        play << reload << after(9.9)
    assert set(play.streams.members) == {"a", "b"}
    play << after(0.2)
    assert set(play.streams.members) == {"b"}


def test_the_rebalance_timeout_ends_with_the_revocation() -> None:
    play = pair()
    play << after(40) << beat("a", 3) << beat("b", 3) << after(40)
    assert set(play.streams.members) == {"a", "b"}


# -- static members


def test_returning_static_member_gets_its_tasks_back() -> None:
    """It returns with a new member id and the same process id, and causes no rebalance."""
    play = StreamsPlay()
    static: dict[str, Any] = {"instance_id": "i", "process_id": "p"}
    play << joins("a", **static) >> receives("a", 2, {"0": [0, 1, 2, 3]}) << joins("b") >> receives("b", 3, {})
    play << beat("a", 2, {"0": [0, 1]}, instance_id="i") >> receives("a", 3, {"0": [0, 1]}) << beat("b", 3, {})
    (
        play
        >> receives("b", 3, {"0": [2, 3]})
        << beat("a", -2, instance_id="i")
        >> receives("a", -2)
        >> in_state("Reconciling")
    )
    play << after(30) << beat("b", 3) >> receives("b", 3)
    play << joins("c", **static) >> receives("c", 3, {"0": [0, 1]}) >> in_state("Stable")
    play << after(30) << beat("b", 3) >> receives("b", 3) << reload >> in_state("Stable")
    assert set(play.streams.members) == {"b", "c"}
    play << beat("a", 3, instance_id="i") >> rejected("a", E.FENCED_INSTANCE_ID)


def test_static_member_that_does_not_return_is_removed() -> None:
    play = StreamsPlay()
    play << joins("a", instance_id="i") >> receives("a", 2, {"0": [0, 1, 2, 3]})
    play << beat("a", -2, instance_id="i") >> receives("a", -2) << after(44)
    assert set(play.streams.members) == {"a"}
    play << after(2) >> in_state("Empty")
    play << beat("a", 2, instance_id="i") >> rejected("a", E.UNKNOWN_MEMBER_ID)


def test_failed_write_does_not_replace_the_static_member() -> None:
    """The old member keeps its membership and its session."""
    play = StreamsPlay()
    play << joins("a", instance_id="i") << beat("a", -2, instance_id="i")
    play.log.failures.append(KafkaError(E.NOT_ENOUGH_REPLICAS))
    play << joins("b", instance_id="i") >> rejected("b", E.NOT_ENOUGH_REPLICAS) << after(44)
    assert set(play.streams.members) == {"a"}
    play << joins("b", instance_id="i") >> receives("b", 3, {"0": [0, 1, 2, 3]})


# -- records written by other Kafka versions


def test_warm_up_tasks_are_revoked() -> None:
    """A newer Kafka may have assigned them. The target assignment stays the same, but gets a new epoch."""
    play = pair()
    assigned_at = play.streams.epochs.assigned_at
    member = play.streams.members["a"]
    given = member._replace(held=member.held._replace(warmup={"0": frozenset({2})}))
    play << after(1)
    play.run("nobody", lambda shard: Outcome(records=[current_assignment_record(GROUP, given)]))
    (
        play
        << beat("b", 3)
        >> receives("b", 3)
        << beat("a", 3)
        >> receives("a", 3, {"0": [0, 1]})
        >> in_state("Reconciling")
    )
    play << beat("a", 3, {"0": [0, 1]}) >> receives("a", 4) << beat("b", 3) >> receives("b", 4) >> in_state("Stable")
    assert play.streams.epochs.assigned_at == assigned_at


def test_topology_description_epochs_are_preserved() -> None:
    """A Kafka with a topology description plugin writes these epochs, and must find them again later."""
    play = pair()
    epochs = play.streams.epochs._replace(description=3, failed_description=2)
    play.run("nobody", lambda shard: Outcome(records=[group_epoch_record(GROUP, epochs)]))
    play << beat("a", 3, process_id="p2") << beat("a", -1) << beat("b", -1) << reload
    assert (play.streams.epochs.description, play.streams.epochs.failed_description) == (3, 2)
    assert (play.streams.epochs.group, play.streams.epochs.assignment) == (6, 6)


# -- topics


def test_assignment_follows_created_expanded_and_deleted_source_topics() -> None:
    play = StreamsPlay({})
    play << joins("a") >> receives("a", 2, {}, None, Status.MISSING_SOURCE_TOPICS) >> in_state("NotReady")
    play.set_topics({"t": 2})
    play << beat("a", 2) >> receives("a", 3, {"0": [0, 1]}) >> in_state("Stable")
    play.set_topics({"t": 3})
    play << beat("a", 3) >> receives("a", 4, {"0": [0, 1, 2]})
    play.set_topics({"other": 3})
    play << beat("a", 4, {"0": [0, 1, 2]}) >> receives("a", 4, {}, None, Status.MISSING_SOURCE_TOPICS)
    play << beat("a", 4, {}) >> receives("a", 5, None, None, Status.MISSING_SOURCE_TOPICS) >> in_state("NotReady")


def test_group_waits_for_internal_topics_with_the_right_partition_count() -> None:
    play = StreamsPlay({"t": 2, "u": 1})
    play << joins("a", keeps_state())
    result = play.take("a")
    assert {name: topic.partitions for name, topic in result.to_create.items()} == {"tc": 2}
    assert [row.status_detail for row in result.response.status] == ["Internal topics are missing: tc"]
    play.set_topics({"t": 2, "u": 1, "tc": 3})
    play << beat("a", 2) >> receives("a", 3, None, None, Status.INCORRECTLY_PARTITIONED_TOPICS)
    play.set_topics({"t": 2, "u": 1, "tc": 2})
    play << beat("a", 3) >> receives("a", 4, {"0": [0, 1], "1": [0]}) >> in_state("Stable")


def test_unrelated_topics_cause_no_rebalance() -> None:
    play = pair()
    play.set_topics({"t": 4, "v": 1})
    play << beat("a", 3) >> receives("a", 3) >> in_state("Stable")


def test_standby_tasks_mirror_the_stateful_tasks_of_other_members() -> None:
    topics = {"t": 2, "u": 1, "tc": 2}
    play = StreamsPlay(topics, group_streams_num_standby_replicas=1)
    play << joins("a", keeps_state()) >> receives("a", 2, {"0": [0, 1], "1": [0]})
    play << joins("b", keeps_state())
    play.take("b")
    play << beat("a", 2, {"0": [0, 1], "1": [0]})
    returned = play.take("a").response
    kept = {row.subtopology_id: row.partitions for row in returned.active_tasks}
    play << beat("a", 2, kept)
    play.take("a")
    for _ in range(3):
        play << beat("b", 3, {}) << beat("a", 3, kept)
    held = {name: play.streams.members[name].held for name in "ab"}
    for name, other in (("a", "b"), ("b", "a")):
        standby = {key: set(rows) for key, rows in held[name].standby.items()}
        assert standby == {key: set(rows) for key, rows in held[other].active.items() if key == "0"}
    play.config.group_streams_num_standby_replicas = 0
    play << beat("a", 3)
    assert play.streams.epochs.configs == (("num.standby.replicas", "0"),)
    assert play.streams.epochs.group == 4


# -- topologies


def test_newer_topology_is_rejected_and_an_older_one_is_reported_as_stale() -> None:
    play = StreamsPlay()
    play << joins("a", reads_t(2)) >> receives("a", 2, {"0": [0, 1, 2, 3]})
    play << joins("b", reads_t(3)) >> rejected("b", E.INVALID_REQUEST)
    play << joins("b", reads_t(1)) >> receives("b", 3, {}, None, Status.STALE_TOPOLOGY)


def test_shutdown_request_is_sent_to_all_members_until_the_group_is_empty() -> None:
    play = pair()
    play << beat("a", 3, shutdown_application=True) >> receives("a", 3, None, None, Status.SHUTDOWN_APPLICATION)
    play << beat("b", 3) >> receives("b", 3, None, None, Status.SHUTDOWN_APPLICATION)
    play << beat("a", -1) << beat("b", -1) << joins("c")
    assert not play.take("c").response.status


def test_member_in_an_unknown_state_is_fenced_until_it_has_no_tasks() -> None:
    play = pair()
    member = play.streams.members["a"]
    play.streams.put_member(member._replace(state=MemberState.UNKNOWN))
    beat("a", 3, {"0": [0, 1]})(play)
    play >> rejected("a", E.FENCED_MEMBER_EPOCH)
    beat("a", 3, {})(play)
    assert play.streams.members["a"].state == MemberState.STABLE


def test_full_group_rejects_new_members() -> None:
    play = StreamsPlay(group_streams_max_size=1)
    play << joins("a") << joins("b") >> rejected("b", E.GROUP_MAX_SIZE_REACHED)


# -- other group types, and offsets


def test_classic_member_can_join_only_an_empty_streams_group() -> None:
    play = StreamsPlay()
    play << joins("a") << join("c", version=3) >> answered("c", error_code=E.INCONSISTENT_GROUP_PROTOCOL)
    play << beat("a", -1) << join("c", version=3) << after(3)
    assert play.group.group_type == "classic"
    play << joins("a")
    assert play.inbox["a"].pop().error_code == E.GROUP_ID_NOT_FOUND


def test_streams_group_replaces_a_simple_group_and_keeps_its_offsets() -> None:
    play = StreamsPlay()
    play << commit("x", 7, member=False) >> commit_answered("x") << joins("a") >> committed(7)
    assert play.streams.members["a"]


def test_offset_commits_validate_the_member_epoch() -> None:
    play = pair()
    play << commit("a", 5, member=False, member_id="a", generation_id_or_member_epoch=3) >> commit_answered("a")
    play << commit("a", 6, member=False, member_id="a", generation_id_or_member_epoch=2) >> commit_answered("a")
    later: dict[str, Any] = {"partition": 3, "member": False, "member_id": "a"}
    play << commit("a", 6, generation_id_or_member_epoch=2, **later) >> commit_answered("a", E.STALE_MEMBER_EPOCH)
    play << commit("a", 6, generation_id_or_member_epoch=4, **later) >> commit_answered("a", E.STALE_MEMBER_EPOCH)
    play << commit("x", 6, member=False) >> commit_answered("x", E.UNKNOWN_MEMBER_ID)
    play << committed_and_kept


def committed_and_kept(play: StreamsPlay) -> None:
    play >> committed(6)
    play << delete_offsets("x") << reload >> committed(6)


def test_offsets_stay_while_the_topology_reads_the_topic() -> None:
    """Offsets survive a stalled rebalance (KAFKA-13636) and a reload (KAFKA-8069). Without members, they expire."""
    play = StreamsPlay(group_streams_session_timeout_ms=30 * DAY * 1000)
    play << joins("a", rebalance_timeout_ms=20 * DAY * 1000) >> receives("a", 2, {"0": [0, 1, 2, 3]})
    for topic in ("t", "u"):
        play << commit("a", 7, topic=topic, member=False, member_id="a", generation_id_or_member_epoch=2)
        play >> commit_answered("a")
    play << joins("b") << beat("a", 2, {"0": [0, 1, 2, 3]}) >> in_state("Reconciling")
    play << after(6.9 * DAY) >> committed(7) >> committed(7, topic="u") << reload >> in_state("Reconciling")
    play << after(0.2 * DAY) >> in_state("Reconciling") >> committed(7) >> committed(None, topic="u")
    play << beat("a", -1) << beat("b", -1) << after(0.1 * DAY) >> committed(None)


def test_an_empty_group_is_deleted_or_expires() -> None:
    play = pair()
    play << delete_groups("x")
    assert play.take("x")[0].error_code == E.NON_EMPTY_GROUP
    play << beat("a", -1) << beat("b", -1) << delete_groups("x")
    assert play.take("x")[0].error_code == 0
    assert play.group is None
    play << joins("a") << beat("a", -1) << after(700)
    assert play.group is None
    with pytest.raises(KafkaError):
        play.shard.describe_streams_group("g")


def test_member_with_an_endpoint_is_told_of_a_missing_source_topic() -> None:
    """Kafka 4.4.0 returns UNKNOWN_SERVER_ERROR instead."""
    play = StreamsPlay({})
    play << joins("a", user_endpoint=Endpoint(host="a.example", port=80))
    play >> receives("a", 2, {}, None, Status.MISSING_SOURCE_TOPICS)
