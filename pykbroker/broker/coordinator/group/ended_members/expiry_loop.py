"""Tracks each member's latest connection, and expires its session once any evidence shows that it has ended."""

from contextlib import suppress
from functools import partial
from math import inf
from typing import TYPE_CHECKING, Any, Final

import trio

from pykbroker.broker.coordinator.group.ended_members.containers_loop import Container, Containers
from pykbroker.broker.coordinator.group.ended_members.evidence import Connection, Evidence, Member, Verdict
from pykbroker.broker.coordinator.group.ended_members.process_files import Origin
from pykbroker.broker.coordinator.group.ended_members.processes_loop import LocalProcesses
from pykbroker.broker.coordinator.group.ended_members.remembered_loop import RememberedMembers
from pykbroker.broker.coordinator.group.ended_members.streams_threads import RestartedThreads
from pykbroker.broker.coordinator.group.member_timers import session_timer
from pykbroker.broker.coordinator.shard import Outcome
from pykbroker.errors import KafkaError
from pykbroker.events.group_members import MemberEnded
from pykbroker.events.journal import note
from pykbroker.isolation.kit import get_logger

if TYPE_CHECKING:
    from pykbroker.broker.coordinator.group.group_shard import GroupShard
    from pykbroker.broker.coordinator.group.service import GroupCoordinatorService
    from pykbroker.broker.request import RequestContext
    from pykbroker.broker.services import Services

logger = get_logger(__name__)

# A process closes its sockets before it ends. So the check is repeated, at intervals that double, in seconds.
CHECK_PAUSE: Final = 0.005
MAX_INTERVAL: Final = 1.0
DISCONNECTED_INTERVAL: Final = 0.1  # the limit while a member's connection is closed and its process still runs


class EndedMembers:
    """Watches one broker's group members. Start run() in a nursery."""

    def __init__(self, broker: Services, groups: GroupCoordinatorService) -> None:
        self._broker, self._groups = broker, groups
        self._connections: dict[object, Connection] = {}  # the open ones, by their addresses
        self._members: dict[tuple[str, str], Member] = {}  # by group id and member id
        self._has_changed = trio.Event()
        self._evidence: list[Evidence] = [
            processes := LocalProcesses(broker, self._changed),
            RestartedThreads(broker, self._changed, processes, self._find),
            containers := Containers(broker, self._changed),
        ]
        self._processes, self._containers = processes, containers
        self._remembered = RememberedMembers(broker, processes, containers, self._members, self._changed)
        self._ended_absent: set[tuple[str, str]] = set()  # the absent members whose end has been reported

    def _changed(self) -> None:
        self._has_changed.set()

    def heard(self, ctx: RequestContext, group_id: str, member_id: str) -> None:
        """Notes the connection of a join or a heartbeat. `member_id` is empty if the member has none yet."""
        addresses = ctx.local_host, ctx.local_port, ctx.client_host, ctx.client_port
        if (connection := self._connections.get(addresses)) is None:
            if not ctx.client_port:  # the broker's own client
                return
            connection = self._connections[addresses] = Connection(ctx)
            for evidence in self._evidence:
                evidence.opened(connection)
        member = self._members.get((group_id, member_id))
        if member is not None:
            member.heard_at = ctx.received_at
        if not member_id or (member is not None and member.connection is connection):
            return
        if not self._members:
            self._changed()  # starts the periodic check
        earlier = None if member is None else member.connection
        member = self._members[group_id, member_id] = member or Member(group_id, member_id, connection)
        member.connection, member.has_ended, member.heard_at = connection, False, ctx.received_at
        for evidence in self._evidence:
            evidence.moved(member, earlier)
        self._remembered.moved(member)

    def loaded(self, shard: GroupShard) -> None:
        """Checks the members of a loaded shard by their remembered origins, until they reconnect."""
        self._remembered.loaded((group.group_id, member_id) for group in shard.groups for member_id in group.members)

    def disconnected(self, addresses: object) -> None:
        if (connection := self._connections.pop(addresses, None)) is not None:
            connection.is_open = False
            for evidence in self._evidence:
                evidence.closed(connection)

    async def run(self) -> None:
        async with trio.open_nursery() as nursery:
            for evidence in self._evidence:
                nursery.start_soon(evidence.run)
            nursery.start_soon(self._remembered.run)
            interval = 0.0
            while True:
                with trio.move_on_after(interval if self._members or self._remembered.absent else inf):
                    await self._has_changed.wait()
                    self._has_changed, interval = trio.Event(), 0.0
                is_urgent = self._check()
                await trio.sleep(CHECK_PAUSE)
                interval = min(interval * 2 + CHECK_PAUSE, DISCONNECTED_INTERVAL) if is_urgent else MAX_INTERVAL

    def _check(self) -> bool:
        """Expires the members that have ended. Returns whether a disconnected member may be about to end."""
        is_urgent = False
        for evidence in self._evidence:
            evidence.refresh()
        for key, member in list(self._members.items()):
            if (listed := self._find(*key)) is None:
                del self._members[key]
                self._remembered.left(key)
            elif getattr(listed, "instance_id", None) is None and not member.connection.is_open:
                verdict = max(evidence.verdict(member) for evidence in self._evidence)
                is_urgent |= verdict != Verdict.UNKNOWN
                if verdict == Verdict.ENDED:
                    self._end(*key, is_reported=member.has_ended, is_loaded=False)
                    member.has_ended = True
        return self._check_absent() or is_urgent

    def _check_absent(self) -> bool:
        """Does the same for the members that have not reconnected since their group was loaded."""
        reported, self._ended_absent = self._ended_absent, set()
        for key, origin in list(self._remembered.absent.items()):
            if (listed := self._find(*key)) is None or getattr(listed, "instance_id", None) is not None:
                self._remembered.left(key)
            elif self._verdict_on(origin) == Verdict.ENDED:
                self._end(*key, is_reported=key in reported, is_loaded=True)
                self._ended_absent.add(key)
        return bool(self._remembered.absent)

    def _verdict_on(self, origin: Origin) -> Verdict:
        if isinstance(origin, Container):
            return self._containers.verdict_on(origin)
        return self._processes.verdict_on(origin)

    def _end(self, group_id: str, member_id: str, *, is_reported: bool, is_loaded: bool) -> None:
        """Call this until the member is gone, because a classic session does not expire during JoinGroup."""
        if not is_reported:
            note(MemberEnded(group_id, member_id, is_loaded))
            logger.info("Member %s of group %s has ended", member_id, group_id)
        with suppress(KafkaError):
            self._groups.runtime.begin(self._groups.partition_for(group_id), partial(self._expire, group_id, member_id))

    def _find(self, group_id: str, member_id: str) -> object | None:
        """Returns the member, or None if it has left or this broker is no longer its coordinator."""
        try:
            group = self._groups.runtime.shard(self._groups.partition_for(group_id)).groups.get(group_id)
        except KafkaError:
            return None
        return None if group is None else group.members.get(member_id)

    def _expire(self, group_id: str, member_id: str, shard: GroupShard) -> Outcome[Any]:
        shard.timers.schedule(session_timer(shard.groups.require(group_id), member_id), self._broker.clock.monotonic())
        return Outcome()
