"""Methods that start and stop brokers, move leaders, and inject broker failures."""

# ruff: noqa: A002  # `id` is the public name of the parameter

from abc import ABC, abstractmethod
from typing import Self

from pykbroker.testing import running
from pykbroker.testing.aio import AsyncFace, awaitable
from pykbroker.testing.api.fault import Fault
from pykbroker.testing.link import Face, Link, method
from pykbroker.workbench.admin import leaders, lifecycle
from pykbroker.workbench.admin.faults import disks, min_isr


class BrokerMethods(Face, ABC):
    """Broker ids are 1, 2, 3 and so on. If `id` is omitted, a method applies to all brokers."""

    @abstractmethod
    def _open(self) -> Link:
        """Starts a new kit, and returns when its brokers are serving."""

    def start(self, id: int | None = None) -> Self:
        """Starts all brokers on the first call. Later calls restart stopped or killed brokers.

        A restarted broker keeps its data and ports. Returns when the brokers are serving and in sync.
        Raises ConfigError or StartError.
        """
        if self._link is None and id is None:
            self._link = self._open()
            try:
                running.note_start(self)
            except BaseException:
                self.close()
                raise
        else:
            self._call(lifecycle.start, id)
        return self

    def close(self) -> None:
        """Stops the brokers, if they are running, and deletes their data.

        Raises BrokerFailure if a broker has failed with an error that no other call has reported.
        """
        try:
            running.note_close(self)
        finally:
            self._close_link()

    def _close_link(self) -> None:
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
        """Takes followers out of sync until the ISR is one replica smaller than min.insync.replicas.

        Applies to `partition`, or to all partitions of the topic. The topic needs min.insync.replicas of 2 or more. The
        fault's `fired` counts the Produce requests that got NOT_ENOUGH_REPLICAS.
        """
        return Fault(self, self._call(min_isr.below_min_isr, topic, partition))

    def full_disk(self, id: int | None = None) -> Fault:
        """Makes every write to disk fail.

        As in Kafka, the first failed write returns KAFKA_STORAGE_ERROR and shuts the broker down. lift() restarts it.
        """
        return Fault(self, self._call(disks.full_disk, id))

    def slow_disk(self, seconds: float, id: int | None = None) -> Fault:
        """Adds `seconds` to each write of records, offsets or transaction state, on leaders and on followers.

        A write is dropped if its client has disconnected over a second before that wait ends.
        """
        return Fault(self, self._call(disks.slow_disk, seconds, id))


class AsyncBrokerMethods(AsyncFace):
    async def start(self, id: int | None = None) -> Self:
        await awaitable(BrokerMethods.start)(self, id)
        return self

    start.__doc__ = BrokerMethods.start.__doc__
    close = awaitable(BrokerMethods.close)
    stop = awaitable(BrokerMethods.stop)
    kill = awaitable(BrokerMethods.kill)
    add_broker = awaitable(BrokerMethods.add_broker)
    leader = awaitable(BrokerMethods.leader)
    move_leader = awaitable(BrokerMethods.move_leader)
    coordinator = awaitable(BrokerMethods.coordinator)
    move_coordinator = awaitable(BrokerMethods.move_coordinator)
    below_min_isr = awaitable(BrokerMethods.below_min_isr)
    full_disk = awaitable(BrokerMethods.full_disk)
    slow_disk = awaitable(BrokerMethods.slow_disk)
