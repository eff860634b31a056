"""TLS and SASL for connections to other nodes, configured by the settings of the target listener.

Connections to brokers use inter.broker.listener.name or security.inter.broker.protocol. Connections to controllers use
the first of controller.listener.names. Kafka: ChannelBuilders.clientChannelBuilder.
"""

import ssl
from typing import TYPE_CHECKING, NamedTuple

from pykbroker.broker.config.errors import ConfigError
from pykbroker.broker.config.listener_config import ListenerConfig
from pykbroker.broker.config.listeners import (
    SASL_PROTOCOLS,
    TLS_PROTOCOLS,
    controller_listener_names,
    security_protocols,
)
from pykbroker.errors import AuthenticationFailed
from pykbroker.ids import Endpoint
from pykbroker.isolation.kit import get_logger

if TYPE_CHECKING:
    from pykbroker.broker.config.broker_config import BrokerConfig
    from pykbroker.broker.security.sasl.client import Steps


LOG = get_logger("pykbroker.network")


class Login(NamedTuple):
    """The client-side security settings for one listener. `tls` or `mechanism` is None if TLS or SASL is not used."""

    tls: ssl.SSLContext | None
    mechanism: str | None
    config: ListenerConfig

    def steps(self) -> Steps:
        """Starts the SASL exchange for one connection. Raises AuthenticationFailed."""
        from pykbroker.broker.security.sasl.client import log_in
        from pykbroker.broker.security.sasl.listener import login_module

        assert self.mechanism is not None
        module = login_module(self.config, self.mechanism)
        if module is None:
            raise AuthenticationFailed(
                f"{self.mechanism.lower()}.sasl.jaas.config is missing: set it, with a username and password"
            )
        return log_in(self.mechanism, module)


class NodeSecurity:
    """The client-side security settings of each listener, created on first use."""

    def __init__(self, config: BrokerConfig) -> None:
        self._config = config
        self._logins: dict[str, Login | None] = {}

    def update(self, config: BrokerConfig) -> None:
        """Reloads the settings and key files for new connections. Keeps the old ones if the new ones are invalid."""
        self._config = config
        for listener, login in self._logins.items():
            if login is not None:
                try:
                    self._logins[listener] = _login(
                        ListenerConfig(config, listener), login.tls is not None, login.mechanism
                    )
                except ConfigError as error:
                    LOG.error(
                        "Keeping the previous security settings for connections to listener %s: %s", listener, error
                    )

    def login_for(self, where: Endpoint | tuple[str, int]) -> Login | None:
        """Returns the security settings for a node, or None for PLAINTEXT. Raises ConfigError.

        A plain (host, port) is treated as a controller's address.
        """
        if isinstance(where, Endpoint):
            listener, protocol, is_controller = where.listener, where.security_protocol, False
        else:
            names = [name.upper() for name in self._config.controller_listener_names]
            listener, is_controller = names[0] if names else "", True
            protocol = security_protocols(self._config).get(listener, "PLAINTEXT")
        is_controller = is_controller or listener in controller_listener_names(self._config)
        if listener not in self._logins:
            self._logins[listener] = self._login(listener, protocol, is_controller=is_controller)
        return self._logins[listener]

    def _login(self, listener: str, protocol: str, *, is_controller: bool) -> Login | None:
        if protocol == "PLAINTEXT":
            return None
        config = ListenerConfig(self._config, listener)
        mechanism = None
        if protocol in SASL_PROTOCOLS:
            name = "sasl.mechanism.controller.protocol" if is_controller else "sasl.mechanism.inter.broker.protocol"
            mechanism = config.get(name)
        return _login(config, protocol in TLS_PROTOCOLS, mechanism)


def _login(config: ListenerConfig, has_tls: bool, mechanism: str | None) -> Login:
    """Builds a Login, loading the key files if TLS is used. Raises ConfigError."""
    if not has_tls:
        return Login(None, mechanism, config)
    from pykbroker.broker.security.tls.context import client_context

    return Login(client_context(config, is_node=True), mechanism, config)
