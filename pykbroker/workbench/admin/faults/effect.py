"""The side of a fault that runs in the brokers' process. All brokers of one process share one Effect."""

from importlib import import_module
from typing import Any, ClassVar, NamedTuple

import trio

from pykbroker.workbench.admin.faults.counters import Counters, FileCounters
from pykbroker.workbench.admin.faults.match import Match
from pykbroker.workbench.admin.local.cluster import LocalCluster, Part
from pykbroker.workbench.admin.local.node import Node
from pykbroker.workbench.admin.local_broker import LocalBroker
from pykbroker.workbench.admin.operation import broker_call


class FaultSpec(NamedTuple):
    """`module` and `kind` name a subclass of Effect, whose install() gets the `arguments`.

    `counter_prefix` is the start of the paths of FileCounters, or None if all brokers run in the caller's process."""

    id: int
    module: str
    kind: str
    description: str
    match: Match
    arguments: dict[str, Any]
    counter_prefix: str | None


class Effect:
    """The part of a fault that acts on brokers.

    A subclass defines install() and remove(), and calls fire() whenever a client is affected.
    """

    KINDS: ClassVar[dict[str, type[Effect]]] = {}

    def __init_subclass__(cls) -> None:
        Effect.KINDS[cls.__name__] = cls

    def __init__(self, kit: LocalCluster, spec: FaultSpec) -> None:
        self.kit = kit
        self.id, self.description, self.match = spec.id, spec.description, spec.match
        self.counters = kit.part(Effects).counters_of(spec)

    def install(self, *args: Any, **kwargs: Any) -> None:
        raise NotImplementedError

    def remove(self) -> None:
        raise NotImplementedError

    def fire(self) -> None:
        self.counters.add("fired")
        self.kit.nodes.changes.happened()


class Effects(Part):
    """Holds a cluster's effects in this process, and the counters of its faults. Both are keyed by fault id."""

    def __init__(self, _: object) -> None:
        self.installed: dict[int, Effect] = {}
        self._counters: dict[int, Counters] = {}
        self.lasting: set[int] = set()  # the faults without a limit, including those of other processes

    def on_broker(self, node: Node) -> None:
        node.broker.why.faults = self.lasting

    def counters_of(self, spec: FaultSpec) -> Counters:
        prefix = spec.counter_prefix
        return self._counters.setdefault(spec.id, Counters()) if prefix is None else FileCounters(prefix)


@broker_call(when_stopped=True)
async def install_effect(local: LocalBroker, spec: FaultSpec) -> None:
    """Installs nothing if the fault is installed already, or applies only to a broker in another process."""
    kit = LocalCluster.of(local)
    if spec.kind not in Effect.KINDS and spec.module.startswith("pykbroker.workbench.admin."):
        await trio.to_thread.run_sync(import_module, spec.module)
    if spec.id not in kit.part(Effects).installed and spec.match.broker in (None, *kit.brokers.ids):
        effect = Effect.KINDS[spec.kind](kit, spec)
        effect.install(**spec.arguments)
        kit.part(Effects).installed[spec.id] = effect
    if spec.match.times is None:
        kit.part(Effects).lasting.add(spec.id)


@broker_call(when_stopped=True)
async def remove_effect(local: LocalBroker, number: int) -> None:
    LocalCluster.of(local).part(Effects).lasting.discard(number)
    if (effect := LocalCluster.of(local).part(Effects).installed.pop(number, None)) is not None:
        effect.remove()
        local.changed()
