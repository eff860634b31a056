"""Discovery files: one for each running pykbroker, with its private port and token.

A lock shows that the process is alive. It is held on a second file, because a locked file cannot be read on Windows.

The private port is read-only and on 127.0.0.1, and only the user can read the file. A broker that cannot write the file
runs without that port.
"""

import json
import os
import re
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from typing import NamedTuple

from pykbroker import system
from pykbroker.system.processes import create_private
from pykbroker.system.runtime import runtime_folder


class RunningBroker(NamedTuple):
    """How to reach a running pykbroker. `addresses`: HOST:PORT of each broker. `page`: the URL of --http-port."""

    url: str
    token: str
    addresses: list[str]
    page: str | None = None
    page_token: str | None = None


@contextmanager
def published(broker: RunningBroker) -> Iterator[None]:
    """Publishes the discovery file for the duration of the block. Raises OSError."""
    running()
    stem = os.path.join(runtime_folder(), os.urandom(8).hex())
    held = create_private(f"{stem}.lock")
    try:
        system.lock(held)
        with open(create_private(f"{stem}.card"), "wb") as file:
            file.write(json.dumps(broker._asdict()).encode())
        yield
    finally:
        os.close(held)
        _remove(stem)


def running() -> list[RunningBroker]:
    """Returns the running brokers, and deletes stale files, whose ports may be reused. Raises OSError."""
    folder, brokers = runtime_folder(), []
    for name in os.listdir(folder):
        if re.fullmatch(r"[0-9a-f]{16}\.card", name):
            stem = os.path.join(folder, name.removesuffix(".card"))
            if not _is_held(f"{stem}.lock"):
                _remove(stem)
                continue
            # The file may just be being written or removed.
            with suppress(OSError, ValueError, TypeError), open(f"{stem}.card", "rb") as file:
                brokers.append(RunningBroker(**json.load(file)))
    return brokers


def _is_held(path: str) -> bool:
    try:
        with open(path, "rb") as file:
            system.lock(file.fileno(), is_shared=True)
    except OSError as error:
        return not isinstance(error, FileNotFoundError)
    return False


def _remove(stem: str) -> None:
    for ending in (".lock", ".card"):
        with suppress(OSError):  # another process has removed the file, or will
            os.unlink(stem + ending)
