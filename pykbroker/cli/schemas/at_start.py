"""pykbroker serve --schemas DIR: reads the files before the broker starts, and registers them before it is ready."""

import logging
from collections.abc import Awaitable, Callable
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any

import trio

from pykbroker.admin.registry import built_in
from pykbroker.node.shared_server import StartError
from pykbroker.registry.transfer import files, registration
from pykbroker.text import words
from pykbroker.text.escaping import one_line

if TYPE_CHECKING:
    from pykbroker.admin.cluster import Cluster

LOG = logging.getLogger("pykbroker.registry")


def prepare(folder: str, warn: Callable[[str], None] | None = None) -> "Callable[[Cluster], Awaitable[None]]":
    """Reads the schema files, and returns a function that registers them. Reading and registering raise StartError.

    Warnings about the files go to `warn`, or else to the log."""
    try:
        entries = files.read([Path(folder)], warn or _warn)
    except files.FileError as error:
        raise _start_error(error) from None
    return partial(_register, folder, entries)


async def _register(folder: str, entries: list[files.Entry], cluster: "Cluster") -> None:
    registry = cluster.part(built_in)

    def call(method: str, path: str, body: Any = None) -> Any:
        return trio.from_thread.run(partial(registry.call, method, path, body))

    try:
        outcomes = await trio.to_thread.run_sync(lambda: list(registration.register(call, entries, _warn)))
    except files.FileError as error:
        raise _start_error(error) from None
    new = sum(outcome.is_new for outcome in outcomes)
    LOG.info("The registry has the %s of %s (%d new)", words.count(len(outcomes), "schema"), folder, new)


def _warn(warning: str) -> None:
    LOG.warning("--schemas: %s", warning)


def _start_error(error: files.FileError) -> StartError:
    return StartError(one_line(f"--schemas: {error}"))
