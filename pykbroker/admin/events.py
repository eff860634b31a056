"""The sentences in which the brokers say why something does not work."""

from pykbroker.admin.local.cluster import LocalCluster, Part
from pykbroker.admin.local.node import Node
from pykbroker.admin.operation import operation
from pykbroker.diagnostics.event import Event


class _Listening(Part):
    def on_broker(self, node: Node) -> None:
        node.broker.why.listeners.append(lambda _: self.kit.nodes.changes.happened())


def _told(kit: LocalCluster) -> list[Event]:
    return sorted(
        (one for node in kit.nodes.all.values() for one in node.broker.why.events()), key=lambda one: one.time
    )


@operation
async def events(kit: LocalCluster) -> list[Event]:
    """What the brokers have found wrong, the newest last."""
    for node in kit.nodes.serving():
        await node.broker.why.sweep()
    return _told(kit)


@operation
async def wait_for_event(kit: LocalCluster, rule: str, timeout: float = 10.0) -> Event:
    """The first sentence of this rule, as soon as it is told."""
    kit.part(_Listening)
    await events(kit)
    return await kit.wait(
        lambda: next((one for one in _told(kit) if one.rule == rule), None), lambda: f"{rule} has told nothing", timeout
    )


@operation
async def reasons(kit: LocalCluster) -> list[str]:
    """What is wrong now, as a wait says it when its time is up."""
    return await kit.reasons()
