"""kafka-consumer-groups --reset-offsets."""

import re
import time
from argparse import ArgumentTypeError, Namespace
from datetime import UTC, datetime

from pykbroker.cli.client import group_facts, topic_facts
from pykbroker.cli.client.screen import Failure, remark
from pykbroker.cli.scripts import offsets_file
from pykbroker.cli.scripts.command import Script, java_split, number, print_table
from pykbroker.cli.scripts.java_errors import exception_name
from pykbroker.cli.scripts.offsets_file import MAX_OFFSET
from pykbroker.ids import TopicPartition
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.text.duration import milliseconds
from pykbroker.text.formulas import is_formula
from pykbroker.workbench.client import Client, offsets
from pykbroker.workbench.client.errors import BrokerError
from pykbroker.workbench.serde.position import Position


def add_options(script: Script) -> None:
    script.add_flags("--all-topics", "--execute", "--dry-run", "--export")
    add_targets(script, "read the offsets from a file that --export has written", "--to-current")


def add_targets(script: Script, file_help: str, *flags: str) -> None:
    """Adds the options that choose the new offsets, and `flags` as further choices."""
    targets = script.add_mutually_exclusive_group()
    targets.add_argument("--to-earliest", dest="position", action="store_const", const=Position("start"))
    targets.add_argument("--to-latest", dest="position", action="store_const", const=Position("end"))
    targets.add_argument("--to-offset", dest="position", type=_offset, metavar="OFFSET")
    targets.add_argument("--to-datetime", dest="position", type=_datetime, metavar="YYYY-MM-DDTHH:mm:SS.sss")
    targets.add_argument("--by-duration", dest="position", type=_duration, metavar="PnDTnHnMnS")
    for flag in flags:
        targets.add_argument(flag, action="store_true")
    targets.add_argument("--shift-by", type=number(-MAX_OFFSET, MAX_OFFSET), metavar="COUNT")
    targets.add_argument("--from-file", metavar="FILE", help=file_help)


def _offset(text: str) -> Position:
    return Position("offset", number(-MAX_OFFSET, MAX_OFFSET)(text))


def _datetime(text: str) -> Position:
    try:
        moment = datetime.fromisoformat(text)
    except ValueError:
        raise ArgumentTypeError(f"{text!r} is not a time such as 2026-03-01T14:00:00.000") from None
    return Position("time", max(0, round(moment.replace(tzinfo=moment.tzinfo or UTC).timestamp() * 1000)))


def _duration(text: str) -> Position:
    match = re.fullmatch(r"P([0-9]+D)?(?:T((?:[0-9.]+[HMS])+))?", text.upper())
    if (age := milliseconds("".join(match.groups(""))) if match else None) is None:
        raise ArgumentTypeError(f"{text!r} is not a duration such as PT1H30M or P2D")
    return Position("time", max(0, time.time_ns() // 1_000_000 - age))


def check_options(options: Namespace) -> None:
    has_target = options.to_current or (options.position, options.shift_by, options.from_file) != (None, None, None)
    if options.reset_offsets != has_target:
        raise Failure("--reset-offsets and a target, such as --to-earliest or --shift-by, must be given together")
    if options.reset_offsets and options.from_file is None and bool(options.topic) == options.all_topics:
        raise Failure("--reset-offsets needs either --topic or --all-topics")
    if options.execute and options.dry_run:
        raise Failure("--reset-offsets accepts only one of --execute and --dry-run")


def partitions_of(client: Client, topics: list[str]) -> list[TopicPartition]:
    """Resolves arguments such as `orders` and `orders:0,1`. Raises Failure if a partition is missing or denied."""
    partitions = []
    for text in topics:
        name, colon, indexes = text.partition(":")
        try:
            wanted = list(map(number(0), java_split(",", indexes))) if colon else None
        except ArgumentTypeError as error:
            raise Failure(f"--topic {text}: {error}") from None
        [topic] = topic_facts.require(client, [name])
        for index in sorted(set(wanted or topic.partitions)):
            if index not in topic.partitions:
                raise Failure(f"{name} has no partition {index}: its last partition is {len(topic.partitions) - 1}")
            partitions.append(TopicPartition(name, index))
    return partitions


def _require_leaders(client: Client, partitions: list[TopicPartition], timeout: float) -> None:
    try:
        client.retry(lambda: offsets.by_leader(client, dict.fromkeys(partitions)), timeout)
    except BrokerError as error:
        if error.code != ErrorCode.LEADER_NOT_AVAILABLE:
            raise
        raise Failure(f"{exception_name(error.code)}: {error.detail}: start the brokers that hold it") from None


def run(client: Client, names: list[str], options: Namespace) -> None:
    if not (options.execute or options.dry_run):
        remark("WARN: No action will be performed as the --execute option is missing.")
    plans = None if options.from_file is None else _read_plans(client, names, options)
    groups, rows = group_facts.find(client, names), []
    for name in names:
        if name in groups and group_facts.is_active(groups[name]):
            problem = f"the group '{name}' is inactive, but the current state is {groups[name].state}"
            print(f"\nError: Assignments can only be reset if {problem}.")
            continue
        if plans is not None and name not in plans:
            print(f"\nError: No reset plan for group {name} found.")
            continue
        targets = _targets(client, offsets.committed(client, name), options) if plans is None else plans[name]
        if options.execute and targets:
            offsets.commit(client, name, targets)
        rows += [(name, *partition, offset) for partition, offset in sorted(targets.items())]
    if options.export:
        with_group = len(options.group) != 1
        offsets_file.write(rows, _existing_groups(client, names) if with_group else (), with_group=with_group)
    else:
        print()
        print_table([("GROUP", "TOPIC", "PARTITION", "NEW-OFFSET"), *rows], (15, 15, 10, 0))


def _existing_groups(client: Client, names: list[str]) -> set[str]:
    """Returns the groups that an escaped name must differ from. Lists them only if one of `names` is escaped."""
    return {*names, *(group_facts.listed(client) if any(map(is_formula, names)) else ())}


def _read_plans(client: Client, names: list[str], options: Namespace) -> dict[str, offsets.Offsets]:
    """Returns each group's offsets from the file. Raises Failure for a missing partition, before any group is reset."""
    only_group = names[0] if len(options.group) == 1 else None
    plans = offsets_file.read(options.from_file, names, _existing_groups(client, names), only_group=only_group)
    indexes = offsets.by_topic({partition: None for plan in plans.values() for partition in plan})
    partitions = [
        partition
        for topic, entries in indexes
        for partition in topic_facts.chosen(topic_facts.require(client, [topic]), [index for index, _ in entries])
    ]
    starts, ends = (offsets.list_offsets(client, partitions, which) for which in (offsets.START, offsets.END))
    return {
        name: {key: Position("offset", offset).within(starts[key], ends[key]) for key, offset in plan.items()}
        for name, plan in plans.items()
    }


def _targets(client: Client, committed: offsets.Offsets, options: Namespace) -> offsets.Offsets:
    partitions = list(committed) if options.all_topics else partitions_of(client, options.topic)
    _require_leaders(client, partitions, client.timeout if options.all_topics else 0)
    ends = offsets.list_offsets(client, partitions, offsets.END)
    if options.position is not None:
        return topic_facts.offsets_at(client, options.position, ends)
    if options.to_current:
        return {partition: committed.get(partition, end) for partition, end in ends.items()}
    if missing := ends.keys() - committed.keys():
        raise Failure(f"Cannot shift offset for partition {min(missing)} since there is no current committed offset")
    return {
        partition: Position("offset", committed[partition] + options.shift_by).within(start, ends[partition])
        for partition, start in offsets.list_offsets(client, partitions, offsets.START).items()
    }
