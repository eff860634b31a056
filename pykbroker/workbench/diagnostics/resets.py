"""Writes the advice to move a group's offset, with the command that does so."""

from pykbroker.ids import TopicPartition
from pykbroker.text.advice import command

_MAX_GROUP_LENGTH = 255


def reset_advice(group: str, partition: TopicPartition, offset: int) -> str:
    """Returns a clause that begins with "stop the group". It has no command if the name cannot be printed exactly.

    The command uses --to, not --shift-by, because it then needs no committed offset and is safe to repeat.
    """
    return _advice(group, partition.topic, str(partition.partition), str(offset))


def reset_to_start_advice(group: str, topic: str, numbers: list[int]) -> str:
    """Works like reset_advice(), for the first offsets of several partitions."""
    return _advice(group, topic, ",".join(map(str, numbers)), "start")


def _advice(group: str, topic: str, partitions: str, target: str) -> str:
    if not group.isprintable() or len(group) > _MAX_GROUP_LENGTH:
        return f"stop the group and reset its offset in partition {partitions} to {target}"
    return f"stop the group and run {command('groups reset', [group, topic], ['-p', partitions, '--to', target])}"
