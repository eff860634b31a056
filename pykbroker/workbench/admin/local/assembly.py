"""Creates a LocalCluster with the Part objects that it needs before the first request. Others are created on use."""

import trio

from pykbroker.broker.node.advanceable_clock import AdvanceableClock
from pykbroker.workbench.admin.local.cluster import LocalCluster
from pykbroker.workbench.admin.local.nodes import NONE_SERVING, Nodes
from pykbroker.workbench.admin.local.options import Options


def assemble(options: Options, nodes: Nodes, clock: AdvanceableClock, nursery: trio.Nursery) -> LocalCluster:
    cluster = LocalCluster(options, nodes, clock, nursery, _add_test_parts)
    if nodes.has_test:
        from pykbroker.workbench.admin.acls.recording import BrokerAccess

        cluster.brokers.none_serving = NONE_SERVING
        cluster.start_recording()
        cluster.part(BrokerAccess)
    return cluster


def _add_test_parts(cluster: LocalCluster) -> None:
    from pykbroker.workbench.admin.faults.requests import Requests
    from pykbroker.workbench.admin.notices.known import NameRecorder
    from pykbroker.workbench.admin.timing.members import Members

    cluster.part(Requests)
    cluster.part(Members)
    cluster.part(NameRecorder)
