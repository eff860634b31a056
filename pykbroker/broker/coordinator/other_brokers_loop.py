"""Sends queued requests to other brokers, over one connection per broker and queue.

Kafka: InterBrokerSendThread, NetworkUtils.buildNetworkClient.
"""

from collections.abc import Callable
from typing import TYPE_CHECKING, Any

import trio

from pykbroker.broker.coordinator.broker_queue import BrokerQueue, BrokerRequest
from pykbroker.broker.request import NodeClient, NodeClientId
from pykbroker.errors import KafkaError, MalformedFrame, NodeUnreachable
from pykbroker.isolation.kit import get_logger
from pykbroker.protocol.apis import API_TABLE
from pykbroker.protocol.error_codes import ErrorCode

if TYPE_CHECKING:
    from pykbroker.broker.channel import Connect, NodeChannel
    from pykbroker.broker.coordinator.batch_queue import BatchQueue
    from pykbroker.broker.coordinator.group.share.partition_metadata_client import LatestOffsets
    from pykbroker.broker.coordinator.share.share_state_queue import ShareStateQueue
    from pykbroker.broker.coordinator.transaction.add_partitions_manager import AddPartitionsManager
    from pykbroker.broker.coordinator.transaction.marker_queue import MarkerQueue
    from pykbroker.broker.metadata.delta import MetadataDelta
    from pykbroker.broker.metadata.image import MetadataImage
    from pykbroker.ids import Endpoint
    from pykbroker.protocol.message import Message

logger = get_logger(__name__)


class OtherBrokers:
    """Owns the queues of requests to other brokers, and starts each on first use.

    Subscribes to metadata updates, to fail requests to fenced brokers immediately. `where` returns a broker's
    inter-broker endpoint, or None if the broker is not alive. `timeout` is in seconds.
    """

    def __init__(
        self,
        node_id: int,
        where: Callable[[int], Endpoint | None],
        connect: Connect,
        timeout: float,
        nursery: trio.Nursery,
    ) -> None:
        self._node_id = node_id
        self._where = where
        self._connect = connect
        self._timeout = timeout
        self._nursery = nursery
        self._senders: list[QueueSender] = []
        self._markers: MarkerQueue | None = None
        self._admissions: AddPartitionsManager | None = None
        self._share_states: ShareStateQueue | None = None
        self._latest_offsets: LatestOffsets | None = None
        self._batches: BatchQueue | None = None

    @property
    def markers(self) -> MarkerQueue:
        if self._markers is None:
            from pykbroker.broker.coordinator.transaction.marker_queue import MarkerQueue

            self._markers = MarkerQueue()
            self._start(self._markers, NodeClient.TRANSACTION_MARKERS.id(self._node_id))
        return self._markers

    @property
    def admissions(self) -> AddPartitionsManager:
        if self._admissions is None:
            from pykbroker.broker.coordinator.transaction.add_partitions_manager import AddPartitionsManager

            self._admissions = AddPartitionsManager()
            self._start(self._admissions, NodeClient.ADD_PARTITIONS.id(self._node_id))
        return self._admissions

    @property
    def share_states(self) -> ShareStateQueue:
        if self._share_states is None:
            from pykbroker.broker.coordinator.share.share_state_queue import ShareStateQueue

            self._share_states = ShareStateQueue()
            self._start(self._share_states, NodeClient.SHARE_STATE.id(self._node_id))
        return self._share_states

    @property
    def latest_offsets(self) -> LatestOffsets:
        if self._latest_offsets is None:
            from pykbroker.broker.coordinator.group.share.partition_metadata_client import LatestOffsets

            self._latest_offsets = LatestOffsets(trio.current_time)
            self._start(self._latest_offsets, NodeClient.LATEST_OFFSETS.id(self._node_id))
        return self._latest_offsets

    @property
    def batches(self) -> BatchQueue:
        if self._batches is None:
            from pykbroker.broker.coordinator.batch_queue import BatchQueue

            self._batches = BatchQueue()
            self._start(self._batches, NodeClient.DEAD_LETTERS.id(self._node_id))
        return self._batches

    def _start(self, queue: BrokerQueue[Any], client_id: NodeClientId) -> None:
        sender = QueueSender(queue, self._where, self._connect, client_id, self._timeout)
        self._senders.append(sender)
        self._nursery.start_soon(sender.run, name=client_id)

    def on_metadata_update(self, delta: MetadataDelta, image: MetadataImage) -> None:
        if "brokers" not in delta.changed_parts:
            return
        for broker_id, before in delta.base.brokers.items():
            now = image.brokers.get(broker_id)
            if now is None or now.fenced or now.epoch != before.epoch:
                for sender in self._senders:
                    sender.forget(broker_id)


class QueueSender:
    """Sends the requests of one queue. Requests to different brokers run concurrently."""

    def __init__(
        self,
        queue: BrokerQueue[Any],
        where: Callable[[int], Endpoint | None],
        connect: Connect,
        client_id: NodeClientId,
        timeout: float,
    ) -> None:
        self._queue = queue
        self._where = where
        self._connect = connect
        self._client_id = client_id
        self._timeout = timeout
        self._channels: dict[int, tuple[Endpoint, NodeChannel]] = {}
        # Last error of each unreachable broker, so that a repeated error is logged only once.
        self._logged_problems: dict[int, str] = {}
        self._wake = trio.Event()
        queue.on_work = self._on_work

    def _on_work(self) -> None:
        self._wake.set()

    async def run(self) -> None:
        """Sends requests until cancelled."""
        try:
            async with trio.open_nursery() as nursery:
                while True:
                    self._wake = trio.Event()
                    for request in self._queue.next_requests():
                        nursery.start_soon(self._send, request, name=f"{self._client_id} to {request.broker_id}")
                    with trio.move_on_at(self._queue.next_time()):
                        await self._wake.wait()
        finally:
            for broker_id in list(self._channels):
                self.forget(broker_id)

    def forget(self, broker_id: int) -> None:
        """Closes the connection to a broker, which immediately fails any request in flight."""
        _, channel = self._channels.pop(broker_id, (None, None))
        if channel is not None:
            channel.close()

    async def _send(self, request: BrokerRequest) -> None:
        try:
            response = await self._send_request(request)
        except KafkaError as error:
            request.on_failure(error)
        except (NodeUnreachable, MalformedFrame) as error:
            self._log_failure(request, str(error))
            request.on_failure(KafkaError(ErrorCode.NETWORK_EXCEPTION, str(error)))
        else:
            self._logged_problems.pop(request.broker_id, None)
            request.on_response(response)

    def _log_failure(self, request: BrokerRequest, why: str) -> None:
        if self._logged_problems.get(request.broker_id) == why:
            return
        self._logged_problems[request.broker_id] = why
        name = API_TABLE[request.api_key].name
        logger.info("%s got no response to %s from broker %d: %s", self._client_id, name, request.broker_id, why)

    async def _send_request(self, request: BrokerRequest) -> Message:
        """Sends a request and returns the response. Raises NodeUnreachable, MalformedFrame, KafkaError.

        The KafkaError is UNSUPPORTED_VERSION.
        """
        channel = self._channel(request.broker_id)
        known = await channel.api_versions(timeout=self._timeout)
        first, last = known.get(request.api_key, (0, -1))
        version = min(last, API_TABLE[request.api_key].max_version)
        if version < max(first, request.lowest):
            raise KafkaError(
                ErrorCode.UNSUPPORTED_VERSION,
                f"broker {request.broker_id} supports only versions {first}-{last} of this API",
            )
        return await channel.send(request.api_key, version, request.message, timeout=self._timeout)

    def _channel(self, broker_id: int) -> NodeChannel:
        """Returns the channel to a broker, creating it if needed. Raises NodeUnreachable."""
        endpoint = self._where(broker_id)
        if endpoint is None:
            raise NodeUnreachable(f"broker {broker_id} is fenced, or has no inter-broker listener")
        cached = self._channels.get(broker_id)
        if cached is not None and cached[0] == endpoint:
            return cached[1]
        self.forget(broker_id)
        channel = self._connect(endpoint, self._client_id)
        self._channels[broker_id] = (endpoint, channel)
        return channel
