"""Rules that make a connection slow, or break it."""

from typing import Any

from pykbroker.admin.faults.exchange import Exchange
from pykbroker.admin.faults.rules import Match, Rule, Serve
from pykbroker.admin.local.cluster import LocalCluster


class Delay(Rule):
    """Keeps back the request, or with `after` its answer. A hold is a delay without an end."""

    def __init__(self, kit: LocalCluster, description: str, match: Match, seconds: float, *, after: bool) -> None:
        super().__init__(kit, description, match)
        self._seconds = seconds
        self.is_after = after

    async def act(self, exchange: Exchange, request: Any, serve: Serve) -> Any:
        if not self.is_after:
            await self.pause(exchange, self._seconds)
            return await serve(request)
        response = await self.take_effect(request, serve)
        await self.pause(exchange, self._seconds)
        return response


class Disconnect(Rule):
    async def act(self, exchange: Exchange, request: Any, serve: Serve) -> Any:
        raise ConnectionAbortedError(self.description)


class LoseAnswer(Rule):
    is_after = True

    async def act(self, exchange: Exchange, request: Any, serve: Serve) -> Any:
        await self.take_effect(request, serve)
        raise ConnectionAbortedError(self.description)


class CutOff(Rule):
    """Swallows requests and answers. Lifting closes those connections, so that the client need not time out."""

    def catches_waiting(self, exchange: Exchange) -> bool:
        return True

    async def act(self, exchange: Exchange, request: Any, serve: Serve) -> Any:
        await self.pause(exchange)
        raise ConnectionAbortedError(self.description)


class Throttle(Rule):
    """As a quota does (KIP-219): the answer leaves at once and names the time for which the broker will not read."""

    def __init__(self, kit: LocalCluster, description: str, match: Match, seconds: float) -> None:
        super().__init__(kit, description, match)
        self._seconds = seconds

    async def act(self, exchange: Exchange, request: Any, serve: Serve) -> Any:
        response = await serve(request)
        exchange.throttle_time = self._seconds
        if response is not None and exchange.rows("Response").has(response, "throttle_time_ms"):
            response.throttle_time_ms = round(self._seconds * 1000)
        return response
