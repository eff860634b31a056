"""The clients' work before the power fails, with a history of their requests and acknowledgements."""

import json
from copy import copy
from dataclasses import dataclass, field
from pathlib import Path
from random import Random
from typing import NamedTuple

import trio

from pykbroker.broker.config.broker_config import BrokerConfig
from pykbroker.ids import TopicPartition
from pykbroker.workbench.admin.project import StartState, apply, prepare
from pykbroker.workbench.admin.schemas import register_schema
from pykbroker.workbench.project.reader import read_project
from tests.crash.broker.running import Client, Producer

PROJECT = """schemas = "schemas"
[topics.seeded]
partitions = 2
config = { "internal.segment.bytes" = 400 }
records = "seeded.jsonl"
schema = "seeded-value"
[topics.events]
partitions = 3
config = { "internal.segment.bytes" = 1200 }
[topics.plain]
config = { "internal.segment.bytes" = 1200 }
[topics.flushed]
config = { "internal.segment.bytes" = 400, "flush.messages" = 1 }
"""
SEEDED_RECORDS = 40
SEEDED = [TopicPartition("seeded", number) for number in range(2)]
EVENTS = [TopicPartition("events", number) for number in range(3)]
PLAIN, FLUSHED = TopicPartition("plain", 0), TopicPartition("flushed", 0)
PRODUCERS = {"first": True, "second": True, "older": False}  # whether each uses transactions v2
READERS = "readers"
STEPS = 120


def schema_with(name: str) -> dict[str, object]:
    return {"type": "record", "name": "Row", "fields": [{"name": name, "type": "int"}]}


def declare(folder: Path) -> StartState:
    (folder / "schemas").mkdir(parents=True)
    (folder / "schemas/seeded-value.avsc").write_text(json.dumps(schema_with("n")))
    (folder / "seeded.jsonl").write_text("".join(f'{{"n": {number}}}\n' for number in range(SEEDED_RECORDS)))
    (folder / "pykbroker.toml").write_text(PROJECT)
    warnings: list[str] = []
    state = prepare(read_project(folder / "pykbroker.toml"), {}, warnings.append, config=BrokerConfig({}))
    assert not warnings
    return state


class Transaction(NamedTuple):
    """`values` were sent. `stage` is "open", "aborting", "committing" or "committed"."""

    producer: str
    values: tuple[bytes, ...] = ()
    stage: str = "open"


@dataclass
class History:
    """Except for `transactions`, it has only what the broker has acknowledged."""

    schemas: dict[int, str] = field(default_factory=dict)  # the name of each schema's field, by id
    producer_ids: set[int] = field(default_factory=set)
    flushed: list[bytes] = field(default_factory=list)
    transactions: list[Transaction] = field(default_factory=list)
    ambiguous_commits: frozenset[str] = frozenset()  # the producers without v2 whose commit a start has resumed

    def copy(self) -> History:
        return History(*map(copy, vars(self).values()))


class Workload:
    def __init__(self, client: Client, history: History, random: Random) -> None:
        self._client, self._history, self._random = client, history, random
        self._producers = [Producer(client, name, is_v2=is_v2) for name, is_v2 in PRODUCERS.items()]
        self._open: dict[str, int] = {}  # the index of each producer's open transaction in the history
        self._step = 0

    async def run(self, project: StartState) -> None:
        await apply(self._client.cluster, project)
        await self._client.find_coordinators()
        for producer in self._producers:
            self._history.producer_ids.add((await producer.init()).id)
        steps = (self._transact, self._register, self._produce_flushed, self._produce_and_consume, self._new_producer)
        for self._step in range(STEPS):
            await self._random.choices(steps, (16, 1, 1, 3, 1))[0]()

    async def _transact(self) -> None:
        producer, transactions = self._random.choice(self._producers), self._history.transactions
        if (index := self._open.setdefault(producer.name, len(transactions))) == len(transactions):
            transactions.append(Transaction(producer.name))
        if not (values := transactions[index].values) or self._random.random() < 0.65:
            value = f"{index} {len(values)}".encode()
            transactions[index] = transactions[index]._replace(values=(*values, value))
            await producer.send(self._random.choice(EVENTS), value)
            return
        if self._random.random() < 0.5:
            await producer.send_offset(producer.name, PLAIN, await self._client.end(PLAIN))
        commit = self._random.random() < 0.6
        transactions[index] = transactions[index]._replace(stage="committing" if commit else "aborting")
        await producer.end(commit=commit)
        if commit:
            transactions[index] = transactions[index]._replace(stage="committed")
        del self._open[producer.name]

    async def _register(self) -> None:
        name = f"field{self._step}"
        schema_id = await register_schema(self._client.cluster, name, schema_with(name))
        self._history.schemas[schema_id] = name

    async def _produce_flushed(self) -> None:
        await self._client.produce(FLUSHED, value := f"flushed {self._step}".encode())
        self._history.flushed.append(value)

    async def _produce_and_consume(self) -> None:
        """Sends two records concurrently. The group commits whatever it can read as soon as one is acknowledged."""

        async def produce() -> None:
            await self._client.produce(PLAIN, b"plain")
            await self._client.commit(READERS, PLAIN, await self._client.end(PLAIN))

        async with trio.open_nursery() as nursery:
            nursery.start_soon(produce)
            nursery.start_soon(produce)

    async def _new_producer(self) -> None:
        self._history.producer_ids.add(await self._client.new_producer_id())
