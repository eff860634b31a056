"""slow-first-join: a group gets its first assignment only after 3 s."""

from collections.abc import Iterator
from typing import Any

from pykbroker.broker.node.advanceable_clock import MACHINE
from pykbroker.protocol.apis import ApiKey
from pykbroker.text import words
from pykbroker.workbench.admin.faults.exchange import LoggedExchange
from pykbroker.workbench.admin.faults.rules import Serve
from pykbroker.workbench.shake.mishaps.mishap import Mishap
from pykbroker.workbench.shake.observation.history import History


class SlowFirstJoin(Mishap):
    """It is not tried for a group that has waited that long anyway, or that has `group.protocol=consumer`."""

    KEYS = (ApiKey.JOIN_GROUP,)
    OPTIONS = ("group", "seconds")
    SECONDS = 3.0
    WHY = "Kafka does this for every empty group, because group.initial.rebalance.delay.ms is 3000 by default."
    REMEDY = "Start the idle timeout only after partitions are assigned, or compare the position with the end offset."
    MISSED = "no consumer joined the group with the classic protocol"
    _group: str | None = None

    @classmethod
    def plan(cls, history: History) -> Iterator[dict[str, Any]]:
        return ({"group": name} for name, each in history.attendance.items() if 0 < each.longest_join < cls.SECONDS)

    @classmethod
    def used_names(cls, history: History, option: str) -> list[str]:
        return [name for name in history.attendance if cls.may_strike(history, option, name)]

    def is_target(self, exchange: LoggedExchange, request: Any) -> bool:
        return self._group in (None, request.group_id) and self.is_addressed("group", request.group_id)

    async def act(self, exchange: LoggedExchange, request: Any, serve: Serve) -> Any:
        if (left := min(self.seconds, self.reached_at + self.seconds - MACHINE.monotonic())) > 0:
            self._group = request.group_id
            self.reach(exchange, f'The first join of group "{self._group}" took {words.duration(self.seconds)}.')
            await self.pause(exchange, left)
        return await serve(request)
