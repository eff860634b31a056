"""Connection limits: total, per IP address and per second. Sans-I/O. Kafka: ConnectionQuotas; KIP-402, KIP-612."""

from collections.abc import Callable, Mapping
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from pykbroker.broker.quota.rate import Rate

UNLIMITED = 2**31 - 1  # Kafka's default for all connection limits


class CreationRate:
    """Limits new connections per second, allowing a burst of ten seconds' worth.

    Further connections are delayed by at most one quota window (QuotaUtils.boundedThrottleTime).
    """

    def __init__(self, limit: int, windows: tuple[int, float]) -> None:
        self.limit = limit
        self._windows = windows
        self._rate: Rate | None = None

    def pause_after_accept(self, now: float) -> float:
        """Records an accepted connection and returns the seconds by which to delay it."""
        if self.limit >= UNLIMITED:
            return 0.0
        longest_window = self._windows[1]
        if not self.limit:
            return longest_window
        if self._rate is None:
            from pykbroker.broker.quota.rate import Rate, Windows

            self._rate = Rate(Windows(*self._windows))
        self._rate.record(1, now)
        return min(self._rate.throttle_time(self.limit, now), longest_window)


class ConnectionLimits:
    """Counts the connections of all listeners. Configs: max.connections, max.connections.per.ip(.overrides),
    max.connection.creation.rate."""

    def __init__(
        self,
        total: int = UNLIMITED,
        per_ip: int = UNLIMITED,
        per_ip_overrides: Mapping[str, int] | None = None,
        creation_rate: int = UNLIMITED,
        windows: tuple[int, float] = (11, 1.0),
    ) -> None:
        """`windows` is (quota.window.num, quota.window.size.seconds)."""
        self.windows = windows
        self._total = total
        self._per_ip = per_ip
        self._overrides = dict(per_ip_overrides or {})
        self._by_ip: dict[str, int] = {}
        self._creation_rate = CreationRate(creation_rate, windows)
        self._when_free: list[Callable[[], None]] = []
        self.count = 0

    def change(self, total: int, per_ip: int, per_ip_overrides: Mapping[str, int], creation_rate: int) -> None:
        """Sets the limits for new connections. Existing connections stay open."""
        self._total = total
        self._per_ip = per_ip
        self._overrides = dict(per_ip_overrides)
        self._creation_rate.limit = creation_rate
        self._wake()

    @property
    def is_full(self) -> bool:
        """Whether max.connections is reached. As in Kafka, new connections then wait in the backlog."""
        return self.count >= self._total

    @property
    def excess(self) -> int:
        """The number of connections above max.connections."""
        return max(self.count - self._total, 0)

    def when_free(self, callback: Callable[[], None]) -> None:
        """Calls `callback` once, the next time that a connection closes."""
        self._when_free.append(callback)

    def pause_after_accepting(self, now: float) -> float:
        """Records a connection for the creation rate and returns the seconds to wait before serving it."""
        return self._creation_rate.pause_after_accept(now)

    def admit(self, ip: str) -> bool:
        """Counts a new connection, or returns False if its IP address is at its limit."""
        open_now = self._by_ip.get(ip, 0)
        if open_now >= self._overrides.get(ip, self._per_ip):
            return False
        self._by_ip[ip] = open_now + 1
        self.count += 1
        return True

    def forget(self, ip: str) -> None:
        """Removes a closed connection from the counts."""
        left = self._by_ip[ip] - 1
        if left:
            self._by_ip[ip] = left
        else:
            del self._by_ip[ip]
        self.count -= 1
        self._wake()

    def _wake(self) -> None:
        if self._when_free:
            callbacks, self._when_free = self._when_free, []
            for callback in callbacks:
                callback()


def parse_overrides(text: str) -> dict[str, int]:
    """Parses max.connections.per.ip.overrides, such as "127.0.0.1:200,host:5". Raises ValueError."""
    overrides: dict[str, int] = {}
    for part in filter(None, (piece.strip() for piece in text.split(","))):
        ip, _, number = part.rpartition(":")
        if not ip or not number.strip().isdigit():
            raise ValueError(f"{part!r} is not of the form ip:count")
        overrides[ip.strip()] = int(number)
    return overrides
