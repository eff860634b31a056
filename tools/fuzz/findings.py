"""The Finding type, and the time and memory limits that turn stalls and excessive allocations into findings."""

import json
import resource
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import NamedTuple

STALL = 1.0  # CPU seconds for which one input may block the event loop
SHOWN = 65_536  # bytes of an input that are printed


class Finding(NamedTuple):
    target: str
    what: str
    data: bytes

    def __str__(self) -> str:
        return json.dumps({"target": self.target, "what": self.what, "hex": self.data[:SHOWN].hex()})


class Stall(Exception):
    """An input took longer than STALL."""


@contextmanager
def stopwatch(what: str) -> Iterator[None]:
    """Raises Stall if the block takes longer than STALL. Measures CPU time, so a busy machine does not matter."""
    start = time.thread_time()
    yield
    seconds = time.thread_time() - start
    if seconds > STALL:
        raise Stall(f"{what} took {seconds:.1f} s")


def limit_memory(mebibytes: int) -> None:
    """Limits further growth of the writable memory, so that an excessive allocation raises MemoryError.

    A limit on the address space would also count the 64 MiB that glibc reserves for each thread.
    """
    pages = int(Path("/proc/self/statm").read_text().split()[5])
    limit = pages * resource.getpagesize() + mebibytes * 1024 * 1024
    resource.setrlimit(resource.RLIMIT_DATA, (limit, limit))
