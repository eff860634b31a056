"""Parses controller.quorum.voters and controller.quorum.bootstrap.servers (QuorumConfig)."""

import re
from collections.abc import Mapping
from contextlib import suppress
from typing import TYPE_CHECKING

from pykbroker.broker.config.errors import ConfigError
from pykbroker.broker.config.listeners import WILDCARDS, advertised_endpoints, controller_listeners
from pykbroker.broker.config.sources.environment import INITIAL_CONTROLLERS, initial_controllers
from pykbroker.text.addresses import split_address

if TYPE_CHECKING:
    from pykbroker.broker.config.broker_config import BrokerConfig


def quorum_voters(config: BrokerConfig) -> dict[int, tuple[str, int]]:
    """Returns the (host, port) of each static voter, by node id. Raises ConfigError."""
    voters = {}
    for voter in config.controller_quorum_voters:
        number, at, address = voter.strip().partition("@")
        where = _address(address)
        if not at or not number.isdecimal() or len(number) > 10 or where is None:
            raise ConfigError(f"controller.quorum.voters={voter}: must be ID@HOST:PORT")
        voters[int(number)] = where
    return voters


def bootstrap_controllers(config: BrokerConfig) -> list[tuple[str, int]]:
    """Returns the (host, port) of the controllers to contact to discover the leader. Raises ConfigError."""
    controllers = []
    for server in config.controller_quorum_bootstrap_servers:
        where = _address(server)
        if where is None:
            raise ConfigError(f"controller.quorum.bootstrap.servers={server}: must be HOST:PORT")
        controllers.append(where)
    return controllers


def lowest_controller(servers: list[tuple[str, int]], environ: Mapping[str, str]) -> tuple[str, int]:
    """Returns the bootstrap server that may create a dynamic quorum alone. It must be the same node for all nodes.

    Initial controllers come first, because another server may be a name that all nodes share. Loopback comes last,
    because it is another node on each machine. Numbers are compared by value, so kafka-2 is lower than kafka-10.
    """
    from pykbroker.broker.config.sources.hosts import is_loopback

    initial = set()
    with suppress(ValueError):  # the variable is ignored, which was logged when the settings were read
        initial = set(map(_address, initial_controllers(environ.get(INITIAL_CONTROLLERS, ""))))

    def rank(server: tuple[str, int]) -> tuple[bool, bool, str, int, str]:
        host, port = server
        padded = re.sub(r"[0-9]+", lambda number: number[0].zfill(20), host.lower())
        return server not in initial, is_loopback(host), padded, port, host

    return min(servers, key=rank)


def has_other_voters(config: BrokerConfig) -> bool:
    """Returns whether this node has the controller role, and its quorum settings name other nodes with that role."""
    if "controller" not in config.process_roles:
        return False
    if config.controller_quorum_voters:
        return len(quorum_voters(config)) > 1
    servers = bootstrap_controllers(config)
    return bool(servers and controller_listeners(config)) and not all(_is_own(config, *server) for server in servers)


def own_listed_address(config: BrokerConfig) -> tuple[str, int] | None:
    """Returns this controller's address in controller.quorum.voters or .bootstrap.servers, if it is evident."""
    if voters := quorum_voters(config):
        return voters.get(config.node_id)
    return next((server for server in bootstrap_controllers(config) if _is_own(config, *server)), None)


def _is_own(config: BrokerConfig, host: str, port: int) -> bool:
    """Returns whether an address is evidently that of one of this node's controller listeners."""
    from pykbroker.broker.config.sources.hosts import is_local_host, is_localhost

    listeners = controller_listeners(config)
    if any((host, port) == (each.host, each.port) for each in (*listeners, *advertised_endpoints(config))):
        return True
    if any(each.port == 0 for each in listeners):
        return True  # no setting can name such a listener, so the node cannot be one of several voters
    return any(
        is_local_host(host) if each.host in WILDCARDS else is_localhost(each.host) and is_localhost(host)
        for each in listeners
        if each.port == port
    )


def _address(text: str) -> tuple[str, int] | None:
    host, port = split_address(text.strip())
    if not (host and port.isdecimal() and len(port) < 6 and int(port) <= 65535):
        return None
    return host, int(port)
