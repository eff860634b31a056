"""Explains what to do about voters of a dynamic quorum that run with a new directory id, and so cannot vote."""

from collections.abc import Collection

from pykbroker.broker.raft.quorum.voter_set import VoterSet, as_initial_controllers


def advice(replaced: Collection[int], voters: VoterSet, cluster_id: str, *, has_leader: bool) -> str:
    numbers = sorted(replaced)
    nodes = " and ".join(f"node {number}" for number in numbers)
    cause = f"The directory id of {nodes} has changed, and such a node cannot vote even while it runs."
    if has_leader:
        return f"{cause} If it does not rejoin by itself, restart it with controller.quorum.auto.join.enable=true."
    old_ids = ", ".join(f"directory.id={voters[number].directory_id} on node {number}" for number in numbers)
    return (
        f"{cause} Start any stopped voter first. If that gives no majority, stop {nodes}. If only meta.properties was "
        f"lost, edit the new file next to __cluster_metadata-0: set {old_ids}. If the data was lost, move the node's "
        "data directories away, give it a separate metadata.log.dir, and run `pykbroker format` with its settings "
        f"and --cluster-id={cluster_id} --initial-controllers {as_initial_controllers(voters)}. Then start these "
        "nodes one at a time, while the intact ones run. Metadata that no intact node has is lost."
    )
