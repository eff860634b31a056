"""Evaluates the assignment of each stable group once per generation, and only a few groups at a time."""

from collections.abc import Callable, Iterator

from pykbroker.broker.coordinator.group.classic.group import ClassicGroup
from pykbroker.broker.coordinator.group.consumer.group import ConsumerGroup
from pykbroker.workbench.diagnostics.view import View
from pykbroker.workbench.state.groups import GroupView

_MAX_BYTES = 32 * 1024  # subscription and assignment bytes read per sweep; a larger group is skipped
_BYTES_PER_GROUP = 300
_BYTES_PER_ENTRY = 16


class StableGroups[T]:
    def __init__(self, evaluate: Callable[[GroupView, View], T | None]) -> None:
        self._evaluate = evaluate
        self._verdicts: dict[tuple[str, int, str], T | None] = {}

    def findings(self, view: View) -> Iterator[tuple[GroupView, T]]:
        """Yields each group with its result.

        A group is left out in the first sweep of a new generation, so that a rebalance ends the group's open episode.
        """
        before, self._verdicts, room = self._verdicts, {}, _MAX_BYTES
        for group_view in view.groups.values():
            group = group_view.group
            if not group_view.is_stable or len(group.members) < 2:
                continue
            if isinstance(group, ConsumerGroup):
                generation = group.epochs.group
            elif isinstance(group, ClassicGroup) and group.protocol_name != "stream":
                generation = group.generation_id
            else:
                continue
            # The key includes a member id, because a recreated group reuses generation numbers.
            key = group_view.name, generation, next(iter(group.members))
            if key in before:
                verdict = self._verdicts[key] = before[key]
                if verdict is not None:
                    yield group_view, verdict
            elif room > 0:
                size = _size(group)
                room -= size + _BYTES_PER_GROUP
                self._verdicts[key] = self._evaluate(group_view, view) if size <= _MAX_BYTES else None


def _size(group: ClassicGroup | ConsumerGroup) -> int:
    if isinstance(group, ClassicGroup):
        return sum(
            len(member.assignment) + len(member.metadata(group.protocol_name) or b"")
            for member in group.members.values()
        )
    return _BYTES_PER_ENTRY * sum(
        len(member.topics) + sum(map(len, member.owned.values())) for _, member in group.members.items()
    )
