"""Once a second, closes connections that are idle, have disconnected during a request, or block the memory budget.

This replaces a timer per connection or request. Kafka: connections.max.idle.ms (Selector.IdleExpiryManager).
"""

from collections.abc import Iterable

import trio

from pykbroker import system
from pykbroker.broker.network.connection import MUTED, READING, WAITING, WRITING, Connection, SharedState
from pykbroker.broker.observability.time_jumps import OF_THIS_PROCESS, TimeJumps

INTERVAL = 1.0  # seconds
# Kafka completes a request whose client has disconnected. This limit is the default of request.timeout.ms, in seconds.
UNFINISHED_WORK_TIMEOUT = 30.0
STALL = 0.25  # If the periodic check is late by more than this many seconds, an event loop stall is reported.


class Sweep:
    """The periodic check of all connections. `connections` is the live set that the listeners update."""

    def __init__(
        self,
        connections: Iterable[Connection],
        shared: SharedState,
        max_idle: float | None,
        time_jumps: TimeJumps = OF_THIS_PROCESS,
    ) -> None:
        """`max_idle` is the idle timeout in seconds, or None for no timeout."""
        self._connections = connections
        self._shared = shared
        self._max_idle = max_idle
        self._time_jumps = time_jumps
        self._advanced_seconds = 0.0 if shared.clock.advancement is None else shared.clock.advancement.advanced_seconds

    async def run(self) -> None:
        clock = self._shared.clock
        while True:
            due = clock.monotonic() + INTERVAL
            await trio.sleep(INTERVAL)
            now = clock.monotonic()
            if clock.advancement is not None:
                due += self._leave_out_advance(clock.advancement.advanced_seconds, now)
            if self._shared.on_slow is not None and not self._time_jumps.explain_delay() and now - due > STALL:
                self._shared.on_slow("work of its own", now - due)
            self.once(now)

    def _leave_out_advance(self, advanced_seconds: float, now: float) -> float:
        """Returns the seconds by which a test has advanced the clock since the last check.

        Those seconds do not count towards a connection's idle time.
        """
        jump, self._advanced_seconds = advanced_seconds - self._advanced_seconds, advanced_seconds
        for connection in self._connections:
            connection.last_active = min(connection.last_active + jump, now)
            connection.opened_at = min(connection.opened_at + jump, now)
        return jump

    def once(self, now: float) -> None:
        connections = list(self._connections)
        self._close_idle(connections, now)
        self._close_gone(
            [
                candidate
                for candidate in connections
                if candidate.state == WAITING and now - candidate.last_active >= _time_to_finish(candidate)
            ]
        )
        self._notice_hang_ups([candidate for candidate in connections if candidate.state == MUTED])
        to_close = self._shared.budget.to_close(now)
        for connection in connections:
            if connection.claim is to_close and to_close is not None:
                connection.close("its incomplete request holds memory that others wait for")
        self._shared.pool.trim()

    def _close_idle(self, connections: list[Connection], now: float) -> None:
        if self._max_idle is None:
            return
        for connection in connections:
            if connection.state in (READING, WRITING, MUTED) and now - connection.idle_since >= self._max_idle:
                connection.close("idle for longer than connections.max.idle.ms")

    def _notice_hang_ups(self, muted: list[Connection]) -> None:
        """Notes that a throttled client has left. Without epoll, nothing else watches its socket during the wait."""
        if not muted:
            return
        by_fd = {connection.fileno(): connection for connection in muted}
        for fd in system.hung_up(by_fd):
            by_fd[fd].on_peer_end()

    def _close_gone(self, waiting: list[Connection]) -> None:
        """Closes connections whose client disconnected during a delayed request, such as a long poll or a rebalance."""
        if not waiting:
            return
        by_fd = {connection.fileno(): connection for connection in waiting}
        for fd in system.hung_up(by_fd):
            by_fd[fd].close("the client hung up while its request waited")


def _time_to_finish(connection: Connection) -> float:
    """Returns the seconds that a request may take after its client has disconnected, counted from its arrival."""
    return UNFINISHED_WORK_TIMEOUT if connection.has_unfinished_work else INTERVAL
