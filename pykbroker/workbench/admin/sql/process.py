"""Runs a query's child process within the limits, and leaves neither the process nor its files behind."""

import os
import pickle
import shutil
import sys
import tempfile
from collections.abc import Awaitable, Callable
from functools import partial
from subprocess import PIPE
from typing import Any, Final

import outcome
import trio

from pykbroker.broker.node.advanceable_clock import MACHINE
from pykbroker.broker.pending import in_thread
from pykbroker.errors import CodeReplaced
from pykbroker.system.installation import replacement
from pykbroker.system.processes import detached_python
from pykbroker.system.usage import resident_bytes
from pykbroker.text import words
from pykbroker.workbench.admin.cluster import Cluster
from pykbroker.workbench.admin.sql import child
from pykbroker.workbench.admin.sql.topics import Topics
from pykbroker.workbench.sql.model import QueryError

MAX_SECONDS = 60.0
MAX_MEMORY_BYTES = 1_000_000_000  # resident memory of the child
MAX_RESULT_BYTES = 16_000_000
MAX_RUNNING_QUERIES: Final = 4  # further queries wait
_CHECK_INTERVAL: Final = 0.02
WITHOUT_LIMITS: Final = "`pykbroker sql` has no such limit."


def _running_queries(_: Cluster) -> trio.CapacityLimiter:
    return trio.CapacityLimiter(MAX_RUNNING_QUERIES)


async def run_in_child(topics: Topics, task: child.Query | str) -> Any:
    """Returns the child's result. Raises QueryError, and the errors of `topics`."""
    if problem := replacement():
        raise CodeReplaced(f"This broker must be restarted, because {problem}", name=child.__name__)
    python, options = detached_python({**os.environ, "PYTHONPATH": os.pathsep.join(map(str, sys.path))})
    async with topics.cluster.part(_running_queries):
        folder = tempfile.mkdtemp(prefix="pykbroker-sql-")  # not in /dev/shm, which would bypass the memory limit
        try:
            # With -m, the child would pickle its classes as those of __main__.
            command = [python, "-P", "-c", f"from {child.__name__} import main; main()", folder]
            process = await trio.lowlevel.open_process(command, stdin=PIPE, stdout=PIPE, **options)
            return await _supervise(process, topics, task)
        finally:
            with trio.CancelScope(shield=True):
                await in_thread(partial(shutil.rmtree, folder, ignore_errors=True))


async def _supervise(process: trio.Process, topics: Topics, task: child.Query | str) -> Any:
    assert process.stdio is not None
    outcomes: list[outcome.Outcome[Any]] = []

    async def end_with(work: Callable[..., Awaitable[Any]], *arguments: object) -> None:
        try:
            outcomes.append(outcome.Value(await work(*arguments)))
        except Exception as error:  # The error is raised below, so that it is not wrapped in an exception group.
            outcomes.append(outcome.Error(error))
        nursery.cancel_scope.cancel()

    try:
        async with trio.open_nursery() as nursery:
            nursery.start_soon(end_with, _watch, process.pid, name="limits of a query")
            await end_with(_serve, process, topics, task)
    finally:
        process.kill()
        with trio.CancelScope(shield=True):
            await process.wait()
            await process.stdio.aclose()
    return outcomes[0].unwrap()


async def _watch(pid: int) -> None:
    """Raises QueryError when a limit is exceeded. It uses the machine's clock, because a test can advance Trio's."""
    deadline = MACHINE.monotonic() + MAX_SECONDS
    while MACHINE.monotonic() < deadline:
        await trio.sleep(_CHECK_INTERVAL)
        if await trio.to_thread.run_sync(resident_bytes, pid) > MAX_MEMORY_BYTES:
            raise _stopped(f"needed more than {words.size(MAX_MEMORY_BYTES)} of memory")
    raise _stopped(f"ran for more than {MAX_SECONDS:g} s")


def _stopped(reason: str) -> QueryError:
    return QueryError(f"The query was stopped, because it {reason}. Check its joins and filters. {WITHOUT_LIMITS}")


async def _serve(process: trio.Process, topics: Topics, message: object) -> Any:
    assert process.stdio is not None
    while True:
        try:
            await process.stdio.send_all(child.framed(message))
            [size] = child.LENGTH.unpack(await _receive(process.stdio, child.LENGTH.size))
            if size > MAX_RESULT_BYTES:
                limit = words.size(MAX_RESULT_BYTES)
                raise QueryError(f"The result is larger than {limit}. Select fewer rows or columns. {WITHOUT_LIMITS}")
            name, arguments = pickle.loads(await _receive(process.stdio, size))
        except trio.BrokenResourceError:
            raise QueryError(f"The query's process has ended with the exit code {await process.wait()}.") from None
        if name == child.RESULT:
            return arguments[0]
        if name == child.FAILURE:
            raise arguments[0]
        message = await getattr(topics, name)(*arguments)


async def _receive(pipe: trio.abc.ReceiveStream, size: int) -> bytearray:
    data = bytearray()
    while len(data) < size:
        if not (part := await pipe.receive_some(size - len(data))):
            raise trio.BrokenResourceError
        data += part
    return data
