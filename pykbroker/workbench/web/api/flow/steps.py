"""Runs long work in short steps, and measures its CPU time."""

from collections.abc import Iterator
from time import monotonic, thread_time

from pykbroker.broker.pending import Turn

Steps = Iterator[None]


async def run(steps: Steps) -> float:
    """Runs the steps, yielding to the event loop in between. Returns the CPU seconds of the steps alone."""
    turn, cost = Turn(monotonic), -thread_time()
    for _ in steps:
        if turn.is_over:
            cost += thread_time()
            await turn.pass_on()
            cost -= thread_time()
    return cost + thread_time()
