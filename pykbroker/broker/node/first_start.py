"""Finds the cluster of a controller that starts without one, and has other controllers in its settings.

Kafka leaves this to `kafka-storage format`. New nodes ask each other with DescribeCluster (KIP-919). A node joins the
cluster that any response names. If there is none, the node with the lowest id creates it: it generates the cluster id,
and in a dynamic quorum it becomes the first voter.

A node waits for half of initial.broker.registration.timeout.ms. It then goes on without the missing nodes only if it
has a majority of a static quorum, or is the lowest bootstrap server of a dynamic one. A first voter that has lost
meta.properties joins like a new node.

If KAFKA_INITIAL_CONTROLLERS lists several nodes, their addresses are added to the bootstrap servers. Its directory ids
are not used, because they would hide that a node was emptied.
"""

import os
from collections.abc import Callable
from contextlib import ExitStack
from typing import TYPE_CHECKING, Any, Final, cast

import trio

from pykbroker.broker.config.directories import metadata_directory
from pykbroker.broker.config.errors import ConfigError
from pykbroker.broker.config.listeners import controller_listeners
from pykbroker.broker.config.quorum import bootstrap_controllers, lowest_controller, quorum_voters
from pykbroker.broker.config.sources import hosts
from pykbroker.broker.controller_link.cluster_id_loop import CONTROLLERS, describe_cluster
from pykbroker.broker.controller_link.cluster_search import ClusterSearch
from pykbroker.broker.dispatch.dispatcher import Dispatcher
from pykbroker.broker.dispatch.served import ServedApi, advertised
from pykbroker.broker.handlers.api_versions_view import api_versions
from pykbroker.broker.network.socket_server import BoundListener, SocketServer
from pykbroker.broker.node.shared_server import logins
from pykbroker.broker.raft.formatting import METADATA_DIRECTORY
from pykbroker.broker.raft.quorum import quorum_state
from pykbroker.broker.raft.snapshots import snapshot
from pykbroker.broker.request import NodeClient
from pykbroker.errors import MalformedFrame, NodeUnreachable
from pykbroker.isolation.kit import get_logger
from pykbroker.protocol.apis import API_TABLE, ApiKey
from pykbroker.protocol.messages.describe_cluster import DescribeClusterBroker, DescribeClusterResponse

if TYPE_CHECKING:
    from pykbroker.broker.config.broker_config import BrokerConfig
    from pykbroker.broker.dispatch.session import Session
    from pykbroker.broker.network.listener import Address
    from pykbroker.broker.node.shared_server import SharedServer
    from pykbroker.broker.request import RequestContext
    from pykbroker.broker.services import Services

LOG = get_logger("pykbroker.controller")
RETRY_PAUSE: Final = 0.1
# Seconds of waiting for other nodes before that is logged.
LOG_AFTER: Final = 5.0
_RUNS_ALONE: Final = (
    "Node %d runs alone, because it found no other node of controller.quorum.bootstrap.servers: %s. Nodes that start "
    "later with empty directories can join it. If the others have data, stop this node, empty its directory, and start "
    "it after them"
)
_SERVED: Final = {
    key: key.name.lower()
    for key in (ApiKey.API_VERSIONS, ApiKey.DESCRIBE_CLUSTER, ApiKey.SASL_HANDSHAKE, ApiKey.SASL_AUTHENTICATE)
}


async def creates_cluster(shared: SharedServer) -> bool:
    """Returns whether this node must create the cluster. Else sets the cluster id that it has learnt, if any.

    Raises CANNOT_START.
    """
    folder = os.path.join(metadata_directory(shared.config), METADATA_DIRECTORY)
    if shared.logs.known_cluster_id() is not None and knows_its_quorum(shared.config, folder):
        return False
    with ExitStack() as opened:
        server = _listen(shared, opened)
        async with trio.open_nursery() as nursery:
            await nursery.start(server.run, name="socket server of a new controller")
            creates = await _search(shared)
            server.stop(0)
    return creates


def knows_its_quorum(config: BrokerConfig, folder: str) -> bool:
    """Returns whether a node with a cluster id can skip the search. `folder` is its metadata log's directory."""
    if config.controller_quorum_voters:
        return True
    if (state := quorum_state.read(folder)) is not None and state.leader_epoch > 0:
        return True
    try:
        formatted = snapshot.read_quorum(os.path.join(folder, snapshot.BOOTSTRAP_ID.file_name))
    except FileNotFoundError:
        return False
    return config.controller_quorum_auto_join_enable or formatted.voters is not None


async def _search(shared: SharedServer) -> bool:
    """Asks the other nodes until one of them has a cluster, or this node has to create it."""
    voters = quorum_voters(shared.config)
    others = [address for number, address in voters.items() if number != shared.node_id]
    addresses = others or bootstrap_controllers(shared.config)
    if not voters and await trio.to_thread.run_sync(_is_from_container, addresses):
        LOG.warning(_RUNS_ALONE, shared.node_id, f"{addresses[0][0]} does not resolve")
        return True
    started, has_logged = trio.current_time(), False
    # Brokers wait for twice as long, so they still find a controller that has given up waiting.
    deadline = started + shared.startup_timeout / 2
    lowest = lowest_controller(addresses, os.environ)
    search = ClusterSearch(shared.node_id, voters, lowest, shared.logs.known_cluster_id() or "", deadline)
    while True:
        async with trio.open_nursery() as nursery:
            for address in addresses:
                nursery.start_soon(_ask, shared, search, address, name=f"DescribeCluster to {address}")
        problems = "; ".join(search.problems.values())
        if (creates := search.creates(trio.current_time())) is not None:
            break
        if trio.current_time() - started >= LOG_AFTER and problems and not has_logged:
            has_logged = True
            LOG.warning(
                "This new controller waits for the other controllers in its settings: %s. Start them and make them "
                "reachable, or remove them from %s if the cluster has no such nodes",
                problems,
                "controller.quorum.voters" if voters else "controller.quorum.bootstrap.servers",
            )
        await trio.sleep(RETRY_PAUSE)
    if creates and search.is_alone:
        LOG.warning(_RUNS_ALONE, shared.node_id, problems)
    shared.told_cluster_id = search.cluster_id
    return creates


def _is_from_container(addresses: list[tuple[str, int]]) -> bool:
    """Returns whether these are the bootstrap servers of a single container, whose settings are used outside it."""
    return len(addresses) == 1 and not hosts.is_container() and not hosts.resolves(addresses[0][0])


async def _ask(shared: SharedServer, search: ClusterSearch, address: tuple[str, int]) -> None:
    try:
        search.on_response(
            address, await describe_cluster(address, shared.connect, NodeClient.CONTROLLER_LINK.id(shared.node_id))
        )
    except (NodeUnreachable, MalformedFrame, ConfigError) as error:
        search.on_failure(address, str(error))


def _listen(shared: SharedServer, opened: ExitStack) -> SocketServer:
    """Binds the controller listeners, on which this node reports its id and that it has no cluster yet."""
    config = shared.config
    bound = []
    for endpoint in controller_listeners(config):
        bound.append(BoundListener(endpoint, config))
        opened.callback(bound[-1].close)

    def versions(ctx: RequestContext) -> object:
        return api_versions(advertised(_SERVED, False), shared.image, 0, False, ctx.api_version)

    def describe(ctx: RequestContext) -> object:
        itself = DescribeClusterBroker(shared.node_id, ctx.local_host, ctx.local_port)
        return DescribeClusterResponse(endpoint_type=CONTROLLERS, brokers=[itself])

    # The dispatcher uses only the node's clock, because _NewNodeApi replaces the handlers.
    dispatcher = Dispatcher(cast("Services", shared), _SERVED, package="controller")
    dispatcher.apis[ApiKey.API_VERSIONS] = _NewNodeApi(ApiKey.API_VERSIONS, versions)
    dispatcher.apis[ApiKey.DESCRIBE_CLUSTER] = _NewNodeApi(ApiKey.DESCRIBE_CLUSTER, describe)
    dispatcher.logins = logins(config, controller_listeners(config), lambda: shared.image)

    def open_session(listener: str, protocol: str, address: Address) -> Session:
        client, local = (address.client_host, address.client_port), (address.local_host, address.local_port)
        return dispatcher.open_session(listener, protocol, client, local)

    return SocketServer(bound, config, shared.clock, open_session)


class _NewNodeApi(ServedApi):
    """An API of the controller, with `respond` in place of its handler."""

    __slots__ = ("_respond",)

    def __init__(self, key: ApiKey, respond: Callable[[RequestContext], object]) -> None:
        super().__init__(API_TABLE[key], _SERVED[key], False, "controller")
        self._respond = respond

    def wrap(self, handler: Callable[..., Any]) -> Callable[..., Any]:
        return lambda _node, ctx, _request: self._respond(ctx)
