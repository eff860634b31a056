"""Starting, stopping and breaking the brokers themselves."""

# ruff: noqa: A002  # `id` is the public name of the parameter

from abc import ABC, abstractmethod
from typing import Self

from pykbroker.admin import leaders, lifecycle
from pykbroker.admin.faults import disks, min_isr
from pykbroker.testing.aio import AsyncFace, awaitable
from pykbroker.testing.api.fault import Fault
from pykbroker.testing.link import Face, Link, method


class Brokers(Face, ABC):
    """The brokers have the ids 1, 2, 3 and so on. Without an `id` a method means all of them."""

    @abstractmethod
    def _open(self) -> Link:
        """Starts a fresh kit, and returns when its brokers serve."""

    def start(self, id: int | None = None) -> Self:
        """The first call starts all brokers. Later calls start those that were stopped or killed, with their data and
        ports, and return when they serve and are in sync. Raises ConfigError, StartError."""
        if self._link is None and id is None:
            self._link = self._open()
        else:
            self._call(lifecycle.start, id)
        return self

    def close(self) -> None:
        """Ends the brokers, if they run, and removes their data. Raises BrokerFailure if a broker has ended by an error
        that no other call has reported."""
        link, self._link = self._link, None
        if link is not None:
            try:
                link.check_brokers()
            finally:
                link.close()

    stop = method(lifecycle.stop)
    kill = method(lifecycle.kill)
    add_broker = method(lifecycle.add_broker)
    leader = method(leaders.leader)
    move_leader = method(leaders.move_leader)
    coordinator = method(leaders.coordinator)
    move_coordinator = method(leaders.move_coordinator)

    def below_min_isr(self, topic: str, partition: int | None = None) -> Fault:
        """Followers of the partition, or of all, fall out of sync until one replica too few is left. The topic needs
        min.insync.replicas of 2 or more. Fires for each Produce that gets NOT_ENOUGH_REPLICAS."""
        return Fault(self, self._call(min_isr.below_min_isr, topic, partition))

    def full_disk(self, id: int | None = None) -> Fault:
        """Each write fails. As in Kafka, the first one is answered with KAFKA_STORAGE_ERROR and takes the broker down.
        lift() starts it again."""
        return Fault(self, self._call(disks.full_disk, id))

    def slow_disk(self, seconds: float, id: int | None = None) -> Fault:
        """Each write of records, offsets or transaction state takes so much longer, as leader and as follower."""
        return Fault(self, self._call(disks.slow_disk, seconds, id))


class AsyncBrokers(AsyncFace):
    async def start(self, id: int | None = None) -> Self:
        await awaitable(Brokers.start)(self, id)
        return self

    start.__doc__ = Brokers.start.__doc__
    close = awaitable(Brokers.close)
    stop = awaitable(Brokers.stop)
    kill = awaitable(Brokers.kill)
    add_broker = awaitable(Brokers.add_broker)
    leader = awaitable(Brokers.leader)
    move_leader = awaitable(Brokers.move_leader)
    coordinator = awaitable(Brokers.coordinator)
    move_coordinator = awaitable(Brokers.move_coordinator)
    below_min_isr = awaitable(Brokers.below_min_isr)
    full_disk = awaitable(Brokers.full_disk)
    slow_disk = awaitable(Brokers.slow_disk)
