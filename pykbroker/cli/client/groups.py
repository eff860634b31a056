"""pykbroker groups: a replacement for kafka-consumer-groups.

On a terminal, the trend of a group without members is shown even without --trend.
"""

import sys
import time
from argparse import Namespace
from collections.abc import Collection, Iterable
from typing import Any

from pykbroker.cli.client import group_facts, records_end, topic_facts
from pykbroker.cli.client.connection import Kafka, check, errors_about
from pykbroker.cli.client.group_progress import progress_of, with_next_offsets
from pykbroker.cli.client.screen import (
    Failure,
    as_cell,
    confirm,
    figure,
    missing,
    remark,
    remark_on_cells,
    result,
    table,
    warn,
)
from pykbroker.cli.common.output import as_json
from pykbroker.ids import TopicPartition
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.text import words
from pykbroker.text.advice import command
from pykbroker.workbench.client.errors import BrokerError, ClientError
from pykbroker.workbench.client.offsets import Offsets, commit, set_share_offsets
from pykbroker.workbench.state.lag import Lag, positions, uncounted
from pykbroker.workbench.state.model import Count, Group, Member, Topic

Report = dict[str, Any]  # a group as --json prints it
_TREND_SAMPLE_SECONDS = 0.5
_COMMITTING_TYPES = ("classic", "consumer", "streams")


def run(kafka: Kafka, options: Namespace) -> None:
    verbs = {"list": _list, "describe": _describe, "reset": _reset, "delete": _delete, "evict": _evict}
    verbs[options.verb](kafka, options)


def _list(kafka: Kafka, options: Namespace) -> None:
    reports = _reports(kafka, group_facts.find(kafka).values())
    if options.trend:
        _add_trend(kafka, reports, options.trend)
    elif sys.stdout.isatty() and not options.json:
        # The lag of an active group always grows between two commits. So the trend from a short sample is reliable only
        # for groups without members.
        _add_trend(
            kafka, [report for report in reports if report["lag"] and report["members"] == []], _TREND_SAMPLE_SECONDS
        )
    if options.json:
        print(as_json(reports))
    elif reports:
        _print_summaries(reports)
    else:
        remark("There are no groups yet. `pykbroker consume TOPIC -g NAME` creates one.")


def _add_trend(kafka: Kafka, reports: list[Report], seconds: float) -> None:
    if not reports:
        return
    began, before = time.monotonic(), {report["name"]: report for report in reports}
    time.sleep(seconds)
    for later in _reports(kafka, group_facts.find(kafka, list(before)).values()):
        report = before[later["name"]]
        if None not in (report["lag"], later["lag"]):
            report.update(later, lag_per_second=round((later["lag"] - report["lag"]) / (time.monotonic() - began), 1))


def _reports(kafka: Kafka, groups: Collection[Group]) -> list[Report]:
    groups = [with_next_offsets(kafka, group) for group in groups]
    wanted = {name for group in groups for name in group.topics}
    existing = [topic for topic in topic_facts.find(kafka).values() if topic.name in wanted]
    topics = {topic.name: topic for topic in topic_facts.with_offsets(kafka, existing)}
    # Finding the last record costs a fetch, so it is done only for partitions that appear to lag.
    lagging = {
        at.partition: at.offsets for group in groups for at in positions(group, topics) if at.offsets and at.lag != 0
    }
    ends = records_end.find(kafka, {key: topics[key.topic].partitions[key.partition] for key in lagging})
    for key, offsets in lagging.items():
        topics[key.topic].set_offsets(key.partition, offsets._replace(records_end=ends[key]))
    topic_facts.add_counts(kafka, topics, uncounted(groups, topics))
    return [_report(group, topics) for group in groups]


def _report(group: Group, topics: dict[str, Topic]) -> Report:
    clients = {partition: member.client for member in group.members for partition in member.partitions}
    rows = [
        at.partition._asdict()
        | {"committed": at.offset, "end": at.offsets and at.offsets.end, "lag": at.lag}
        | {"unread": at.unread and at.unread._asdict(), "client": clients.get(at.partition)}
        for at in positions(group, topics)
        if at.offset is not None or at.partition in clients
    ]
    total = Lag.of(group, topics)
    return {
        "name": group.name,
        "type": group.type,
        "state": group.state,
        "topics": group.topics,
        "missing_topics": [name for name in group.topics if name not in topics],
        "lag": total.records,
        "unread": total.unread and total.unread._asdict(),
        "unknown_partitions": total.unknown_partitions,
        "members": list(map(_member_report, group.members)) if group_facts.is_described(group) else None,
        "partitions": rows,
    }


def _member_report(member: Member) -> Report:
    reading = {"topics": sorted(member.topics), "partitions": sorted(member.partitions)}
    return {"id": member.id, "client": member.client, "host": member.host, **reading}


def _print_summaries(reports: list[Report]) -> None:
    table(map(_summary, reports))
    _remark_on_counts(reports)


def _remark_on_counts(reports: list[Report]) -> None:
    remark_on_cells((report["name"], Count(**report["unread"])) for report in reports if report["unread"])


def _summary(report: Report) -> list[str]:
    return [words.name(report["name"]), words.names(report["topics"]) or "-", _status(report), _members(report)]


def _status(report: Report) -> str:
    parts = [f"the topic {words.name(name)} doesn't exist" for name in report["missing_topics"][:1]]
    unread = report["unread"] and as_cell(Count(**report["unread"]))
    lag, rows = Lag(report["lag"], report["unknown_partitions"], unread), report["partitions"]
    if lag.records or (lag.records == 0 and lag.unknown_partitions):
        parts.append(str(lag))
        if rate := report.get("lag_per_second"):
            parts.append(f"{'growing' if rate > 0 else 'shrinking'} by {abs(round(rate) or rate):,}/s")
    if any(row["end"] is None for row in rows):
        parts.append("a partition has no leader")
    if any(row["lag"] is not None and row["committed"] > row["end"] for row in rows):
        parts.append("an offset is past the end")
    if parts or lag.records == 0:
        return ", ".join(parts) or "up to date"
    is_known = report["members"] is not None and report["type"] in _COMMITTING_TYPES
    return f"{lag}, " + ("nothing committed" if is_known else f"a {report['type']} group")


def _members(report: Report) -> str:
    members = report["members"]
    if not members:
        return str(report["state"]).lower() if members is None else "no members"
    text, idle = words.count(len(members), "member"), sum(not member["partitions"] for member in members)
    if report["state"] != "Stable":
        return f"{text}, rebalancing"
    has_partitions = report["type"] in (*_COMMITTING_TYPES, "share")  # Connect's workers have none
    return f"{text}, {idle} without a partition" if idle and has_partitions else text


def _unread(row: Report) -> str:
    return as_cell(Count(**row["unread"])).figure if row["unread"] else figure(None)


def _describe(kafka: Kafka, options: Namespace) -> None:
    for report in _reports(kafka, group_facts.require(kafka, options.names)):
        kind = f"{report['type']}, {report['state']}"
        result(options, f"{words.name(report['name'])} ({kind}): {_status(report)}, {_members(report)}", **report)
        if report["partitions"] and not options.json:
            keys = ("partition", "committed", "end")
            rows = [
                [row["topic"], *(figure(row[key]) for key in keys), _unread(row), row["client"] or "-"]
                for row in report["partitions"]
            ]
            print()
            table([["topic", *keys, "lag", "client"], *rows], figures=(1, 2, 3, 4))
        if report["members"] and not options.json:
            print()
            _print_members(report["members"])
        if not options.json:
            _remark_on_counts([report])


def _print_members(members: Iterable[Report]) -> None:
    rows = [[member["client"], member["host"], str(len(member["partitions"])), member["id"]] for member in members]
    table([["client", "host", "partitions", "member"], *rows], figures=(2,))


def _evict(kafka: Kafka, options: Namespace) -> None:
    groups = group_facts.require(kafka, options.names)
    if active := list(filter(group_facts.is_active, groups)):
        if not (options.yes or options.json):
            _print_members(_member_report(member) for group in active for member in group.members)
        names = words.names(group.name for group in active)
        confirm(options, f"Remove all members of {names}? Those that are still running will join again.")
    for group in groups:
        # A member that has joined during the question stays.
        removed = _remove_members(kafka, group, [member.id for member in group.members])
        result(options, _removal(group, removed), name=group.name, removed=removed)


def _remove_members(kafka: Kafka, group: Group, member_ids: list[str] | None = None) -> list[str]:
    from pykbroker.workbench.client import admin

    with errors_about(group.name):
        return admin.remove_members(kafka, group.name, member_ids)


def _removal(group: Group, removed: list[str]) -> str:
    name = words.name(group.name)
    if not removed:
        return f"{name} has no members to remove."
    return f"Removed {words.count(len(removed), 'member')} from {name}."


def _force(kafka: Kafka, options: Namespace, group: Group) -> None:
    """Removes the group's members if --force is given. A dry run only names them."""
    if not options.force:
        return
    if options.dry_run:
        if group_facts.is_active(group):
            clients = words.names(member.client for member in group.members) or "all members"
            remark(f"Would remove {clients} from {words.name(group.name)}.")
    elif removed := _remove_members(kafka, group):
        remark(_removal(group, removed))


def _confirm_change(options: Namespace, question: str, groups: Iterable[Group]) -> None:
    """Asks a question that also names the members that --force will remove."""
    clients = words.names(member.client for group in groups for member in group.members)
    confirm(options, f"{question}, after removing {clients}?" if options.force and clients else f"{question}?")


def _new_members(shown: Group, now: Group) -> str | None:
    """Returns which clients --force would remove although the question has not named them, if there are any."""
    clients = {member.client for member in now.members} - {member.client for member in shown.members}
    return f"{words.names(sorted(clients))} joined {words.name(now.name)} after the preview" if clients else None


def _reset(kafka: Kafka, options: Namespace) -> None:
    from pykbroker.cli.client.changing.matching import require_unchanged
    from pykbroker.cli.client.changing.moves import plan_reset, plan_shift
    from pykbroker.cli.client.changing.offsets import move_bases
    from pykbroker.workbench.state.previews import outdated_move

    group, partitions = _to_reset(kafka, options)
    name, is_shift = words.name(group.name), options.shift_by is not None
    progress = progress_of(kafka, group, partitions)
    shown = {} if options.yes or options.dry_run else move_bases(kafka, progress)
    moves, targets, warnings = (plan_shift if is_shift else plan_reset)(kafka, options, group, progress)
    for warning in warnings:
        warn(warning)
    fields: Report = {"warnings": warnings} if is_shift else {}
    fields |= {"partitions": [move.report(is_shift=is_shift) for move in moves]}
    if not options.json:
        table(move.row() for move in moves)
        remark_on_cells((move.partition.topic, Count(0, move.is_exact)) for move in moves)
    if options.dry_run and targets:
        _force(kafka, options, group)
    if options.dry_run or not targets:
        result(options, "Nothing was changed.", name=group.name, changed=False, **fields)
        return
    _require_stopped(kafka, options, group, targets)
    _confirm_change(options, f"Move the offsets of {name}", [group])
    if not options.yes:
        current = group_facts.find(kafka, [group.name]).get(group.name) or group._replace(offsets={})
        _require_stopped(kafka, options, current, targets)
        require_unchanged(_new_members(group, current) if options.force else None)
        topics = sorted({key.topic for key in partitions})
        existing = set(topic_facts.chosen(topic_facts.require(kafka, topics), options.partition))
        if added := existing - set(partitions):
            require_unchanged(f"partitions have been added to {min(added).topic} since the preview")
        # A topic that was created again may have fewer partitions.
        now = move_bases(kafka, progress | progress_of(kafka, current, sorted(existing)))
        for key, _, new, _ in moves:
            require_unchanged(outdated_move(group.name, key, new, shown[key], now[key]))
    _force(kafka, options, group)
    _commit(kafka, group, targets, is_shift=is_shift)
    result(options, f"Moved the offsets of {name}.", name=group.name, changed=True, **fields)


def _to_reset(kafka: Kafka, options: Namespace) -> tuple[Group, list[TopicPartition]]:
    name, *topics = options.names
    if topics and options.shift_by is None and name not in group_facts.listed(kafka):
        remark(f"There is no group {words.name(name)} yet: a reset creates it.")
        group = Group(name, "classic", "Empty", [], [], {})
    elif options.shift_by is None and not group_facts.find(kafka, [name]):
        problem = words.ended(str(missing("group", name, group_facts.listed(kafka))))
        raise Failure(f"{problem} To create a group, give a topic after its name.")
    else:
        [group] = group_facts.require(kafka, [name])
    if not (topics or group.topics):
        raise Failure(f"{words.name(name)} has no offsets. Give a topic: `pykbroker groups reset GROUP TOPIC`")
    return group, topic_facts.chosen(topic_facts.require(kafka, topics or group.topics), options.partition)


def _commit(kafka: Kafka, group: Group, targets: Offsets, *, is_shift: bool) -> None:
    name, set_offsets = group.name, set_share_offsets if group.type == "share" else commit
    try:
        # A cluster's first commit waits until the topic __consumer_offsets is created.
        with kafka.clone(kafka.stall_timeout) as client:
            set_offsets(client, name, targets)
    except (ClientError, KeyboardInterrupt) as error:
        if isinstance(error, BrokerError) and error.code in (ErrorCode.UNKNOWN_MEMBER_ID, ErrorCode.NON_EMPTY_GROUP):
            raise Failure(f"a member has just joined {words.name(name)}: stop it first. No offset was moved.") from None
        # Repeating a reset is harmless, but a second shift would add to the first.
        if is_shift and (isinstance(error, KeyboardInterrupt) or error.is_retriable):
            look = command("groups", [name])
            warn(f"The offsets of {words.name(name)} may have moved. Check them with {look} before you shift again")
        raise


def _require_stopped(kafka: Kafka, options: Namespace, group: Group, partitions: Collection[TopicPartition]) -> None:
    from pykbroker.cli.client.changing.offsets import why_overwritten

    problem = None if options.force else _why_active(group)
    if problems := [problem] if problem else why_overwritten(kafka, options, {group.name: partitions}):
        raise Failure(f"{words.ended(problems[0])} Nothing was changed.")


def _why_active(group: Group, topic: str | None = None) -> str | None:
    """Returns which members keep the group from being changed, or from losing the offsets of `topic`."""
    members = group.members
    if topic is None or group.type == "share":
        is_active = group_facts.is_active(group)
    else:  # the coordinator also knows subscriptions by a pattern, and has the last word
        members = [member for member in members if topic in member.topics]
        is_active = bool(members)
    if not is_active:
        return None
    count = words.count(len(members), "member") if members else "members"
    clients = words.names(member.client for member in members) or "them"
    return (
        f"{words.name(group.name)} still has {count}: stop {clients} first. "
        "If you have done so, add --force, because a member that has not left stays until its session expires"
    )


def _check_deletion(kafka: Kafka, options: Namespace, groups: list[Group]) -> None:
    """Raises Failure if a consumer is in the way of the deletion. A dry run warns of all such consumers instead."""
    from pykbroker.cli.client.changing.offsets import why_overwritten

    changed: dict[str, list[TopicPartition] | None] = {}
    if options.topic:
        chosen = [
            (group, topic) for group in groups for topic in dict.fromkeys(options.topic) if topic in group.offsets
        ]
        active = [_why_active(group, topic) for group, topic in chosen]
        for group, topic in chosen:
            partitions = (TopicPartition(topic, number) for number in group.offsets[topic])
            changed[group.name] = [*(changed.get(group.name) or ()), *partitions]
    else:
        active, changed = [_why_active(group) for group in groups], {group.name: None for group in groups}
    for problem in filter(None, [*(() if options.force else active), *why_overwritten(kafka, options, changed)]):
        if not options.dry_run:
            raise Failure(f"{words.ended(problem)} Nothing was changed.")
        warn(problem)


def _recheck_deletion(kafka: Kafka, options: Namespace, shown: list[Group]) -> None:
    """Raises Failure if the groups have changed while the question was open."""
    from pykbroker.cli.client.changing.matching import require_same_groups, require_unchanged
    from pykbroker.workbench.state.previews import outdated_offsets

    if options.yes:
        return
    names = [group.name for group in shown]
    require_same_groups(kafka, options, names)
    current = group_facts.require(kafka, names)
    _check_deletion(kafka, options, current)  # a group that has become active would stop the deletion halfway
    for before, now in zip(shown, current, strict=True):
        if options.force:
            require_unchanged(_new_members(before, now))
        if not (options.force and before.members):  # the members that the question has named may still commit
            require_unchanged(outdated_offsets(before, now, options.topic or [*before.offsets, *now.offsets]))


def _delete(kafka: Kafka, options: Namespace) -> None:
    from pykbroker.cli.client.changing.matching import group_names
    from pykbroker.workbench.client import admin

    names = group_names(kafka, options)
    groups = group_facts.require(kafka, names)
    if options.topic:
        _delete_offsets(kafka, options, groups)
        return
    _check_deletion(kafka, options, groups)
    if options.dry_run:
        for group in groups:
            _force(kafka, options, group)
            result(options, f"Would delete {words.name(group.name)}.", name=group.name, deleted=False)
        return
    if not (options.yes or options.json):
        _print_summaries(_reports(kafka, groups))
    _confirm_change(options, f"Delete {words.names(names)} with all committed offsets", groups)
    _recheck_deletion(kafka, options, groups)
    for group in groups:
        _force(kafka, options, group)
        entry = admin.delete_group(kafka, group.name)
        check(group.name, entry.error_code, entry.error_message)
        result(options, f"Deleted {words.name(group.name)}.", name=group.name, deleted=True)


def _delete_offsets(kafka: Kafka, options: Namespace, groups: list[Group]) -> None:
    """Deletes the offsets for --topic. Of the groups that a glob matches, only one needs to have some."""
    from pykbroker.cli.client.changing.offsets import delete_topic_offsets

    topics = list(dict.fromkeys(options.topic))
    for topic in topics:
        lacking = [group for group in groups if topic not in group.offsets]
        if lacking and (options.match is None or len(lacking) == len(groups)):
            others = words.names(name for group in lacking for name in group.offsets)
            raise Failure(
                f"there are no offsets for {words.name(topic)} in {words.names(group.name for group in lacking)}"
                f"{others and f', only for {others}'}. Nothing was changed."
            )
    chosen = [(group, topic) for group in groups for topic in topics if topic in group.offsets]
    _check_deletion(kafka, options, groups)
    changed = {group.name: group for group, _ in chosen}.values()
    if not options.dry_run:
        names = words.names(group.name for group in changed)
        _confirm_change(options, f"Delete the offsets of {names} for {words.names(topics)}", changed)
        _recheck_deletion(kafka, options, groups)
    for group in changed:
        _force(kafka, options, group)
    for group, topic in chosen:
        if not options.dry_run:
            delete_topic_offsets(kafka, group, topic)
        partitions = sorted(group.offsets[topic])
        what = f"the offsets of {words.name(group.name)} for {words.count(len(partitions), 'partition')} of {topic}"
        text = f"{'Would delete' if options.dry_run else 'Deleted'} {what}."
        result(options, text, name=group.name, topic=topic, partitions=partitions, offsets_deleted=not options.dry_run)
