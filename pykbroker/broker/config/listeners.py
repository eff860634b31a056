"""Parses listeners, advertised.listeners and the security protocol map (AbstractKafkaConfig, SocketServerConfigs)."""

import re
from collections.abc import Iterable, Mapping
from functools import lru_cache
from typing import TYPE_CHECKING

from pykbroker.broker.config.errors import ConfigError
from pykbroker.ids import Endpoint

if TYPE_CHECKING:
    from pykbroker.broker.config.broker_config import BrokerConfig

PLAINTEXT = "PLAINTEXT"
SECURITY_PROTOCOLS = (PLAINTEXT, "SSL", "SASL_PLAINTEXT", "SASL_SSL")
TLS_PROTOCOLS = ("SSL", "SASL_SSL")
SASL_PROTOCOLS = ("SASL_PLAINTEXT", "SASL_SSL")
WILDCARDS = ("", "0.0.0.0", "::")  # hosts that bind a listener to all interfaces
STAND_IN_LISTENER = "ZOOKEEPER_CONTROLLER"  # the image sets all of its settings, for the ZooKeeper stand-in
_MAP = "listener.security.protocol.map"
_LISTENER = r"([^:/]*)://\[?([0-9a-zA-Z\-%._:]*)\]?:(-?[0-9]+)"


def client_listeners(config: BrokerConfig) -> list[Endpoint]:
    """Returns the listeners that are not controller listeners. An empty host means all interfaces."""
    controllers = controller_listener_names(config)
    return [endpoint for endpoint in listeners(config) if endpoint.listener not in controllers]


def protected_listener(texts: Mapping[str, str]) -> tuple[str, str] | None:
    """Returns the name and the protocol of the first client listener with TLS or SASL. Raises ConfigError.

    The addresses may be invalid, because the caller replaces them.
    """
    protocols = _protocol_map(texts.get(_MAP, ""))
    controllers = re.findall(r"[^,\s]+", texts.get("controller.listener.names", "CONTROLLER").upper())
    for entry in (texts.get("listeners") or texts.get("advertised.listeners", "")).split(","):
        name = entry.partition("://")[0].strip().upper()
        protocol = protocols.get(name, name)
        if name not in controllers and protocol in (*TLS_PROTOCOLS, *SASL_PROTOCOLS):
            return name, protocol
    return None


def controller_listeners(config: BrokerConfig) -> list[Endpoint]:
    """Returns the listeners that are named in controller.listener.names. There may be none."""
    controllers = controller_listener_names(config)
    return [endpoint for endpoint in listeners(config) if endpoint.listener in controllers]


def advertised_listeners(config: BrokerConfig) -> dict[str, tuple[str, int]] | None:
    """Returns the advertised (host, port) of each client listener, or None if advertised.listeners is not set.

    Omits a listener for which advertised.listeners gives no host. Such a listener advertises the address that the
    client connected to.
    """
    if config.advertised_listeners is None:
        return None
    controllers = controller_listener_names(config)
    advertised = advertised_endpoints(config)
    return {e.listener: (e.host, e.port) for e in advertised if e.host and e.listener not in controllers}


def advertised_endpoints(config: BrokerConfig) -> list[Endpoint]:
    """Returns all entries of advertised.listeners, as they are written. Raises ConfigError."""
    return _endpoints("advertised.listeners", config.advertised_listeners or (), security_protocols(config))


def advertised_controllers(config: BrokerConfig) -> dict[str, tuple[str, int]]:
    """Returns the (host, port) of each controller listener for which advertised.listeners gives a host."""
    controllers = controller_listener_names(config)
    advertised = advertised_endpoints(config)
    return {e.listener: (e.host, e.port) for e in advertised if e.host and e.listener in controllers}


def listeners(config: BrokerConfig) -> list[Endpoint]:
    """Returns all entries of `listeners`, in order. Raises ConfigError."""
    return _endpoints("listeners", config.listeners, security_protocols(config))


def advertised_controller_listener(config: BrokerConfig) -> Endpoint | None:
    """Returns the advertised endpoint of the first controller listener. Its host is empty if none is configured.

    Kafka: KafkaConfig.effectiveAdvertisedControllerListeners. Raises ConfigError.
    """
    name = next((name.upper() for name in config.controller_listener_names), None)
    advertised = advertised_endpoints(config)
    match = next((endpoint for endpoint in (*advertised, *listeners(config)) if endpoint.listener == name), None)
    return match._replace(host="") if match is not None and match.host == "0.0.0.0" else match


def advertised_names(config: BrokerConfig) -> list[str]:
    """Returns the names of the listeners that are advertised to clients. Raises ConfigError."""
    if config.advertised_listeners is None:
        return [endpoint.listener for endpoint in client_listeners(config)]
    endpoints = advertised_endpoints(config)
    controllers = controller_listener_names(config)
    return [endpoint.listener for endpoint in endpoints if endpoint.listener not in controllers]


def inter_broker_listener(config: BrokerConfig) -> str:
    """Returns the name of the inter-broker listener (KafkaConfig.interBrokerListenerName)."""
    return (config.inter_broker_listener_name or config.security_inter_broker_protocol).upper()


def controller_listener_names(config: BrokerConfig) -> set[str]:
    return {name.upper() for name in config.controller_listener_names}


def security_protocols(config: BrokerConfig) -> dict[str, str]:
    """Returns the security protocol of each listener. Raises ConfigError.

    If listener.security.protocol.map is not set, controller listeners default to PLAINTEXT.
    """
    protocols = dict(_protocol_map(config.listener_security_protocol_map))
    if _MAP not in config.texts:
        for listener in controller_listener_names(config):
            protocols.setdefault(listener, PLAINTEXT)
    return protocols


@lru_cache(8)  # Cached, because startup parses the same map about a dozen times.
def _protocol_map(text: str) -> dict[str, str]:
    protocols = {}
    for entry in filter(None, re.split(r"\s*,\s*", text.strip())):
        listener, _, protocol = map(str.strip, entry.upper().rpartition(":"))
        if not listener or protocol not in SECURITY_PROTOCOLS:
            raise ConfigError(f"{_MAP}={entry}: must be LISTENER:PROTOCOL with one of {', '.join(SECURITY_PROTOCOLS)}")
        protocols[listener] = protocol
    return protocols


def _endpoints(name: str, texts: Iterable[str], protocols: dict[str, str]) -> list[Endpoint]:
    endpoints = [_endpoint(name, text, protocols) for text in texts]
    names = [endpoint.listener for endpoint in endpoints]
    if len(set(names)) != len(names):
        raise ConfigError(f"{name}={','.join(texts)}: each listener must have a different name")
    if name == "listeners":
        _check_ports(texts, endpoints)
    return endpoints


def _endpoint(name: str, text: str, protocols: dict[str, str]) -> Endpoint:
    match = re.fullmatch(_LISTENER, text)
    if match is None:
        raise ConfigError(f"{name}={text}: must be LISTENER://HOST:PORT, e.g. PLAINTEXT://localhost:9092")
    listener, host, port = match[1].strip().upper(), match[2], match[3]
    if len(port) > 6 or not 0 <= int(port) <= 65535:
        raise ConfigError(f"{name}={text}: the port must be between 0 and 65535")
    if listener not in protocols:
        raise ConfigError(
            f"{name}={text}: listener.security.protocol.map has no entry for {listener}; add {listener}:PLAINTEXT"
        )
    return Endpoint(listener, protocols[listener], host, int(port))


def _check_ports(texts: Iterable[str], endpoints: list[Endpoint]) -> None:
    """Raises ConfigError if listeners share a port, except for an IPv4/IPv6 pair (SocketServerConfigs.validate)."""
    by_port: dict[int, list[str]] = {}
    for endpoint in endpoints:
        if endpoint.port:
            by_port.setdefault(endpoint.port, []).append(endpoint.host)
    for port, hosts in by_port.items():
        is_pair = len(hosts) == 2 and all(hosts) and (":" in hosts[0]) != (":" in hosts[1])
        if len(hosts) > 1 and not is_pair:
            raise ConfigError(f"listeners={','.join(texts)}: two listeners have port {port}")
