"""Becomes the leader of a single-voter quorum. Each start begins a new epoch (KafkaRaftClient)."""

from collections.abc import Sequence
from typing import TYPE_CHECKING

from pykbroker.broker.metadata.features import KRAFT_VERSION, supported_features
from pykbroker.broker.raft import control
from pykbroker.broker.raft.metadata_log import MetadataLog
from pykbroker.broker.raft.quorum import quorum_state
from pykbroker.broker.raft.quorum.quorum_state import QuorumState
from pykbroker.broker.raft.quorum.voter_set import Listener, VoterNode, to_record
from pykbroker.ids import ZERO_UUID, Endpoint, Uuid

if TYPE_CHECKING:
    from pykbroker.protocol.embedded.voters import VotersRecord


class NotTheOnlyVoter(Exception):
    """The log belongs to a quorum with other voters. Leading it alone would split the cluster."""


def become_leader(
    log: MetadataLog,
    node_id: int,
    last_epoch: int,
    endpoints: Sequence[Endpoint] = (),
    directory_id: Uuid = ZERO_UUID,
) -> int:
    """Starts a new epoch in the loaded `log` and returns it.

    `last_epoch` is that of the last batch, or -1. `endpoints` and `directory_id` describe this voter. Raises
    NotTheOnlyVoter, QuorumStateError, OSError.
    """
    state = quorum_state.read(log.directory)
    check_voters(log, node_id, state)
    epoch = next_epoch(state, last_epoch)
    kraft_version = log.quorum.kraft_version
    # Persist the epoch before its first batch, so that no epoch is ever used twice.
    quorum_state.write(log.directory, leader_state(node_id, epoch, kraft_version), log.files)
    change = control.leader_change(node_id, [node_id])
    log.lead(epoch, change, _new_voters(log, node_id, directory_id, endpoints))
    return epoch


def _new_voters(
    log: MetadataLog, node_id: int, directory_id: Uuid, endpoints: Sequence[Endpoint]
) -> VotersRecord | None:
    """Returns the VotersRecord to append, or None if the log needs none (appendStartOfEpochControlRecords)."""
    # If the node was formatted to join a dynamic quorum, it starts its own quorum as the only voter instead.
    if not log.quorum.voter_set:
        return first_voters(node_id, directory_id, endpoints) if log.quorum.kraft_version else None
    known = log.quorum.voter_set[node_id]
    listeners = local_voter(node_id, directory_id, endpoints).listeners or known.listeners
    if log.voters_are_in_log and listeners == known.listeners:
        return None
    return to_record([known._replace(listeners=listeners)])


def local_voter(node_id: int, directory_id: Uuid, endpoints: Sequence[Endpoint]) -> VoterNode:
    listeners = tuple(Listener(endpoint.listener, endpoint.host, endpoint.port) for endpoint in endpoints)
    return VoterNode(node_id, directory_id, listeners, supported_features(unstable=False)[KRAFT_VERSION])


def first_voters(node_id: int, directory_id: Uuid, endpoints: Sequence[Endpoint]) -> VotersRecord:
    """Returns the initial VotersRecord, with this node alone, for a quorum that becomes dynamic."""
    return to_record([local_voter(node_id, directory_id, endpoints)])


def check_voters(log: MetadataLog, node_id: int, state: QuorumState | None) -> None:
    """Raises NotTheOnlyVoter if the log or the quorum-state file names any voter other than this node."""
    if log.quorum.voters is not None:
        voters = sorted(log.quorum.voter_set)
    else:
        voters = sorted(state.voters) if state is not None else []
    if voters and voters != [node_id]:
        from pykbroker.broker.raft.quorum import other_quorum

        raise NotTheOnlyVoter(other_quorum.for_only_voter(log.directory, voters, node_id, log.quorum.voters is None))


def next_epoch(state: QuorumState | None, last_epoch: int) -> int:
    """Returns an epoch higher than any that this node has seen."""
    seen = max(last_epoch, state.leader_epoch if state is not None else 0, 0)
    return seen + 1


def leader_state(node_id: int, epoch: int, kraft_version: int) -> QuorumState:
    if kraft_version:
        return QuorumState(node_id, epoch, voted_directory_id=ZERO_UUID, version=1)
    return QuorumState(node_id, epoch, voters=(node_id,))
