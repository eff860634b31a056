"""Creates a LocalCluster with the Part objects that it needs before the first request. Others are created on use."""

import trio

from pykbroker.admin.local.cluster import LocalCluster
from pykbroker.admin.local.nodes import Nodes
from pykbroker.admin.local.options import Options
from pykbroker.node.advanceable_clock import AdvanceableClock


def assemble(options: Options, nodes: Nodes, clock: AdvanceableClock, nursery: trio.Nursery) -> LocalCluster:
    cluster = LocalCluster(options, nodes, clock, nursery, _add_test_parts)
    if nodes.has_test:
        from pykbroker.admin.acls.recording import BrokerAccess

        cluster.brokers.none_serving = "no broker of this KafkaBroker is running"
        cluster.start_recording()
        cluster.part(BrokerAccess)
    return cluster


def _add_test_parts(cluster: LocalCluster) -> None:
    from pykbroker.admin.faults.requests import Requests
    from pykbroker.admin.notices.known import NameRecorder
    from pykbroker.admin.timing.members import Members

    cluster.part(Requests)
    cluster.part(Members)
    cluster.part(NameRecorder)
