"""kafka-streams-application-reset. Kafka: StreamsResetter.

Unlike Kafka's tool, it checks its arguments before the first change, and --dry-run removes no members.
"""

import re
from argparse import Namespace
from collections.abc import Collection, Iterable, Mapping

from pykbroker.cli.client import group_facts, topic_facts
from pykbroker.cli.client.screen import Failure, remark
from pykbroker.cli.common import streams_state
from pykbroker.cli.scripts import offsets_file, reset_offsets
from pykbroker.cli.scripts.command import Script, connect, read_settings
from pykbroker.ids import TopicPartition
from pykbroker.workbench.client import Client, admin, offsets
from pykbroker.workbench.client.offsets import Offsets
from pykbroker.workbench.serde.position import Position
from pykbroker.workbench.state.model import Group

DEFAULT_SERVER = "localhost:9092"
# The endings of the topics that Kafka Streams creates. The last two forms belong to foreign-key joins.
_INTERNAL_ENDING = re.compile(
    r"-(changelog|repartition|subscription-(registration|response)-topic"
    r"|KTABLE-FK-JOIN-SUBSCRIPTION-(REGISTRATION|RESPONSE)-[0-9]+-topic)$"
)


def main(script: Script) -> int:
    options = _parse(script)
    application, settings = options.application_id, read_settings(options)
    if options.bootstrap_server is None and "bootstrap.servers" not in settings:
        options.bootstrap_server = DEFAULT_SERVER
    with connect(options, settings) as client:
        group = group_facts.find(client, [application]).get(application)
        active = group if group and group_facts.is_active(group) else None
        if active and not options.force:
            raise _still_active(active)
        topics = topic_facts.find(client)
        internal = _internal_topics(topics, options)
        inputs, intermediates = (
            topic_facts.chosen(topics[name] for name in sorted(topics.keys() & names))
            for names in (options.input_topics, set(options.intermediate_topics) - set(options.input_topics))
        )
        plan = None if options.from_file is None else _read_plan(options, inputs)
        if active:
            print(f"Force deleting all active members in the group: {application}")
            if not options.dry_run:
                admin.remove_members(client, application)
        if options.dry_run:
            print("----Dry run displays the actions which will be performed when running Streams Reset Tool----")
        are_found = _list_topics(topics, options)
        if inputs or intermediates:
            targets = _input_offsets(client, inputs, plan, options) | _end_offsets(client, intermediates, application)
            if not options.dry_run:
                offsets.commit(client, application, targets)
            print("Done.")
        print(f"Deleting {'specified' if options.internal_topics else 'inferred'} internal topics {_listed(internal)}")
        if internal and not options.dry_run:
            admin.delete_topics(client, sorted(set(internal)))
        print("Done.", flush=True)
    if not options.dry_run:
        remark(streams_state.advise_deleting(application))
    return 0 if are_found else 1


def _parse(script: Script) -> Namespace:
    script.add_connection(servers=["--bootstrap-servers"], files=["--config-file"], zookeeper=True)
    script.add_argument("--application-id", required=True, metavar="ID")
    for flag, text in (
        ("--input-topics", "reset the offsets of these topics (default: to the earliest)"),
        ("--intermediate-topics", "skip to the end of these topics"),
        ("--internal-topics", "delete only these of the application's internal topics"),
    ):
        script.add_argument(flag, action="extend", type=_names, default=[], metavar="TOPIC,...", help=text)
    reset_offsets.add_targets(script, "read the offsets from lines of TOPIC,PARTITION,OFFSET")
    script.add_argument("--dry-run", action="store_true", help="print the actions, and change nothing")
    script.add_argument("--force", action="store_true", help="remove the members that a stopped application has left")
    return script.parse()


def _names(text: str) -> list[str]:
    return [name for name in text.split(",") if name]


def _listed(names: Iterable[str]) -> str:
    return f"[{', '.join(names)}]"


def _still_active(group: Group) -> Failure:
    members = _listed(member.id for member in group.members)
    return Failure(
        f"Consumer group '{group.name}' is still active and has following members: {members}. Stop all instances "
        "of the application. If they have stopped, add --force to remove their members. Nothing was changed."
    )


def _internal_topics(existing: Iterable[str], options: Namespace) -> list[str]:
    """Returns the topics to delete. Raises Failure if --internal-topics names any other topic."""
    own = {*options.input_topics, *options.intermediate_topics}
    inferred = [
        name
        for name in existing
        if name.startswith(f"{options.application_id}-") and _INTERNAL_ENDING.search(name) and name not in own
    ]
    if others := [name for name in options.internal_topics if name not in inferred]:
        raise Failure(
            f"Invalid topic specified in the --internal-topics option: {', '.join(others)}. "
            f"Choose among the application's internal topics, {_listed(inferred)}. Nothing was changed."
        )
    return options.internal_topics or inferred


def _read_plan(options: Namespace, inputs: list[TopicPartition]) -> Offsets:
    name = options.application_id
    plan = offsets_file.read(options.from_file, [name], [name], only_group=name).get(name, {})
    for topic, number in inputs:
        if (topic, number) not in plan:
            raise Failure(f"{options.from_file} lacks a line {topic},{number},OFFSET. Nothing was changed.")
    return {partition: plan[partition] for partition in inputs}


def _list_topics(existing: Collection[str], options: Namespace) -> bool:
    """Prints the topics whose offsets are to be reset. Returns whether all of them exist."""
    if not (options.input_topics or options.intermediate_topics):
        print("No input or intermediate topics specified. Skipping seek.")
    if options.input_topics:
        print(f"Reset-offsets for input topics {_listed(options.input_topics)}")
    if options.intermediate_topics:
        print(f"Seek-to-end for intermediate topics {_listed(options.intermediate_topics)}")
    are_found = True
    for kind, names, label in (
        ("input", options.input_topics, "Topic: "),
        ("intermediate", options.intermediate_topics, "Topic:"),
    ):
        if missing := [label + name for name in names if name not in existing]:
            print(f"Following {kind} topics are not found, skipping them", *missing, sep="\n")
            are_found = False
    return are_found


def _ends(client: Client, partitions: Iterable[TopicPartition]) -> Offsets:
    isolation = "read_committed" if client.settings.get("isolation.level") == "read_committed" else "read_uncommitted"
    return offsets.list_offsets(client, partitions, offsets.END, isolation)


def _input_offsets(client: Client, inputs: list[TopicPartition], plan: Offsets | None, options: Namespace) -> Offsets:
    """Prints and returns the new offsets of the input topics."""
    if not inputs:
        return {}
    print(f"Following input topics offsets will be reset to (for consumer group {options.application_id})")
    starts, ends = offsets.list_offsets(client, inputs, offsets.START), _ends(client, inputs)
    position = options.position or Position("start")
    if options.shift_by is not None:
        # Without a committed offset, Kafka's tool shifts from the position at which its consumer would start.
        first = starts if client.settings.get("auto.offset.reset") == "earliest" else ends
        current = first | offsets.committed(client, options.application_id, inputs)
        plan = {partition: current[partition] + options.shift_by for partition in inputs}
    elif position.kind == "offset":
        plan = dict.fromkeys(inputs, position.number)
    targets = topic_facts.offsets_at(client, position, ends) if plan is None else _clamped(plan, starts, ends)
    for (topic, number), offset in targets.items():
        if position.kind == "time" and offset == ends[TopicPartition(topic, number)]:
            print(
                f"Partition {number} from topic {topic} is empty, without a committed record. "
                "Falling back to latest known offset."
            )
    for (topic, number), offset in targets.items():
        print(f"Topic: {topic} Partition: {number} Offset: {offset}")
    return targets


def _clamped(plan: Mapping[TopicPartition, int], starts: Offsets, ends: Offsets) -> Offsets:
    """Limits the offsets to those of the logs. Like Kafka's tool, also reports an offset that equals a limit."""
    targets = {key: Position("offset", offset).within(starts[key], ends[key]) for key, offset in plan.items()}
    for partition, target in targets.items():
        if target in (starts[partition], ends[partition]):
            relation = "higher than latest" if plan[partition] >= ends[partition] else "lower than earliest"
            print(f"New offset ({plan[partition]}) is {relation} offset. Value will be set to {target}")
    return targets


def _end_offsets(client: Client, intermediates: list[TopicPartition], application: str) -> Offsets:
    """Prints the intermediate topics, once for each partition, and returns their new offsets."""
    if intermediates:
        print(f"Following intermediate topics offsets will be reset to end (for consumer group {application})")
        print(*(f"Topic: {topic}" for topic, _ in intermediates), sep="\n")
    return _ends(client, intermediates)
