"""Network counters, kept as plain ints."""


class NetworkMetrics:
    """Totals since start, over all listeners. Kafka: socket-server-metrics."""

    __slots__ = (
        "connections_closed",
        "connections_opened",
        "connections_rejected",
        "failed_authentications",
        "malformed_frames",
    )

    def __init__(self) -> None:
        self.connections_opened = 0
        self.connections_closed = 0
        self.connections_rejected = 0
        self.failed_authentications = 0
        self.malformed_frames = 0
