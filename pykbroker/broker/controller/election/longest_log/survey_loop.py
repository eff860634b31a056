"""Queries brokers for the ends of their logs of leaderless partitions."""

import socket
from logging import INFO, WARNING
from typing import TYPE_CHECKING

import trio

from pykbroker.broker.config.errors import ConfigError
from pykbroker.broker.config.listener_config import ListenerConfig
from pykbroker.broker.config.listeners import SASL_PROTOCOLS, inter_broker_listener
from pykbroker.broker.controller.election.longest_log.election import LogEnd, LongestLogElections
from pykbroker.broker.controller.election.longest_log.survey import FETCH_VERSION, LIST_OFFSETS_VERSION, Survey
from pykbroker.broker.request import NodeClient
from pykbroker.errors import MalformedFrame, NodeUnreachable
from pykbroker.ids import Endpoint, TopicIdPartition
from pykbroker.isolation.kit import get_logger
from pykbroker.protocol.apis import ApiKey

if TYPE_CHECKING:
    from pykbroker.broker.channel import Connect, NodeChannel
    from pykbroker.broker.controller.controller import Controller
    from pykbroker.broker.metadata.image import BrokerRegistration

LOG = get_logger(__name__)
POLL_INTERVAL = 0.25  # seconds
RETRY_PAUSE = 0.5  # seconds
REQUEST_TIMEOUT = 3.0  # seconds
# The current leader epoch of each partition. A broker that responds in that epoch has stopped appending.
Epochs = dict[TopicIdPartition, int]


class SurveyLoop:
    """Completes the postponed elections."""

    def __init__(self, controller: Controller, elections: LongestLogElections, connect: Connect) -> None:
        self._controller = controller
        self._elections = elections
        self._connect = connect
        self._busy: set[int] = set()
        self._failed: set[int] = set()
        self._reported = trio.Event()

    async def run(self) -> None:
        """Returns when no election waits, or when the controller's term of office has ended."""
        controller, elections = self._controller, self._elections
        async with trio.open_nursery() as nursery:
            while controller.longest_log is elections and elections.waiting:
                controller.submit(elections.elect)
                for broker_id, epochs in elections.queries(controller.image).items():
                    if broker_id not in self._busy:
                        self._busy.add(broker_id)
                        nursery.start_soon(self._survey, controller.image.brokers[broker_id], epochs)
                self._reported = trio.Event()
                with trio.move_on_after(POLL_INTERVAL):
                    await self._reported.wait()
            nursery.cancel_scope.cancel()

    async def _survey(self, broker: BrokerRegistration, epochs: Epochs) -> None:
        ends: dict[TopicIdPartition, LogEnd | None] = {}
        try:
            ends = await self._query(broker, epochs)
        except ConfigError as error:
            self._log_failure(broker, error)
            ends = dict.fromkeys(epochs)
        except (NodeUnreachable, MalformedFrame) as error:
            self._log_failure(broker, error, INFO)  # a Kafka broker opens its port only after it is unfenced
        else:
            if None in ends.values():
                self._log_failure(broker, "it denies this controller's principal Describe or Read on the topics")
        for key, end in ends.items():
            self._elections.report(key, epochs[key], (broker.id, broker.epoch), end)
        if len(ends) < len(epochs):
            await trio.sleep(RETRY_PAUSE)
        self._busy.discard(broker.id)
        self._reported.set()

    def _log_failure(self, broker: BrokerRegistration, reason: object, level: int = WARNING) -> None:
        if broker.id not in self._failed:
            self._failed.add(broker.id)
            LOG.log(level, "Cannot compare the logs of broker %d before an election: %s", broker.id, reason)

    async def _query(self, broker: BrokerRegistration, epochs: Epochs) -> dict[TopicIdPartition, LogEnd | None]:
        """Raises ConfigError, NodeUnreachable, MalformedFrame."""
        # A listener for clients may advertise an address that leads to another broker from here.
        listener = inter_broker_listener(self._controller.config)
        endpoint = broker.endpoints[0] if len(broker.endpoints) == 1 else broker.endpoint(listener)
        if endpoint is None:
            raise ConfigError(f"it has no listener {listener}. Set inter.broker.listener.name on this controller")
        if _lacks_login(ListenerConfig(self._controller.config, endpoint.listener), endpoint.security_protocol):
            raise ConfigError(f"this controller has no credentials for the listener {endpoint.listener}")
        try:
            return await self._query_at(endpoint, epochs)
        except NodeUnreachable:
            if endpoint.host != socket.gethostname():
                raise
        return await self._query_at(endpoint._replace(host="localhost"), epochs)  # this machine's name may not resolve

    async def _query_at(self, endpoint: Endpoint, epochs: Epochs) -> dict[TopicIdPartition, LogEnd | None]:
        channel = self._connect(endpoint, NodeClient.ELECTION.id(self._controller.node_id))
        try:
            return await log_ends(channel, epochs)
        finally:
            channel.close()


def _lacks_login(config: ListenerConfig, protocol: str) -> bool:
    """Returns whether the controller's settings show that a broker would reject its connection."""
    if protocol in SASL_PROTOCOLS:
        return bool(config.get("sasl.mechanism.inter.broker.protocol") == "GSSAPI")  # the default, which we lack
    has_key = config.get("ssl.keystore.location") or config.get("ssl.keystore.key")
    return protocol == "SSL" and str(config.get("ssl.client.auth")).lower() == "required" and not has_key


async def log_ends(channel: NodeChannel, epochs: Epochs) -> dict[TopicIdPartition, LogEnd | None]:
    """Returns the ends of a broker's logs, as Survey.ends. Raises NodeUnreachable, MalformedFrame."""
    survey = Survey(epochs)
    offsets = await channel.send(ApiKey.LIST_OFFSETS, LIST_OFFSETS_VERSION, survey.begin(), timeout=REQUEST_TIMEOUT)
    request = survey.on_offsets(offsets)
    while request is not None:
        request = survey.on_fetch(await channel.send(ApiKey.FETCH, FETCH_VERSION, request, timeout=REQUEST_TIMEOUT))
    return survey.ends
