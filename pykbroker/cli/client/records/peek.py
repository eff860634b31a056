"""consume --peek: finds a group's next records. It neither joins the group nor commits, so the group may be active."""

from pykbroker.cli.client import group_facts, topic_facts
from pykbroker.cli.client.connection import Kafka
from pykbroker.cli.client.group_progress import with_next_offsets
from pykbroker.cli.client.reader import report_offsets_after_the_end
from pykbroker.cli.client.screen import Failure, remark, warn
from pykbroker.text import words
from pykbroker.workbench.client.offsets import Offsets
from pykbroker.workbench.serde.position import Position

_SHOWN = {"start": "all are shown (-o end shows none)", "end": "none are shown"}


class Peek:
    """The offsets of a group. Raises Failure if the group does not exist."""

    def __init__(self, kafka: Kafka, name: str) -> None:
        self._kafka, self._name = kafka, words.name(name)
        self._group = with_next_offsets(kafka, *group_facts.require(kafka, [name]))

    def topics(self) -> list[str]:
        """Returns the existing topics that the group subscribes to or has offsets for. Raises Failure if none."""
        wanted = self._group.topics
        if not wanted:
            raise Failure(f"the group {self._name} has no offsets and no subscription: give a topic")
        existing = topic_facts.find(self._kafka, wanted)
        if missing := [name for name in wanted if name not in existing]:
            problem = f"the group {self._name} reads {words.names(missing)}, which cannot be found"
            if not existing:
                raise Failure(f"{problem}; `pykbroker topics` lists the topics")
            warn(problem)
        return list(existing)

    def starts(self, default: Position, ends: Offsets) -> Offsets:
        """Returns the committed offsets. A partition without one starts at `default`, with a notice."""
        committed = {key: offset for key in ends if (offset := self._group.offset(*key)) is not None}
        report_offsets_after_the_end(self._kafka, committed)
        if self._group.type == "share":
            remark(f"{self._name} is a share group, so its members may have acknowledged some of these records.")
        uncommitted = {key: end for key, end in ends.items() if key not in committed}
        if uncommitted:
            topics = words.names(sorted({key.topic for key in uncommitted}))
            remark(
                f"The group {self._name} has no offset in {words.count(len(uncommitted), 'partition')} of {topics}, "
                f"where its auto.offset.reset decides. Of the records there, {_SHOWN[default.kind]}."
            )
        return dict(sorted((committed | topic_facts.offsets_at(self._kafka, default, uncommitted)).items()))
