"""Runs the code of shop.py in threads, and counts what it does."""

import time
from collections import Counter
from collections.abc import Callable
from contextlib import closing
from functools import partial
from itertools import count
from threading import Event, Lock, Thread

from pykbroker.workbench.client.producer import Producer
from pykbroker.workbench.demo import shop
from pykbroker.workbench.demo.cluster import COMMAND_TIMEOUT, DemoError

ORDERS_A_SECOND = 5
_CLOSE_TIMEOUT = 2.0  # seconds for which a stopping producer waits for acknowledgements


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
        self._threads = [Thread(target=self._run, args=[job], name=self.name, daemon=True) for job in self._jobs()]
        self.stopping.clear()  # only now, because the program stays stopped if _jobs() raises an error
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
            self.failure = error
            self.stopping.set()


class Seller(Program):
    """Produces orders.

    `placed` has the ids of the orders sent since the last start, and `confirmed` those that confirm() has checked.
    """

    def __init__(self, servers: str, name: str, topic: str) -> None:
        super().__init__(servers, name, topic)
        self.numbers = count(1)
        self.placed: list[int] = []
        self.confirmed: set[int] = set()
        self._producers: list[Producer] = []  # one for each start
        self._sending = Lock()

    @property
    def total(self) -> int:
        """Returns the number of acknowledged records."""
        return sum(producer.written for producer in self._producers)

    def place(self, order: shop.Order) -> None:
        with self._sending:
            shop.send(self._producers[-1], order)
            self.placed.append(order["id"])

    def confirm(self, timeout: float = 1.0) -> bool:
        """Waits until all sent orders are acknowledged. Returns False after `timeout` seconds. Raises ClientError."""
        with self._sending:
            if not self._producers[-1].settle(timeout):
                return False
            self._producers[-1].flush()  # raises the error of an order that was rejected
            self.confirmed.update(self.placed)
            return True

    def _jobs(self) -> list[Callable[[], None]]:
        with shop.new_client(self.servers, self.name) as client:
            self._producers.append(Producer(client, self.topic))
        self.placed = []
        return [self._sell]

    def _sell(self) -> None:
        with closing(self._producers[-1]):
            while not self.stopping.wait(1 / ORDERS_A_SECOND):
                self.place(shop.new_order(next(self.numbers)))
            self.confirm(_CLOSE_TIMEOUT)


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
        with shop.new_client(self.servers, member) as client:
            shop.serve(client, self.topic, self.name, self._begin, partial(self._handle, member), self.stopping)

    def _handle(self, member: str, order: shop.Order) -> None:
        self.stopping.wait(self._effort)
        with self._counting:
            if not (self._skips_repeats and order["id"] in self.done):
                self.done[order["id"]] += 1
            self.got[order["id"]] += 1
            self.by_member[member] += 1
