"""The faults that can be switched on by hand, and how a kit makes one."""

from typing import Any, NamedTuple

from pykbroker.admin.catalog import entry_of
from pykbroker.admin.faults import disks, operations
from pykbroker.admin.faults.registry import Faults, StandingFault
from pykbroker.admin.local.cluster import LocalCluster

KINDS = {
    "fail": entry_of(operations.fail),
    "delay": entry_of(operations.delay),
    "hold": entry_of(operations.hold),
    "disconnect": entry_of(operations.disconnect),
    "lose_answer": entry_of(operations.lose_answer),
    "throttle": entry_of(operations.throttle),
    "cut_off": entry_of(operations.cut_off),
    "slow_disk": entry_of(disks.slow_disk),
    "full_disk": entry_of(disks.full_disk),
}


class Fault(NamedTuple):
    """`brokers` have the fault; `lost` had it until their process ended. `is_on` is false once it has fired its
    `times`, or is lost everywhere. `fired` counts over all brokers."""

    id: int
    description: str
    fired: int
    is_on: bool
    brokers: list[int]
    lost: list[int]


async def make(kit: LocalCluster, kind: str, arguments: dict[str, Any]) -> StandingFault:
    made = await KINDS[kind].function(kit, **arguments)
    return kit.part(Faults).get(made.id)


def shown(fault: StandingFault) -> Fault:
    return Fault(fault.id, fault.description, fault.fired, fault.is_active, list(fault.kit.nodes.all), [])
