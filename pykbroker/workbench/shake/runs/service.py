"""Brings the user's declaration of the service under test to the broker."""

from pykbroker.workbench.admin.cluster import Cluster
from pykbroker.workbench.admin.local.cluster import LocalCluster
from pykbroker.workbench.admin.operation import operation
from pykbroker.workbench.project.reader import read_project_service
from pykbroker.workbench.project.service import Service
from pykbroker.workbench.shake.observation.recorder import Declaration, Recorder
from pykbroker.workbench.shake.runs.inference import infer_service


def kit_of(cluster: Cluster) -> LocalCluster:
    """Raises ValueError unless all brokers run in this process."""
    if not isinstance(cluster, LocalCluster):
        raise ValueError("mishaps need all brokers in one process: use `pykbroker run` or KafkaBroker")
    return cluster


def recorder_of(cluster: Cluster) -> Recorder:
    if Recorder not in kit_of(cluster).parts:
        raise ValueError("no run was recorded: call watch_for_mishaps() before the clients start")
    return kit_of(cluster).part(Recorder)


@operation(public=False)
async def project_service(cluster: Cluster) -> Service | None:
    """Reads [service] of the broker's project file. The broker does so, because the test may fake its file system."""
    path = kit_of(cluster).options.project
    return read_project_service(path) if path else None


@operation(public=False)
async def declare_service(cluster: Cluster, service: Service | None) -> None:
    """Limits the mishaps of this run and of later ones to the service. None withdraws the declaration."""
    cluster.part(Declaration).declared = service
    if Recorder in cluster.parts:
        kit_of(cluster).part(Recorder).history.declared = service


def service_of(cluster: Cluster) -> Service:
    """Returns the declared service, or else the one that the clean run suggests."""
    known = cluster.part(Declaration)
    return known.declared or known.inferred or infer_service(kit_of(cluster).part(Recorder).history)
