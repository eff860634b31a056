"""pykbroker groups: in place of kafka-consumer-groups."""

import sys
import time
from argparse import Namespace
from collections.abc import Collection
from typing import Any

from kafka import OffsetAndMetadata, TopicPartition, errors

from pykbroker.cli.client import group_facts, topic_facts
from pykbroker.cli.client.connection import Kafka, check_text
from pykbroker.cli.client.group_facts import Group
from pykbroker.cli.client.screen import Failure, confirm, figure, remark, result, table
from pykbroker.cli.client.topic_facts import END, Offsets
from pykbroker.cli.output import as_json
from pykbroker.text import words

Report = dict[str, Any]  # a group as --json prints it
_GLANCE_SECONDS = 0.5


def run(kafka: Kafka, options: Namespace) -> None:
    {"list": _list, "describe": _describe, "reset": _reset, "delete": _delete}[options.verb](kafka, options)


def _list(kafka: Kafka, options: Namespace) -> None:
    reports = _reports(kafka, group_facts.find(kafka).values())
    if options.trend:
        _add_trend(kafka, reports, options.trend)
    elif sys.stdout.isatty() and not options.json:
        # Between two commits every lag grows, so a glance tells the truth only about groups without members.
        _add_trend(kafka, [one for one in reports if one["lag"] and one["members"] == []], _GLANCE_SECONDS)
    if options.json:
        print(as_json(reports))
    elif reports:
        table(map(_summary, reports))
    else:
        remark("There are no groups yet. `pykbroker consume TOPIC -g NAME` reads as one.")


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
    topics = topic_facts.find(kafka)
    read = {partition for group in groups for partition in (*group.committed, *group.owners)}
    ends = topic_facts.offsets(kafka, read.intersection(topic_facts.with_leader(topics.values())), END)
    return [_report(group, ends, topics) for group in groups]


def _report(group: Group, ends: Offsets, topics: Collection[str]) -> Report:
    owners, rows = group.owners, []
    for partition in sorted({*group.committed, *owners}):
        committed, end = group.committed.get(partition), ends.get(partition)
        lag = None if committed is None or end is None else end - committed
        client = owners[partition].client if partition in owners else None
        rows.append(partition._asdict() | {"committed": committed, "end": end, "lag": lag, "client": client})
    lags = [max(0, row["lag"]) for row in rows if row["lag"] is not None]
    return {
        "name": group.name,
        "type": group.type,
        "state": group.state,
        "topics": group.topics,
        "missing_topics": [name for name in group.topics if name not in topics],
        "lag": sum(lags) if lags else None,
        "members": None if group.members is None else [member._asdict() for member in group.members],
        "partitions": rows,
    }


def _summary(report: Report) -> list[str]:
    return [words.name(report["name"]), words.names(report["topics"]) or "-", _standing(report), _members(report)]


def _standing(report: Report) -> str:
    parts = [f"the topic {words.name(name)} doesn't exist" for name in report["missing_topics"][:1]]
    if report["lag"]:
        parts.append(f"{report['lag']:,} behind")
        if rate := report.get("lag_per_second"):
            parts.append(f"{'growing' if rate > 0 else 'shrinking'} by {abs(round(rate) or rate):,}/s")
    rows = report["partitions"]
    if any(row["end"] is None for row in rows):
        parts.append("a partition has no leader")
    if any((row["lag"] or 0) < 0 for row in rows):
        parts.append("an offset lies beyond the end")
    if report["lag"] is not None and (unread := sum(row["committed"] is None and bool(row["end"]) for row in rows)):
        parts.append(f"nothing committed in {words.count(unread, 'partition')}")
    if parts or report["lag"] == 0:
        return ", ".join(parts) or "up to date"
    is_known = report["members"] is not None and report["type"] != "share"
    return "nothing committed" if is_known else f"a {report['type']} group"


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
        result(options, f"{words.name(report['name'])} ({kind}): {_standing(report)}, {_members(report)}", **report)
        if report["partitions"] and not options.json:
            keys = ("partition", "committed", "end", "lag")
            rows = [
                [row["topic"], *(figure(row[key]) for key in keys), row["client"] or "-"]
                for row in report["partitions"]
            ]
            print()
            table([["topic", *keys, "client"], *rows], figures=(1, 2, 3, 4))
        if report["members"] and not options.json:
            rows = [[one["client"], one["host"], str(len(one["partitions"])), one["id"]] for one in report["members"]]
            print()
            table([["client", "host", "partitions", "member"], *rows], figures=(2,))


def _reset(kafka: Kafka, options: Namespace) -> None:
    group, targets = _plan(kafka, options)
    name = words.name(group.name)
    moves = [one._asdict() | {"from": group.committed.get(one), "to": target} for one, target in targets.items()]
    if not options.json:
        table(_move(one, group.committed.get(one), target) for one, target in targets.items())
    if options.dry_run:
        result(options, "Nothing was changed.", name=group.name, changed=False, partitions=moves)
        return
    _require_stopped(group)
    confirm(options, f"Move the offsets of {name}?")
    kafka.ask(_commit, kafka, group.name, targets)
    result(options, f"Moved the offsets of {name}.", name=group.name, changed=True, partitions=moves)


def _plan(kafka: Kafka, options: Namespace) -> tuple[Group, Offsets]:
    name, *topics = options.names
    if topics and name not in group_facts.listed(kafka):
        remark(f"There is no group {words.name(name)} yet: a reset creates it.")
        group = Group(name, "classic", "Empty", [], {})
    else:
        [group] = group_facts.require(kafka, [name])
    if group.type == "share":
        raise Failure(f"{words.name(name)} is a share group: kafka-share-groups.sh moves its offsets")
    if not (topics or group.topics):
        raise Failure(f"{words.name(name)} has read nothing yet: name a topic after the group")
    partitions = topic_facts.chosen(topic_facts.require(kafka, topics or group.topics), options.partition)
    return group, topic_facts.offsets_at(kafka, options.to, topic_facts.offsets(kafka, partitions, END))


def _move(partition: TopicPartition, old: int | None, new: int) -> list[str]:
    if old is None or old == new:
        effect = "had no offset" if old is None else "stays"
    else:
        effect = f"{words.count(abs(old - new), 'record')} would be {'read again' if new < old else 'skipped'}"
    return [f"{partition.topic} {partition.partition}", f"{figure(old)} → {figure(new)}", effect]


def _commit(kafka: Kafka, name: str, targets: Offsets) -> None:
    offsets = {partition: OffsetAndMetadata(offset, "", -1) for partition, offset in targets.items()}
    for error in kafka.admin.alter_group_offsets(name, offsets).values():
        if error is errors.UnknownMemberIdError:
            raise Failure(f"a member has just joined {words.name(name)}: stop it first. Nothing was changed.")
        if error is not errors.NoError:
            raise error()


def _require_stopped(group: Group) -> None:
    if group.is_active:
        clients = words.names(member.client for member in group.members or ()) or "its members"
        raise Failure(f"{words.name(group.name)} is still reading: stop {clients} first. Nothing was changed.")


def _delete(kafka: Kafka, options: Namespace) -> None:
    groups = group_facts.require(kafka, options.names)
    for group in groups:
        _require_stopped(group)
    if not (options.yes or options.json):
        table(map(_summary, _reports(kafka, groups)))
    confirm(options, f"Delete {words.names(options.names)} with all committed offsets?")
    for group in groups:
        check_text(group.name, kafka.admin.delete_groups([group.name])[group.name])
        result(options, f"Deleted {words.name(group.name)}.", name=group.name, deleted=True)
