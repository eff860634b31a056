"""Checks on request which other nodes of the cluster respond, for `pykbroker why`, the page and /metrics.

The metadata cannot show this. It lists a dead broker until its session expires, and forever without a controller.
"""

from collections.abc import Awaitable, Callable, Collection, Mapping
from functools import partial
from typing import TYPE_CHECKING

import trio

from pykbroker.broker.metadata.topic_names import CLUSTER_METADATA_TOPIC
from pykbroker.broker.raft.quorum.quorum_view import NO_LEADER, QuorumView
from pykbroker.broker.request import NodeClient
from pykbroker.errors import MalformedFrame, NodeUnreachable
from pykbroker.protocol.apis import ApiKey
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages import vote
from pykbroker.workbench.admin.local_broker import LocalBroker
from pykbroker.workbench.admin.operation import broker_call
from pykbroker.workbench.diagnostics.replication import describe_absence

if TYPE_CHECKING:
    from pykbroker.broker.channel import NodeChannel
    from pykbroker.broker.node.broker import Broker
    from pykbroker.ids import Endpoint

PROBE_TIMEOUT = 3.0  # seconds
_PRE_VOTE_VERSION = 2


async def check_nodes(broker: Broker, skipped: Collection[int]) -> tuple[QuorumView | None, list[int]]:
    """Returns check_quorum(), and the unfenced brokers that do not respond. Brokers in `skipped` are not checked."""
    others = broker.image.brokers.keys() - {*skipped, broker.node_id}
    endpoints = {number: broker.endpoint_of(number) for number in others}
    silent: dict[int, str] = {}
    async with trio.open_nursery() as nursery:
        nursery.start_soon(_probe_all, broker, endpoints, silent)
        quorum = await check_quorum(broker)
    return quorum, sorted(silent)


@broker_call(timeout=5.0)
async def absence_note(local: LocalBroker, *, is_exiting: bool = False) -> str | None:
    """Returns the ways out, if partitions wait only for brokers that have not returned since the start."""
    absence = local.broker.why.absence()
    return absence and describe_absence(absence, is_exiting=is_exiting)


async def check_quorum(broker: Broker) -> QuorumView | None:
    """Returns the broker's view of the quorum, completed by a request to each voter, itself too.

    Returns None for an embedded lone voter. A leader does not count if it is unreachable or has lost its majority, even
    if no timeout has expired yet.
    """
    if (quorum := broker.controller.quorum_view()) is None:
        return None
    silent: dict[int, str] = {}
    wrong: dict[int, str] = {}
    if len(quorum.voters) > 1:  # the broker fetches from a lone voter all the time
        await _probe_all(broker, quorum.voters, silent, partial(_check_identity, broker.cluster_id, quorum, wrong))
        quorum = broker.controller.quorum_view() or quorum
        quorum = quorum._replace(misconfigured=(*quorum.misconfigured, *(wrong[number] for number in sorted(wrong))))
        silent |= wrong
    # A follower or an observer keeps the last error of a voter that it has had no reason to contact since.
    is_current = quorum.leader_id == broker.node_id or len(quorum.voters) == 1
    unreachable = {**silent, **quorum.unreachable} if is_current else silent
    quorum = quorum._replace(unreachable={number: unreachable[number] for number in unreachable.keys() & quorum.voters})
    if quorum.leader_id in quorum.unreachable or quorum.lacks_majority:
        return quorum._replace(leader_id=NO_LEADER)
    return quorum


async def _check_identity(
    cluster_id: str, quorum: QuorumView, wrong: dict[int, str], number: int, channel: NodeChannel
) -> None:
    """Adds a sentence to `wrong` if another node responds at a voter's address.

    It sends a pre-vote for an empty log, which a node rejects if it names another voter.
    """
    versions = await channel.api_versions(timeout=PROBE_TIMEOUT)
    if ApiKey.VOTE not in versions:
        wrong[number] = f"{channel}, the address of voter {number}, is not a controller listener."
        return
    # A pre-vote raises the receiver's epoch to its own. That is harmless only if the epoch has a current leader.
    if versions[ApiKey.VOTE][1] < _PRE_VOTE_VERSION or quorum.leader_id == NO_LEADER:
        return
    entry = vote.PartitionData(replica_id=number, replica_epoch=quorum.epoch, pre_vote=True)
    request = vote.VoteRequest(cluster_id, number, [vote.TopicData(CLUSTER_METADATA_TOPIC, [entry])])
    response = await channel.send(ApiKey.VOTE, _PRE_VOTE_VERSION, request, timeout=PROBE_TIMEOUT)
    assert isinstance(response, vote.VoteResponse)
    codes = {response.error_code, *(result.error_code for topic in response.topics for result in topic.partitions)}
    if ErrorCode.INVALID_VOTER_KEY in codes:
        wrong[number] = f"The node at {channel} is not voter {number}. Correct controller.quorum.voters."
    elif ErrorCode.INCONSISTENT_CLUSTER_ID in codes:
        wrong[number] = f"The node at {channel}, the address of voter {number}, belongs to another cluster."


async def _ask_versions(_number: int, channel: NodeChannel) -> None:
    await channel.api_versions(timeout=PROBE_TIMEOUT)


async def _probe_all(
    broker: Broker,
    nodes: Mapping[int, Endpoint | tuple[str, int] | None],
    errors: dict[int, str],
    ask: Callable[[int, NodeChannel], Awaitable[None]] = _ask_versions,
) -> None:
    """Calls `ask` for the nodes concurrently, and adds the failures to `errors`."""

    async def probe(number: int, where: Endpoint | tuple[str, int]) -> None:
        channel = broker.connect(where, NodeClient.WHY.id(broker.node_id))
        try:
            await ask(number, channel)
        except (NodeUnreachable, MalformedFrame) as error:
            errors[number] = str(error)
        finally:
            channel.close()

    async with trio.open_nursery() as nursery:
        for number, where in nodes.items():
            if where is not None:
                nursery.start_soon(probe, number, where)
