"""Faults that apply to matching requests, and the path of a request through them to the broker."""

from collections.abc import Awaitable, Callable
from functools import partial
from math import inf
from random import Random
from typing import Any

import trio

from pykbroker.broker.dispatch.responses import Answer, Later, encode_response_frame
from pykbroker.broker.network.file_region import read_region
from pykbroker.broker.request import RequestContext
from pykbroker.protocol.apis import ApiKey
from pykbroker.protocol.headers import decode_request_header
from pykbroker.workbench.admin.faults.effect import Effect
from pykbroker.workbench.admin.faults.exchange import LoggedExchange
from pykbroker.workbench.admin.faults.requests import Requests
from pykbroker.workbench.admin.local.cluster import LocalCluster, Part
from pykbroker.workbench.capture.exchange import BYTES

Serve = Callable[[Any], Awaitable[Any]]  # takes a request and returns its response, which is None for acks=0


class Rule(Effect):
    """A fault's effect on matching requests. A subclass defines in act() what happens to a request.

    If `is_after` is true, the fault counts as fired only in take_effect(). So a test that waits for the fault sees what
    the request has changed.
    """

    is_after = False

    def install(self, *, after: bool = False, seconds: float = inf, **arguments: Any) -> None:
        self.is_after |= after
        self.seconds, self.arguments = seconds, arguments
        self._random, self._draws = Random(self.match.seed), 0
        self._lifted = trio.Event()
        self.kit.part(Rules).active.append(self)
        self.kit.part(Requests).on_rules_change()

    def remove(self) -> None:
        self.kit.part(Rules).active.remove(self)
        self.kit.part(Requests).on_rules_change()
        self._lifted.set()

    @property
    def is_used_up(self) -> bool:
        return self.match.times is not None and self.counters.get("applied") >= self.match.times

    def applies_to(self, exchange: LoggedExchange) -> bool:
        """Must have no side effects, because it may be called more than once for a request."""
        return exchange.key in self.match.keys and not self.is_used_up and exchange.matches(self.match)

    def catches_waiting(self, exchange: LoggedExchange) -> bool:
        """Returns whether the rule applies to a request that was already waiting when the rule was installed."""
        # A consumer nearly always has a Fetch waiting. Unless the rule applies to it, that Fetch delivers the next
        # record despite the fault.
        return exchange.key == ApiKey.FETCH

    def takes(self, exchange: LoggedExchange) -> bool:
        """Returns whether the rule acts on the request, and counts the request toward `skip` and `times`."""
        if not (self.applies_to(exchange) and self._is_chosen()):
            return False
        if self.match.times is not None:
            applied = self.counters.add("applied")
            if applied >= self.match.times:
                self.kit.part(Requests).on_rules_change()
            if applied > self.match.times:  # another process has used up `times`
                return False
        exchange.faults.append(self.description)
        if not self.is_after:
            self.fire()
        return True

    def _is_chosen(self) -> bool:
        """Applies `skip` and `probability`. The cluster's nth request gets the nth random number, in any process."""
        if not self.match.skip and self.match.probability == 1:
            return True
        draw, number = self.counters.add("matched") - self.match.skip, 1.0
        while self._draws < draw:
            number, self._draws = self._random.random(), self._draws + 1
        return number < self.match.probability

    async def take_effect(self, request: Any, serve: Serve) -> Any:
        try:
            return await serve(request)
        finally:
            self.fire()

    async def act(self, exchange: LoggedExchange, request: Any, serve: Serve) -> Any:
        """Returns the response. `serve` passes a request on. ConnectionAbortedError closes the client's connection."""
        raise NotImplementedError

    async def pause(self, exchange: LoggedExchange, seconds: float | None = None) -> None:
        """Waits for `seconds` (default: the rule's), or until it is lifted. Drops the request if the broker stops."""

        async def end_after(wait: Callable[[], Awaitable[None]]) -> None:
            await wait()
            scope.cancel()

        self.counters.add("held")
        try:
            with trio.move_on_after(self.seconds if seconds is None else seconds) as scope:
                async with trio.open_nursery() as nursery:
                    nursery.start_soon(end_after, exchange.broker.wait_until_stopping)
                    await end_after(self._lifted.wait)
        finally:
            self.counters.add("released")
        if exchange.broker.is_stopping:
            raise ConnectionAbortedError(f"the broker stopped during {self.description}")


class Rules(Part):
    """A request passes the active rules in the order in which they were injected."""

    def __init__(self, kit: LocalCluster) -> None:
        super().__init__(kit)
        self.active: list[Rule] = []
        kit.part(Requests).rules = self

    def may_apply(self) -> bool:
        return not all(rule.is_used_up for rule in self.active)

    def has_fault(self, api_key: int) -> bool:
        """Also counts a rule that is used up, because its last request may still be waiting."""
        return any(api_key in rule.match.keys for rule in self.active)

    def intercept(self, exchange: LoggedExchange) -> Later | None:
        """Returns None if the request goes straight to the broker."""
        if any(rule.applies_to(exchange) for rule in self.active) and exchange.request is not None:
            return _Intercepted(self, exchange)
        exchange.last_rule = self.active[-1].id if self.active else 0
        return None

    async def pass_on(self, exchange: LoggedExchange, serve: Serve, request: Any) -> Any:
        """Sends the request through the rules that it has not passed yet, then to `serve`."""
        for rule in self.active:
            if rule.id > exchange.last_rule:
                exchange.last_rule = rule.id
                if (not exchange.is_served or rule.catches_waiting(exchange)) and rule.takes(exchange):
                    return await rule.act(exchange, request, partial(self.pass_on, exchange, serve))
        return await serve(request)

    async def review(self, exchange: LoggedExchange, answer: Answer) -> Answer:
        """Applies the rules that were injected while the request waited for this response."""
        if not any(rule.id > exchange.last_rule for rule in self.active) or not exchange.is_served:
            return answer
        if (request := exchange.request) is None:
            return answer

        async def served(_: Any) -> Any:
            return _decoded(exchange, answer)

        return _encoded(exchange, await self.pass_on(exchange, served, request))


class _Intercepted:
    """The deferred response (a Later) to a request that a rule may apply to."""

    keeps_frame = False

    def __init__(self, rules: Rules, exchange: LoggedExchange) -> None:
        self._rules = rules
        self._exchange = exchange
        self.throttle_time = 0.0

    async def finish(self) -> Answer:
        exchange = self._exchange
        return _encoded(exchange, await self._rules.pass_on(exchange, self._serve, exchange.request))

    async def _serve(self, request: Any) -> Any:
        exchange = self._exchange
        frame = bytearray(exchange.head[: decode_request_header(exchange.head).body_position])
        request.encode_into(frame, exchange.version)
        exchange.is_served = True
        self._rules.kit.nodes.changes.happened()
        answer = exchange.session.begin(memoryview(frame), exchange.broker.clock.monotonic())
        if answer is None or isinstance(answer, (bytearray, tuple)):
            return _decoded(exchange, answer)
        finished = await answer.finish()
        self.throttle_time = answer.throttle_time
        return _decoded(exchange, finished)


def _decoded(exchange: LoggedExchange, answer: Answer) -> Any:
    if isinstance(answer, tuple):
        answer = bytearray().join(part if isinstance(part, BYTES) else read_region(part) for part in answer[0])
    return None if answer is None else exchange.decode_response(answer)


def _encoded(exchange: LoggedExchange, response: Any) -> Answer:
    ctx = RequestContext(exchange.key, exchange.version, exchange.correlation_id)
    return encode_response_frame(exchange.session.apis[exchange.key], ctx, response)
