"""The addresses that a broker registers, advertises to clients and uses for its peers. Kafka: ListenerInfo."""

import socket
from typing import TYPE_CHECKING

from pykbroker.broker.config.listeners import WILDCARDS, inter_broker_listener
from pykbroker.broker.config.sources.hosts import is_unreachable_for_local_client
from pykbroker.broker.config.validation.validate import advertised_listeners
from pykbroker.errors import KafkaError
from pykbroker.ids import Endpoint
from pykbroker.protocol.error_codes import ErrorCode

if TYPE_CHECKING:
    from pykbroker.broker.config.broker_config import BrokerConfig
    from pykbroker.broker.metadata.image import BrokerRegistration
    from pykbroker.broker.request import RequestContext


class BrokerEndpoints:
    def __init__(self, config: BrokerConfig) -> None:
        self._config = config
        self._advertised = advertised_listeners(config) or {}
        # The host name to register for a listener that binds all interfaces and has no advertised address.
        self._host_name = ""

    def correct_ephemeral_port(self, bound: Endpoint) -> None:
        """Replaces an advertised port 0 with the bound port (ListenerInfo.withEphemeralPortsCorrected)."""
        host, port = self._advertised.get(bound.listener, ("", -1))
        if port == 0:
            self._advertised[bound.listener] = (host, bound.port)

    def to_register(self, bound: list[Endpoint]) -> list[Endpoint]:
        """Returns the endpoints to register with the controller. The addresses for clients come from for_client()."""
        endpoints = []
        for endpoint in bound:
            host, port = self._advertised.get(endpoint.listener, (endpoint.host, endpoint.port))
            if host in WILDCARDS:
                host = self._host_name = socket.gethostname()
            endpoints.append(endpoint._replace(host=host, port=port))
        return endpoints

    def for_client(
        self, ctx: RequestContext, node_id: int, broker: BrokerRegistration | None, has_peers: bool
    ) -> tuple[str, int]:
        """Returns the address at which the client of a request can reach a broker. Raises KafkaError."""
        endpoint = None if broker is None else broker.endpoint(ctx.listener_name)
        if node_id == self._config.node_id:
            advertised = self._advertised.get(ctx.listener_name)
            if advertised is None and has_peers and endpoint is not None and endpoint.host != self._host_name:
                return endpoint.host, ctx.local_port  # librdkafka disconnects if our peers give it another name
            if advertised is None or is_unreachable_for_local_client(ctx.client_host, ctx.local_port, *advertised):
                return ctx.local_host, ctx.local_port
            return advertised
        if endpoint is None:
            raise KafkaError(
                ErrorCode.BROKER_NOT_AVAILABLE, f"Broker {node_id} is not reachable by listener {ctx.listener_name}"
            )
        return ctx.local_host if endpoint.host == self._host_name else endpoint.host, endpoint.port

    def for_peer(self, broker: BrokerRegistration) -> Endpoint | None:
        """Returns a broker's inter-broker endpoint, with localhost for this machine's name, which may not resolve."""
        endpoint = broker.endpoint(inter_broker_listener(self._config))
        if endpoint is not None and endpoint.host == self._host_name:
            return endpoint._replace(host="localhost")
        return endpoint
