"""Puts a kit together."""

import trio

from pykbroker.admin.faults.requests import Requests
from pykbroker.admin.local.cluster import LocalCluster
from pykbroker.admin.local.nodes import Nodes
from pykbroker.node.advanceable_clock import AdvanceableClock
from pykbroker.testing.options import Options
from pykbroker.testing.timing.members import Members


def assemble(options: Options, nodes: Nodes, clock: AdvanceableClock, nursery: trio.Nursery) -> LocalCluster:
    """With the parts that must see the first request; the others are made when they are used."""
    kit = LocalCluster(options, nodes, clock, nursery)
    if options.version is not None:
        from pykbroker.testing.versions.serving import Versions

        kit.part(Versions)
    kit.part(Requests)
    kit.part(Members)
    return kit
