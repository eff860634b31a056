"""Runs the workload of a seed once, and restarts a broker on each of the states that a failure can leave.

Some of those brokers fail again while they start. A seed fixes the workload, the calls before which the failures occur
and what survives. Only the order of the threads' calls can differ between runs.
"""

import logging
import shutil
from collections import Counter
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from itertools import count
from logging.handlers import BufferingHandler
from pathlib import Path
from random import Random
from typing import NamedTuple
from unittest.mock import patch

import trio

from pykbroker.broker.coordinator.transaction.transaction_metadata import PREPARE_COMMIT
from pykbroker.broker.coordinator.transaction.transaction_shard import TransactionShard
from pykbroker.workbench.admin.project import apply, batches
from pykbroker.workbench.admin.schemas import registry_of
from tests.crash.broker.disk import Disk, after_kill, after_power_failure
from tests.crash.broker.running import FLUSH_EACH, running
from tests.crash.broker.verdict import UNLESS_FLUSHED, violations
from tests.crash.broker.workload import PRODUCERS, History, Workload, declare
from tests.crash.faulty_files import Folder

STATES = "states"  # the key under which a result counts the restarts


class Moment(NamedTuple):
    disk: Folder
    history: History


def _sample(disk: Disk, history: History, size: int, random: Random) -> list[Moment]:
    """Returns a list that always has a uniform sample of the moments so far (reservoir sampling)."""
    moments: list[Moment] = []
    numbers = count(1)

    def record() -> None:
        if (place := random.randrange(next(numbers))) < size or len(moments) < size:
            if len(moments) == size:
                del moments[place]
            moments.append(Moment(disk.state(), history.copy()))

    disk.before_change = record
    return moments


@contextmanager
def _logged() -> Iterator[list[logging.LogRecord]]:
    handler, logger = BufferingHandler(2**30), logging.getLogger("pykbroker")
    logger.addHandler(handler)
    try:
        yield handler.buffer
    finally:
        logger.removeHandler(handler)


@contextmanager
def _noting_ambiguous_commits(history: History) -> Iterator[None]:
    on_loaded = TransactionShard.on_loaded

    def note(shard: TransactionShard) -> object:
        resumed = (name for name, metadata in shard.table.items() if metadata.state == PREPARE_COMMIT)
        history.ambiguous_commits |= {name for name in resumed if not PRODUCERS[name]}
        return on_loaded(shard)

    with patch.object(TransactionShard, "on_loaded", note):
        yield


class Simulation:
    """Every third seed flushes each record."""

    def __init__(self, seed: int, folder: Path, failures: int) -> None:
        self.flushes_each = seed % 3 == 2
        self._seed, self._folder, self._failures = seed, folder / f"seed-{seed}", failures
        self._settings: Mapping[str, str] = FLUSH_EACH if self.flushes_each else {}
        self._project = declare(self._folder / "project")

    def results(self) -> Iterator[set[str]]:
        """Yields what each restarted broker shows, including what Kafka allows."""
        with patch.object(batches, "_CHUNK_BYTES", 200):  # so that the load has many batches
            for number, moment in enumerate(trio.run(self._work)):
                random, path = Random(f"{self._seed} {number}"), self._folder / str(number)
                # A killed broker loses nothing, unless the power fails before its successor has flushed.
                is_kill = number % 6 == 5
                disk = after_kill(moment.disk, path) if is_kill else after_power_failure(moment.disk, path, random)
                found, again = trio.run(self._restart, disk, moment.history, random)
                assert not (is_kill and found), f"seed {self._seed}: a kill alone has caused {found}"
                yield found
                if number % 2:
                    disk = after_power_failure(again.disk, self._folder / f"{number}-again", random)
                    yield trio.run(self._restart, disk, again.history, random)[0]
        shutil.rmtree(self._folder)

    def forbidden(self, found: set[str]) -> set[str]:
        return found if self.flushes_each else found - UNLESS_FLUSHED

    def counts(self) -> Counter[str]:
        return Counter(name for found in self.results() for name in (STATES, *found))

    async def _work(self) -> list[Moment]:
        (root := self._folder / "first").mkdir()
        disk, history = Disk(root), History()
        moments = _sample(disk, history, self._failures, Random(f"{self._seed} moments"))
        async with running(disk, self._settings) as client:
            await Workload(client, history, Random(self._seed)).run(self._project)
            disk.before_change = lambda: None
        assert disk.bypassed() == []
        return moments

    async def _restart(self, disk: Disk, history: History, random: Random) -> tuple[set[str], Moment]:
        """Returns the violations, and a moment of the start for a second failure."""
        moments = _sample(disk, history, 1, random)
        with _logged() as records, _noting_ambiguous_commits(history):
            async with running(disk, self._settings) as client:
                await apply(client.cluster, self._project)
                registry = await registry_of(client.cluster)
                for subject in await registry.call("GET", "/subjects"):  # a client may use any id that it can read
                    if subject.startswith("field"):
                        history.schemas.setdefault((await registry.by_subject(subject)).id, subject)
                disk.before_change = lambda: None
                again = moments[0] if random.random() < 0.7 else Moment(disk.state(), history)
                warnings = [record.getMessage() for record in records if record.levelno >= logging.WARNING]
                return await violations(client, history, warnings), again
