"""Shifts and deletes the offsets of a group on any Kafka. All functions raise Failure or ClientError."""

from argparse import Namespace
from collections import defaultdict
from collections.abc import Collection, Iterable, Mapping
from contextlib import closing
from typing import Any
from urllib.parse import urlencode

from pykbroker.cli.client import topic_facts
from pykbroker.cli.client.client_config import addresses
from pykbroker.cli.client.connection import Kafka, check, describe
from pykbroker.cli.client.screen import Failure
from pykbroker.ids import TopicPartition
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages import offset_delete
from pykbroker.text import words
from pykbroker.workbench.client import Client, ClientError
from pykbroker.workbench.client.offsets import END, START, Offsets, by_topic, entries_of, list_offsets
from pykbroker.workbench.state.model import READ_UNCOMMITTED, Group
from pykbroker.workbench.state.previews import MoveBasis
from pykbroker.workbench.state.progress import Progress
from pykbroker.workbench.state.shift import Shift, Shifted, overwrite_problem


def move_bases(kafka: Kafka, progress: dict[TopicPartition, Progress]) -> dict[TopicPartition, MoveBasis]:
    """Returns the facts from which a move of a group's offsets is planned."""
    topics = {topic.name: topic for topic in topic_facts.require(kafka, sorted({key.topic for key in progress}))}
    # A topic that was created again may have fewer partitions.
    existing = [key for key in progress if key.partition in topics[key.topic].partitions]
    starts, ends = list_offsets(kafka, existing, START), list_offsets(kafka, existing, END)
    return {
        key: MoveBasis(topics[key.topic].id, starts.get(key, 0), ends.get(key, 0), own.offset, own.finished_offsets)
        for key, own in progress.items()
    }


def shifted(kafka: Kafka, committed: Offsets, count: int, isolation: str | None) -> dict[TopicPartition, Shifted]:
    """Returns the offsets that are `count` records from the committed ones. `isolation` is Group.isolation."""
    isolation = isolation or READ_UNCOMMITTED
    starts = list_offsets(kafka, committed, START)
    stable, ends = list_offsets(kafka, committed, END, isolation), list_offsets(kafka, committed, END)
    shifts = {key: Shift(offset, count, starts[key], stable[key], ends[key]) for key, offset in committed.items()}
    while windows := {key: shift.window for key, shift in shifts.items() if shift.window}:
        try:
            offsets = _record_offsets(kafka, windows, isolation)
        except ClientError as error:
            advice = "`--to OFFSET` moves an offset without reading records. Nothing was changed."
            raise Failure(f"the records to pass cannot be counted: {describe(error)}. {advice}") from None
        for key in windows:
            shifts[key].take(offsets[key])
    return {key: shift.finish() for key, shift in shifts.items()}


def _record_offsets(
    kafka: Kafka, windows: dict[TopicPartition, range], isolation: str
) -> dict[TopicPartition, list[int]]:
    from pykbroker.cli.client.reader import Reader

    offsets = defaultdict(list)
    with kafka.clone() as client:
        client.client_id += "-shift"  # so that the broker's diagnostics do not take these fetches for a consumer's
        with closing(Reader(client, {key: window.stop for key, window in windows.items()}, isolation)) as reader:
            reader.assign({key: window.start for key, window in windows.items()})
            while not reader.is_done:
                for record in reader.poll():
                    offsets[TopicPartition(record.topic, record.partition)].append(record.offset)
    return offsets


def why_overwritten(
    kafka: Kafka, options: Namespace, changed: Mapping[str, Collection[TopicPartition] | None]
) -> list[str]:
    """Returns which consumers with assign() would undo a change, if the broker is a local pykbroker.

    `changed` has the partitions of each group, or None for all of them.
    """
    from pykbroker.cli import why
    from pykbroker.workbench.discovery import http_client

    try:
        broker = why.find_broker(why.parse_address(addresses(options.bootstrap, kafka.config)[0]))
        client = http_client.Client(broker.url, broker.token, kafka.stall_timeout)
        assigned = {group: client.ask(f"/assigned_partitions?{urlencode({'group': group})}") for group in changed}
    except http_client.RequestFailed:  # Kafka's protocol does not show such consumers
        return []
    return [problem for group, rows in assigned.items() if (problem := overwrite_problem(group, rows, changed[group]))]


def delete_topic_offsets(kafka: Client, group: Group, topic: str) -> None:
    """Deletes all offsets that the group has for the topic."""
    if group.type == "share":
        from pykbroker.protocol.messages import delete_share_group_offsets as share

        request = share.DeleteShareGroupOffsetsRequest(group.name, [share.DeleteShareGroupOffsetsRequestTopic(topic)])
        response = kafka.send_to_coordinator(request, group.name)
        entries = response.responses
    else:
        response = send_offset_delete(kafka, group.name, (TopicPartition(topic, n) for n in group.offsets[topic]))
        entries = [entry for _, entry in entries_of(response.topics)]
    for entry in (response, *entries):
        if entry.error_code == ErrorCode.GROUP_SUBSCRIBED_TO_TOPIC:
            raise Failure(f"a member of {words.name(group.name)} subscribes to {topic}: stop it first, or add --force")
        check(group.name, entry.error_code, getattr(entry, "error_message", None))


def send_offset_delete(kafka: Client, group: str, partitions: Iterable[TopicPartition]) -> Any:
    """Returns the response to OffsetDelete, whose error codes the caller checks."""
    topics = [
        offset_delete.OffsetDeleteRequestTopic(
            topic, [offset_delete.OffsetDeleteRequestPartition(number) for number, _ in entries]
        )
        for topic, entries in by_topic(dict.fromkeys(partitions))
    ]
    return kafka.send_to_coordinator(offset_delete.OffsetDeleteRequest(group, topics), group)
