"""Periodically removes lagging replicas from ISRs, and sends ISR changes to the controller. (isr-expiration)"""

from typing import TYPE_CHECKING, Protocol, cast

import trio

from pykbroker.broker.replica.replica_manager import ReplicaManager
from pykbroker.broker.replica.replication import Replication
from pykbroker.errors import KafkaError
from pykbroker.protocol.apis import ApiKey

if TYPE_CHECKING:
    from pykbroker.protocol.message import Message
    from pykbroker.protocol.messages.alter_partition import AlterPartitionResponse


class Link(Protocol):
    """The part of ControllerLink that this loop uses."""

    async def call(self, api_key: int, request: Message) -> Message:
        """Sends a request to the controller and returns its response. Raises KafkaError."""


class IsrLoop:
    """Runs two tasks, so that an unreachable controller does not delay the check for lagging replicas."""

    def __init__(self, replicas: ReplicaManager, replication: Replication, link: Link) -> None:
        self._replicas = replicas
        self._replication = replication
        self._link = link
        self._wake = trio.Event()

    async def run(self) -> None:
        """Runs until cancelled."""
        self._replication.alterations.on_work = self._on_work
        async with trio.open_nursery() as nursery:
            nursery.start_soon(self._shrink, name="ISR expiration")
            nursery.start_soon(self._alter, name="AlterPartition")

    def _on_work(self) -> None:
        self._wake.set()

    async def _shrink(self) -> None:
        """Periodically removes lagging replicas from the ISRs.

        A replica is removed between 1 and 1.5 times replica.lag.time.max.ms after it was last caught up.
        """
        while True:
            await trio.sleep(self._replication.peers.max_lag / 2)
            for partition in self._replicas.awake():
                partition.shrink_isr()

    async def _alter(self) -> None:
        alterations = self._replication.alterations
        while True:
            self._wake = trio.Event()
            request = alterations.next_request(trio.current_time())
            if request is None:
                with trio.move_on_at(alterations.next_time()):
                    await self._wake.wait()
                continue
            try:
                response = await self._link.call(ApiKey.ALTER_PARTITION, request)
            except KafkaError as error:
                alterations.on_failure(error, trio.current_time())
            else:
                alterations.on_response(cast("AlterPartitionResponse", response), trio.current_time())
            await trio.lowlevel.checkpoint()
