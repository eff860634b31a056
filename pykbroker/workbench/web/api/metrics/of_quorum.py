"""Metrics of the controller quorum as one broker sees it. The Raft metrics have the JMX exporter's names."""

from typing import Any

from pykbroker.broker.controller_link.local import LocalControllerLink
from pykbroker.broker.node.broker import Broker
from pykbroker.broker.raft.quorum.quorum_view import QuorumView
from pykbroker.text.addresses import host_and_port
from pykbroker.workbench.admin.reachability import check_quorum
from pykbroker.workbench.web.api.metrics.table import Row, Table

RAFT = Table[QuorumView](
    "kafka_server_raftmetrics_",
    (),
    ("current_leader", "Id of the active controller, or -1 if there is none.", lambda quorum: quorum.leader_id),
    ("current_epoch", "Epoch of the metadata quorum.", lambda quorum: quorum.epoch),
    ("number_of_voters", "Voters of the metadata quorum.", lambda quorum: len(quorum.voters)),
)
VOTER = Table[bool]("pykbroker_", ("voter", "address"), ("voter_reachable", "1 if the voter responds.", int))


async def quorum_rows(broker: Broker) -> dict[Table[Any], list[Row]]:
    quorum = await check_quorum(broker)
    if quorum is None:
        assert isinstance(broker.controller, LocalControllerLink)
        epoch = broker.controller.controller.leader_state.epoch
        quorum = QuorumView(broker.node_id, epoch, 0.0, {broker.node_id: None}, {})
    voters = [
        VOTER.row(number not in quorum.unreachable, number, host_and_port(*where) if where else None)
        for number, where in sorted(quorum.voters.items())
    ]
    return {RAFT: [RAFT.row(quorum)], VOTER: voters}
