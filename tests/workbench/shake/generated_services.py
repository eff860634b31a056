"""Services that are composed from choices, and whether each can lose a record. Nothing here uses pykbroker."""

from contextlib import suppress
from itertools import product
from random import Random
from typing import NamedTuple, Protocol

CHOICES = {
    "try_around": ("record", "batch"),
    "retries": ("none", "none", "brief", "long", "slow"),  # before the reaction
    "reaction": ("dead letter", "dead letters for the rest", "retry", "stop", "skip"),
    "commit": ("before", "after", "on success", "auto"),
    "batch_size": (1, 2, 100),
    "reset": ("earliest", "latest"),
    "has_offset": (False, True),  # The group has committed before this start.
}
# The pauses before the retries, in seconds. The check begins with a wait_seconds of 2.
PAUSES = {"none": (), "brief": (0.2,) * 2, "long": (0.5,) * 12, "slow": (3.0,) * 2}
INVALID = b"invalid"  # an order that always becomes a dead letter


class Rejected(Exception):
    pass


class Closed(Exception):
    """The test has stopped the service during its retries."""


class Client(Protocol):
    is_closing: bool

    async def committed(self) -> int | None: ...
    async def look_up(self, reset: str) -> int: ...
    async def fetch(self, offset: int) -> list[bytes]: ...
    async def write(self, topic: str, value: bytes) -> None: ...
    async def commit(self, offset: int) -> None: ...
    async def back_off(self, seconds: float) -> None: ...


class Design(NamedTuple):
    """A service that copies orders to bills."""

    try_around: str
    retries: str
    reaction: str
    commit: str
    batch_size: int
    reset: str
    has_offset: bool

    async def serve(self, client: Client) -> None:
        """Returns when the client is closing, or when the service stops after a rejection."""
        with suppress(Closed):
            await self._consume(client)

    async def _consume(self, client: Client) -> None:
        position = await client.committed()
        if position is None:
            position = await client.look_up(self.reset)
        fetched, is_unstored = [], False
        with suppress(Rejected):
            while not client.is_closing:
                fetched = fetched or await client.fetch(position)
                batch, fetched = fetched[: self.batch_size], fetched[self.batch_size :]
                if batch:
                    position, is_unstored = position + len(batch), self.commit == "auto"
                    await self._handle(client, batch, position)
                elif is_unstored:
                    await client.commit(position)
                    is_unstored = False
        if is_unstored:
            await client.commit(position)  # as close() does

    async def _handle(self, client: Client, batch: list[bytes], end: int) -> None:
        if self.commit == "before":
            await client.commit(end)
        parts = [batch] if self.try_around == "batch" else [[order] for order in batch]
        results = [await self._try(client, part) for part in parts]
        if self.commit == "after" or (self.commit == "on success" and all(results)):
            await client.commit(end)

    async def _try(self, client: Client, orders: list[bytes]) -> bool:
        """Returns whether all orders were billed."""
        while orders:
            try:
                await self._write(client, "dead" if orders[0] == INVALID else "bills", orders[0])
                orders = orders[1:]
            except Rejected:
                if self.reaction == "stop":
                    raise
                if self.reaction != "retry":
                    for order in {"dead letter": orders[:1], "skip": []}.get(self.reaction, orders):
                        await client.write("dead", order)
                    return False
                await client.back_off(0.2)
        return True

    async def _write(self, client: Client, topic: str, order: bytes) -> None:
        for pause in PAUSES[self.retries]:
            try:
                return await client.write(topic, order)
            except Rejected:
                await client.back_off(pause)
        return await client.write(topic, order)


def draw_design(random: Random, **fixed: object) -> Design:
    while True:
        design = Design(**{name: random.choice(values) for name, values in CHOICES.items()} | fixed)
        # Whether this one loses a record depends on a crash, and not on the outage.
        if design.commit != "before" or (design.reaction != "retry" and design.retries == "none"):
            return design


class _Model:
    """One partition in memory. Each fetch at its end brings `burst` more orders, and the first writes to bills fail."""

    def __init__(self, offset: int | None, burst: int, rejections: int) -> None:
        self._offset, self._burst, self._rejections = offset, burst, rejections
        self.orders: list[bytes] = []
        self.kept: set[bytes] = set()
        self.is_closing = False

    async def committed(self) -> int | None:
        return self._offset

    async def look_up(self, reset: str) -> int:
        return len(self.orders) if reset == "latest" else 0

    async def fetch(self, offset: int) -> list[bytes]:
        if offset == len(self.orders) < 3 * self._burst:
            self.orders += [b"%d" % number for number in range(offset, offset + self._burst)]
        self.is_closing = offset == len(self.orders)
        return self.orders[offset:]

    async def write(self, topic: str, value: bytes) -> None:
        if topic == "bills" and self._rejections:
            self._rejections -= 1
            raise Rejected
        self.kept.add(value)

    async def commit(self, offset: int) -> None:
        self._offset = offset

    async def back_off(self, seconds: float) -> None:
        pass


async def can_lose(design: Design) -> bool:
    """Runs the service through outages of several lengths, and restarts it whenever it stops."""
    for burst, failures in product((1, 4), (1, 2, 5)):
        model = _Model(0 if design.has_offset else None, burst, failures * (len(PAUSES[design.retries]) + 1))
        while not model.is_closing:
            await design.serve(model)
        if model.kept != {*model.orders}:
            return True
    return False
