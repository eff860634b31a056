"""Rules that slow a connection down or break it."""

from typing import Any

from pykbroker.workbench.admin.faults.exchange import LoggedExchange
from pykbroker.workbench.admin.faults.rules import Rule, Serve


class Delay(Rule):
    """Delays the request, or with `after` its response. Without `seconds`, the delay lasts until it is lifted."""

    async def act(self, exchange: LoggedExchange, request: Any, serve: Serve) -> Any:
        if not self.is_after:
            await self.pause(exchange)
            return await serve(request)
        response = await self.take_effect(request, serve)
        await self.pause(exchange)
        return response


class Disconnect(Rule):
    async def act(self, exchange: LoggedExchange, request: Any, serve: Serve) -> Any:
        raise ConnectionAbortedError(self.description)


class LoseAnswer(Rule):
    is_after = True

    async def act(self, exchange: LoggedExchange, request: Any, serve: Serve) -> Any:
        await self.take_effect(request, serve)
        raise ConnectionAbortedError(self.description)


class CutOff(Rule):
    """Drops requests and responses.

    Lifting it closes the affected connections, so that the client need not time out.
    """

    def catches_waiting(self, exchange: LoggedExchange) -> bool:
        return True

    async def act(self, exchange: LoggedExchange, request: Any, serve: Serve) -> Any:
        await self.pause(exchange)
        raise ConnectionAbortedError(self.description)


class Throttle(Rule):
    """Acts as a quota does (KIP-219): responds immediately, with the time for which the broker will not read."""

    async def act(self, exchange: LoggedExchange, request: Any, serve: Serve) -> Any:
        response = await serve(request)
        exchange.throttle_time = self.seconds
        if response is not None and exchange.rows("Response").has(response, "throttle_time_ms"):
            response.throttle_time_ms = round(self.seconds * 1000)
        return response
