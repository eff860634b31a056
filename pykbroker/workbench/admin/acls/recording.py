"""Installs access logs in the brokers and the controller. A node without an authorizer gets one that allows all."""

from typing import TYPE_CHECKING

from pykbroker.broker.controller_link.local import LocalControllerLink
from pykbroker.broker.security.access_log import AccessLog
from pykbroker.broker.security.authorizer import AllowAll
from pykbroker.protocol.apis import ApiKey
from pykbroker.workbench.admin.cluster import Cluster
from pykbroker.workbench.admin.local.cluster import LocalCluster, Part
from pykbroker.workbench.admin.local.node import Node

if TYPE_CHECKING:
    from pykbroker.broker.controller.controller import Controller
    from pykbroker.broker.node.broker import Broker


class BrokerAccess(Part):
    """The access log of the brokers in this process. It outlives their restarts."""

    def __init__(self, kit: LocalCluster) -> None:
        super().__init__(kit)
        self.log = AccessLog()
        kit.nodes.on_metadata.append(self._record_in_controller)

    def on_broker(self, node: Node) -> None:
        _record(node.broker, self.log)
        for key, api in node.broker.dispatcher.apis.items():
            # A cached response skips the handler's checks. ApiVersions has none.
            if key != ApiKey.API_VERSIONS:
                api.disable_cache()
        if node.is_serving:
            self._record_in_controller(node)

    def _record_in_controller(self, node: Node) -> None:
        """Records in the controller too. A broker has its controller only from its first metadata update on."""
        if isinstance(link := node.broker.controller, LocalControllerLink):
            _record(link.controller, self.log)
        elif self.kit.nodes.controller is not None:
            self.kit.part(ControllerAccess)

    async def clear(self) -> None:
        self.log.clear()


class ControllerAccess:
    """The access log of a cluster's separate controller, which authorizes the requests that brokers forward."""

    def __init__(self, cluster: Cluster) -> None:
        self.log = AccessLog(forwarded_only=True)
        if (controller := cluster.controller) is not None:
            _record(controller, self.log)

    async def clear(self) -> None:
        self.log.clear()


async def keep_through_clear(kit: LocalCluster) -> None:
    """Makes the kit keep what it has recorded when clear() is called."""
    kit.part(BrokerAccess).log.ignores_clear = kit.part(ControllerAccess).log.ignores_clear = True


def _record(node: Broker | Controller, log: AccessLog) -> None:
    if node.authorizer is None:
        node.authorizer = AllowAll()
    node.authorizer.access_log = log
