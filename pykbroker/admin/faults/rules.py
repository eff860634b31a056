"""Faults that strike requests by rule, and the way of a request through them to the broker."""

from collections.abc import Awaitable, Callable
from functools import partial
from math import inf
from random import Random
from typing import Any, NamedTuple

import trio

from pykbroker.admin.faults.exchange import Exchange
from pykbroker.admin.faults.registry import StandingFault
from pykbroker.admin.faults.requests import Requests
from pykbroker.admin.faults.rows import ANYWHERE, Place, roles_in
from pykbroker.admin.local.cluster import LocalCluster, Part
from pykbroker.dispatch.dispatcher import Answer, Later, encode_answer
from pykbroker.network.file_region import read_region
from pykbroker.protocol.apis import API_TABLE, ApiKey
from pykbroker.request import RequestContext

Serve = Callable[[Any], Awaitable[Any]]  # from a request to its response, which is None for acks=0


class Match(NamedTuple):
    """Which requests a rule strikes."""

    keys: frozenset[int]
    place: Place = ANYWHERE
    client_id: str | None = None
    broker: int | None = None
    times: int | None = None
    skip: int = 0
    probability: float = 1
    seed: int | None = None

    def check(self, kit: LocalCluster) -> None:
        """Raises ValueError for a rule that could never fire."""
        for name, value, least in (
            ("times", self.times, 1),
            ("skip", self.skip, 0),
            ("partition", self.place.partition, 0),
        ):
            if value is not None and (not isinstance(value, int) or value < least):
                raise ValueError(f"{name} must be a whole number from {least} on, not {value!r}")
        if not 0 <= self.probability <= 1:
            raise ValueError(f"probability must be between 0 and 1, not {self.probability!r}")
        if self.broker is not None and self.broker not in kit.nodes.all:
            raise ValueError(f"there is no broker {self.broker!r}: the ids are {', '.join(map(str, kit.nodes.all))}")
        apis = sorted(API_TABLE[key].name for key in self.keys)
        for role, value in self.place._asdict().items():
            if value is not None and not any(role in roles_in(f"{api}Request") for api in apis):
                raise ValueError(f"{', '.join(apis)} requests name no {role}, so {role}= never matches: try client_id=")


class Rule(StandingFault):
    """A subclass says in act() what becomes of a request. `is_after`: the rule fires in take_effect(), so that a
    test that has waited for the fault finds the request's effect."""

    is_after = False

    def __init__(self, kit: LocalCluster, description: str, match: Match) -> None:
        match.check(kit)
        super().__init__(kit, description)
        self.match = match
        self._matched = self._struck = self._paused = 0
        self._random = Random(match.seed)
        self._lifted = trio.Event()
        kit.part(Rules).standing.append(self)
        kit.part(Requests).on_rules_change()

    @property
    def is_used_up(self) -> bool:
        return self._struck == self.match.times

    @property
    def is_active(self) -> bool:
        return super().is_active and (not self.is_used_up or self._paused > 0)

    async def undo(self) -> None:
        self.kit.part(Rules).standing.remove(self)
        self.kit.part(Requests).on_rules_change()
        self._lifted.set()

    def progress(self, times: int) -> str:
        return f"{super().progress(times)}; {self.kit.part(Requests).summary()}"

    def applies_to(self, exchange: Exchange) -> bool:
        """Has no effects, as it may be asked more than once."""
        match = self.match
        return (
            exchange.key in match.keys
            and not self.is_used_up
            and match.client_id in (None, exchange.client_id)
            and match.broker in (None, exchange.node.number)
            and exchange.is_about(match.place)
        )

    def catches_waiting(self, exchange: Exchange) -> bool:
        """Whether the rule strikes a request that was waiting in the broker when the rule was made."""
        # A consumer nearly always has a fetch waiting, which would carry the next record past the fault.
        return exchange.key == ApiKey.FETCH

    def strikes(self, exchange: Exchange) -> bool:
        """Counts the request, and tells whether the rule strikes it."""
        if not self.applies_to(exchange):
            return False
        self._matched += 1
        if self._matched <= self.match.skip or self._random.random() >= self.match.probability:
            return False
        self._struck += 1
        if self.is_used_up:
            self.kit.part(Requests).on_rules_change()
        exchange.faults.append(self.description)
        if not self.is_after:
            self.fire()
        return True

    async def take_effect(self, request: Any, serve: Serve) -> Any:
        try:
            return await serve(request)
        finally:
            self.fire()

    async def act(self, exchange: Exchange, request: Any, serve: Serve) -> Any:
        """The response. `serve` passes a request on; ConnectionAbortedError closes the client's connection."""
        raise NotImplementedError

    async def pause(self, exchange: Exchange, seconds: float = inf) -> None:
        """Ends early when the rule is lifted. Drops the request when the broker stops, which would wait for it."""
        stopping = exchange.broker._stop

        async def end_at(event: trio.Event) -> None:
            await event.wait()
            scope.cancel()

        self._paused += 1
        try:
            with trio.move_on_after(seconds) as scope:
                async with trio.open_nursery() as nursery:
                    nursery.start_soon(end_at, stopping)
                    await end_at(self._lifted)
        finally:
            self._paused -= 1
        if stopping.is_set():
            raise ConnectionAbortedError(f"the broker stopped during {self.description}")


class Rules(Part):
    """A request passes the standing rules in the order in which they were made."""

    def __init__(self, kit: LocalCluster) -> None:
        super().__init__(kit)
        self.standing: list[Rule] = []
        kit.part(Requests).rules = self

    def may_strike(self) -> bool:
        return not all(rule.is_used_up for rule in self.standing)

    def intercept(self, exchange: Exchange) -> Later | None:
        """None if the request goes straight to the broker."""
        if any(rule.applies_to(exchange) for rule in self.standing) and exchange.request is not None:
            return _Intercepted(self, exchange)
        exchange.last_rule = self.standing[-1].id if self.standing else 0
        return None

    async def pass_on(self, exchange: Exchange, serve: Serve, request: Any) -> Any:
        """Through the rules that the request has not passed yet, then to `serve`."""
        for rule in self.standing:
            if rule.id > exchange.last_rule:
                exchange.last_rule = rule.id
                if (not exchange.is_served or rule.catches_waiting(exchange)) and rule.strikes(exchange):
                    return await rule.act(exchange, request, partial(self.pass_on, exchange, serve))
        return await serve(request)

    async def review(self, exchange: Exchange, answer: Answer) -> Answer:
        """Applies the rules that were made while the request waited for this answer."""
        if not any(rule.id > exchange.last_rule for rule in self.standing) or not exchange.is_served:
            return answer

        async def served(_: Any) -> Any:
            return _decoded(exchange, answer)

        return _encoded(exchange, await self.pass_on(exchange, served, exchange.request))


class _Intercepted:
    """A request that a rule may strike (dispatch.Later)."""

    keeps_frame = False

    def __init__(self, rules: Rules, exchange: Exchange) -> None:
        self._rules = rules
        self._exchange = exchange
        self.throttle_time = 0.0

    async def finish(self) -> Answer:
        exchange = self._exchange
        return _encoded(exchange, await self._rules.pass_on(exchange, self._serve, exchange.request))

    async def _serve(self, request: Any) -> Any:
        exchange = self._exchange
        frame = bytearray(exchange.frame[: exchange.header.body_position])
        request.encode_into(frame, exchange.version)
        exchange.is_served = True
        self._rules.kit.nodes.changes.happened()
        answer = exchange.session.begin(memoryview(frame), exchange.broker.clock.monotonic())
        if answer is None or isinstance(answer, (bytearray, tuple)):
            return _decoded(exchange, answer)
        finished = await answer.finish()
        self.throttle_time = answer.throttle_time
        return _decoded(exchange, finished)


def _decoded(exchange: Exchange, answer: Answer) -> Any:
    if isinstance(answer, tuple):
        parts = (one if isinstance(one, (bytes, bytearray, memoryview)) else read_region(one) for one in answer[0])
        answer = bytearray().join(parts)
    return None if answer is None else exchange.decode_answer(answer)


def _encoded(exchange: Exchange, response: Any) -> Answer:
    ctx = RequestContext(exchange.key, exchange.version, exchange.header.correlation_id)
    return encode_answer(exchange.session.apis[exchange.key], ctx, response)
