"""The link to the embedded controller. Forwarding is a function call (ForwardingManager)."""

from collections.abc import Awaitable, Callable, Mapping
from importlib import import_module
from types import CoroutineType
from typing import TYPE_CHECKING, Any, cast

from pykbroker.broker.controller.controller import Controller
from pykbroker.broker.handlers.cluster_operation import guarded
from pykbroker.broker.pending import at_once
from pykbroker.broker.request import NODE, RequestContext
from pykbroker.errors import KafkaError
from pykbroker.protocol.apis import API_TABLE
from pykbroker.protocol.error_codes import ErrorCode

if TYPE_CHECKING:
    from pykbroker.broker.controller_link.remote_loop import RemoteControllerLink
    from pykbroker.broker.raft.quorum.quorum_view import QuorumView
    from pykbroker.protocol.message import Message

HANDLERS = "pykbroker.broker.handlers.controller"


class LocalControllerLink:
    """Implements request.ControllerLink and lifecycle_loop.Link. Handlers are imported on first use.

    Once the quorum has other voters, `remote` is set, and all requests go through it to the active controller.
    """

    def __init__(self, controller: Controller, node_id: int) -> None:
        self.controller = controller
        self.remote: RemoteControllerLink | None = None
        self._node_id = node_id
        self._modules: dict[int, Any] = {}
        self.known: Callable[[], Awaitable[None]] = at_once
        self.directories_reported: Callable[[], Awaitable[None]] = at_once

    @property
    def kraft_version(self) -> int:
        return self.controller.kraft_version

    @property
    def controller_versions(self) -> Mapping[int, tuple[int, int]] | None:
        return None if self.remote is None else self.remote.controller_versions

    def quorum_view(self) -> QuorumView | None:
        return None if self.remote is None else self.remote.quorum_view()

    async def forward(self, ctx: RequestContext, request: Message) -> Message:
        """Returns the controller's response once this broker has applied the resulting metadata.

        Raises KafkaError, with INVALID_REQUEST for an API that the controller does not serve.
        """
        response = await (self._execute if self.remote is None else self.remote.forward)(ctx, request)
        await self.known()
        return response

    async def _execute(self, ctx: RequestContext, request: Message) -> Message:
        response = guarded(self.handler(ctx.api_key))(self.controller, ctx, request)
        return cast("Message", await response if isinstance(response, CoroutineType) else response)

    def handler(self, api_key: int) -> Any:
        """Returns the API's module in handlers/controller/. Raises KafkaError if there is none."""
        module = self._modules.get(api_key)
        if module is None:
            info = API_TABLE.get(api_key)
            if info is None or "controller" not in info.listeners:
                raise KafkaError(ErrorCode.INVALID_REQUEST, f"the controller does not handle API {api_key}")
            module = self._modules[api_key] = import_module(f"{HANDLERS}.{info.module}")
        return module

    async def allocate_producer_ids(self) -> tuple[int, int]:
        """Returns (first producer id, number of ids) of a new block. Raises KafkaError."""
        if self.remote is not None:
            return await self.remote.allocate_producer_ids()
        broker = self.controller.image.brokers.get(self._node_id)
        epoch = -1 if broker is None else broker.epoch
        block = await self.controller.allocate_producer_ids(self._node_id, epoch)
        return block.first, block.size

    async def call(self, api_key: int, request: Message) -> Message:
        """Executes one of the broker's own requests, such as a registration or heartbeat. Raises KafkaError."""
        if self.remote is not None:
            return await self.remote.call(api_key, request)
        version = API_TABLE[api_key].max_version
        return await self._execute(
            RequestContext(api_key, version, client_id=str(self._node_id), principal=NODE), request
        )
