"""The faults of a full and of a slow disk.

A full disk fails the broker's real writes. A slow disk cannot block them, since all brokers write on the kit's one
loop: it holds up the requests that write, and the records that followers have fetched.
"""

# ruff: noqa: A002  # `id` is the public name of the parameter

import errno
import os
from functools import partial
from typing import Any

import trio

from pykbroker.admin.faults.exchange import Exchange
from pykbroker.admin.faults.names import api_keys
from pykbroker.admin.faults.registry import FaultState, StandingFault
from pykbroker.admin.faults.rules import Match, Rule, Serve
from pykbroker.admin.local.cluster import LocalCluster, Part
from pykbroker.admin.local.node import Node
from pykbroker.admin.local.nodes import together
from pykbroker.admin.local.settling import settle
from pykbroker.admin.operation import operation
from pykbroker.protocol.message import Message
from pykbroker.protocol.messages.fetch import FetchResponse

_WRITING_APIS = "Produce,OffsetCommit,OffsetDelete,TxnOffsetCommit,AddPartitionsToTxn,AddOffsetsToTxn,EndTxn"


@operation
async def full_disk(kit: LocalCluster, id: int | None = None) -> FaultState:
    """Each write of a broker fails, or of all without an id. As in Kafka, the first one is answered with
    KAFKA_STORAGE_ERROR and takes the broker down. Lifting the fault starts the broker again."""
    return _FullDisk(kit, id).state


@operation
async def slow_disk(kit: LocalCluster, seconds: float, id: int | None = None) -> FaultState:
    """Each write of records, offsets or transaction state takes so much longer on a broker, or on all without an id."""
    if not (isinstance(seconds, int | float) and seconds >= 0):
        raise ValueError(f"seconds must be a number from 0 on, not {seconds!r}")
    return _SlowDisk(kit, seconds, id).state


class _Disks(Part):
    """The standing faults of disks. Several may be about one broker, and be lifted in any order."""

    def __init__(self, kit: LocalCluster) -> None:
        super().__init__(kit)
        self.full: list[_FullDisk] = []
        self.slow: list[_SlowDisk] = []
        self._loop = trio.lowlevel.current_trio_token()
        kit.nodes.on_metadata.append(self._apply_to)  # a broker gets its fetchers with its first replica

    def is_full(self, node: Node) -> bool:
        return any(node in fault.nodes for fault in self.full)

    def apply(self) -> None:
        for node in self.kit.nodes.all.values():
            self._apply_to(node)

    def _apply_to(self, node: Node) -> None:
        # Set on the instance, which all logs of the broker hold already: healthy disks pay for no check.
        if self.is_full(node):
            vars(node.files)["pwrite"] = partial(self._refuse_write, node)
        else:
            vars(node.files).pop("pwrite", None)
        if node.is_serving and (replication := node.broker.replicas.replication) is not None:
            replication.fetchers.slow_down(partial(self._before_append, node) if self.slow else None)

    def _refuse_write(self, node: Node, *_: object) -> int:
        """Worker threads write too."""
        node.has_met_full_disk = True
        for fault in tuple(self.full):
            if node in fault.nodes:
                self._loop.run_sync_soon(fault.fire)
        raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))

    async def _before_append(self, node: Node, answer: Message) -> None:
        if isinstance(answer, FetchResponse) and any(row.records for one in answer.responses for row in one.partitions):
            for fault in tuple(self.slow):
                if fault.match.broker in (None, node.number):
                    await fault.hold_up_follower()


class _FullDisk(StandingFault):
    def __init__(self, kit: LocalCluster, number: int | None) -> None:
        self.nodes = kit.nodes.named(number)
        super().__init__(kit, f"full_disk({'' if number is None else number})")
        self._disks = kit.part(_Disks)
        self._disks.full.append(self)
        self._disks.apply()

    async def undo(self) -> None:
        self._disks.full.remove(self)
        self._disks.apply()
        freed = [node for node in self.nodes if not self._disks.is_full(node)]
        broken = [node for node in freed if node.has_met_full_disk and not node.is_stopped_by_test]
        await together(Node.kill, broken)  # only a restart brings a failed log directory back
        await together(Node.start, broken)
        await settle(self.kit)


class _SlowDisk(Rule):
    def __init__(self, kit: LocalCluster, seconds: float, number: int | None) -> None:
        description = f"slow_disk({seconds:g}{'' if number is None else f', {number}'})"
        super().__init__(kit, description, Match(api_keys(_WRITING_APIS), broker=number))
        self._seconds = seconds
        self._disks = kit.part(_Disks)
        self._disks.slow.append(self)
        self._disks.apply()

    async def act(self, exchange: Exchange, request: Any, serve: Serve) -> Any:
        await self.pause(exchange, self._seconds)
        return await serve(request)

    async def hold_up_follower(self) -> None:
        self.fire()
        with trio.move_on_after(self._seconds):
            await self._lifted.wait()

    async def undo(self) -> None:
        self._disks.slow.remove(self)
        self._disks.apply()
        await super().undo()
