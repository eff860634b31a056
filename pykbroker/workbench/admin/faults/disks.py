"""The faults of a full and of a slow disk.

A full disk fails the broker's real writes. A slow disk cannot block them, because the brokers of a kit share one event
loop. It delays the requests that write, and the records that followers have fetched.
"""

# ruff: noqa: A002  # `id` is the public name of the parameter

import errno
import os
from functools import partial
from typing import Any

import trio

from pykbroker.broker.log.directory.failures import InjectedFullDisk
from pykbroker.broker.log.housekeeping_loop import wake_in_turns
from pykbroker.protocol.message import Message
from pykbroker.protocol.messages.fetch import FetchResponse
from pykbroker.workbench.admin.cluster import Cluster
from pykbroker.workbench.admin.faults.effect import Effect
from pykbroker.workbench.admin.faults.match import Match
from pykbroker.workbench.admin.faults.names import api_keys
from pykbroker.workbench.admin.faults.operations import RequestFault
from pykbroker.workbench.admin.faults.registry import ClusterFault, Faults, FaultState
from pykbroker.workbench.admin.faults.transport import Delay
from pykbroker.workbench.admin.local.cluster import LocalCluster
from pykbroker.workbench.admin.local.node import Node
from pykbroker.workbench.admin.local.nodes import together
from pykbroker.workbench.admin.local_broker import LocalBroker
from pykbroker.workbench.admin.operation import broker_call, operation
from pykbroker.workbench.admin.settling import settle

_WRITING_APIS = "Produce,OffsetCommit,OffsetDelete,TxnOffsetCommit,AddPartitionsToTxn,AddOffsetsToTxn,EndTxn"


@operation
async def full_disk(cluster: Cluster, id: int | None = None) -> FaultState:
    """Fails each write of a broker, or of all brokers without an id. As in Kafka, the first write gets
    KAFKA_STORAGE_ERROR and takes the broker down. Lifting the fault starts the broker again."""
    await cluster.brokers.call_all(wake_topics)
    return await _FullDiskFault(cluster, id).inject()


@broker_call
async def wake_topics(local: LocalBroker) -> None:
    """Creates the logs of a kit's dormant topics, because reading one would otherwise write to the full disk."""
    await wake_in_turns(local.broker.logs)


@operation
async def slow_disk(cluster: Cluster, seconds: float, id: int | None = None) -> FaultState:
    """Adds `seconds` to each write of records, offsets or transaction state on a broker, or on all without an id."""
    if not (isinstance(seconds, int | float) and seconds >= 0):
        raise ValueError(f"seconds must be a number, 0 or more, not {seconds!r}")
    description = f"slow_disk({seconds:g}{'' if id is None else f', {id}'})"
    return await RequestFault(
        cluster, _SlowDisk, description, Match(api_keys(_WRITING_APIS), broker=id), seconds=seconds
    ).inject()


class _FullDiskFault(ClusterFault):
    """The counter `broken-N` is positive if a write of broker N has failed."""

    UNFIRED_CAUSE = "Nothing was written to that disk."

    def __init__(self, cluster: Cluster, number: int | None) -> None:
        self.brokers = cluster.brokers.named(number)
        description = f"full_disk({'' if number is None else number})"
        super().__init__(cluster, _FullDisk, description, Match(broker=number), brokers=self.brokers)

    async def repair(self) -> None:
        """Restarts the brokers, because only a restart brings a failed log directory back."""
        others = [fault for fault in self.cluster.part(Faults).unlifted() if isinstance(fault, _FullDiskFault)]
        # A broker whose process has ended does not reply, so its `broken-N` counter is used instead.
        replies = await self.cluster.brokers.call_all(needs_restart)
        broken = [number for number in self.brokers if replies.get(number, self.counters.get(f"broken-{number}"))]
        for other in others:
            # This broker has another full-disk fault, which will restart it when that fault is lifted.
            for number in set(broken) & set(other.brokers):
                other.counters.add(f"broken-{number}")
        freed = [number for number in broken if not any(number in other.brokers for other in others)]
        for step in (self.cluster.kill, self.cluster.start):
            await together(step, freed)
        await settle(self.cluster)


def has_full_disk(cluster: Cluster, number: int) -> bool:
    return any(
        isinstance(fault, _FullDiskFault) and number in fault.brokers for fault in cluster.part(Faults).unlifted()
    )


@broker_call(when_stopped=True)
async def needs_restart(local: LocalBroker) -> bool:
    return local.node.has_met_full_disk and not local.node.is_stopped_by_test


class _Disks:
    """The disk faults of this process. Several may apply to one broker, and may be lifted in any order."""

    def __init__(self, kit: LocalCluster) -> None:
        self.full: list[_FullDisk] = []
        self.slow: list[_SlowDisk] = []
        self._nodes = kit.nodes
        self._loop = trio.lowlevel.current_trio_token()
        # The faults are applied again after each metadata change, because a broker creates its replica fetchers only
        # when it gets its first replica.
        kit.nodes.on_metadata.append(self._apply_to)

    def apply(self) -> None:
        for node in self._nodes.all.values():
            self._apply_to(node)

    def _apply_to(self, node: Node) -> None:
        is_full = any(node.number in fault.brokers for fault in self.full)
        node.files.before_write = partial(self._fail_write, node) if is_full else None
        if node.is_serving and (replication := node.broker.replicas.replication) is not None:
            replication.fetchers.slow_down(partial(self._before_append, node) if self.slow else None)

    def _fail_write(self, node: Node) -> None:
        """Fails a write with ENOSPC. May run in a worker thread."""
        node.has_met_full_disk = True
        for fault in tuple(self.full):
            if node.number in fault.brokers:
                self._loop.run_sync_soon(fault.on_failed_write, node.number)
        raise InjectedFullDisk(errno.ENOSPC, os.strerror(errno.ENOSPC))

    async def _before_append(self, node: Node, response: Message) -> None:
        topics = response.responses if isinstance(response, FetchResponse) else []
        if any(partition.records for topic in topics for partition in topic.partitions):
            for fault in tuple(self.slow):
                if fault.match.broker in (None, node.number):
                    await fault.delay_follower()


class _FullDisk(Effect):
    def install(self, brokers: list[int]) -> None:
        self.brokers = brokers
        self.kit.part(_Disks).full.append(self)
        self.kit.part(_Disks).apply()

    def on_failed_write(self, number: int) -> None:
        self.counters.add(f"broken-{number}")
        self.fire()

    def remove(self) -> None:
        self.kit.part(_Disks).full.remove(self)
        self.kit.part(_Disks).apply()


class _SlowDisk(Delay):
    def install(self, **arguments: Any) -> None:
        super().install(**arguments)
        self.kit.part(_Disks).slow.append(self)
        self.kit.part(_Disks).apply()

    async def delay_follower(self) -> None:
        self.fire()
        with trio.move_on_after(self.seconds):
            await self._lifted.wait()

    def remove(self) -> None:
        self.kit.part(_Disks).slow.remove(self)
        self.kit.part(_Disks).apply()
        super().remove()
