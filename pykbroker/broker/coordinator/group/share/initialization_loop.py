"""Initializes new partitions of share groups in the background, so that heartbeats do not wait (KIP-932)."""

from collections import deque
from collections.abc import Awaitable, Callable

import trio

Job = Callable[[], Awaitable[None]]


class ShareInitializationLoop:
    """Runs each initialization job in its own task. Members receive the partitions in a later heartbeat."""

    def __init__(self) -> None:
        self._jobs: deque[Job] = deque()
        self._wakeup = trio.Event()

    def soon(self, job: Job) -> None:
        """Schedules `job`, which must not raise."""
        self._jobs.append(job)
        self._wakeup.set()

    async def run(self) -> None:
        """Starts scheduled jobs until cancelled."""
        async with trio.open_nursery() as nursery:
            while True:
                await self._wakeup.wait()
                self._wakeup = trio.Event()
                while self._jobs:
                    nursery.start_soon(self._jobs.popleft())
