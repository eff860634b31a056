"""DescribeQuorum (55): leader, voters and observers of the metadata log (KIP-595, KIP-836, KIP-853)."""

from functools import partial

from pykbroker.broker.controller.controller import Controller
from pykbroker.broker.metadata.topic_names import CLUSTER_METADATA_TOPIC
from pykbroker.broker.pending import compute, in_turns
from pykbroker.broker.raft.quorum import leader_state
from pykbroker.broker.raft.quorum.voter_set import VoterNode
from pykbroker.broker.request import RequestContext
from pykbroker.ids import ZERO_UUID
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.describe_quorum import (
    DescribeQuorumRequest,
    DescribeQuorumResponse,
    DescribeQuorumResponsePartitionData,
    DescribeQuorumResponseTopicData,
    Listener,
    Node,
    ReplicaState,
)

CLUSTER_OPERATION = "DESCRIBE"

NOT_LEADER = "This controller is not the leader of the metadata quorum."
UNKNOWN_PARTITION = "This server does not host this topic-partition."


async def handle(controller: Controller, ctx: RequestContext, request: DescribeQuorumRequest) -> DescribeQuorumResponse:
    requested = await in_turns(
        (topic.topic_name, [each.partition_index for each in topic.partitions]) for topic in request.topics
    )
    if requested != [(CLUSTER_METADATA_TOPIC, [0])]:
        return await compute(partial(_unknown, requested), sum(1 + len(partitions) for _, partitions in requested))
    state, now_ms = controller.leader_state, controller.clock.wall_ms()
    if not state.is_leader:
        code = ErrorCode.NOT_LEADER_OR_FOLLOWER
        return _response(DescribeQuorumResponsePartitionData(error_code=code, error_message=NOT_LEADER), [])
    voters = sorted(state.voters.values())
    partition = DescribeQuorumResponsePartitionData(
        leader_id=state.node_id,
        leader_epoch=state.epoch,
        high_watermark=state.log.high_watermark if state.has_committed else -1,
        current_voters=[_voter(state, voter, now_ms) for voter in voters],
        observers=[_replica(observer) for observer in state.observers(now_ms)],
    )
    if ctx.api_version < 2:  # it has neither directory ids nor nodes
        for replica in (*partition.current_voters, *partition.observers):
            replica.replica_directory_id = ZERO_UUID
        return _response(partition, [])
    nodes = [_node(controller.local_voter if voter.id == state.node_id else voter) for voter in voters]
    return _response(partition, nodes)


def _response(partition: DescribeQuorumResponsePartitionData, nodes: list[Node]) -> DescribeQuorumResponse:
    topic = DescribeQuorumResponseTopicData(topic_name=CLUSTER_METADATA_TOPIC, partitions=[partition])
    return DescribeQuorumResponse(topics=[topic], nodes=nodes)


def _node(voter: VoterNode) -> Node:
    return Node(node_id=voter.id, listeners=[Listener(*listener) for listener in voter.listeners])


def _voter(state: leader_state.LeaderState, voter: VoterNode, now_ms: int) -> ReplicaState:
    if voter.id != state.node_id:
        return _replica(state.progress_of(voter))
    # The leader always counts as having just fetched and caught up.
    return ReplicaState(voter.id, voter.directory_id, state.log.end_offset, now_ms, now_ms)


def _replica(replica: leader_state.ReplicaState) -> ReplicaState:
    return ReplicaState(
        replica_id=replica.id,
        replica_directory_id=replica.directory_id,
        log_end_offset=replica.end_offset,
        last_fetch_timestamp=replica.last_fetch_ms,
        last_caught_up_timestamp=replica.last_caught_up_ms,
    )


def _unknown(requested: list[tuple[str, list[int]]]) -> DescribeQuorumResponse:
    """Returns UNKNOWN_TOPIC_OR_PARTITION for every partition. A valid request names only the metadata partition."""
    return DescribeQuorumResponse(
        topics=[
            DescribeQuorumResponseTopicData(
                topic_name=topic,
                partitions=[
                    DescribeQuorumResponsePartitionData(
                        partition_index=partition,
                        error_code=ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
                        error_message=UNKNOWN_PARTITION,
                    )
                    for partition in partitions
                ],
            )
            for topic, partitions in requested
        ]
    )
