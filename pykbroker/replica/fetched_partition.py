"""The request and the result for one partition of a fetch. (CachedPartition, KIP-227)"""

from typing import TYPE_CHECKING, NamedTuple

from pykbroker.ids import Uuid
from pykbroker.log.index.transaction_index import AbortedTransaction
from pykbroker.log.segment import Region
from pykbroker.replica.partition import Partition

if TYPE_CHECKING:
    from pykbroker.protocol.fast_fetch_request import Row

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
        "fetch_offset",
        "follower_log_start",
        "high_watermark",
        "idle",
        "last_fetched_epoch",
        "log_start_offset",
        "max_bytes",
        "name",
        "partition",
        "shared_as",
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
        shared_as: "Row | None" = None,
    ) -> None:
        """A negative epoch means that the client sent no epoch.

        `follower_log_start` is the log start offset of a fetching follower. `shared_as` is the entry's key in
        ReplicaManager.caught_up, or None if it must not be shared.
        """
        self.topic = topic
        self.name = topic if isinstance(topic, str) else None
        self.partition = partition
        self.current_leader_epoch = current_leader_epoch if current_leader_epoch > -1 else -1
        self.fetch_offset = fetch_offset
        self.last_fetched_epoch = last_fetched_epoch
        self.max_bytes = max_bytes
        self.follower_log_start = follower_log_start
        self.shared_as = shared_as
        self.high_watermark = -1
        self.log_start_offset = -1
        # The cached empty result for a caught-up client, reused until the partition changes. It refers to this entry,
        # so a fetch session or ReplicaManager.caught_up clears it when it drops the entry.
        self.idle: FetchedPartition | None = None

    def update_request(self, requested: "FetchEntry") -> None:
        self.fetch_offset = requested.fetch_offset
        self.max_bytes = requested.max_bytes
        self.current_leader_epoch = requested.current_leader_epoch
        self.last_fetched_epoch = requested.last_fetched_epoch
        self.follower_log_start = requested.follower_log_start
        self.idle = None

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
