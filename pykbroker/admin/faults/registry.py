"""The faults of one kit by id, whatever they break."""

# ruff: noqa: A002  # `id` is the public name of the parameter

from typing import NamedTuple

from pykbroker.admin.local.cluster import LocalCluster, Part
from pykbroker.admin.operation import operation


class FaultState(NamedTuple):
    """A fault, and how often it has fired."""

    id: int
    description: str
    fired: int
    is_lifted: bool


class StandingFault:
    """Registers itself. A subclass calls fire() whenever the fault strikes, and overrides undo()."""

    def __init__(self, kit: LocalCluster, description: str) -> None:
        self.kit = kit
        self.description = description
        self.fired = 0
        self.is_lifted = False
        self.id = kit.part(Faults).add(self)

    @property
    def state(self) -> FaultState:
        return FaultState(self.id, self.description, self.fired, self.is_lifted)

    @property
    def is_active(self) -> bool:
        """Whether a client may still feel the fault."""
        return not self.is_lifted

    def fire(self) -> None:
        self.fired += 1
        self.kit.nodes.changes.happened()

    async def lift(self) -> None:
        if not self.is_lifted:
            self.is_lifted = True
            await self.undo()
            self.kit.nodes.changes.happened()

    async def undo(self) -> None:
        """Mends what the fault broke; called once."""

    def progress(self, times: int) -> str:
        """The message of a wait that timed out."""
        return f"{self.description} fired {self.fired} of {times} times{' and is lifted' if self.is_lifted else ''}"


class Faults(Part):
    """Keeps lifted faults too, since their handles still ask how often they fired."""

    def __init__(self, kit: LocalCluster) -> None:
        super().__init__(kit)
        self._all: list[StandingFault] = []
        self._cleared = 0

    def add(self, fault: StandingFault) -> int:
        self._all.append(fault)
        return len(self._all)

    def get(self, id: int) -> StandingFault:
        if not 1 <= id <= len(self._all):
            raise ValueError(f"there is no fault with id {id}")
        return self._all[id - 1]

    def since_clear(self) -> list[StandingFault]:
        return self._all[self._cleared :]

    async def clear(self) -> None:
        made, self._cleared = self.since_clear(), len(self._all)
        for one in reversed(made):
            await one.lift()


@operation
async def faults(kit: LocalCluster) -> list[FaultState]:
    """The faults made since the start or clear(), lifted ones too."""
    return [one.state for one in kit.part(Faults).since_clear()]


@operation
async def fault(kit: LocalCluster, id: int) -> FaultState:
    """One fault, and how often it has fired."""
    return kit.part(Faults).get(id).state


@operation
async def lift(kit: LocalCluster, id: int) -> FaultState:
    """Ends a fault. Lifting it again does nothing."""
    found = kit.part(Faults).get(id)
    await found.lift()
    return found.state


@operation
async def wait_until_fired(kit: LocalCluster, id: int, times: int = 1, timeout: float = 10.0) -> FaultState:
    """Waits until the fault has fired so many times in all."""
    found = kit.part(Faults).get(id)
    return await kit.wait(lambda: found.state if found.fired >= times else None, lambda: found.progress(times), timeout)
