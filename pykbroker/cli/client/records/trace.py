"""pykbroker trace."""

import sys
from argparse import Namespace
from contextlib import closing, suppress
from datetime import datetime
from typing import Any

from pykbroker.broker.metadata.topic_names import GROUP_METADATA_TOPIC, SCHEMAS_TOPIC
from pykbroker.cli.client import group_facts, topic_facts
from pykbroker.cli.client.connection import Kafka
from pykbroker.cli.client.group_progress import progress_of
from pykbroker.cli.client.records.id_reader import ISOLATION, IdReader, unread_of
from pykbroker.cli.client.screen import Failure, remark, table
from pykbroker.cli.common.output import as_json
from pykbroker.cli.common.progress import shown_if_slow
from pykbroker.cli.schemas.decoding import Decoder
from pykbroker.cli.schemas.types import types_of
from pykbroker.ids import TopicPartition
from pykbroker.text import words
from pykbroker.workbench.client import ClientError
from pykbroker.workbench.client.offsets import END, START, Offsets, list_available_offsets
from pykbroker.workbench.state.model import Group, Topic
from pykbroker.workbench.state.trace import (
    NO_COORDINATOR,
    GroupCommit,
    Trace,
    TracedRecord,
    Tracer,
    Unread,
    gaps_of,
    omission_of,
)

_SHOWN_VALUE_CHARACTERS = 60  # on a terminal


def run(kafka: Kafka, options: Namespace) -> None:
    trace = _search(kafka, options)
    if options.json:
        print(as_json(_plain(trace)))
    elif trace.records:
        no_group = "unknown" if any(unread.kind == "group" for unread in trace.unread) else "no group"
        rows = (_row(record, no_group, cuts=_cuts_values(options)) for record in trace.records)
        table([("TIMESTAMP", "GAP", "RECORD", "FOUND IN", "GROUPS", "VALUE"), *rows])
        if not all(record.is_whole for record in trace.records):
            remark('"partial" means that the id is only a part of a text, or a name. --exact leaves these out.')
        if any(commit.is_past for record in trace.records for commit in record.groups):
            remark('"past" means a commit after the record. The group may have processed it, or skipped it.')
        if any(record.gap_ms == 0 for record in trace.records):
            remark('"=" is the same timestamp, so the order is unknown. Kafka Streams copies the time of its input.')
    if omission := omission_of(trace):
        remark(f"{omission} Narrow the search with --exact, --in, --topics or -o.")
    searched = f"{words.count(trace.searched_offsets, 'offset')} of {words.count(trace.searched_topics, 'topic')}"
    if gaps := gaps_of(trace):
        for gap in gaps:
            remark(gap)
        advice = ". Narrow the search with --in, --topics or -o" * trace.is_cut
        raise Failure(f"the trace is incomplete. It has searched {searched}{advice}")
    if not trace.records:
        only = f". It was sought only under {words.names(options.names)}" if options.names else ""
        unopened = "Base64 and payloads that the application has compressed were not opened"
        whole = " as a whole value" * options.exact
        raise Failure(f"{words.name(options.id)} was not found{whole} in {searched}{only}. {unopened}")


def _cuts_values(options: Namespace) -> bool:
    return sys.stdout.isatty() and not options.json


def _search(kafka: Kafka, options: Namespace) -> Trace:
    tracer = Tracer(options.id, options.names or (), exact=options.exact, cuts=_cuts_values(options))
    # The commits are read first, so that the search sees all that a group has written before its commit.
    groups = _groups(kafka, tracer)
    known = topic_facts.find(kafka)
    if any(own.leader < 0 for own in known.get(GROUP_METADATA_TOPIC, Topic("", True, {})).partitions.values()):
        tracer.note(Unread("group", None, NO_COORDINATOR))
    visible = [name for name, topic in known.items() if not topic_facts.is_hidden(topic) and name != SCHEMAS_TOPIC]
    names = tracer.choose_topics(options.topics, visible)
    partitions = [TopicPartition(name, number) for name in names for number in known[name].partitions]
    groups = [group for group in groups if group.type != "share" or _read_progress(kafka, group, partitions, tracer)]
    ends = _offsets(kafka, partitions, END, tracer)
    found = _offsets(kafka, list(ends), START if options.start is None else options.start, tracer)
    starts = {partition: start for partition, start in found.items() if 0 <= start < ends[partition]}
    with (
        closing(Decoder(kafka, options, types_of(kafka, options, names, keys=True, values=True))) as decoder,
        closing(IdReader(kafka, starts, ends, tracer, decoder.quietly_decoded)) as reader,
        shown_if_slow("offsets", sum(ends[partition] - start for partition, start in starts.items())) as progress,
    ):
        if starts and tracer.matcher.search.needs_schemas:
            tracer.matcher.search.add_schemas(decoder.schema_texts())
        reader.assign(starts)
        while not reader.is_done:
            reader.search_more()
            progress.add(reader.passed)
        return tracer.trace(groups, names, reader.searched_offsets)


def _groups(kafka: Kafka, tracer: Tracer) -> list[Group]:
    kafka.metadata([])  # fails if the whole cluster is unavailable
    try:
        groups = group_facts.find(kafka).values()
    except ClientError as error:
        tracer.note(Unread("group", None, str(error)))
        return []
    for group in groups:
        if not group_facts.is_described(group):
            tracer.note(Unread("group", group.name, "ACLs deny describing it"))
    return list(filter(group_facts.is_described, groups))


def _read_progress(kafka: Kafka, group: Group, partitions: list[TopicPartition], tracer: Tracer) -> bool:
    """Gives the tracer the progress of a share group. Returns False, and notes the group, if that fails."""
    topics = set(group.topics)
    # Before Kafka 4.2, a share group comes without offsets, so it may have read any topic.
    own = [partition for partition in partitions if partition.topic in topics or not group.offsets]
    try:
        tracer.add_progress(group, progress_of(kafka, group, own))
    except ClientError as error:
        tracer.note(Unread("group", group.name, str(error)))
        return False
    return True


def _offsets(kafka: Kafka, partitions: list[TopicPartition], timestamp: int, tracer: Tracer) -> Offsets:
    """Waits for leaders until the timeout, and then notes the partitions that have no offset."""
    offsets: Offsets = {}
    errors: dict[TopicPartition, ClientError] = {}

    def attempt() -> None:
        nonlocal errors
        new, errors = list_available_offsets(kafka, list(errors) or partitions, timestamp, ISOLATION)
        offsets.update(new)
        for error in errors.values():
            if error.is_retriable:
                raise error

    if partitions:
        with suppress(ClientError):  # it is one of `errors`
            kafka.retry(attempt, purpose="the leaders of the partitions")
    for partition, error in errors.items():
        tracer.note(unread_of(partition, error))
    return offsets


def _plain(value: Any) -> Any:
    if isinstance(value, list):
        return list(map(_plain, value))
    return {name: _plain(inner) for name, inner in value._asdict().items()} if hasattr(value, "_asdict") else value


def _row(record: TracedRecord, no_group: str, *, cuts: bool) -> tuple[str, ...]:
    topic, partition, offset, timestamp, gap_ms, found_in, transaction, groups, value, is_whole = record
    gap = "" if gap_ms is None else f"+{words.duration(gap_ms / 1000)}" if gap_ms else "="
    states = [f"transaction {transaction.upper()}"] if transaction and transaction != "committed" else []
    states += (_state(commit, offset) for commit in groups)
    shown = "(tombstone)" if value is None else value
    if cuts and len(shown) > _SHOWN_VALUE_CHARACTERS:
        shown = shown[:_SHOWN_VALUE_CHARACTERS] + "..."
    place, places = f"{topic}:{partition}:{offset}", ",".join(found_in) + " (partial)" * (not is_whole)
    return _time(timestamp), gap, place, places, "; ".join(states) or no_group, shown


def _time(timestamp: int) -> str:
    if timestamp >= 0:
        with suppress(ValueError, OverflowError, OSError):  # a producer may write any number
            return datetime.fromtimestamp(timestamp / 1000).isoformat(" ", "milliseconds")
    return str(timestamp)


def _state(commit: GroupCommit, offset: int) -> str:
    name, is_past, committed, members = commit
    if is_past:
        return f"{words.name(name)} past"
    where = "no commit" if committed is None else "at this record" if committed == offset else f"at {committed}"
    return f"{words.name(name)} NOT PAST ({where}{'' if members else ', no members'})"
