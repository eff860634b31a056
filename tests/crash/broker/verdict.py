"""Checks a broker after a restart. Each check yields the names of the violations that it finds."""

import json
from collections.abc import AsyncIterator

from pykbroker.workbench.admin.schemas import register_schema, registry_of
from pykbroker.workbench.registry.errors import RegistryError
from tests.crash.broker.running import Client, Producer, Rejected
from tests.crash.broker.workload import (
    EVENTS,
    FLUSHED,
    PLAIN,
    PRODUCERS,
    READERS,
    SEEDED,
    SEEDED_RECORDS,
    History,
    schema_with,
)

HOLE = "offsets are missing inside a log"
EXPOSED = "an uncommitted record is visible"
SCHEMA_LOST = "a schema id has lost its schema"
HANGING = "a transaction hangs"
LOCKED_OUT = "a restarted producer is rejected"
PARTIAL_LOAD = "the project's topic is not complete"
FLUSHED_LOST = "a flushed record is lost"
ID_REUSED = "a producer id is handed out twice"
UNREPORTED_OFFSET = "why does not name an offset beyond the end"
NO_WARNING = "the start does not warn of what a power failure has caused"
# Kafka allows the following, unless every record is flushed.
HALF = "half a transaction is visible"
COMMIT_LOST = "a committed transaction is lost"
BEYOND_END = "an offset is beyond the end"
# Without transactions v2, a commit that the coordinator resumes cannot be told from the producer's other transactions.
AMBIGUOUS_COMMIT = "a resumed commit has ended another transaction of the same epoch"
UNLESS_FLUSHED = frozenset((AMBIGUOUS_COMMIT, HALF, COMMIT_LOST, BEYOND_END))


async def violations(client: Client, history: History, warnings: list[str]) -> set[str]:
    """`warnings` are the lines that the broker has logged since its start."""
    await client.find_coordinators()
    checks = (_logs(client, history), _schemas(client, history), _offsets(client), _transactions(client, history))
    found = {violation for check in checks async for violation in check}
    if found & UNLESS_FLUSHED and not any("The last shutdown was unclean" in line for line in warnings):
        found.add(NO_WARNING)
    return found


async def _logs(client: Client, history: History) -> AsyncIterator[str]:
    for tp in (*EVENTS, *SEEDED, PLAIN):
        if await client.missing_offsets(tp):
            yield HOLE
    if (await client.read(FLUSHED))[: len(history.flushed)] != history.flushed:
        yield FLUSHED_LOST
    seeded = [value[5] // 2 for tp in SEEDED for value in await client.read(tp)]  # Avro doubles an int
    if sorted(seeded) != list(range(SEEDED_RECORDS)):
        yield PARTIAL_LOAD
    if await client.new_producer_id() in history.producer_ids:
        yield ID_REUSED


async def _schemas(client: Client, history: History) -> AsyncIterator[str]:
    await register_schema(client.cluster, "later", schema_with("later"))
    registry = await registry_of(client.cluster)
    stored = {int.from_bytes(value[1:5]): "n" for tp in SEEDED for value in await client.read(tp)}
    for schema_id, name in (stored | history.schemas).items():
        try:
            schema = json.loads((await registry.call("GET", f"/schemas/ids/{schema_id}"))["schema"])
        except RegistryError:
            schema = None
        if schema != schema_with(name):
            yield SCHEMA_LOST


async def _offsets(client: Client) -> AsyncIterator[str]:
    is_beyond = (await client.committed(READERS)).get(PLAIN, 0) > await client.end(PLAIN)
    if is_beyond:
        yield BEYOND_END
    for _ in range(5):  # new records must not hide it
        await client.produce(PLAIN, b"later")
    problems = [event for event in await client.why() if event.level != "info" and event.group == READERS]
    assert is_beyond or not problems, problems
    if is_beyond and not problems:
        yield UNREPORTED_OFFSET


async def _transactions(client: Client, history: History) -> AsyncIterator[str]:
    """Restarts the producers, which must end all that they have left open, and lets each of them commit once more."""
    producers = [await Producer(client, name, is_v2=is_v2).init() for name, is_v2 in PRODUCERS.items()]
    for tp in EVENTS:
        if await client.end(tp, committed=True) < await client.end(tp):
            yield HANGING
    for producer in producers:
        try:
            await client.committed(producer.name)
        except Rejected:
            yield HANGING
        try:
            for tp in EVENTS:
                await producer.send(tp, b"later")
            await producer.send_offset(producer.name, PLAIN, 0)
            await producer.end(commit=True)
        except Rejected:
            yield LOCKED_OUT
    visible = {value for tp in EVENTS for value in await client.read(tp)}
    for transaction in history.transactions:
        count = len(visible.intersection(transaction.values))
        if count and transaction.stage in ("open", "aborting"):
            is_ambiguous = transaction.producer in history.ambiguous_commits
            yield AMBIGUOUS_COMMIT if is_ambiguous else EXPOSED
        elif 0 < count < len(transaction.values):
            yield HALF
        elif not count and transaction.stage == "committed":
            yield COMMIT_LOST
