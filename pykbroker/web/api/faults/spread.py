"""The faults of --brokers N. Each process has a copy in a kit of its own, and loses it when it ends."""

from itertools import count
from typing import Any

import trio

from pykbroker.admin.cluster import Brokers
from pykbroker.admin.faults.registry import StandingFault
from pykbroker.admin.local_broker import BrokerUnavailable, LocalBroker
from pykbroker.admin.operation import broker_call
from pykbroker.web.api.faults.kinds import Fault, make, shown


def _copies(_: LocalBroker) -> dict[int, StandingFault]:
    """By the id that a fault has in the whole cluster."""
    return {}


@broker_call
async def make_copy(local: LocalBroker, number: int, kind: str, arguments: dict[str, Any]) -> Fault:
    made = local.part(_copies)[number] = await local.cluster.run(make, {"kind": kind, "arguments": arguments})
    return shown(made)


@broker_call
async def list_copies(local: LocalBroker) -> dict[int, Fault]:
    return {number: shown(one) for number, one in local.part(_copies).items()}


@broker_call
async def lift_copies(local: LocalBroker, ids: list[int]) -> None:
    for number in ids:
        if (copy := local.part(_copies).pop(number, None)) is not None:
            await copy.lift()


class SpreadFaults:
    def __init__(self, brokers: Brokers) -> None:
        self._brokers = brokers
        self._ids = count(1)
        self._is_used = False
        self._seen: dict[int, dict[int, Fault]] = {}  # the last news of each copy, by fault and broker
        self._one_at_a_time = trio.Lock()  # a list that is under way must not bring back a lifted fault

    async def standing(self) -> list[Fault]:
        if not self._is_used:
            return []
        async with self._one_at_a_time:
            found = await self._brokers.call_all(list_copies)
            for broker, copies in found.items():
                for number, copy in copies.items():
                    self._seen.setdefault(number, {})[broker] = copy
            return [self._merged(number, [at for at in found if number in found[at]]) for number in self._seen]

    async def switch_on(self, kind: str, arguments: dict[str, Any], broker: int | None) -> Fault:
        async with self._one_at_a_time:
            self._is_used, number = True, next(self._ids)
            if broker is not None:
                made = {broker: await self._brokers.call(broker, make_copy, number, kind, arguments)}
            elif not (made := await self._brokers.call_all(make_copy, number, kind, arguments)):
                raise BrokerUnavailable("no broker serves at the moment")
            self._seen[number] = made
            return self._merged(number, list(made))

    async def switch_off(self, ids: list[int]) -> None:
        async with self._one_at_a_time:
            await self._brokers.call_all(lift_copies, ids)
            self._seen = {number: copies for number, copies in self._seen.items() if number not in ids}

    def _merged(self, number: int, present: list[int]) -> Fault:
        copies = self._seen[number]
        return Fault(
            number,
            next(iter(copies.values())).description,
            sum(one.fired for one in copies.values()),
            any(copies[broker].is_on for broker in present),
            present,
            sorted(copies.keys() - present),
        )
