"""pykbroker groups: a replacement for kafka-consumer-groups.

On a terminal, the trend of a group without members is shown even without --trend.
"""

import sys
import time
from argparse import Namespace
from collections.abc import Collection
from typing import Any

from pykbroker.cli.client import group_facts, records_end, topic_facts
from pykbroker.cli.client.connection import Kafka, check
from pykbroker.cli.client.screen import Failure, confirm, figure, remark, result, table
from pykbroker.cli.output import as_json
from pykbroker.client.errors import BrokerError
from pykbroker.client.offsets import END, Offsets, commit, list_offsets
from pykbroker.ids import TopicPartition
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.state.lag import Lag, positions
from pykbroker.state.model import Group, Member, Topic
from pykbroker.text import words

Report = dict[str, Any]  # a group as --json prints it
_TREND_SAMPLE_SECONDS = 0.5


def run(kafka: Kafka, options: Namespace) -> None:
    {"list": _list, "describe": _describe, "reset": _reset, "delete": _delete}[options.verb](kafka, options)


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
        table(map(_summary, reports))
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
    return [_report(group, topics) for group in groups]


def _report(group: Group, topics: dict[str, Topic]) -> Report:
    clients = {partition: member.client for member in group.members for partition in member.partitions}
    rows = [
        partition._asdict()
        | {"committed": offset, "end": offsets and offsets.end, "lag": lag, "client": clients.get(partition)}
        for partition, offset, offsets, lag in positions(group, topics)
        if offset is not None or partition in clients
    ]
    total = Lag.of(group, topics)
    return {
        "name": group.name,
        "type": group.type,
        "state": group.state,
        "topics": group.topics,
        "missing_topics": [name for name in group.topics if name not in topics],
        "lag": total.records,
        "unknown_partitions": total.unknown_partitions,
        "members": list(map(_member_report, group.members)) if group_facts.is_described(group) else None,
        "partitions": rows,
    }


def _member_report(member: Member) -> Report:
    reading = {"topics": sorted(member.topics), "partitions": sorted(member.partitions)}
    return {"id": member.id, "client": member.client, "host": member.host, **reading}


def _summary(report: Report) -> list[str]:
    return [words.name(report["name"]), words.names(report["topics"]) or "-", _status(report), _members(report)]


def _status(report: Report) -> str:
    parts = [f"the topic {words.name(name)} doesn't exist" for name in report["missing_topics"][:1]]
    lag, rows = Lag(report["lag"], report["unknown_partitions"]), report["partitions"]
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
    is_known = report["members"] is not None and report["type"] != "share"
    return f"{lag}, " + ("nothing committed" if is_known else f"a {report['type']} group")


def _members(report: Report) -> str:
    members = report["members"]
    if not members:
        return str(report["state"]).lower() if members is None else "no members"
    text, idle = words.count(len(members), "member"), sum(not member["partitions"] for member in members)
    if report["state"] != "Stable":
        return f"{text}, rebalancing"
    return f"{text}, {idle} without a partition" if idle else text


def _describe(kafka: Kafka, options: Namespace) -> None:
    for report in _reports(kafka, group_facts.require(kafka, options.names)):
        kind = f"{report['type']}, {report['state']}"
        result(options, f"{words.name(report['name'])} ({kind}): {_status(report)}, {_members(report)}", **report)
        if report["partitions"] and not options.json:
            keys = ("partition", "committed", "end", "lag")
            rows = [
                [row["topic"], *(figure(row[key]) for key in keys), row["client"] or "-"]
                for row in report["partitions"]
            ]
            print()
            table([["topic", *keys, "client"], *rows], figures=(1, 2, 3, 4))
        if report["members"] and not options.json:
            rows = [
                [member["client"], member["host"], str(len(member["partitions"])), member["id"]]
                for member in report["members"]
            ]
            print()
            table([["client", "host", "partitions", "member"], *rows], figures=(2,))


def _reset(kafka: Kafka, options: Namespace) -> None:
    group, targets = _plan(kafka, options)
    name = words.name(group.name)
    moves = [
        partition._asdict() | {"from": group.offset(*partition), "to": target} for partition, target in targets.items()
    ]
    if not options.json:
        table(_move(partition, group.offset(*partition), target) for partition, target in targets.items())
    if options.dry_run:
        result(options, "Nothing was changed.", name=group.name, changed=False, partitions=moves)
        return
    _require_stopped(group)
    confirm(options, f"Move the offsets of {name}?")
    _commit(kafka, group.name, targets)
    result(options, f"Moved the offsets of {name}.", name=group.name, changed=True, partitions=moves)


def _plan(kafka: Kafka, options: Namespace) -> tuple[Group, Offsets]:
    name, *topics = options.names
    if topics and name not in group_facts.listed(kafka):
        remark(f"There is no group {words.name(name)} yet: a reset creates it.")
        group = Group(name, "classic", "Empty", [], [], {})
    else:
        [group] = group_facts.require(kafka, [name])
    if group.type == "share":
        raise Failure(f"{words.name(name)} is a share group: reset its offsets with kafka-share-groups.sh")
    if not (topics or group.topics):
        raise Failure(f"{words.name(name)} has no offsets. Give a topic: `pykbroker groups reset GROUP TOPIC`")
    partitions = topic_facts.chosen(topic_facts.require(kafka, topics or group.topics), options.partition)
    return group, topic_facts.offsets_at(kafka, options.to, list_offsets(kafka, partitions, END))


def _move(partition: TopicPartition, old: int | None, new: int) -> list[str]:
    if old is None or old == new:
        effect = "had no offset" if old is None else "stays"
    else:
        effect = f"{words.count(abs(old - new), 'record')} would be {'read again' if new < old else 'skipped'}"
    return [f"{partition.topic} {partition.partition}", f"{figure(old)} → {figure(new)}", effect]


def _commit(kafka: Kafka, name: str, targets: Offsets) -> None:
    try:
        # A cluster's first commit waits until the topic __consumer_offsets is created.
        with kafka.clone(kafka.stall_timeout) as client:
            commit(client, name, targets)
    except BrokerError as error:
        if error.code == ErrorCode.UNKNOWN_MEMBER_ID:
            raise Failure(f"a member has just joined {words.name(name)}: stop it first. Nothing was changed.") from None
        raise


def _require_stopped(group: Group) -> None:
    if group_facts.is_active(group):
        clients = words.names(member.client for member in group.members) or "its members"
        raise Failure(f"{words.name(group.name)} is still reading: stop {clients} first. Nothing was changed.")


def _delete(kafka: Kafka, options: Namespace) -> None:
    from pykbroker.client import admin

    groups = group_facts.require(kafka, options.names)
    for group in groups:
        _require_stopped(group)
    if not (options.yes or options.json):
        table(map(_summary, _reports(kafka, groups)))
    confirm(options, f"Delete {words.names(options.names)} with all committed offsets?")
    for group in groups:
        entry = admin.delete_group(kafka, group.name)
        check(group.name, entry.error_code, entry.error_message)
        result(options, f"Deleted {words.name(group.name)}.", name=group.name, deleted=True)
