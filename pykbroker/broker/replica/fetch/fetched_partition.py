"""The request and the result for one partition of a fetch. (CachedPartition, KIP-227)"""

from collections.abc import Callable
from typing import NamedTuple

from pykbroker.broker.log.index.transaction_index import AbortedTransaction
from pykbroker.broker.log.segment import Region
from pykbroker.broker.replica.partition import Partition
from pykbroker.ids import Uuid

UNKNOWN = -1

# Fetch v13 and later identify a topic by its id. Earlier versions use its name.
TopicKey = Uuid | str
PartitionKey = tuple[TopicKey, int]


class FetchEntry:
    """One requested partition, with the offsets last sent to the client.

    `name` is the topic name, or None if unknown.
    """

    __slots__ = (
        "current_leader_epoch",
        "encoded",
        "fetch_offset",
        "follower_log_start",
        "high_watermark",
        "idle_at",
        "key",
        "last_fetched_epoch",
        "log_start_offset",
        "max_bytes",
        "name",
        "partition",
        "rank",
        "topic",
    )

    def __init__(
        self,
        topic: TopicKey,
        partition: int,
        current_leader_epoch: int,
        fetch_offset: int,
        last_fetched_epoch: int,
        max_bytes: int,
        follower_log_start: int = -1,
    ) -> None:
        """A negative epoch means that the client sent no epoch.

        `follower_log_start` is the log start offset of a fetching follower.
        """
        self.topic = topic
        self.name = topic if isinstance(topic, str) else None
        self.partition = partition
        self.current_leader_epoch = current_leader_epoch if current_leader_epoch > -1 else -1
        self.fetch_offset = fetch_offset
        self.last_fetched_epoch = last_fetched_epoch
        self.max_bytes = max_bytes
        self.follower_log_start = follower_log_start
        self.high_watermark = -1
        self.log_start_offset = -1
        self.idle_at: Partition | None = None  # the partition, while the entry is idle
        self.rank = 0  # the position in a fetch session's order
        # Without a session: the entry's bytes in the request, and in the response when it was last idle.
        self.key = self.encoded = b""

    @property
    def position(self) -> tuple[TopicKey, int, int]:
        return self.topic, self.partition, self.fetch_offset

    def become_idle(self, partition: Partition, release: Callable[[FetchEntry], None]) -> None:
        """The partition's log calls `release` before its next change. That function must call end_idle()."""
        self.idle_at = partition
        partition.log.idle_readers[self] = release

    def end_idle(self) -> Partition:
        partition, self.idle_at = self.idle_at, None
        assert partition is not None
        del partition.log.idle_readers[self]
        return partition

    def update_request(self, requested: FetchEntry) -> None:
        self.fetch_offset = requested.fetch_offset
        self.max_bytes = requested.max_bytes
        self.current_leader_epoch = requested.current_leader_epoch
        self.last_fetched_epoch = requested.last_fetched_epoch
        self.follower_log_start = requested.follower_log_start

    def record_sent(self, high_watermark: int, log_start_offset: int, *, is_error: bool) -> bool:
        """Stores the offsets being sent to the client (CachedPartition.maybeUpdateResponseData).

        Returns True if they have changed or there is an error, so that the response must include this partition.
        """
        is_news = is_error or high_watermark != self.high_watermark or log_start_offset != self.log_start_offset
        self.high_watermark = -1 if is_error else high_watermark
        self.log_start_offset = log_start_offset
        return is_news


class FetchedPartition(NamedTuple):
    """The fetch result for one partition.

    `aborted` is None unless the fetch is read_committed. `diverging` is (epoch, end offset). If `must_respond`, the
    fetch must respond without waiting for more bytes. `partition` is None if there is nothing to wait for.
    """

    row: FetchEntry
    partition_index: int
    error_code: int
    high_watermark: int = UNKNOWN
    last_stable_offset: int = UNKNOWN
    log_start_offset: int = UNKNOWN
    aborted: list[AbortedTransaction] | None = None
    regions: tuple[Region, ...] = ()
    size: int = 0
    preferred_read_replica: int = UNKNOWN
    diverging: tuple[int, int] | None = None
    current_leader: tuple[int, int] | None = None
    must_respond: bool = False
    partition: Partition | None = None

    @property
    def has_news(self) -> bool:
        """Whether the result has more than the partition's offsets."""
        return bool(self.size or self.error_code or self.must_respond)
