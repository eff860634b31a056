"""Delays an acks=all response until the high watermark has passed the batch. (DelayedProduce)

Not needed with a single replica, where the append itself advances the high watermark.
"""

from collections.abc import Callable, Mapping

from pykbroker.broker.replica.partition import Partition
from pykbroker.protocol.error_codes import ErrorCode


class DelayedProduce:
    """Calls `wake` once, when every partition has reached its required high watermark or lost leadership."""

    __slots__ = ("_required", "_wake", "errors")

    def __init__(self, required: Mapping[Partition, tuple[int, int]], wake: Callable[[], object]) -> None:
        """`required` maps each partition to the offset after its batch, and the leader epoch of the append.

        Each partition's result goes into `errors`.
        """
        self._required = dict(required)
        self._wake = wake
        self.errors: dict[Partition, int] = dict.fromkeys(required, ErrorCode.REQUEST_TIMED_OUT)

    def arm(self) -> None:
        for partition in self._required:
            partition.waiters.add(self)

    def disarm(self) -> None:
        for partition in self._required:
            partition.waiters.discard(self)

    def on_append(self, partition: Partition, size: int) -> None:
        self._check(partition)

    def on_high_watermark(self, partition: Partition) -> None:
        self._check(partition)

    def on_change(self) -> None:
        for partition in list(self._required):
            self._check(partition)

    def _check(self, partition: Partition) -> None:
        offset, leader_epoch = self._required[partition]
        if not partition.has_led_since(leader_epoch):
            self.errors[partition] = ErrorCode.NOT_LEADER_OR_FOLLOWER
        elif partition.log.high_watermark < offset:
            return
        else:
            is_short = partition.is_short_of_replicas
            self.errors[partition] = ErrorCode.NOT_ENOUGH_REPLICAS_AFTER_APPEND if is_short else ErrorCode.NONE
        del self._required[partition]
        partition.waiters.discard(self)
        if not self._required:
            self._wake()
