"""The current state of the controllers, brokers and partitions, for `pykbroker why`.

Rules report a problem only after it has lasted for a while. Until then, `why` must not say that nothing is wrong.

It reports nodes that do not respond within 3 s, an election, stopped brokers with replicas, and partitions without a
running leader. It also reports a voter's address at which another node or listener responds, a
`controller.quorum.voters` that differs from the leader's, and controllers that have lost their data.
"""

from typing import NamedTuple

from pykbroker.broker.metadata.topics import NO_LEADER
from pykbroker.broker.pending import pause_after
from pykbroker.broker.raft.quorum import quorum_view
from pykbroker.text import words
from pykbroker.workbench.admin.local_broker import LocalBroker
from pykbroker.workbench.admin.operation import broker_call
from pykbroker.workbench.admin.reachability import check_nodes
from pykbroker.workbench.diagnostics import quorum_texts


class ClusterState(NamedTuple):
    """`absent` has the brokers of other processes that do not respond, or that are fenced and have replicas.

    `problems` has the diagnoses. The key is the name of the rule that reports the same problem later, if there is one.
    `voters` has the ids of the controllers.
    """

    absent: list[int]
    problems: dict[str, str]
    voters: list[int]


@broker_call(timeout=15.0)
async def cluster_state(local: LocalBroker, own: list[int]) -> ClusterState:
    """`own` are the brokers whose state the caller already knows."""
    quorum, silent = await check_nodes(local.broker, own)
    image, problems = local.broker.image, {}
    if quorum is not None and quorum.leader_id == quorum_view.NO_LEADER:
        problems["no_controller"] = quorum_texts.no_controller(quorum)
    elif quorum is not None and quorum.unreachable:
        problems["missing_voter"] = quorum_texts.missing_voter(quorum)
    elif quorum is not None and quorum.advice:
        problems["missing_voter"] = quorum.advice
    if quorum is not None and quorum.misconfigured:
        problems["misconfigured"] = " ".join(quorum.misconfigured)
    fenced = {broker.id for broker in image.brokers.values() if broker.fenced}.difference(own)
    absent, offline = set(silent), []
    for count, (topic, _, partition) in enumerate(image.topics.partitions(), 1):
        await pause_after(count)
        absent.update(fenced.intersection(partition.replicas))
        if partition.leader == NO_LEADER or partition.leader in silent:
            offline.append(topic.name)
    if offline:
        problems["offline"] = (
            f"{words.count(len(offline), 'partition')} of {words.names(offline)} "
            f"{'has' if len(offline) == 1 else 'have'} no running leader, so clients cannot write or read there."
        )
    return ClusterState(sorted(absent), problems, [] if quorum is None else sorted(quorum.voters))
