"""Runs the code of shop.py in threads, and counts what it does."""

import time
from collections import Counter
from collections.abc import Callable
from functools import partial
from itertools import count
from threading import Event, Lock, Thread
from typing import Any

from pykbroker.demo import shop
from pykbroker.demo.cluster import COMMAND_TIMEOUT, DemoError

ORDERS_A_SECOND = 5


class Program:
    """A producer or service that runs in threads. `failure` holds the error that stopped it until that is reported."""

    def __init__(self, servers: str, name: str, topic: str) -> None:
        self.servers, self.name, self.topic = servers, name, topic
        self.failure: Exception | None = None
        self.stopping = Event()
        self._threads: list[Thread] = []

    @property
    def runs(self) -> bool:
        return bool(self._threads) and not self.stopping.is_set()

    def start(self) -> None:
        self.stop()
        self.stopping.clear()
        self._threads = [Thread(target=self._run, args=[job], name=self.name, daemon=True) for job in self._jobs()]
        for thread in self._threads:
            thread.start()

    def stop(self) -> None:
        self.stopping.set()
        if not self.has_ended_by(time.monotonic() + COMMAND_TIMEOUT):
            raise DemoError(f"{self.name} is still waiting for a broker.")

    def has_ended_by(self, deadline: float) -> bool:
        for thread in filter(Thread.is_alive, self._threads):
            thread.join(max(0, deadline - time.monotonic()))
        return not any(thread.is_alive() for thread in self._threads)

    def _jobs(self) -> list[Callable[[], None]]:
        raise NotImplementedError

    def _run(self, job: Callable[[], None]) -> None:
        try:
            job()
        except Exception as error:  # an injected fault can make a client raise anything
            self._fail(error)

    def _fail(self, error: Exception) -> None:
        self.failure = error
        self.stopping.set()


class Seller(Program):
    """Produces orders. `placed` has the ids of the sent orders, and `confirmed` those of the acknowledged ones."""

    def __init__(self, servers: str, name: str, topic: str) -> None:
        super().__init__(servers, name, topic)
        self.numbers = count(1)
        self.placed: list[int] = []
        self.confirmed: set[int] = set()
        self._producer: Any = None

    def place(self, order: shop.Order) -> Any:
        """Sends an order and returns the producer's future."""
        future = shop.send(self._producer, self.topic, order)
        self.placed.append(order["id"])
        return future.add_callback(lambda _: self.confirmed.add(order["id"])).add_errback(self._fail)

    def _jobs(self) -> list[Callable[[], None]]:
        self._producer = shop.new_producer(self.servers, self.name)
        return [self._sell]

    def _sell(self) -> None:
        try:
            while not self.stopping.wait(1 / ORDERS_A_SECOND):
                self.place(shop.new_order(next(self.numbers)))
        finally:
            self._producer.close(timeout=2)


class Service(Program):
    """A consumer group that needs `effort` seconds per order.

    `got` counts how often each order was received, and `done` how often it was processed.
    """

    def __init__(
        self,
        servers: str,
        name: str,
        topic: str,
        *,
        members: int = 1,
        begin: str = "earliest",
        effort: float = 0.0,
        skips_repeats: bool = False,
    ) -> None:
        super().__init__(servers, name, topic)
        self.got: Counter[int] = Counter()
        self.done: Counter[int] = Counter()
        self.by_member = {f"{name}-{number + 1}": 0 for number in range(members)}
        self._begin, self._effort, self._skips_repeats = begin, effort, skips_repeats
        self._counting = Lock()

    @property
    def total(self) -> int:
        return sum(self.by_member.values())

    def _jobs(self) -> list[Callable[[], None]]:
        return [partial(self._serve, member) for member in self.by_member]

    def _serve(self, member: str) -> None:
        consumer = shop.new_consumer(self.servers, self.topic, self.name, member, self._begin)
        shop.serve(consumer, partial(self._handle, member), self.stopping)

    def _handle(self, member: str, order: shop.Order) -> None:
        self.stopping.wait(self._effort)
        with self._counting:
            if not (self._skips_repeats and order["id"] in self.done):
                self.done[order["id"]] += 1
            self.got[order["id"]] += 1
            self.by_member[member] += 1
