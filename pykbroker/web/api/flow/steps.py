"""Long work in short steps, and what it costs."""

from collections.abc import Iterator
from time import monotonic, thread_time

from pykbroker.pending import Turn

Steps = Iterator[None]


async def run(steps: Steps) -> float:
    """Returns the CPU seconds of the steps, without what the loop did between them."""
    turn, cost = Turn(monotonic), -thread_time()
    for _ in steps:
        if turn.is_over:
            cost += thread_time()
            await turn.pass_on()
            cost -= thread_time()
    return cost + thread_time()
