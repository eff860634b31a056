"""pykbroker topics: a replacement for kafka-topics, and for kafka-configs on topics.

The metadata lists a dead broker until its session expires, or while there is no controller. The command waits --timeout
seconds for that broker, prints what the others report, and exits with 1.
"""

import time
from argparse import Namespace
from collections.abc import Collection
from typing import Any

from pykbroker.broker.config.redaction import redact_text
from pykbroker.broker.metadata.topic_names import why_unalterable, why_undeletable
from pykbroker.cli.client import group_facts, topic_facts
from pykbroker.cli.client.connection import Kafka, advising
from pykbroker.cli.client.screen import Failure, as_cell, confirm, figure, remark, remark_on_cells, result, table
from pykbroker.cli.common.output import as_json
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.text import words
from pykbroker.workbench.state.model import Count, Partition, Topic

Report = dict[str, Any]  # a topic as --json prints it
_UNKNOWN = "unknown: not reported by the broker"
_FEWER_PARTITIONS = "Kafka cannot remove partitions. Create a new topic, and copy the records with `save` and `load`."


def run(kafka: Kafka, options: Namespace) -> None:
    verbs = {"list": _list, "describe": _describe, "create": _create, "alter": _alter, "delete": _delete}
    # Without a controller, the metadata lists a dead broker forever. The reports then show what the others know.
    error = topic_facts.skip_unreachable_brokers(kafka) if options.verb in ("list", "describe") else None
    verbs[options.verb](kafka, options)
    if error is not None:
        skipped = f"broker{'s' if len(kafka.skipped) > 1 else ''} {words.names(map(str, kafka.skipped))}"
        raise Failure(f"the records, sizes and groups of {skipped} are left out") from error


def _list(kafka: Kafka, options: Namespace) -> None:
    reports = _reports(
        kafka, [topic for topic in topic_facts.find(kafka).values() if options.all or not topic_facts.is_hidden(topic)]
    )
    if options.json:
        print(as_json(reports))
    elif reports:
        _print_summaries(reports)
    else:
        remark("There are no topics yet. `pykbroker topics create orders` creates one.")


def _reports(kafka: Kafka, topics: list[Topic]) -> list[Report]:
    sizes = topic_facts.sizes(kafka, topics)
    return _counted_reports(topic_facts.with_counts(kafka, topics, sizes), sizes, group_facts.readers(kafka))


def _counted_reports(
    topics: list[Topic], sizes: dict[tuple[str, int], int], readers: dict[str, list[str]] | None
) -> list[Report]:
    return [
        {
            "name": topic.name,
            **count_fields(topic),
            "bytes": sum(sizes.get((topic.name, number), 0) for number in topic.partitions) if sizes else None,
            "groups": None if readers is None else readers.get(topic.name, []),
            "partitions": [
                _partition_report(number, partition, sizes.get((topic.name, number)))
                for number, partition in topic.partitions.items()
            ],
        }
        for topic in topics
    ]


def count_fields(topic: Topic) -> Report:
    """Returns the fields of --json for a topic's records. `records` counts offsets, as it has in all releases."""
    spans = (offsets.end - offsets.start for offsets in topic.offsets.values())
    return {"records": sum(spans), "readable": topic.readable._asdict()}


def _partition_report(number: int, partition: Partition, size: int | None) -> Report:
    start, end = partition.offsets[:2] if partition.offsets else (None, None)
    brokers = {"leader": partition.leader, "replicas": partition.replicas, "in_sync": partition.in_sync}
    return {"partition": number, "start": start, "end": end, "bytes": size, **brokers}


def _print_summaries(reports: list[Report]) -> None:
    table(map(_summary, reports), figures=(1, 2, 3))
    _remark_on_counts(reports)


def _remark_on_counts(reports: list[Report]) -> None:
    remark_on_cells((report["name"], Count(**report["readable"])) for report in reports)


def _summary(report: Report) -> list[str]:
    offline = sum(row["end"] is None for row in report["partitions"])
    return [
        report["name"],
        words.count(len(report["partitions"]), "partition") + (f" ({offline} without a leader)" if offline else ""),
        str(as_cell(Count(**report["readable"]))),
        _size(report["bytes"]),
        _readers(report["groups"]),
    ]


def _readers(groups: list[str] | None) -> str:
    if groups is None:
        return "its groups are unknown"
    return f"read by {words.names(groups)}" if groups else "no group reads it"


def _size(number: int | None) -> str:
    return "-" if number is None else words.size(number)


def _describe(kafka: Kafka, options: Namespace) -> None:
    topics = topic_facts.require(kafka, options.names)
    for topic, report in zip(topics, _reports(kafka, topics), strict=True):
        configs = _redacted(topic_facts.configs(kafka, topic.name))
        producers = topic_facts.producers(kafka, topic)
        is_reported = bool(configs or topic_facts.configs(kafka, topic.name, with_defaults=True))
        if options.json:
            if not is_reported:
                remark(f"Warning: the configs of {topic.name} are unknown, because the broker does not report them.")
            print(as_json(report | {"configs": configs, "producers": producers}))
            continue
        print(f"{topic.name}: {', '.join(_summary(report)[1:4])}\n")
        head = ["partition", "start", "end", "size", "leader", "replicas", "in sync"]
        table([head, *map(_partition, report["partitions"])], figures=(0, 1, 2, 4))
        print()
        rows = [["config", _config(name, value)] for name, value in configs.items()]
        if not rows:
            rows = [["config", "the defaults" if is_reported else _UNKNOWN]]
        readers = _UNKNOWN if report["groups"] is None else ", ".join(map(words.name, report["groups"])) or "no group"
        table([*rows, ["written by", _writers(producers)], ["read by", readers]])
        _remark_on_counts([report])


def _partition(row: dict[str, Any]) -> list[str]:
    brokers = [",".join(map(str, row[key])) for key in ("replicas", "in_sync")]
    leader = "none" if row["leader"] < 0 else str(row["leader"])
    return [str(row["partition"]), figure(row["start"]), figure(row["end"]), _size(row["bytes"]), leader, *brokers]


def _redacted(configs: dict[str, str]) -> dict[str, str]:
    """Hides secrets in URLs. Other secrets need no hiding, because the broker returns no value for a secret config."""
    return {name: redact_text(value) for name, value in configs.items()}


def _config(name: str, value: str) -> str:
    if value.isdecimal() and name.endswith((".ms", ".bytes")):
        return f"{name}={value} ({words.duration(int(value) / 1000) if name.endswith('.ms') else _size(int(value))})"
    return f"{name}={value}"


def _writers(producers: dict[int, int] | None) -> str:
    if not producers:
        return "not reported by the broker" if producers is None else "no recent idempotent producer"
    age = words.duration(max(0, time.time() - max(producers.values()) / 1000))
    return f"{words.count(len(producers), 'idempotent producer')}; the last record is {age} old"


def _create(kafka: Kafka, options: Namespace) -> None:
    from pykbroker.cli.client import topic_changes
    from pykbroker.workbench.client.admin import DEFAULT

    configs, partitions, replicas = dict(options.set or ()), options.partitions or DEFAULT, options.replicas or DEFAULT
    shown = _redacted(configs)
    for name in options.names:
        if options.if_not_exists and topic_facts.find(kafka, [name]):
            result(options, f"{name} exists already.", name=name, created=False)
            continue
        with advising(ErrorCode.TOPIC_ALREADY_EXISTS, "Add --if-not-exists to leave it as it is."):
            topic = topic_changes.create(kafka, name, partitions, configs, replicas)
        parts = [words.count(len(topic.partitions), "partition"), *(_config(*pair) for pair in shown.items())]
        result(options, f"Created {name}: {', '.join(parts)}.", name=name, created=True)


def _alter(kafka: Kafka, options: Namespace) -> None:
    from pykbroker.cli.client import topic_changes

    configs, unset = dict(options.set or ()), options.unset or []
    for key in sorted(configs.keys() & unset):
        remark(f"Warning: --set {key} is ignored, because --unset names it too.")
        del configs[key]
    shown = _redacted(configs)
    changes = configs | dict.fromkeys(unset)
    for reason in filter(None, (why_unalterable(name, changes) for name in options.names)):
        raise Failure(reason)
    for topic in topic_facts.require(kafka, options.names):
        name, count = topic.name, options.partitions or len(topic.partitions)
        _warn_of_unknown(unset, topic_facts.configs(kafka, name, with_defaults=True) if unset else {})
        with advising(ErrorCode.INVALID_PARTITIONS, _FEWER_PARTITIONS if count < len(topic.partitions) else ""):
            topic_changes.alter(kafka, topic, changes, count)
        parts = [words.count(count, "partition"), *(_config(*pair) for pair in shown.items())]
        parts += [f"the default {key}" for key in unset]
        result(options, f"{name} now has {', '.join(parts)}.", name=name, partitions=count, set=shown, unset=unset)


def _warn_of_unknown(unset: list[str], known: Collection[str]) -> None:
    """Warns because Kafka accepts the removal of any name. `known` is empty if the configs are unknown."""
    from pykbroker.text.near_names import closest

    for key in unset:
        if known and key not in known:
            advice = f" Did you mean {near[0]}?" if (near := closest(key, known)) else ""
            remark(f"Warning: --unset {words.name(key)} names no config of this topic.{advice}")


def deletable(kafka: Kafka, names: list[str]) -> list[Topic]:
    """Returns the topics to delete or purge. Raises Failure if one of them is missing or must keep its records."""
    chosen = topic_facts.require(kafka, names)
    for reason in filter(None, map(why_undeletable, names)):
        raise Failure(f"{reason}. Nothing was changed.")
    return chosen


def _delete(kafka: Kafka, options: Namespace) -> None:
    from pykbroker.cli.client import topic_changes
    from pykbroker.cli.client.changing.matching import unchanged_topics

    names = list(topic_facts.find(kafka, options.names)) if options.if_exists else options.names
    if not names:
        return
    chosen = deletable(kafka, names)
    sizes = topic_facts.sizes(kafka, chosen)
    chosen = topic_facts.with_counts(kafka, chosen, sizes)
    readers = None if options.yes else group_facts.readers(kafka)
    if not (options.yes or options.json):
        _print_summaries(_counted_reports(chosen, sizes, readers))
    counts = {topic.name: topic.readable for topic in chosen}
    confirm(options, f"Delete {words.names(counts)} with {Count.total(counts.values())}?")
    for topic in unchanged_topics(kafka, options, chosen, readers):
        topic_changes.delete(kafka, topic.name)
        text = f"Deleted {topic.name} with {topic.readable}."
        result(options, text, name=topic.name, deleted=True, **count_fields(topic))
