"""Resets a group's offsets, for the kit and the page. It sends Kafka's requests, so the coordinator validates them."""

import time
from collections.abc import Mapping
from typing import Any, NamedTuple

from pykbroker.broker.coordinator.group.group_types import SHARE
from pykbroker.broker.pending import give_way
from pykbroker.broker.replica.list_offsets import CONSUMER, offset_for
from pykbroker.errors import KafkaError
from pykbroker.ids import TopicPartition
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages import alter_share_group_offsets as share
from pykbroker.protocol.messages import offset_commit as commit
from pykbroker.text import words
from pykbroker.workbench.admin.cluster import Cluster
from pykbroker.workbench.admin.groups import coordinator_of, describe_group, no_such_group
from pykbroker.workbench.admin.local_broker import LocalBroker
from pykbroker.workbench.admin.operation import broker_call, operation
from pykbroker.workbench.admin.recent_clients import assigned_partitions
from pykbroker.workbench.admin.topics import describe_topics, no_such_topic
from pykbroker.workbench.serde.position import Position, parse
from pykbroker.workbench.state.model import Group, by_topic
from pykbroker.workbench.state.shift import overwrite_problem

Offsets = dict[str, dict[int, int]]  # by topic and partition
_COMMIT_BY_NAME = 9  # later versions of OffsetCommit take topic ids


class LogRange(NamedTuple):
    leader: int
    start: int
    end: int


@operation
async def reset_offsets(cluster: Cluster, group: str, topic: str, to: str = "start") -> None:
    """Moves a group's offsets in all partitions of a topic.

    `to`: start, end, an offset (1200), the last records of each partition (-10), an age (5m) or a time.
    It fails if the group does not exist, or has members.
    """
    position = parse(to, time.time(), None)
    if (described := (await describe_topics(cluster, [topic])).get(topic)) is None:
        raise LookupError(await no_such_topic(cluster, topic))
    logs = {}
    for number, (leader, _, _, offsets) in described.partitions.items():
        if offsets is None:
            raise LookupError(f"Partition {topic}-{number} has no leader on the running brokers.")
        logs[TopicPartition(topic, number)] = LogRange(leader, offsets.start, offsets.end)
    state = await describe_group(cluster, group, share_offsets=False)
    if state is None or (coordinator := await cluster.brokers.call_any(coordinator_of, group)) is None:
        raise await no_such_group(cluster, group)
    await require_no_assigned(cluster, group, list(logs))
    require_no_members(state)
    await store_offsets(cluster, coordinator, state, by_topic(await target_offsets(cluster, logs, position)))


async def target_offsets(
    cluster: Cluster, logs: Mapping[TopicPartition, LogRange], to: Position
) -> dict[TopicPartition, int]:
    if to.kind != "time":
        return {key: to.within(log.start, log.end) for key, log in logs.items()}
    targets = {key: log.end for key, log in logs.items()}
    for leader in cluster.brokers.ids:
        if keys := [key for key, log in logs.items() if log.leader == leader]:
            found = await cluster.brokers.call(leader, offsets_at, [(topic, n) for topic, n in keys], to.number)
            targets |= {key: offset for key, offset in zip(keys, found, strict=True) if 0 <= offset < targets[key]}
    return targets


def require_no_members(group: Group, deed: str = "sets a group's offsets") -> None:
    if members := group.members:
        raise LookupError(
            f"Group {words.name(group.name)} has {words.count(len(members), 'active member')}, and Kafka {deed} only "
            f"while it has none. Stop {words.names(member.client or member.host for member in members)} first."
        )


async def require_no_assigned(cluster: Cluster, name: str, partitions: list[TopicPartition] | None = None) -> None:
    if problem := overwrite_problem(name, await assigned_partitions(cluster, name), partitions):
        raise LookupError(f"Nothing was changed, because {problem}")


async def store_offsets(cluster: Cluster, coordinator: int, group: Group, offsets: Offsets) -> None:
    store = alter_share_offsets if group.type == SHARE else commit_offsets
    await cluster.brokers.call(coordinator, store, group.name, offsets)


@broker_call
async def offsets_at(local: LocalBroker, partitions: list[tuple[str, int]], timestamp: int) -> list[int]:
    """Returns each partition's first offset at or after `timestamp`, or -1 if there is none."""
    found = []
    for key in partitions:
        partition = local.broker.replicas.partition(TopicPartition(*key))
        found.append(
            offset_for(partition, timestamp, isolation_level=0, replica_id=CONSUMER, current_leader_epoch=-1).offset
        )
        await give_way()
    return found


@broker_call
async def commit_offsets(local: LocalBroker, name: str, offsets: Offsets) -> None:
    request = commit.OffsetCommitRequest(group_id=name)
    for topic, wanted in offsets.items():
        rows = [commit.OffsetCommitRequestPartition(partition_index=n, committed_offset=at) for n, at in wanted.items()]
        request.topics.append(commit.OffsetCommitRequestTopic(name=topic, partitions=rows))
    answer = await local.client.ask(request, _COMMIT_BY_NAME)
    check_codes(*(row for topic in answer.topics for row in topic.partitions))


@broker_call
async def alter_share_offsets(local: LocalBroker, name: str, offsets: Offsets) -> None:
    request, row_of = share.AlterShareGroupOffsetsRequest(group_id=name), share.AlterShareGroupOffsetsRequestPartition
    for topic, wanted in offsets.items():
        rows = [row_of(partition_index=number, start_offset=at) for number, at in wanted.items()]
        request.topics.append(share.AlterShareGroupOffsetsRequestTopic(topic_name=topic, partitions=rows))
    answer = await local.client.ask(request)
    check_codes(answer, *(row for topic in answer.responses for row in topic.partitions))


def check_codes(*rows: Any) -> None:
    for row in rows:
        if row.error_code:
            code = ErrorCode(row.error_code)
            raise KafkaError(code, getattr(row, "error_message", None) or f"The coordinator answered {code.name}.")
