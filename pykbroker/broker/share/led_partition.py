"""Links a share partition that this broker leads to its log and its pending state writes."""

from collections import deque
from collections.abc import Callable

from pykbroker.broker.pending import Pending
from pykbroker.broker.replica.partition import Partition
from pykbroker.broker.share.share_partition import SharePartition, StateUpdate
from pykbroker.errors import KafkaError


class LedPartition:
    """A share partition that this broker leads. Implements `replica.partition.Waiter`, to wake waiting share fetches.

    `failure` is the error from reading the persisted state, if any.
    """

    __slots__ = ("_on_lost", "failure", "partition", "share", "writes", "writing")

    def __init__(self, share: SharePartition, partition: Partition, on_lost: Callable[[LedPartition], None]) -> None:
        self.share = share
        self.partition = partition
        self.failure: KafkaError | None = None
        # The queued state updates. They are written in order, because the persister must not see a later state before
        # an earlier one.
        self.writes: deque[tuple[StateUpdate, Pending[None]]] = deque()
        # Completes when `writes` is drained. None while no write is in progress.
        self.writing: Pending[None] | None = None
        self._on_lost = on_lost

    def follow(self) -> None:
        self.partition.waiters.add(self)

    def unfollow(self) -> None:
        self.partition.waiters.discard(self)

    def on_append(self, partition: Partition, size: int) -> None:
        self.share.wake()

    def on_high_watermark(self, partition: Partition) -> None:
        self.share.wake()

    def on_change(self) -> None:
        if not self.partition.is_leader:
            self._on_lost(self)
        self.share.wake()
