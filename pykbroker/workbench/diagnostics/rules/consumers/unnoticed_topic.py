"""A classic group has not assigned a new topic or new partitions, because its leader has stale metadata.

Classic members do not send their subscription patterns, so the rule sees only the topics that they list. With the
newer protocols the broker computes the assignment, and sees changes immediately.

Kafka Streams needs more than to notice new partitions, so it gets the note of grown_inputs.py instead.
"""

from typing import TYPE_CHECKING

from pykbroker.errors import MalformedFrame
from pykbroker.events.topics import PartitionsAdded
from pykbroker.ids import TopicPartition
from pykbroker.text import words
from pykbroker.text.advice import command
from pykbroker.text.release_option import release_option
from pykbroker.workbench.diagnostics.positions import EARLIEST, PositionRule
from pykbroker.workbench.diagnostics.recent import Recent
from pykbroker.workbench.diagnostics.rule import Finding, Findings, Over
from pykbroker.workbench.diagnostics.rules.consumers.grown_inputs import GrownInputs
from pykbroker.workbench.diagnostics.starts import Start
from pykbroker.workbench.diagnostics.view import View
from pykbroker.workbench.state.groups import GroupView

if TYPE_CHECKING:
    from pykbroker.broker.coordinator.group.classic.group import ClassicGroup

CERTAIN_AFTER = 5.0
MAX_GROUPS_PER_SWEEP = 10  # groups whose assignments one sweep decodes
# Other assignors may leave partitions out on purpose.
ASSIGNING_ALL = frozenset(("range", "roundrobin", "sticky", "cooperative-sticky", "RoundRobinAssigner"))


class UnnoticedTopic(PositionRule):
    EVENTS = (*PositionRule.EVENTS, PartitionsAdded)
    CAUSED_BY = ("dead_member",)

    def __init__(self) -> None:
        super().__init__()
        self._resets: Recent[str, int] = Recent()  # where each group has last started without an offset
        # The key is the group, its generation and the id of one of its members.
        self._known: Recent[tuple[str, int, str], dict[str, int]] = Recent()
        self._open_subjects: list[tuple[str, str]] = []
        self._grown_inputs = GrownInputs()

    def on_event(self, event: object, view: View) -> Findings:
        if isinstance(event, PartitionsAdded):
            self._grown_inputs.add(event, view)
        return super().on_event(event, view)

    def started(self, start: Start, view: View) -> None:
        if start.reset is not None and not start.is_ambiguous:
            self._resets[start.group] = start.reset

    def sweep(self, view: View) -> Findings:
        yield from self._grown_inputs.findings(view)
        yield from (Over(subject) for subject in self._open_subjects if subject[0] not in view.groups)
        self._open_subjects = []
        if not view.groups:
            return
        from pykbroker.broker.coordinator.group.classic.group import ClassicGroup

        read = 0
        for group_view in view.groups.values():
            group = group_view.group
            if not (isinstance(group, ClassicGroup) and group.state == "Stable" and group.members):
                continue
            key = group_view.name, group.generation_id, next(iter(group.members))
            if key not in self._known and group.protocol_name in ASSIGNING_ALL and read < MAX_GROUPS_PER_SWEEP:
                # Read the group again: another rule may have cached its members during a rebalance earlier in this
                # sweep.
                self._known[key] = _known_partitions(view.group(group_view.name) or group_view, group)
                read += 1
            for topic, known in self._known.get(key, {}).items():
                yield from self._unnoticed(group_view, topic, known, view)

    def _unnoticed(self, seen: GroupView, name: str, known: int, view: View) -> Findings:
        group, topic = seen.name, view.broker.image.topics.get(name)
        if topic is None or len(topic.partitions) <= known:
            return
        new = range(known, len(topic.partitions))
        if any(view.has_records(TopicPartition(name, number)) for number in new):
            description = f"{words.count(len(new), 'new partition')} of" if known else "the new topic"
            text = f"Group {words.name(group)} has not noticed {description} {words.name(name)}, where records wait. "
            if not known and not all(name in member.topics for member in seen.members):
                text += (
                    "Only some of its members subscribe to it, and some clients, such as KafkaJS, assign only the "
                    "leader's topics. Give each subscription its own group.id. Another cause is old metadata. "
                )
            text += "Clients look for changes at their start, and every 5 min by default (metadata.max.age.ms)."
            text += _outlook(seen, name, new, self._resets.get(group))
            if not known:
                text += " To avoid this, create the topic before its consumers start."
            if not known and _zookeeper_mode_differs(view):
                option = release_option("3.9-zookeeper")
                text += f" If they rely on Kafka with ZooKeeper to auto-create it, use {option}."
            self._open_subjects.append((group, name))
            yield Finding((group, name), text, group=group, topic=name, after=CERTAIN_AFTER, ends_cured=True)


def _outlook(seen: GroupView, topic: str, new: range, last_reset: int | None) -> str:
    """Advises a reset of only the partitions without an offset, because the group would repeat the others' records."""
    numbers = [number for number in new if TopicPartition(topic, number) not in seen.committed]
    if not numbers:
        return " Restart the consumers to end the wait."
    if last_reset == EARLIEST:  # if its setting has changed since, skipped_records.py gives the reset
        return " With auto.offset.reset=earliest, which fits its earlier start, the group then reads these records."
    selection = [] if numbers == list(range(new.stop)) else ["-p", ",".join(map(str, numbers))]
    reset = command("groups reset", [seen.name, topic], [*selection, "--to", "start"])
    return (
        " With auto.offset.reset=earliest, the group then reads these records. With latest, the default of most "
        "clients, it skips them as soon as it notices the change, also after a restart. In that case, stop the "
        f"consumers, run {reset}, and start them again."
    )


def _zookeeper_mode_differs(view: View) -> bool:
    """Returns whether the broker reports a topic as unknown while it creates it. kafka-go then never asks again."""
    config = view.broker.config
    is_leaderless = config.release is not None and "leaderless_new_topics" in config.release.behaviours
    return config.auto_create_topics_enable and not is_leaderless


def _known_partitions(seen: GroupView, group: ClassicGroup) -> dict[str, int]:
    """Returns the partition count of each subscribed topic according to the group's assignment."""
    from pykbroker.broker.coordinator.group.classic.subscription import parse_subscription

    known = {topic: 0 for member in seen.members for topic in member.topics}
    partitions = [partition for member in seen.members for partition in member.partitions]
    # During a cooperative rebalance, a moving partition appears only in its previous owner's subscription.
    for member in group.members.values():
        if subscription := dict(member.protocols).get("cooperative-sticky"):
            try:
                owned = parse_subscription(subscription).owned_partitions
            except MalformedFrame:  # A subscription may be malformed, because the coordinator does not validate it.
                return {}
            partitions += [TopicPartition(entry.topic, number) for entry in owned for number in entry.partitions]
    for topic, number in partitions:
        if topic in known:
            known[topic] = max(known[topic], number + 1)
    return known
