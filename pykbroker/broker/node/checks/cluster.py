"""Checks that `--brokers N` fits its data directory. Each broker's process checks the rest of its folder."""

import os

from pykbroker.broker.config.broker_config import BrokerConfig
from pykbroker.broker.log.directory.log_dir import (
    META_PROPERTIES,
    ZOOKEEPER_DATA,
    has_zookeeper_data,
    read_meta_properties,
)
from pykbroker.broker.log.files import Files
from pykbroker.broker.node.checks.directories import check_directories
from pykbroker.broker.node.plan import CONTROLLER_ID, Plan
from pykbroker.broker.node.shared_server import StartError, as_start_error
from pykbroker.broker.raft.formatting import METADATA_DIRECTORY
from pykbroker.broker.raft.opening import has_records
from pykbroker.broker.raft.stored_log import summarize


def check_cluster(plan: Plan, cluster_id: str | None) -> None:
    """Raises StartError if `--brokers N` cannot use its directory."""
    if not os.path.isdir(plan.directory):
        return
    if has_zookeeper_data(plan.directory):
        raise StartError(f"{plan.directory}: {ZOOKEEPER_DATA}")
    if os.path.exists(plan.folder(META_PROPERTIES)):  # its folder `broker-1` would be mistaken for a partition
        raise StartError(
            f"{plan.directory} is the data directory of a single node: leave --brokers out, or choose another directory"
        )
    if os.path.exists(more := plan.folder(f"broker-{plan.brokers + 1}")):
        raise StartError(
            f"{more} holds the data of a broker that --brokers {plan.brokers} would not start, so its replicas may "
            "be missing. If you have already removed that broker, move its folder away. Otherwise start as many "
            "brokers as before. To do without the last ones for good, then run pykbroker cluster stop and pykbroker "
            "cluster remove for each, stop the cluster, and move their folders away"
        )
    with as_start_error():
        if problem := describe_lost_controller(plan) or _describe_wrong_folders(plan):
            raise StartError(problem)
    check_directories(BrokerConfig(plan.own_of_controller()), cluster_id)


def describe_lost_controller(plan: Plan) -> str | None:
    """Returns a message if brokers have metadata, but the controller has none of their cluster.

    Raises LogDirError, OSError.
    """
    controller = plan.folder("controller")
    folders = (plan.folder(f"broker-{number}") for number in range(1, plan.brokers + 1))
    cluster_ids = {folder: cluster_id for folder in folders if (cluster_id := _cluster_with_metadata(folder))}
    if not cluster_ids or _cluster_with_metadata(controller) in cluster_ids.values():
        return None
    source = max(cluster_ids, key=lambda folder: summarize(os.path.join(folder, METADATA_DIRECTORY)).end_offset)
    return (
        f"The controller's directory, {controller}, lacks the metadata of the brokers' cluster. To restore it from the "
        f"broker that has the newest copy: (1) Move that directory away, if it exists. (2) Copy "
        f"{os.path.join(source, METADATA_DIRECTORY)} to {os.path.join(controller, METADATA_DIRECTORY)}, with all its "
        f"files. (3) Write {os.path.join(controller, META_PROPERTIES)} with the lines version=1, "
        f"cluster.id={cluster_ids[source]}, node.id={CONTROLLER_ID}. (4) Start again. To begin a new cluster without "
        "these topics, give another --data-dir."
    )


def _describe_wrong_folders(plan: Plan) -> str | None:
    """Returns a message if a folder has the data of another node. Raises LogDirError, OSError."""

    def folder(node_id: int) -> str:
        return plan.folder("controller" if node_id == CONTROLLER_ID else f"broker-{node_id}")

    stored = {
        node_id: properties
        for node_id in (CONTROLLER_ID, *range(1, plan.brokers + 1))
        if os.path.isdir(folder(node_id))
        and (properties := read_meta_properties(Files(), folder(node_id), adds_directory_id=False))
    }
    own = stored.get(CONTROLLER_ID)
    owners = {node_id for node_id, properties in stored.items() if properties.node_id == node_id}
    renames: dict[int, int] = {}
    for node_id, properties in stored.items():
        if own is not None and properties.cluster_id != own.cluster_id:
            content = f"the data of cluster {properties.cluster_id}, not {own.cluster_id}"
        elif properties.node_id == node_id:
            continue
        elif properties.node_id in owners or not 1 <= properties.node_id <= CONTROLLER_ID:
            content = f"a copy of the data of node {properties.node_id}"
        else:
            renames[node_id] = properties.node_id
            owners.add(properties.node_id)
            continue
        return f"{folder(node_id)} holds {content}. Move it away, and put the node's own folder there if you have it"
    if not renames:
        return None
    steps = ", and ".join(f"{folder(old)} to {folder(new)}" for old, new in renames.items())
    detour = ", by way of a temporary name" if renames.keys() & renames.values() else ""
    brokers = max(owners - {CONTROLLER_ID}, default=0)
    more = f". Then start with --brokers {brokers}" if brokers > plan.brokers else ""
    return f"A folder's name must match the node whose data it holds. Rename {steps}{detour}{more}"


def _cluster_with_metadata(folder: str) -> str | None:
    properties = read_meta_properties(Files(), folder, adds_directory_id=False) if has_records(folder) else None
    return None if properties is None else properties.cluster_id
