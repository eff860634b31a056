"""Remembers the members' processes and containers for the next coordinator, which may be this broker after a restart.

A member is absent from the load of its group until its next join or heartbeat. Its connection to this coordinator
cannot be open, so the end of its remembered processes or container is enough to expire its session.
"""

from collections.abc import Callable, Iterable, Mapping
from contextlib import suppress
from math import inf
from typing import TYPE_CHECKING, Final

import trio

from pykbroker.broker.coordinator.group.ended_members.containers_loop import Container, Containers
from pykbroker.broker.coordinator.group.ended_members.evidence import Member
from pykbroker.broker.coordinator.group.ended_members.process_files import MemberKey, Origin, ProcessFiles
from pykbroker.broker.coordinator.group.ended_members.processes_loop import LocalProcesses
from pykbroker.errors import KafkaError
from pykbroker.system.socket_holders import Holder

if TYPE_CHECKING:
    from pykbroker.broker.services import Services

WRITE_PAUSE: Final = 0.05  # seconds between two comparisons of the members with their files
RENEWAL_INTERVAL: Final = 3600.0  # systems delete old files in /tmp, and so does prune()
_UNKNOWN: Final = frozenset[Holder]()


class RememberedMembers:
    """Keeps the files equal to what `processes` and `containers` know about `members`. Start run() in a nursery."""

    def __init__(
        self,
        broker: Services,
        processes: LocalProcesses,
        containers: Containers,
        members: Mapping[MemberKey, Member],
        changed: Callable[[], None],
    ) -> None:
        self._broker, self._processes, self._members, self._changed = broker, processes, members, changed
        self._containers = containers
        self.absent: dict[MemberKey, Origin] = {}
        self._files = ProcessFiles(broker.cluster_id)
        self._stored: dict[MemberKey, Origin] = {}  # what this broker has written
        self._outdated: set[MemberKey] = set()
        self._unread: set[MemberKey] = set()
        self._has_work = trio.Event()
        processes.on_found = containers.on_found = self._wake

    def _wake(self) -> None:
        self._has_work.set()

    def loaded(self, keys: Iterable[MemberKey]) -> None:
        """Notes the members of groups that this broker has loaded."""
        self._unread.update(key for key in keys if key not in self._members and key not in self.absent)
        self._wake()

    def moved(self, member: Member) -> None:
        """Notes a member's new connection, about which its file proves nothing."""
        key = member.group_id, member.member_id
        self._add_earlier(member, self.absent.pop(key, _UNKNOWN))
        if self._stored.get(key) != _UNKNOWN:
            self._discard(key)
        self._wake()

    def left(self, key: MemberKey) -> None:
        """Notes that a member has left, or that this broker is no longer its coordinator.

        Its file stays until it is pruned, because a classic group is stored with that member until a rebalance ends.
        """
        self._stored.pop(key, None)
        self.absent.pop(key, None)

    def _add_earlier(self, member: Member, origin: Origin) -> None:
        if not isinstance(origin, Container):
            self._processes.add_earlier(member, origin)

    def _discard(self, key: MemberKey) -> None:
        if self._coordinates(key):  # otherwise the file belongs to the next coordinator
            self._outdated.add(key)
            self._wake()

    def _coordinates(self, key: MemberKey) -> bool:
        groups = self._broker.groups
        with suppress(KafkaError):
            partition = groups.partition_for(key[0])
            return groups.runtime.is_active(partition) or groups.runtime.is_loading(partition)
        return False

    async def run(self) -> None:
        renewal = -inf
        try:
            while True:
                with trio.move_on_at(renewal if self._stored else inf):
                    await self._has_work.wait()
                self._has_work = trio.Event()
                is_due = trio.current_time() >= renewal
                if changes := self._changes(is_due):
                    with trio.CancelScope(shield=True):  # a stop must not leave an outdated file
                        await trio.to_thread.run_sync(self._files.write, changes)
                if self._unread:
                    await self._read()
                if is_due:
                    renewal = trio.current_time() + RENEWAL_INTERVAL
                    await trio.to_thread.run_sync(self._files.prune)
                await trio.sleep(WRITE_PAUSE)
        finally:
            if self._outdated:
                self._files.write(dict.fromkeys(self._outdated, _UNKNOWN))

    def _changes(self, renews: bool) -> dict[MemberKey, Origin]:
        """Returns the files to replace, and counts them as written."""
        changes: dict[MemberKey, Origin] = dict.fromkeys(self._outdated, _UNKNOWN)
        for key, member in self._members.items():
            origin = self._containers.container_of(member) or frozenset(self._processes.holders_of(member))
            if (renews or key in changes or origin != self._stored.get(key)) and self._coordinates(key):
                changes[key] = self._stored[key] = origin
        self._outdated = set()
        return changes

    async def _read(self) -> None:
        keys, self._unread = self._unread, set()
        for key, origin in (await trio.to_thread.run_sync(self._files.read, keys)).items():
            if (member := self._members.get(key)) is not None:
                self._add_earlier(member, origin)
            elif key not in self._outdated:
                self.absent[key] = origin
        self._changed()
