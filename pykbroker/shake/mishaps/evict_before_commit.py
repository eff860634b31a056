"""evict-before-commit: a member is removed from its group just before it commits."""

from collections.abc import Iterator
from typing import Any, ClassVar

from pykbroker.admin.faults.exchange import LoggedExchange
from pykbroker.admin.faults.failing import Fail
from pykbroker.admin.faults.rules import Serve
from pykbroker.admin.timing.eviction import remove_members
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.shake.mishaps.mishap import Mishap, ordinal
from pykbroker.shake.observation.history import History
from pykbroker.shake.observation.recorder import COMMITS
from pykbroker.state.groups import find_group


class EvictBeforeCommit(Mishap, Fail):
    KEYS: ClassVar[tuple[int, ...]] = COMMITS
    OPTIONS: ClassVar[tuple[str, ...]] = ("group", "nth")
    SECONDS = 3.0  # the usual time until the member's next heartbeat
    WHY = "Kafka does this after a long pause or a network failure, and then delivers the uncommitted records again."
    REMEDY = (
        "After a failed commit, keep polling, so that the consumer rejoins its group and gets the uncommitted records "
        "again."
    )
    MISSED = "no member of the group sent that commit"
    _evicted_session: object = None

    @classmethod
    def plan(cls, history: History) -> Iterator[dict[str, Any]]:
        for group in history.groups:
            commits = history.accepted_commits(group)
            if commits and all(commit.is_by_member for commit in commits):
                yield {"group": group, "nth": 1}
                # A run with transactions takes seconds, because only a heartbeat shows the consumer its removal.
                if len(commits) > 1 and not commits[-1].is_transactional:
                    yield {"group": group, "nth": len(commits)}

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
        await self.evict(exchange, request, "before")
        return await serve(request)

    async def evict(self, exchange: LoggedExchange, request: Any, when: str) -> None:
        self._evicted_session = exchange.session
        group, commit = request.group_id, f"{ordinal(self.spec.nth or 1)} commit"
        self.evicted_groups.append(group)
        self.reach(exchange, f'A member of group "{group}" was removed from the group just {when} the {commit}.')
        await remove_members(exchange.broker, group, [request.member_id])
