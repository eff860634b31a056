"""Finds the records that a group reads next, on any Kafka. See state/progress.py.

DescribeShareGroupOffsets has only a share group's start offset and lag. ReadShareGroupState also has the finished
records, but needs the permission CLUSTER_ACTION.
"""

from collections import defaultdict
from collections.abc import Collection
from functools import partial
from typing import Any

from pykbroker.cli.client import topic_facts
from pykbroker.cli.client.screen import remark
from pykbroker.ids import TopicPartition
from pykbroker.text import words
from pykbroker.workbench.client import Client
from pykbroker.workbench.client.errors import check_all
from pykbroker.workbench.client.offsets import by_topic
from pykbroker.workbench.state.model import Group
from pykbroker.workbench.state.progress import Progress, with_progress

_Stored = dict[TopicPartition, tuple[Any, Any]]  # the topic's id, and the entry of DescribeShareGroupOffsets


def progress_of(kafka: Client, group: Group, partitions: Collection[TopicPartition]) -> dict[TopicPartition, Progress]:
    if group.type != "share" or not partitions:
        return {key: Progress(group.offset(*key)) for key in partitions}
    describe = partial(_describe, kafka, group.name, partitions)
    known = topic_facts.if_available(kafka, lambda: _read_states(kafka, group.name, describe()), "share group states")
    if known is not None:
        counted = topic_facts.count_ranges(kafka, {key: known[key].gaps for key in partitions})
        return {key: known[key].past_empty_gaps(counted[key], group.isolation) for key in partitions}
    starts = _start_offsets(kafka.retry(describe))
    return {key: starts[key]._replace(is_known=False) for key in partitions}


def with_next_offsets(kafka: Client, group: Group) -> Group:
    """Returns a share group with the first offsets that it has not finished, and with its lags in records."""
    if group.type != "share":
        return group
    keys = [TopicPartition(topic, number) for topic, own in group.offsets.items() for number in own]
    progress = progress_of(kafka, group, keys)
    if not all(own.is_known for own in progress.values()):
        remark(f"{why_unknown(group.name)}. It may have finished records after its offsets.")
    counted = topic_facts.count_ranges(kafka, {key: own.unfinished for key, own in progress.items()})
    return with_progress(group, progress, counted)


def why_unknown(group: str) -> str:
    return (
        f"The brokers do not report which records the share group {words.name(group)} has finished "
        "(that needs CLUSTER_ACTION on the cluster)"
    )


def _describe(kafka: Client, group: str, partitions: Collection[TopicPartition]) -> _Stored:
    from pykbroker.protocol.messages import describe_share_group_offsets as messages

    topics = [
        messages.DescribeShareGroupOffsetsRequestTopic(name, [number for number, _ in entries])
        for name, entries in by_topic(dict.fromkeys(partitions))
    ]
    request = messages.DescribeShareGroupOffsetsRequest([messages.DescribeShareGroupOffsetsRequestGroup(group, topics)])
    [result] = kafka.send_to_coordinator(request, group, lambda response: response.groups[0].error_code).groups
    check_all([result, *(entry for topic in result.topics for entry in topic.partitions)])
    return {
        TopicPartition(topic.topic_name, entry.partition_index): (topic.topic_id, entry)
        for topic in result.topics
        for entry in topic.partitions
    }


def _start_offsets(stored: _Stored) -> dict[TopicPartition, Progress]:
    return {key: Progress.of_share_state(entry.start_offset, ()) for key, (_, entry) in stored.items()}


def _read_states(kafka: Client, group: str, stored: _Stored) -> dict[TopicPartition, Progress]:
    from pykbroker.protocol.messages import read_share_group_state as messages

    progress = _start_offsets(stored)
    # Without a leader epoch, no leader has stored anything since the start offset was set.
    used = {key: own for key, own in stored.items() if min(own[1].start_offset, own[1].leader_epoch) >= 0}
    names = {topic_id: key.topic for key, (topic_id, _) in used.items()}
    for coordinator, keys in _by_coordinator(kafka, group, used).items():
        topics = defaultdict(list)
        for key in keys:
            topic_id, entry = used[key]
            # The coordinator would store a higher leader epoch. With the stored one, the request changes nothing.
            topics[topic_id].append(messages.PartitionData(key.partition, entry.leader_epoch))
        request = messages.ReadShareGroupStateRequest(group, [messages.ReadStateData(*own) for own in topics.items()])
        for result in kafka.send_once(request, coordinator).results:
            check_all(result.partitions)
            for state in result.partitions:
                key = TopicPartition(names[result.topic_id], state.partition)
                progress[key] = Progress.of_share_state(state.start_offset, state.state_batches)
    return progress


def _by_coordinator(kafka: Client, group: str, stored: _Stored) -> dict[int, list[TopicPartition]]:
    from pykbroker.protocol.enums import CoordinatorType
    from pykbroker.protocol.messages.find_coordinator import FindCoordinatorRequest

    keys = {f"{group}:{topic_id}:{key.partition}": key for key, (topic_id, _) in stored.items()}
    request = FindCoordinatorRequest(key_type=CoordinatorType.SHARE, coordinator_keys=list(keys))
    coordinators = kafka.send_once(request).coordinators if keys else []
    check_all(coordinators)
    grouped = defaultdict(list)
    for coordinator in coordinators:
        kafka.brokers[coordinator.node_id] = (coordinator.host, coordinator.port)
        grouped[coordinator.node_id].append(keys[coordinator.key])
    return grouped
