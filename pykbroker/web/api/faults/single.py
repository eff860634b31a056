"""The faults of a single broker. Its kit outlives it, so they can be listed and lifted while it is down."""

from typing import Any

from pykbroker.admin.faults.registry import Faults
from pykbroker.admin.local.cluster import LocalCluster
from pykbroker.web.api.faults.kinds import Fault, make, shown


class SingleFaults:
    def __init__(self, owner: LocalCluster) -> None:
        self._owner = owner

    async def standing(self) -> list[Fault]:
        return list(await self._owner.run(_standing, {})) if Faults in self._owner.parts else []

    async def switch_on(self, kind: str, arguments: dict[str, Any], broker: int | None) -> Fault:
        return shown(await self._owner.run(make, {"kind": kind, "arguments": arguments}))

    async def switch_off(self, ids: list[int]) -> None:
        for number in ids:
            await self._owner.run(_lift, {"number": number})


async def _standing(kit: LocalCluster) -> list[Fault]:
    return [shown(one) for one in kit.part(Faults).since_clear() if not one.is_lifted]


async def _lift(kit: LocalCluster, number: int) -> None:
    await kit.part(Faults).get(number).lift()
