"""GET /api/about: the data for the page's header."""

from typing import NamedTuple

from pykbroker import __version__
from pykbroker.workbench.admin.cluster import Cluster
from pykbroker.workbench.admin.local_broker import LocalBroker
from pykbroker.workbench.admin.operation import broker_call
from pykbroker.workbench.admin.project.served import ServedProject
from pykbroker.workbench.web.api.endpoint import endpoint


class About(NamedTuple):
    """`absent_brokers` are not serving. `other_brokers` belong to the cluster, but another process started them.

    `project` is the name of the directory that has the project file.
    """

    version: str
    bootstrap_servers: str
    absent_brokers: list[int]
    other_brokers: list[int]
    project: str | None = None


@broker_call
async def registered(local: LocalBroker) -> list[int]:
    return list(local.broker.image.brokers)


@endpoint("GET", "/api/about")
async def about(cluster: Cluster) -> About:
    """Returns the version, the bootstrap servers, and the brokers that this port cannot reach."""
    known, own = await cluster.brokers.call_all(registered), set(cluster.brokers.ids)
    others = {number for numbers in known.values() for number in numbers} - own
    return About(
        __version__,
        cluster.bootstrap_servers,
        sorted(own - set(known)),
        sorted(others),
        cluster.part(ServedProject).name,
    )
