"""Tests the state of a share group at each step of altering or deleting its offsets."""

from collections.abc import Callable, Iterable
from typing import Any

from pykbroker.protocol.error_codes import ErrorCode as E
from pykbroker.protocol.messages.alter_share_group_offsets import (
    AlterShareGroupOffsetsRequestPartition,
    AlterShareGroupOffsetsRequestTopic,
)
from tests.broker.coordinator.group.consumer.plays import rejected, topic_id
from tests.broker.coordinator.group.plays import (
    GROUP,
    GroupPlay,
    commit,
    commit_answered,
    delete_groups,
    in_state,
    join,
    reload,
)
from tests.broker.coordinator.group.share.plays import SharePlay, asks_for, beat, initializes, joins, receives

T, U = topic_id("t"), topic_id("u")


def alters(topic: str, offsets: dict[int, int]) -> Callable[[GroupPlay], None]:
    rows = [AlterShareGroupOffsetsRequestPartition(partition_index=p, start_offset=o) for p, o in offsets.items()]
    topics = [AlterShareGroupOffsetsRequestTopic(topic_name=topic, partitions=rows)]
    return lambda play: play.run("admin", lambda shard: shard.shares.offsets.alter(GROUP, topics))


def deletes(*names: str) -> Callable[[GroupPlay], None]:
    return lambda play: play.run("admin", lambda shard: shard.shares.offsets.begin_delete(GROUP, names))


def deletes_group(play: GroupPlay) -> None:
    play.run("admin", lambda shard: shard.shares.offsets.begin_delete_groups([GROUP, "other"]))


def topics_deleted(play: GroupPlay, names: Iterable[str]) -> None:
    play.run("metadata", lambda shard: shard.topics_deleted([(name, topic_id(name)) for name in names]))


def left(topics: dict[str, int] | None = None) -> SharePlay:
    """Forms an empty group in epoch 4 for which topic t is initialized."""
    play = SharePlay(topics or {"t": 2})
    play << joins("a") >> receives("a", 2, {}) << initializes << beat("a", 2) >> receives("a", 3, {"t": [0, 1]})
    play << beat("a", -1) >> receives("a", -1) >> in_state("Empty")
    return play


def states(play: SharePlay) -> tuple[list[Any], list[Any], list[Any]]:
    found = play.shares.states
    assert found is not None
    return list(found.initializing), list(found.initialized), list(found.deleting)


def test_altering_offsets_creates_the_group() -> None:
    play = SharePlay({"t": 2})
    play << alters("t", {0: 7, 1: 0, 2: 0, -1: 0})
    alteration = play.take("admin")
    (row,) = alteration.rows
    assert row.topic_id == T
    assert [p.error_code for p in row.partitions] == [0, 0, E.UNKNOWN_TOPIC_OR_PARTITION, E.UNKNOWN_TOPIC_OR_PARTITION]
    (topic,) = alteration.request.topics
    assert [(p.partition, p.start_offset, p.state_epoch) for p in topic.partitions] == [(0, 7, 1), (1, 0, 1)]
    assert (play.shares.epochs.group, states(play)) == (1, ([T], [], []))
    play << reload >> in_state("Empty")
    play.asked.append(alteration.request)
    play << initializes
    assert states(play) == ([], [T], [])
    play << joins("a") >> receives("a", 2, {"t": [0, 1]}) >> asks_for(0)


def test_altering_only_unknown_topics_creates_no_group() -> None:
    play = SharePlay()
    play << alters("nosuch", {0: 1})
    assert play.take("admin").request.topics == []
    assert play.group is None


def test_admin_operations_require_an_empty_share_group() -> None:
    play = SharePlay()
    play << joins("a") >> receives("a", 2, {})
    for event in (alters("t", {0: 1}), deletes("t")):
        play << event >> rejected("admin", E.NON_EMPTY_GROUP)
    play << deletes_group
    assert play.take("admin") == {GROUP: E.NON_EMPTY_GROUP}
    other = SharePlay()
    other << deletes("t") >> rejected("admin", E.GROUP_ID_NOT_FOUND)
    other << commit("x", 1, member=False) >> commit_answered("x")
    for event in (alters("t", {0: 1}), deletes("t")):
        other << event >> rejected("admin", E.GROUP_ID_NOT_FOUND)
    other << deletes_group
    assert other.take("admin") == {}


def test_offsets_are_deleted_in_two_steps() -> None:
    play = left({"t": 2, "u": 1})
    play << deletes("t", "u", "nosuch")
    deletion = play.take("admin")
    assert deletion.partitions == {T: frozenset({0, 1})}
    assert [(row.topic_name, row.error_code) for row in deletion.refused] == [
        ("u", E.UNKNOWN_TOPIC_OR_PARTITION),
        ("nosuch", E.UNKNOWN_TOPIC_OR_PARTITION),
    ]
    assert states(play) == ([], [], [T])
    play << reload << deletes("t")  # a retry, because the first deletion never completed
    assert play.take("admin").partitions == {T: frozenset({0, 1})}
    play.run("admin", lambda shard: shard.shares.offsets.complete_delete(GROUP, [T]))
    assert play.take("admin") is True
    assert states(play) == ([], [], [])
    play << joins("a") >> receives("a", 5, {}) >> asks_for(5, t=[0, 1])


def test_join_cancels_a_pending_deletion() -> None:
    play = left()
    play << deletes("t") << joins("a")
    assert states(play) == ([T], [], [])


def test_the_group_is_deleted_after_its_state() -> None:
    play = left()
    play << deletes_group
    assert play.take("admin") == {GROUP: {T: frozenset({0, 1})}}
    assert states(play) == ([], [], [T])
    play << delete_groups("x")
    assert play.take("x")[0].error_code == 0
    assert play.group is None
    play << reload
    assert play.group is None
    play << joins("a") >> receives("a", 2, {})


def test_group_deletion_includes_an_unfinished_offset_deletion() -> None:
    play = left()
    play << deletes("t") << deletes_group
    play.take("admin")
    assert play.take("admin") == {GROUP: {T: frozenset({0, 1})}}


def test_deleted_topics_are_removed_from_the_group_state() -> None:
    play = left({"t": 2, "u": 1})
    play << alters("u", {0: 0})
    play.set_topics({"t": 2})
    topics_deleted(play, ["u"])
    assert states(play) == ([], [T], [])
    topics_deleted(play, ["u"])
    end = play.log.end(next(iter(play.log.batches)))
    topics_deleted(play, ["other"])
    assert play.log.end(next(iter(play.log.batches))) == end
    topics_deleted(play, ["t"])
    assert states(play) == ([], [], [])


def test_completed_initialization_does_not_recreate_a_deleted_group() -> None:
    play = left()
    play.run("persister", lambda shard: shard.shares.initialization.complete("gone", {T: frozenset({0})}))
    assert play.shard.groups.get("gone") is None


def test_classic_member_cannot_join_an_empty_share_group() -> None:
    play = left()
    play << join("c", version=1)
    assert play.take("c").error_code == E.INCONSISTENT_GROUP_PROTOCOL
