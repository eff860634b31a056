"""The link to a remote controller (ForwardingManager, NodeToControllerChannelManager; KIP-590).

Client requests are wrapped in Envelopes; the broker's own are not. Both are retried if the active controller changes.
"""

import socket
from collections.abc import Awaitable, Callable, Mapping
from typing import TYPE_CHECKING, Final, cast

import trio

from pykbroker.broker.channel import Connect, NodeChannel
from pykbroker.broker.metadata.topic_names import CLUSTER_METADATA_TOPIC
from pykbroker.broker.pending import at_once
from pykbroker.broker.request import NODE, NodeClient, RequestContext
from pykbroker.errors import KafkaError, MalformedFrame, NodeUnreachable
from pykbroker.ids import TokenPrincipal
from pykbroker.isolation.kit import get_logger
from pykbroker.protocol.apis import API_TABLE, ApiKey
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.headers import decode_response_header, encode_request_header
from pykbroker.protocol.message_classes import error_of, response_class

if TYPE_CHECKING:
    from pykbroker.broker.config.broker_config import BrokerConfig
    from pykbroker.broker.metadata.image import MetadataImage
    from pykbroker.broker.raft.quorum.quorum_view import QuorumView
    from pykbroker.protocol.message import Message
    from pykbroker.protocol.messages.allocate_producer_ids import AllocateProducerIdsResponse
    from pykbroker.protocol.messages.envelope import EnvelopeRequest, EnvelopeResponse

LOG = get_logger(__name__)
Address = tuple[str, int]
# Seconds before a request to the controller is retried (NodeToControllerRequestThread).
RETRY_PAUSE: Final = 0.05
# Seconds that a heartbeat may take however short the interval is, if the session timeout allows it.
MIN_HEARTBEAT_TIMEOUT: Final = 2.0
CATCH_UP_TIMEOUT: Final = 5.0  # seconds
# As in Kafka, each kind of request has its own connection, so that one kind cannot delay another.
_HEARTBEAT = "heartbeat"
_FORWARDING = "forwarding"
_ALTER_PARTITION = "alter-partition"
_DIRECTORIES = "directory-assignments"
_CHANNELS: Final = {
    ApiKey.BROKER_REGISTRATION: _HEARTBEAT,
    ApiKey.BROKER_HEARTBEAT: _HEARTBEAT,
    ApiKey.ALTER_PARTITION: _ALTER_PARTITION,
    ApiKey.ASSIGN_REPLICAS_TO_DIRS: _DIRECTORIES,
}


class RemoteControllerLink:
    """Implements request.ControllerLink and lifecycle_loop.Link.

    `leader` returns the active controller's address, or None if it is unknown. Call leader_changed() when it changes.
    """

    def __init__(
        self,
        *,
        node_id: int,
        config: BrokerConfig,
        connect: Connect,
        leader: Callable[[], Address | None],
        image: Callable[[], MetadataImage],
        wait_for_offset: Callable[[int], Awaitable[None]],
        versions: Callable[[], Mapping[int, tuple[int, int]] | None] = lambda: None,
        kraft_version: Callable[[], int] = lambda: 0,
        view: Callable[[], QuorumView | None] = lambda: None,
    ) -> None:
        self._node_id = node_id
        self._config = config
        self._connect = connect
        self._leader = leader
        self._image = image
        self._wait_for_offset = wait_for_offset
        self._versions = versions
        self._kraft_version = kraft_version
        self._view = view
        self._channels: dict[str, tuple[Address, NodeChannel]] = {}
        self._moved = trio.Event()
        self.known: Callable[[], Awaitable[None]] = at_once
        self.directories_reported: Callable[[], Awaitable[None]] = at_once

    @property
    def controller_versions(self) -> Mapping[int, tuple[int, int]] | None:
        """The controller's (lowest, highest) version of each API, or None until they have been fetched."""
        return self._versions()

    @property
    def kraft_version(self) -> int:
        return self._kraft_version()

    def quorum_view(self) -> QuorumView | None:
        return self._view()

    def leader_changed(self) -> None:
        """Closes the connections to the old controller, so that requests in flight are retried at the new one."""
        self._moved.set()
        self._moved = trio.Event()
        where = self._leader()
        for address, channel in self._channels.values():
            if where is not None and address != where:
                channel.close()

    def close(self) -> None:
        for _, channel in self._channels.values():
            channel.close()

    # request.ControllerLink

    async def forward(self, ctx: RequestContext, request: Message) -> Message:
        """Forwards a request and returns the controller's response.

        Raises KafkaError(REQUEST_TIMED_OUT) if no controller responds in time. Raises MalformedFrame if the controller
        lacks the API version, so that the client reconnects and fetches the versions again.
        """

        async def send_once(channel: NodeChannel, left: float) -> Message | None:
            # A controller lacks the versions that Kafka 4 has removed. Its lowest version has all of their fields.
            wanted = max(ctx.api_version, API_TABLE[ctx.api_key].min_version)
            version = await _version(channel, ctx.api_key, wanted, left)
            response = await _send(channel, ApiKey.ENVELOPE, _envelope(ctx, request, version), left)
            return _inner_response(ctx, version, cast("EnvelopeResponse", response))

        # The broker's own request needs no Envelope, because the connection is already authenticated as this broker.
        if ctx.principal == NODE:
            response = await self.call(ctx.api_key, request)
            await self.known()
            return response
        timeout = self._config.request_timeout_ms / 1000
        response = await self._retry_until_response(_FORWARDING, ctx.api_key, timeout, send_once)
        if self._config.has_zookeeper_setup:
            await self._catch_up()
        await self.known()
        return response

    async def _catch_up(self) -> None:
        """Waits for the committed metadata, because a Kafka broker with ZooKeeper knows a change when it responds.

        The change is already committed, so the client gets its response even if this fails.
        """
        from pykbroker.protocol.messages import describe_quorum as api

        request = api.DescribeQuorumRequest([api.TopicData(CLUSTER_METADATA_TOPIC, [api.PartitionData(0)])])
        reason = f"the metadata did not arrive within {CATCH_UP_TIMEOUT:g} s"
        try:
            with trio.move_on_after(CATCH_UP_TIMEOUT):
                response = cast(api.DescribeQuorumResponse, await self.call(ApiKey.DESCRIBE_QUORUM, request))
                await self._wait_for_offset(response.topics[0].partitions[0].high_watermark - 1)
                return
        except KafkaError as error:
            reason = str(error)
        LOG.info("Responding to a client before this broker knows its change: %s", reason)

    async def allocate_producer_ids(self) -> tuple[int, int]:
        from pykbroker.protocol.messages.allocate_producer_ids import AllocateProducerIdsRequest

        broker = self._image().brokers.get(self._node_id)
        epoch = -1 if broker is None else broker.epoch
        request = AllocateProducerIdsRequest(broker_id=self._node_id, broker_epoch=epoch)
        response = cast("AllocateProducerIdsResponse", await self.call(ApiKey.ALLOCATE_PRODUCER_IDS, request))
        return response.producer_id_start, response.producer_id_len

    async def call(self, api_key: int, request: Message) -> Message:
        """Sends one of the broker's own requests. Raises KafkaError with the top-level error or REQUEST_TIMED_OUT."""

        async def send_once(channel: NodeChannel, left: float) -> Message | None:
            response = await _send(channel, api_key, request, left)
            code = getattr(response, "error_code", 0)
            if code not in (0, ErrorCode.NOT_CONTROLLER):
                raise KafkaError(error_of(code), getattr(response, "error_message", None))
            return None if code else response

        timeout = self._config.request_timeout_ms / 1000
        name = _CHANNELS.get(ApiKey(api_key), _FORWARDING)
        if api_key == ApiKey.BROKER_HEARTBEAT:
            timeout = min(timeout, self._heartbeat_timeout())
        elif name == _HEARTBEAT:
            timeout = min(timeout, self._config.broker_session_timeout_ms / 1000)
        return await self._retry_until_response(name, api_key, timeout, send_once)

    def _heartbeat_timeout(self) -> float:
        """Returns a timeout that lets a lost heartbeat be retried on a new connection before the session expires.

        Kafka uses the heartbeat interval. With a very short interval, a busy machine would look like a lost controller.
        """
        floor = min(MIN_HEARTBEAT_TIMEOUT, self._config.broker_session_timeout_ms / 1000 / 4)
        return max(floor, self._config.broker_heartbeat_interval_ms / 1000)

    async def _retry_until_response(
        self,
        name: str,
        api_key: int,
        timeout: float,
        send: Callable[[NodeChannel, float], Awaitable[Message | None]],
    ) -> Message:
        """Calls `send(channel, seconds left)` until it returns a response.

        `send` returns None if the node that it reached is not the active controller.
        """
        reason = "the active controller is unknown"
        with trio.move_on_after(timeout) as scope:
            while True:
                channel = await self._reach(name)
                reason = f"{channel} has not responded"
                try:
                    response = await send(channel, max(scope.deadline - trio.current_time(), 0.001))
                    if response is not None:
                        return response
                    reason = "the node is not the active controller"
                except NodeUnreachable as error:
                    reason = str(error)
                await trio.sleep(RETRY_PAUSE)
        api = API_TABLE[api_key].name
        raise KafkaError(
            ErrorCode.REQUEST_TIMED_OUT, f"No controller responded to {api} within {timeout:g} s: {reason}"
        )

    async def _reach(self, name: str) -> NodeChannel:
        """Returns a channel to the active controller, waiting until one is known."""
        while (where := self._leader()) is None:
            await self._moved.wait()
        known = self._channels.get(name)
        if known is not None and known[0] == where:
            return known[1]
        if known is not None:
            known[1].close()
        channel = self._connect(where, NodeClient.CONTROLLER_LINK.id(self._node_id))
        self._channels[name] = (where, channel)
        return channel


async def _version(channel: NodeChannel, api_key: int, wanted: int, timeout: float) -> int:
    """Returns the highest version, up to `wanted`, that the controller supports. Raises NodeUnreachable."""
    try:
        versions = await channel.api_versions(timeout=timeout)
    except MalformedFrame as error:
        raise NodeUnreachable(f"malformed response: {error}") from error
    return min(wanted, versions.get(api_key, (0, wanted))[1])


async def _send(channel: NodeChannel, api_key: int, request: Message, timeout: float) -> Message:
    """Sends the request in the highest common version. Raises NodeUnreachable."""
    version = await _version(channel, api_key, API_TABLE[api_key].max_version, timeout)
    try:
        return await channel.send(api_key, version, request, timeout=timeout)
    except MalformedFrame as error:
        raise NodeUnreachable(f"malformed response: {error}") from error


def _envelope(ctx: RequestContext, request: Message, version: int) -> EnvelopeRequest:
    from pykbroker.protocol.messages.envelope import EnvelopeRequest

    frame = bytearray()
    encode_request_header(frame, ctx.api_key, version, ctx.correlation_id, ctx.client_id)
    request.encode_into(frame, version)
    return EnvelopeRequest(bytes(frame), _principal(ctx.principal), _raw_address(ctx.client_host))


def _inner_response(ctx: RequestContext, version: int, response: EnvelopeResponse) -> Message | None:
    """Unwraps the response. Returns None if the node is not the controller. Raises KafkaError, MalformedFrame."""
    if response.error_code == ErrorCode.NOT_CONTROLLER:
        return None
    if response.error_code == ErrorCode.UNSUPPORTED_VERSION:
        raise MalformedFrame(f"the controller does not support {API_TABLE[ctx.api_key].name} version {version}")
    if response.error_code or response.response_data is None:
        rejection = f"the controller rejected the forwarded request: {error_of(response.error_code).name}"
        raise KafkaError(ErrorCode.UNKNOWN_SERVER_ERROR, rejection)
    frame = bytes(response.response_data)
    correlation_id, position = decode_response_header(frame, ctx.api_key, version)
    if correlation_id != ctx.correlation_id:
        raise MalformedFrame(f"the controller's response has correlation id {correlation_id}, not {ctx.correlation_id}")
    return response_class(ctx.api_key).decode(frame, version, position)[0]


def _principal(principal: str) -> bytes:
    """Serializes the principal like Kafka's DefaultKafkaPrincipalBuilder."""
    from pykbroker.protocol.embedded.default_principal import DefaultPrincipalData

    kind, _, name = principal.partition(":")
    has_token = isinstance(principal, TokenPrincipal)
    return b"\0\0" + bytes(DefaultPrincipalData(type=kind, name=name, token_authenticated=has_token).encode(0))


def _raw_address(host: str) -> bytes:
    """Returns the IP address as 4 or 16 bytes."""
    host = host.partition("%")[0]
    return socket.inet_pton(socket.AF_INET6 if ":" in host else socket.AF_INET, host)
