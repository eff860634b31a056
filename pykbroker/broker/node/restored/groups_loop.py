"""Removes the snapshot's members from each partition of __consumer_offsets that a restored broker comes to lead."""

from functools import partial
from math import inf
from typing import TYPE_CHECKING, Final

import trio

from pykbroker.broker.coordinator.group.classic.group import ClassicGroup
from pykbroker.broker.coordinator.group.classic.records import GROUP_METADATA_VERSION
from pykbroker.broker.coordinator.group.group_shard import GroupShard
from pykbroker.broker.coordinator.group.member_timers import session_timer
from pykbroker.broker.coordinator.shard import CoordinatorRecord, Outcome
from pykbroker.broker.metadata.topic_names import GROUP_METADATA_TOPIC
from pykbroker.broker.node.restored.restore import Restore
from pykbroker.errors import KafkaError
from pykbroker.events.journal import JOURNAL
from pykbroker.protocol.persisted.group.group_metadata import GroupMetadataKey, GroupMetadataValue

if TYPE_CHECKING:
    from pykbroker.broker.metadata.delta import MetadataDelta
    from pykbroker.broker.metadata.image import MetadataImage
    from pykbroker.broker.services import Services

RETRY_PAUSE: Final = 0.02  # seconds, while a partition loads or lacks replicas


class RestoredGroups:
    """Subscribe it to the metadata before the coordinators, and start run() in a nursery.

    `is_pending` means that the marker file exists. Set it to false when that is removed.
    """

    def __init__(self, broker: Services, restore: Restore, *, is_pending: bool) -> None:
        self._broker, self._restore, self.is_pending = broker, restore, is_pending
        self._led: set[int] = set()
        self._unprepared: set[int] = set()  # those of them that may have members of the snapshot
        self._has_work, self._round_ended = trio.Event(), trio.Event()

    def on_metadata_update(self, delta: MetadataDelta, image: MetadataImage) -> None:
        topic = image.topics.get(GROUP_METADATA_TOPIC)
        if topic is None or topic.id not in delta.changed_topics:
            return
        led = {number for number, each in topic.partitions.items() if each.leader == self._broker.node_id}
        elected, self._led = led - self._led, led
        self._unprepared = self._unprepared & led | set(filter(self._may_have_members, elected))
        self._has_work.set()

    def _may_have_members(self, number: int) -> bool:
        """An unchanged log means that its first leader after the restore has ended before it removed them."""
        partition = self._broker.replicas.find(GROUP_METADATA_TOPIC, number)
        end = self._restore.group_log_ends.get(number, 0)
        return self.is_pending or (partition is not None and partition.log.log_end_offset <= end)

    async def wait_until_prepared(self) -> None:
        while self._unprepared:
            self._round_ended = trio.Event()
            await self._round_ended.wait()

    async def run(self) -> None:
        """Runs until cancelled."""
        JOURNAL.set(None)  # `why` must not report the expired sessions as a problem of clients
        while True:
            with trio.move_on_after(RETRY_PAUSE if self._unprepared else inf):
                await self._has_work.wait()
            self._has_work = trio.Event()
            async with trio.open_nursery() as nursery:
                for number in self._unprepared:
                    nursery.start_soon(self._prepare, number, name="restored groups")
            self._round_ended.set()

    async def _prepare(self, number: int) -> None:
        runtime = self._broker.groups.runtime
        if number not in runtime.partitions() or runtime.is_loading(number):
            return
        # An inactive partition has failed to load, which is logged.
        if not runtime.is_active(number) or await self._remove_members(number):
            self._unprepared.discard(number)

    async def _remove_members(self, number: int) -> bool:
        """Returns whether they are gone, and that is committed."""
        runtime, clock = self._broker.groups.runtime, self._broker.clock
        try:
            await runtime.write(number, partial(_empty_classic_groups, clock.wall_ms()))
            runtime.begin(number, partial(_end_sessions, clock.monotonic()))
            runtime.step()
            return bool(await runtime.write(number, lambda shard: Outcome(not any(g.members for g in shard.groups))))
        except KafkaError:  # replicas are missing, or the leadership has moved
            return False


def _empty_classic_groups(now_ms: int, shard: GroupShard) -> Outcome[None]:
    """Replaces each group by records. A LeaveGroup would remove the members from memory even if its write fails."""
    out: Outcome[None] = Outcome()
    out.atomic = False
    for group in shard.groups:
        if isinstance(group, ClassicGroup) and group.members:
            empty = GroupMetadataValue(group.protocol_type or "", group.generation_id + 1, None, None, now_ms, [])
            out.records.append(CoordinatorRecord(GroupMetadataKey(group.group_id), empty, GROUP_METADATA_VERSION))
            shard.classic.rebalancer.forget(group)
    return out


def _end_sessions(now: float, shard: GroupShard) -> Outcome[None]:
    for group in shard.groups:
        for member_id in group.members:
            shard.timers.schedule(session_timer(group, member_id), now)
    return Outcome()
