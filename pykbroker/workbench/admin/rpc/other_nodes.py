"""Reaches the brokers that were started separately, which may be Apache Kafka's, through Kafka's protocol.

The requests use the inter-broker listener, with the node's own TLS and SASL settings.
"""

from typing import Any, Final

import trio

from pykbroker.broker.channel import NodeChannel
from pykbroker.broker.metadata.topic_names import CLUSTER_METADATA_TOPIC
from pykbroker.broker.request import NodeClient
from pykbroker.errors import KafkaError, MalformedFrame, NodeUnreachable
from pykbroker.ids import Endpoint
from pykbroker.protocol.apis import API_TABLE
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.message import Message
from pykbroker.workbench.admin.local_broker import BrokerUnavailable, LocalBroker

_REQUEST_TIMEOUT: Final = 3.0  # seconds
_METADATA_TIMEOUT: Final = 2.0
_POLL_INTERVAL: Final = 0.01


class OtherNodes:
    """A broker's connections to other brokers. Get it with `local.part(OtherNodes)`."""

    def __init__(self, local: LocalBroker) -> None:
        self._broker = local.broker
        self._idle: dict[Endpoint, NodeChannel] = {}

    async def ask(
        self, number: int, request: Message, max_version: int | None = None, timeout: float = _REQUEST_TIMEOUT
    ) -> Any:
        """Returns the response of a broker, without a retry. Raises BrokerUnavailable."""
        broker, key = self._broker, request.API_KEY
        if (endpoint := broker.endpoint_of(number)) is None:
            raise BrokerUnavailable(f"broker {number} is not running")
        # Concurrent requests get their own connections, so that none waits for the timeout of another.
        channel = self._idle.pop(endpoint, None) or broker.connect(endpoint, NodeClient.HTTP.id(broker.node_id))
        try:
            if (versions := (await channel.api_versions(timeout=_REQUEST_TIMEOUT)).get(key)) is None:
                raise BrokerUnavailable(f"broker {number} does not support {API_TABLE[key].name} requests")
            version = min(versions[1], API_TABLE[key].max_version if max_version is None else max_version)
            return await channel.send(key, version, request, timeout=timeout)
        except (NodeUnreachable, MalformedFrame) as error:
            raise BrokerUnavailable(f"broker {number} does not respond ({error})") from error
        finally:
            if self._idle.setdefault(endpoint, channel) is not channel:
                channel.close()


async def catch_up_with_controller(local: LocalBroker) -> None:
    """Waits until the broker has all metadata that is committed now. Raises KafkaError."""
    from pykbroker.protocol.messages.describe_quorum import DescribeQuorumRequest, PartitionData, TopicData

    problem = "no controller has confirmed that the metadata of this node is current"
    request = DescribeQuorumRequest([TopicData(CLUSTER_METADATA_TOPIC, [PartitionData(0)])])
    with trio.move_on_after(_METADATA_TIMEOUT):
        response = await local.client.ask(request)
        if code := response.error_code or response.topics[0].partitions[0].error_code:
            raise KafkaError(ErrorCode(code), problem)
        if (end := response.topics[0].partitions[0].high_watermark) >= 0:
            while local.broker.image.offset < end - 1:  # noqa: ASYNC110 (a subscriber could not be removed again)
                await trio.sleep(_POLL_INTERVAL)
            await local.broker.controller.known()
            return
    raise KafkaError(ErrorCode.REQUEST_TIMED_OUT, problem)
