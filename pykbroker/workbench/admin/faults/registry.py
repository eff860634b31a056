"""The faults of a cluster by id. The kit, the HTTP API and the page share this one registry."""

# ruff: noqa: A002  # `id` is the public name of the parameter

import os
import shutil
from contextlib import suppress
from typing import Any, ClassVar, NamedTuple

import trio

from pykbroker.system.scratch import make_scratch_folder
from pykbroker.workbench.admin.cluster import Cluster
from pykbroker.workbench.admin.faults.effect import Effect, Effects, FaultSpec, install_effect, remove_effect
from pykbroker.workbench.admin.faults.match import Match
from pykbroker.workbench.admin.faults.requests import call_each_process, request_summary
from pykbroker.workbench.admin.local_broker import BrokerUnavailable
from pykbroker.workbench.admin.operation import operation
from pykbroker.workbench.admin.timing.timeouts import wait_for


class FaultState(NamedTuple):
    """A fault, and how often it has fired."""

    id: int
    description: str
    fired: int
    is_lifted: bool


class ClusterFault:
    """The cluster's record of a fault, which takes effect when inject() is called.

    The `arguments` for `effect` must have a JSON form. Raises ValueError if the fault could never fire.
    """

    UNFIRED_CAUSE: ClassVar[str | None] = None  # if set, the fault gets a notice with this text if it never fires

    def __init__(
        self, cluster: Cluster, effect: type[Effect], description: str, match: Match, /, **arguments: Any
    ) -> None:
        cluster.brokers.named(match.broker)
        match.check()
        self.cluster = cluster
        self.is_lifted = False
        self.is_inspected = False  # whether the test has asked how often the fault has fired
        self._faults = faults = cluster.part(Faults)
        self.id = len(faults.all) + 1
        prefix = faults.counter_prefix(self.id)
        self.spec = FaultSpec(self.id, effect.__module__, effect.__name__, description, match, arguments, prefix)
        self.counters = cluster.part(Effects).counters_of(self.spec)
        faults.all.append(self)

    @property
    def state(self) -> FaultState:
        return FaultState(self.id, self.spec.description, self.counters.get("fired"), self.is_lifted)

    @property
    def is_active(self) -> bool:
        """Whether the fault can still affect a client."""
        count, times = self.counters.get, self.spec.match.times
        return not self.is_lifted and (times is None or count("applied") < times or count("held") > count("released"))

    async def inject(self) -> FaultState:
        # The installation must not be cancelled, or a listed fault could be missing from a broker.
        with trio.CancelScope(shield=True):
            async with self._faults.changing:
                if not self.is_lifted:
                    await call_each_process(self.cluster, install_effect, self.spec)
        return self.state

    async def lift(self) -> None:
        # The removal must not be cancelled, or a lifted fault could stay in a broker.
        with trio.CancelScope(shield=True):
            async with self._faults.changing:
                if self.is_lifted:
                    return
                self.is_lifted = True
                await call_each_process(self.cluster, remove_effect, self.id)
        await self.repair()

    async def repair(self) -> None:
        """Repairs the damage of the fault. Called once, after its effects were removed."""

    def on_broker_start(self) -> None:
        """Called when a broker has started and the fault's effect is installed in it."""


class Faults:
    """All faults of a cluster, including lifted ones, whose handles still report how often they fired.

    The lock `changing` ensures that effects are installed in id order, and that a restart cannot revive a lifted fault.
    """

    def __init__(self, cluster: Cluster) -> None:
        self.all: list[ClusterFault] = []
        self.changing = trio.Lock()
        self._cluster = cluster
        self._cleared = 0
        self._folder: str | None = None
        # A broker in its own process loses its faults when it stops, so they are injected again at each start.
        if cluster.is_supervised:
            cluster.on_broker_start.append(self._inject_again)

    def get(self, id: int) -> ClusterFault:
        if not 1 <= id <= len(self.all):
            raise ValueError(f"there is no fault with id {id}")
        return self.all[id - 1]

    def since_clear(self) -> list[ClusterFault]:
        return self.all[self._cleared :]

    def unlifted(self) -> list[ClusterFault]:
        return [fault for fault in self.since_clear() if not fault.is_lifted]

    def counter_prefix(self, id: int) -> str | None:
        if not self._cluster.is_supervised:
            return None
        if self._folder is None:
            self._folder = make_scratch_folder("pykbroker-faults-")
            self._cluster.nursery.start_soon(_delete_at_exit, self._folder, name="fault counters")
        return os.path.join(self._folder, f"{id}-")

    async def _inject_again(self, number: int) -> None:
        async with self.changing:
            with suppress(BrokerUnavailable):  # If the broker has stopped again, it gets the faults at its next start.
                for fault in self.unlifted():
                    await self._cluster.brokers.call(number, install_effect, fault.spec)
                    fault.on_broker_start()

    async def clear(self) -> None:
        made = len(self.all)
        for fault in reversed(self.since_clear()):
            await fault.lift()
        self._cleared = made


async def _delete_at_exit(folder: str) -> None:
    try:
        await trio.sleep_forever()
    finally:
        shutil.rmtree(folder, ignore_errors=True)


@operation
async def faults(cluster: Cluster) -> list[FaultState]:
    """Lists the faults that were injected since the start or clear(), including lifted ones."""
    return [fault.state for fault in cluster.part(Faults).since_clear()]


@operation
async def fault(cluster: Cluster, id: int) -> FaultState:
    """Returns one fault, and how often it has fired."""
    fault = cluster.part(Faults).get(id)
    fault.is_inspected = True
    return fault.state


@operation
async def lift(cluster: Cluster, id: int) -> FaultState:
    """Ends a fault. Lifting it again does nothing."""
    fault = cluster.part(Faults).get(id)
    await fault.lift()
    return fault.state


@operation
async def wait_until_fired(cluster: Cluster, id: int, times: int = 1, timeout: float | None = None) -> FaultState:
    """Waits until the fault has fired at least `times` times since it was injected."""
    fault = cluster.part(Faults).get(id)

    async def progress() -> str:
        _, description, fired, is_lifted = fault.state
        text = f"{description} fired {fired} of {times} times{' and is lifted' if is_lifted else ''}"
        return f"{text}; {await request_summary(cluster)}" if fault.spec.match.keys else text

    async def find() -> FaultState | None:
        return state if (state := fault.state).fired >= times else None

    return await wait_for(cluster, find, progress, timeout)
