"""evict-before-commit: a member is removed from its group just before it commits."""

from collections.abc import Iterator
from typing import Any, ClassVar

import trio

from pykbroker.broker.coordinator.group.classic.clients import is_franz_go
from pykbroker.ids import TopicPartition
from pykbroker.protocol.apis import ApiKey
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.text import words
from pykbroker.workbench.admin.faults.exchange import LoggedExchange
from pykbroker.workbench.admin.faults.failing import Fail
from pykbroker.workbench.admin.faults.rules import Serve
from pykbroker.workbench.admin.shaken_waits import ShakenWaits
from pykbroker.workbench.admin.timing.eviction import remove_members
from pykbroker.workbench.shake.mishaps.mishap import Mishap, ordinal
from pykbroker.workbench.shake.observation.history import Commit, History
from pykbroker.workbench.shake.observation.recorder import COMMITS, owners
from pykbroker.workbench.shake.runs.inference import roles_of
from pykbroker.workbench.state.groups import find_group

HEARTBEAT_SECONDS = 3.2  # a little longer than the clients' default heartbeat.interval.ms
REDELIVERY_SECONDS = 1.0  # the time for a member that has rejoined to fetch from its committed offset


def evictable_commits(history: History, group: str) -> list[Commit]:
    """Returns the commits up to a member's last one. An undeclared group with other committers may be the test's."""
    commits = history.accepted_commits(group)
    ends = [number for number, commit in enumerate(commits, 1) if commit.is_by_member]
    return commits[: ends[-1]] if ends and (history.declared or len(ends) == len(commits)) else []


class EvictBeforeCommit(Mishap, Fail):
    """franz-go gets the commit's response 3.2 s late, because only a heartbeat makes it read the records again."""

    KEYS: ClassVar[tuple[int, ...]] = COMMITS
    OPTIONS: ClassVar[tuple[str, ...]] = ("group", "nth")
    SECONDS = 3.0  # the usual time until the member's next heartbeat
    WHY = "Kafka does this after a long pause or a network failure, and then delivers the uncommitted records again."
    REMEDY = (
        "After a failed commit, keep polling, so that the consumer rejoins its group and gets the uncommitted records "
        "again. Make the work idempotent, because it is then repeated."
    )
    MISSED = "no member of the group sent that commit"
    _evicted_session: object = None

    @classmethod
    def plan(cls, history: History) -> Iterator[dict[str, Any]]:
        for group in history.groups:
            if commits := evictable_commits(history, group):
                numbers = {1}
                # A run with transactions takes seconds, because only a heartbeat shows the consumer its removal.
                if not commits[-1].is_transactional:
                    # Each output topic has its own code, so the commit after its first write is tried too.
                    outputs = roles_of(history).outputs if history.declared else []
                    firsts = [write.tick for topic in outputs for write in history.accepted_writes(topic)[:1]]
                    numbers |= {len(commits), *(1 + sum(each.tick < tick for each in commits[:-1]) for tick in firsts)}
                yield from ({"group": group, "nth": nth} for nth in sorted(numbers))

    @classmethod
    def unplannable(cls, history: History) -> Iterator[tuple[dict[str, Any], str]]:
        joined = {start.group for start in history.starts}
        for group in roles_of(history).groups:
            has_committed = any(commit.is_by_member for commit in history.accepted_commits(group))
            if history.declared and not has_committed and group in joined:
                advice = "If it commits later, let the test call wait_until_consumed()"
                yield {"group": group}, f"no member of group {group} committed a record. {advice}"
            elif has_committed and not evictable_commits(history, group):
                yield {"group": group}, f"a non-member also commits for group {group}. Declare groups in [service]"

    def is_target(self, exchange: LoggedExchange, request: Any) -> bool:
        if self.what is not None:
            is_evicted = exchange.session is self._evicted_session and request.group_id in self.evicted_groups
            return is_evicted and not request.member_id
        if not self.recorder.advances(exchange, request):
            return False
        view = find_group(exchange.broker, request.group_id)
        return (
            view is not None
            and request.member_id in view.group.members
            and self.is_addressed("group", request.group_id)
            and len(self.history.accepted_commits(request.group_id)) + 1 >= (self.spec.nth or 1)
        )

    async def act(self, exchange: LoggedExchange, request: Any, serve: Serve) -> Any:
        if self.what is not None:
            # aiokafka repeats the commit without its member id, which only an empty group accepts. Kafka rejects it
            # whenever the group has a second member, so the mishap does too.
            self.set_error(ErrorCode.UNKNOWN_MEMBER_ID)
            self.reach(exchange, self.what)
            return await Fail.act(self, exchange, request, serve)
        return await self.at_commit(exchange, request, serve)

    async def at_commit(self, exchange: LoggedExchange, request: Any, serve: Serve) -> Any:
        offsets = self.recorder.advances(exchange, request)
        await self.evict(exchange, request, "before")
        response = await serve(request)
        if self._would_keep_position(exchange, request.group_id):
            # The heartbeat waits behind the commit on the same connection, so the broker cannot see it arrive.
            self.what = f"{self.what} The response to that commit was {words.duration(HEARTBEAT_SECONDS)} late."
            await self.pause(exchange, HEARTBEAT_SECONDS)
            self.kit.nursery.start_soon(self._forgive, request.group_id, offsets, name=self.description)
        return response

    def _would_keep_position(self, exchange: LoggedExchange, group: str) -> bool:
        """Returns whether the client gives up its partitions only if a heartbeat shows the removal.

        After a failed commit, franz-go rejoins a classic group with its old position, and gets no record again.
        """
        attendance = self.history.attendance.get(group)
        is_classic = attendance is not None and attendance.join_began_at > 0
        return is_classic and exchange.key == ApiKey.OFFSET_COMMIT and is_franz_go(exchange.session.introduction)

    async def _forgive(self, group: str, offsets: dict[TopicPartition, int]) -> None:
        """Lets wait_until_consumed() count the rejected offsets if the member returns and does not fetch them again.

        That happens if its heartbeat interval is longer than the delay. It then has no record left to commit.
        """

        def has_returned() -> bool | None:
            groups = (name for partition in offsets for _, name, _ in owners(self.kit, partition))
            return self.is_lifted or group in groups or None

        await self.kit.nodes.changes.until(has_returned)
        await trio.sleep(REDELIVERY_SECONDS)
        later = (each for each in self.history.deliveries if each.tick > self.reached_tick)
        if self.is_lifted or any(each.start < offsets.get(each.partition, 0) for each in later):
            return
        self.history.kept_positions.add(group)
        self.kit.part(ShakenWaits).forgiven[group] = offsets
        self.kit.nodes.changes.happened()

    async def evict(self, exchange: LoggedExchange, request: Any, when: str) -> None:
        self._evicted_session = exchange.session
        group, commit = request.group_id, f"{ordinal(self.spec.nth or 1)} commit"
        self.evicted_groups.append(group)
        self.reach(exchange, f'A member of group "{group}" was removed from the group just {when} the {commit}.')
        await remove_members(exchange.broker, group, [request.member_id])
