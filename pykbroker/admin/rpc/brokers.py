"""Asks one broker, any, or all."""

import inspect
from collections.abc import Awaitable, Callable
from typing import Concatenate, ParamSpec, TypeVar, cast

import trio

from pykbroker.admin.local_broker import BrokerUnavailable, LocalBroker
from pykbroker.web.port import Owner

T = TypeVar("T")
P = ParamSpec("P")
Probe = Callable[Concatenate[LocalBroker, P], Awaitable[T]]


class Brokers:
    """The brokers that the command line has started. The cluster may have others, in processes of their own."""

    def __init__(self, owner: Owner) -> None:
        self._owner = owner

    @property
    def ids(self) -> list[int]:
        """Also of the brokers that are stopped."""
        return self._owner.ids

    async def ask(self, number: int, probe: Probe[P, T], /, *args: P.args, **kwargs: P.kwargs) -> T:
        """Raises BrokerUnavailable, and what the probe raises."""
        if number not in self.ids:
            raise BrokerUnavailable(f"broker {number} was started elsewhere: open that broker's own page")
        _, *named = inspect.signature(probe).bind(None, *args, **kwargs).arguments.items()
        return cast("T", await self._owner.probe(number, probe, dict(named)))

    async def ask_any(self, probe: Probe[P, T], /, *args: P.args, **kwargs: P.kwargs) -> T:
        """Asks the next broker where one is absent, so a probe may run twice."""
        for number in self.ids:
            try:
                return await self.ask(number, probe, *args, **kwargs)
            except BrokerUnavailable:
                continue
        raise BrokerUnavailable("no broker serves at the moment")

    async def ask_all(self, probe: Probe[P, T], /, *args: P.args, **kwargs: P.kwargs) -> dict[int, T]:
        """The results of the brokers that serve, by id."""
        results: dict[int, T] = {}
        failures: list[Exception] = []

        async def ask(number: int) -> None:
            try:
                results[number] = await self.ask(number, probe, *args, **kwargs)
            except BrokerUnavailable:
                return
            except Exception as error:  # raised below, outside of an exception group
                failures.append(error)

        async with trio.open_nursery() as nursery:
            for number in self.ids:
                nursery.start_soon(ask, number)
        if failures:
            raise failures[0]
        return dict(sorted(results.items()))
