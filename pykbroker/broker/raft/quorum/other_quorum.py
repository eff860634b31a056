"""Explains what to do if a controller's settings name another quorum than its metadata log, as after ZooKeeper.

The file quorum-state names the voters that wrote the log. Without that file, the node takes the log for its own. Each
broker's copy ends where that broker stopped, so the steps must keep an outdated copy from becoming the leader's.
"""

import os
from collections.abc import Sequence

from pykbroker.broker.raft.quorum.quorum_state import FILE_NAME
from pykbroker.broker.raft.quorum.voter_set import VoterNode
from pykbroker.ids import STAND_IN_ID
from pykbroker.text.addresses import host_and_port

STATIC_WITHOUT_VOTERS = (
    "This node's data is from a static quorum, so it can vote only with controller.quorum.voters. Restore that setting "
    "on all controllers. To change to controller.quorum.bootstrap.servers, first run Kafka's "
    "`kafka-features upgrade --feature kraft.version=1`"
)


def for_only_voter(directory: str, stored: Sequence[int], node_id: int, is_static: bool = True) -> str:
    """Returns the message for a node that is to be the only voter. `stored` are the voters that wrote its log."""
    if len(stored) > 1 or not is_static:
        text = (
            f"{directory} belongs to the controllers {', '.join(map(str, sorted(stored)))}, so node {node_id} cannot "
            "lead with it alone: another controller may have newer metadata. Start it with the node.id and the quorum "
            "that wrote it"
        )
        if not is_static or node_id not in stored:
            return f"{text}, or use an empty directory"
        # The last majority then includes this node, so its log has all committed metadata.
        others = " ".join(str(voter) for voter in sorted(stored) if voter != node_id)
        return (
            f"{text}. To keep the data with this controller alone: (1) Start all nodes with that quorum, and wait "
            "until all replicas are in sync. (2) Stop the other controllers one at a time, and then this one. (3) "
            f"Delete {os.path.join(directory, FILE_NAME)}, and start this node as the only voter. (4) If the other "
            f"controllers were brokers too, run `pykbroker cluster remove {others}`. Never start them as controllers "
            "again. If that command needs them, start them with process.roles=broker and this node as their only voter"
        )
    return (
        f"{_origin(directory, stored[0])} delete {os.path.join(directory, FILE_NAME)} and start again. If the cluster "
        "has other brokers, stop them first, and run `pykbroker dump-log` on the last .log file in each broker's "
        "__cluster_metadata-0. If another broker's last offset is higher, copy its folder in place of this node's "
        "before you delete that file. Then start the other brokers with process.roles=broker and this node as their "
        "only voter, or each becomes a separate cluster"
    )


def for_zookeeper(directory: str, stored: Sequence[int]) -> str:
    """Returns the message for a broker that has zookeeper.connect in place of the quorum that wrote its log.

    Such a broker would be its own controller. Without quorum-state, each broker would become a separate cluster.
    """
    voters = f"controller{'s' * (len(stored) > 1)} {', '.join(map(str, sorted(stored)))}"
    return (
        f"{directory} was written by a KRaft cluster with {voters}, and ZooKeeper cannot take over such a cluster. To "
        "keep the data, start all nodes with their KRaft settings again. To use ZooKeeper without the data, give all "
        "brokers empty directories"
    )


def for_several_voters(directory: str, former: int, voters: int, end_offset: int) -> str:
    """Returns the message for one of `voters` static voters, which are 0 in a dynamic quorum.

    The newest copy never votes for an older one. So it wins if the running nodes cannot elect a leader without it.
    """
    if not voters:
        return (
            f"{_origin(directory, former)} list the controllers in controller.quorum.voters instead of "
            "controller.quorum.bootstrap.servers. The next start prints the further steps"
        )
    return (
        f"{_origin(directory, former)} follow these steps in their order, or an outdated copy of the metadata can win "
        f"the election: (1) Stop all nodes. (2) On each controller, delete {FILE_NAME} in its __cluster_metadata-0 "
        f"(here {os.path.join(directory, FILE_NAME)}). (3) Start only {voters // 2 + 1} of the {voters} controllers, "
        "among them the one whose metadata ends at the highest offset. Each prints it here, and this node's ends at "
        f'{end_offset}. (4) When one of them logs "is now the active controller", start the other nodes'
    )


def for_other_listener(stored: VoterNode, local: VoterNode) -> str | None:
    """Returns a message if a dynamic quorum has stored another listener for this voter than it has now."""
    if not (stored.listeners and local.listeners):
        return None
    old, new = stored.listeners[0], local.listeners[0]
    if (address := stored.address(new.name.upper())) is None:
        return (
            f"The voters of this dynamic quorum are stored with the listener {old.name}, so they cannot reach each "
            f"other under another name. Restore controller.listener.names={old.name} on all nodes"
        )
    if address[1] == new.port:  # two host names may mean the same machine
        return None
    return (
        f"The other voters look for this node at its former address, {host_and_port(*address)}. A majority "
        "of the voters must run at their former addresses. If they do not, restore those addresses, and then change "
        "one voter at a time"
    )


def _origin(directory: str, former: int) -> str:
    if former == STAND_IN_ID:
        return f"{directory} was written with ZooKeeper, and this node now has no ZooKeeper. To keep all data,"
    return (
        f"{directory} belongs to controller {former}, which is not a voter now. Start this node with the quorum that "
        "wrote it. Or, to keep all data without that controller, stop it for good, and"
    )
