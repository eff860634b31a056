"""Holds the demo's running programs, and queries the cluster with an admin client."""

import json
import time
from collections.abc import Callable, Iterator
from contextlib import closing
from urllib.parse import quote

from pykbroker.cli.client import topic_changes, topic_facts
from pykbroker.ids import TopicPartition
from pykbroker.workbench.client.offsets import END, START, Offsets, committed, list_offsets
from pykbroker.workbench.client.reader import Reader
from pykbroker.workbench.demo import shop
from pykbroker.workbench.demo.cluster import BROKERS, COMMAND_TIMEOUT, Cluster, DemoError
from pykbroker.workbench.demo.programs import Program, Seller, Service
from pykbroker.workbench.serde.record import Record
from pykbroker.workbench.state.model import Partition

ORDERS, PRODUCTS = "orders", "products"
_LOOK_INTERVAL = 0.2  # seconds
_SHUTDOWN_TIMEOUT = 3.0


class Stage:
    def __init__(self, cluster: Cluster) -> None:
        self.cluster, self.servers = cluster, cluster.servers
        self.programs: dict[str, Program] = {}
        self.shop = Seller(self.servers, "shop", ORDERS)
        self.admin = shop.new_client(self.servers, "demo")

    def open(self) -> None:
        self.create_topic(ORDERS, partitions=3)
        self.run(self.shop)
        self.run(Service(self.servers, "billing", ORDERS, members=2, skips_repeats=True))
        self.run(Service(self.servers, "inventory", ORDERS))
        # Shipping is slow, so that the user can watch it catch up.
        self.run(Service(self.servers, "shipping", ORDERS, effort=0.04))
        self._write_products()
        self.wait("the first orders", lambda: all(service.total for service in self.services()))

    def _write_products(self) -> None:
        subject = f"{PRODUCTS}-value"
        self.create_topic(PRODUCTS, settings={"cleanup.policy": "compact"})
        self.cluster.ask("/schemas/register", {"name": subject, "content": json.dumps(shop.PRODUCT_SCHEMA)})
        file = {"name": "products.json", "content": json.dumps(shop.PRODUCTS)}
        self.cluster.ask("/records/produce_file", {"topic": PRODUCTS, "key": "item", "schema": subject, **file})

    def close(self) -> None:
        for program in self.programs.values():
            program.stopping.set()
        deadline = time.monotonic() + _SHUTDOWN_TIMEOUT
        for program in self.programs.values():
            program.has_ended_by(deadline)
        self.admin.close()

    def run[P: Program](self, program: P) -> P:
        self.programs[program.name] = program
        program.start()
        return program

    def services(self) -> list[Service]:
        return [program for program in self.programs.values() if isinstance(program, Service)]

    def link(self, view: str, name: str = "") -> str:
        return f"{self.cluster.page}/#{view}{f'?name={quote(name)}' if name else ''}"

    def comes_true(self, condition: Callable[[], object], seconds: float) -> bool:
        deadline = time.monotonic() + seconds
        while not condition():
            self.tell_failure()
            if time.monotonic() > deadline:
                return False
            time.sleep(_LOOK_INTERVAL)
        return True

    def wait(self, what: str, condition: Callable[[], object]) -> None:
        if not self.comes_true(condition, COMMAND_TIMEOUT):
            raise DemoError(f"Gave up waiting for {what}. Is a fault active, or a broker down? {self.link('now')}")

    def tell_failure(self) -> None:
        """Raises DemoError, once for each program that has crashed."""
        for program in self.programs.values():
            if (error := program.failure) is not None:
                program.failure = None
                raise DemoError(f"{program.name} has crashed with {error!r}. `start {program.name}` runs it again.")

    def create_topic(self, name: str, partitions: int = 1, settings: dict[str, str] | None = None) -> None:
        topic_changes.create(self.admin, name, partitions, settings or {}, len(BROKERS))

    def live_brokers(self) -> set[int]:
        return {broker.node_id for broker in self.admin.metadata([]).brokers}

    def partitions(self, topic: str) -> dict[int, Partition]:
        return topic_facts.require(self.admin, [topic])[0].partitions

    def offsets(self, topic: str, which: int = END) -> Offsets:
        return list_offsets(self.admin, [TopicPartition(topic, number) for number in self.partitions(topic)], which)

    def lag(self, service: Service, ends: Offsets | None = None) -> int:
        """Returns the number of records between the group's offsets and `ends` (default: the current end offsets)."""
        ends = ends or self.offsets(service.topic)
        starts, reached = self.offsets(service.topic, START), committed(self.admin, service.name)
        return sum(max(0, end - max(starts.get(key, 0), reached.get(key, 0))) for key, end in ends.items())

    def stored_orders(self, starts: Offsets) -> Iterator[tuple[int, Record]]:
        """Reads the orders topic from `starts` to its current end, and yields each order's id and record."""
        deadline = time.monotonic() + COMMAND_TIMEOUT
        with closing(Reader(self.admin, ends=self.offsets(ORDERS))) as reader:
            reader.assign(starts)
            while reader.unfinished:
                if time.monotonic() > deadline:
                    raise DemoError("Gave up reading the orders from their topic: timed out.")
                for record in reader.poll(_LOOK_INTERVAL):
                    if order := shop.parse(record.value):
                        yield order["id"], record
