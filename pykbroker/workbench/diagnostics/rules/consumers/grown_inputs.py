"""Finds Kafka Streams applications whose input has got more partitions than their internal topics have.

A classic group does not send its topology, so an internal topic is recognized by its name and its partition count.
That topic may not depend on the input, so the note does not predict a failure.
"""

from collections import defaultdict
from collections.abc import Iterator

from pykbroker.events.topics import PartitionsAdded
from pykbroker.ids import Uuid
from pykbroker.text import words
from pykbroker.workbench.diagnostics.recent import Recent
from pykbroker.workbench.diagnostics.rule import Finding
from pykbroker.workbench.diagnostics.view import View
from pykbroker.workbench.state.groups import GroupView

_SUFFIXES = ("-changelog", "-repartition")
_AFTER = 5.0  # seconds in which an application that is not affected can take the new partitions
_MAX_SUSPECTS = 100


class GrownInputs:
    def __init__(self) -> None:
        # By group and input: the id of an internal topic, and the partition count that both had.
        self._suspects: Recent[tuple[str, str], tuple[Uuid, int]] = Recent(_MAX_SUSPECTS)

    def add(self, added: PartitionsAdded, view: View) -> None:
        grown = defaultdict(list)
        for name, count in added.names.items():
            if not name.endswith(_SUFFIXES):
                grown[count].append(name)
        for name, internal in view.broker.image.topics.by_name.items():
            count = len(internal.partitions)
            if name.endswith(_SUFFIXES) and count in grown and (group := _owner(name, view)) and group.is_streams:
                described = group.describe()
                for topic in {*described.subscribed, *described.offsets}.intersection(grown[count]):
                    self._suspects[group.name, topic] = internal.id, count

    def findings(self, view: View) -> Iterator[Finding]:
        topics = view.broker.image.topics
        for (name, topic), (internal_id, count) in list(self._suspects.items()):
            group, internal = view.group(name), topics.by_id(internal_id)
            is_unchanged = internal is not None and len(internal.partitions) == count and topic in topics
            if group is None or internal is None or not is_unchanged or _has_new_partition(group, topic, count):
                del self._suspects[name, topic]
                continue
            text = (
                f"Topic {words.name(topic)} has got more partitions, which the Kafka Streams application "
                f"{words.name(name)} has not taken yet. Its internal topic {words.name(internal.name)} still has "
                f'{count}. If the application fails with "invalid partitions", see `pykbroker help streams`.'
            )
            yield Finding((name, topic, internal_id), text, "info", name, topic, after=_AFTER, may_be_cause=False)


def _owner(internal: str, view: View) -> GroupView | None:
    """Returns the group with the longest id that begins the topic's name, if this broker coordinates one."""
    prefix = internal
    while prefix := prefix.rpartition("-")[0]:
        if group := view.group(prefix):
            return group
    return None


def _has_new_partition(group: GroupView, topic: str, count: int) -> bool:
    assigned = (partition for member in group.describe().members for partition in member.partitions)
    return any(name == topic and number >= count for name, number in (*assigned, *group.committed))
