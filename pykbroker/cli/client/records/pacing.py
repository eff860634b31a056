"""--repeat and --rate of produce, and --rate of generate."""

import time
from collections.abc import Callable, Iterable, Iterator
from contextlib import closing

from pykbroker.cli.client.records.shown_spool import ShownSpool
from pykbroker.cli.client.screen import Failure
from pykbroker.workbench.serde.record import NewRecord

_MAX_REPEATED_BYTES = 256 << 20
_MAX_CATCH_UP_SECONDS = 0.1  # makes up for late wake-ups, but allows no burst after the input or the broker has stalled


def repeated(records: Iterable[NewRecord], times: int) -> Iterator[NewRecord]:
    """Reads all records, and then yields them `times` times. Raises Failure or ValueError if they do not fit."""
    has_records = False
    with closing(ShownSpool()) as kept:
        for _record in kept.passing(records):
            has_records = True
            if kept.size > _MAX_REPEATED_BYTES:  # the input may never end
                raise Failure(f"--repeat holds up to {_MAX_REPEATED_BYTES >> 20} MiB of records: give less input")
        for _ in range(times if has_records else 0):
            yield from kept


def paced[T](
    records: Iterable[T],
    rate: float,
    now: Callable[[], float] = time.monotonic,
    sleep: Callable[[float], None] = time.sleep,
) -> Iterator[T]:
    """Yields `rate` records a second, and the first one immediately."""
    due = None
    for record in records:
        current = now()
        due = current if due is None else max(due + 1 / rate, current - _MAX_CATCH_UP_SECONDS)
        if due > current:
            sleep(due - current)
        yield record
