"""The controller listener of a voter that is not the controller. It refers brokers and tools to the controller."""

from collections.abc import Callable
from contextlib import ExitStack
from typing import TYPE_CHECKING, Any, cast

import trio

from pykbroker.config.listeners import controller_listeners
from pykbroker.controller.apis import SERVED_BY_CONTROLLER
from pykbroker.dispatch.dispatcher import Dispatcher
from pykbroker.dispatch.served import ServedApi, advertised
from pykbroker.errors import KafkaError
from pykbroker.handlers.api_versions_view import api_versions, check_request, is_report_wanted
from pykbroker.handlers.authorization import require_cluster
from pykbroker.ids import METADATA_TOPIC_ID
from pykbroker.network.socket_server import BoundListener, SocketServer
from pykbroker.node.shared_server import logins
from pykbroker.protocol.apis import API_TABLE, ApiKey
from pykbroker.protocol.enums import AclOperation
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages import fetch
from pykbroker.protocol.messages.describe_cluster import DescribeClusterBroker, DescribeClusterResponse
from pykbroker.raft.metadata_fetch import ENDPOINTS_FROM_VERSION

if TYPE_CHECKING:
    from pykbroker.dispatch.session import Session
    from pykbroker.network.listener import Address
    from pykbroker.node.shared_server import SharedServer
    from pykbroker.protocol.messages.api_versions import ApiVersionsRequest, ApiVersionsResponse
    from pykbroker.protocol.messages.describe_cluster import DescribeClusterRequest
    from pykbroker.raft.leader_state import Leader
    from pykbroker.raft.voter_report import VoterReport
    from pykbroker.request import RequestContext
    from pykbroker.services import Services

_CONTROLLERS = 2  # DescribeClusterRequest.EndpointType
_SASL = (ApiKey.SASL_HANDSHAKE, ApiKey.SASL_AUTHENTICATE)


class StandbyListener:
    """Serves the controller listeners. `leader` returns the controller that this node follows, or None."""

    def __init__(
        self, shared: "SharedServer", report: "Callable[[], VoterReport]", leader: "Callable[[], Leader | None]"
    ) -> None:
        self._shared = shared
        self._report = report
        self._leader = leader
        self._server: SocketServer
        self._stopped = trio.Event()

    async def start(self, nursery: trio.Nursery, opened: ExitStack) -> None:
        """Binds the listeners and starts serving. Raises CANNOT_START."""
        shared, config = self._shared, self._shared.config
        bound = []
        for endpoint in controller_listeners(config):
            bound.append(BoundListener(endpoint, config))
            opened.callback(bound[-1].close)
        # The dispatcher uses only the node's clock, because _StandbyApi replaces the handlers.
        dispatcher = Dispatcher(cast("Services", shared), {})
        own: dict[ApiKey, Callable[..., object]] = {
            ApiKey.API_VERSIONS: self._api_versions,
            ApiKey.FETCH: self._fetch,
            ApiKey.DESCRIBE_CLUSTER: self._describe_cluster,
        }
        for key in SERVED_BY_CONTROLLER:
            handler = None if key in _SASL else own.get(key, self._not_controller)
            dispatcher.apis[key] = _StandbyApi(key, config.unstable_api_versions_enable, handler)
        dispatcher.logins = logins(config, controller_listeners(config), lambda: shared.image)

        def open_session(listener: str, protocol: str, address: "Address") -> "Session":
            client, local = (address.client_host, address.client_port), (address.local_host, address.local_port)
            return dispatcher.open_session(listener, protocol, client, local)

        self._server = SocketServer(bound, config, shared.clock, open_session)
        await nursery.start(self._run, name="socket server of the standby")

    async def _run(self, task_status: trio.TaskStatus[None]) -> None:
        await self._server.run(task_status)
        self._stopped.set()

    async def stop(self) -> None:
        """Closes the listeners and their connections, so that the controller can bind the ports."""
        self._server.stop(0)
        await self._stopped.wait()

    def _api_versions(self, ctx: "RequestContext", request: "ApiVersionsRequest") -> "ApiVersionsResponse":
        check_request(request, ctx.api_version)
        config = self._shared.config
        # Advertise all of the controller's APIs, because brokers limit their own to those of the last voter contacted.
        rows = advertised(SERVED_BY_CONTROLLER, config.unstable_api_versions_enable)
        kraft_version = int(not config.controller_quorum_voters)
        response = api_versions(rows, self._shared.image, kraft_version, config, ctx.api_version)
        if is_report_wanted(ctx, request):
            response.unknown_tags = self._report().as_tags()
        return response

    def _fetch(self, ctx: "RequestContext", request: fetch.FetchRequest) -> fetch.FetchResponse:
        require_cluster(self._shared, ctx, AclOperation.CLUSTER_ACTION)
        data = fetch.PartitionData(error_code=ErrorCode.NOT_LEADER_OR_FOLLOWER, high_watermark=-1)
        topic = fetch.FetchableTopicResponse(topic_id=METADATA_TOPIC_ID, partitions=[data])
        response = fetch.FetchResponse(responses=[topic])
        if (leader := self._leader()) is not None:
            if request.cluster_id not in (None, self._shared.cluster_id):
                return fetch.FetchResponse(error_code=ErrorCode.INCONSISTENT_CLUSTER_ID)
            data.current_leader = fetch.LeaderIdAndEpoch(leader.id, leader.epoch)
            if ctx.api_version >= ENDPOINTS_FROM_VERSION:
                response.node_endpoints = [fetch.NodeEndpoint(leader.id, *leader.address)]
        return response

    def _describe_cluster(self, ctx: "RequestContext", request: "DescribeClusterRequest") -> DescribeClusterResponse:
        require_cluster(self._shared, ctx, AclOperation.ALTER)
        if request.endpoint_type != _CONTROLLERS:
            raise KafkaError(ErrorCode.MISMATCHED_ENDPOINT_TYPE, "This is a controller listener: connect to a broker")
        if (leader := self._leader()) is None:
            raise KafkaError(ErrorCode.NOT_CONTROLLER, f"Node {self._shared.node_id} has no controller yet")
        return DescribeClusterResponse(
            endpoint_type=_CONTROLLERS,
            cluster_id=self._shared.cluster_id,
            controller_id=leader.id,
            brokers=[DescribeClusterBroker(leader.id, *leader.address)],
        )

    def _not_controller(self, ctx: "RequestContext", request: object) -> None:
        raise KafkaError(ErrorCode.NOT_CONTROLLER, f"Node {self._shared.node_id} is not the active controller")


class _StandbyApi(ServedApi):
    """An API of the controller, with its error responses. `handler` replaces its handler, unless it is None."""

    __slots__ = ("_handler",)

    def __init__(self, key: ApiKey, unstable: bool, handler: Callable[..., object] | None) -> None:
        super().__init__(API_TABLE[key], SERVED_BY_CONTROLLER[key], unstable, "controller")
        self._handler = handler

    def wrap(self, handler: Callable[..., Any]) -> Callable[..., Any]:
        own = self._handler
        return handler if own is None else lambda _node, ctx, request: own(ctx, request)
