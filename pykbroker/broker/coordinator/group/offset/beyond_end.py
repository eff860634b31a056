"""Finds the committed offsets that a power failure has left beyond the end of their partitions."""

from typing import TYPE_CHECKING

from pykbroker.broker.coordinator.shard import Outcome
from pykbroker.events.journal import note
from pykbroker.events.offsets import OffsetBeyondEnd

if TYPE_CHECKING:
    from pykbroker.broker.coordinator.group.group_shard import GroupShard
    from pykbroker.broker.services import Services

MAX_EVENTS = 100  # for each shard


def note_offsets_beyond_end(broker: Services, shard: GroupShard) -> Outcome[None]:
    """Checks a shard that was elected at the broker's start, as soon as it is loaded.

    Its offsets are older than this broker's leaderships, so records that have arrived since then cannot hide one.
    """
    count = 0
    for group, offsets in shard.offsets.offsets.groups():
        for tp, commit in offsets.items():
            replica = broker.replicas.find(*tp)
            if replica is None or not replica.is_leader or commit.offset <= replica.epoch_start_offset:
                continue
            if commit.is_of(replica.topic_id) and (count := count + 1) <= MAX_EVENTS:
                note(OffsetBeyondEnd(group, tp, commit.offset, replica.epoch_start_offset))
    return Outcome()
