"""Reads the settings that the stand-in needs from the variables of ZooKeeper's images, or from zoo.cfg."""

import os
import re
from collections.abc import Mapping
from logging import getLogger
from pathlib import Path
from typing import NamedTuple

from pykbroker.broker.config.errors import ConfigError
from pykbroker.broker.config.listeners import WILDCARDS
from pykbroker.broker.config.properties import parse_properties
from pykbroker.broker.config.sources import kafka_file
from pykbroker.broker.config.sources.hosts import is_loopback
from pykbroker.image.zookeeper.link import CLIENT_PORT, Address
from pykbroker.text.files import decode_unchecked

LOG = getLogger("pykbroker.zookeeper")
_ADMIN_PORT = 8080
_DATA_DIRECTORY = "/var/lib/zookeeper/data"
# Where Bitnami's, wurstmeister's and the official image have their volumes. Confluent's has it at _DATA_DIRECTORY.
_VOLUMES = ("/bitnami/zookeeper", "/bitnami", "/opt/zookeeper-3.4.13/data", "/data", "/var/lib/zookeeper")
_CONFIG_FILES = ("/conf/zoo.cfg", "/opt/bitnami/zookeeper/conf/zoo.cfg", "/opt/zookeeper-3.4.13/conf/zoo.cfg")
_VARIABLES = {
    "clientPort": ("ZOOKEEPER_CLIENT_PORT", "ZOO_PORT_NUMBER", "ZOO_PORT"),
    "secureClientPort": ("ZOOKEEPER_SECURE_CLIENT_PORT", "ZOO_TLS_PORT_NUMBER"),
    "clientPortAddress": ("ZOOKEEPER_CLIENT_PORT_ADDRESS", "ZOO_CFG_clientPortAddress"),
    "secureClientPortAddress": ("ZOO_CFG_secureClientPortAddress",),
    "admin.serverAddress": ("ZOOKEEPER_ADMIN_SERVER_ADDRESS", "ZOO_CFG_admin_serverAddress"),
    "quorumListenOnAllIPs": (
        *("ZOOKEEPER_QUORUM_LISTEN_ON_ALL_IPS", "ZOO_CFG_quorumListenOnAllIPs", "ZOO_LISTEN_ALLIPS_ENABLED"),
    ),
    "admin.enableServer": ("ZOOKEEPER_ADMIN_ENABLE_SERVER", "ZOO_ENABLE_ADMIN_SERVER", "ZOO_ADMINSERVER_ENABLED"),
    "admin.serverPort": ("ZOOKEEPER_ADMIN_SERVER_PORT", "ZOO_ADMIN_SERVER_PORT_NUMBER"),
    "dataDir": ("ZOOKEEPER_DATA_DIR", "ZOO_DATA_DIR"),
    "myid": ("ZOOKEEPER_SERVER_ID", "ZOO_SERVER_ID", "ZOO_MY_ID"),
    "servers": ("ZOOKEEPER_SERVERS", "ZOO_SERVERS"),
}
# [server.ID=]HOST:PEER_PORT:ELECTION_PORT[:ROLE][::ID][;[HOST:]CLIENT_PORT]
_SERVER = re.compile(
    r"(?:server\.(?P<id>\d+)\s*=\s*)?(?P<host>\[[^]]+\]|[\w.-]+):(?P<port>\d+):\d+(?::(?:participant|observer))?"
    r"(?:::(?P<last_id>\d+))?(?:;(?:(?P<client_host>\[[^]]+\]|[\w.-]+):)?(?P<client_port>\d+)(?=[\s,]|$))?"
)


class Settings(NamedTuple):
    """The host of an address to listen on is empty for all interfaces."""

    client_addresses: list[Address]
    admin_address: Address | None
    data_directory: str
    # In an ensemble, the first server listens on `peer_address`, and the others forward to it as their `leader`.
    peer_address: Address | None = None
    leader: Address | None = None

    @property
    def mode(self) -> str:
        return "follower" if self.leader else "standalone" if self.peer_address is None else "leader"

    @property
    def client_port(self) -> int:
        return self.client_addresses[0][1]


def from_environment(environ: Mapping[str, str]) -> Settings:
    """Reads the variables, which override a mounted zoo.cfg. Raises ConfigError."""
    values = next((_read(path) for path in _CONFIG_FILES if os.path.isfile(path)), {})
    values.update(re.findall(r"(\S+?)=(\S+)", environ.get("ZOO_CFG_EXTRA", "")))
    sources = {name: _VARIABLES[name][0] for name in ("clientPort", "clientPortAddress")}
    for name, variables in _VARIABLES.items():
        for variable in reversed(variables):
            value = environ.get(variable, "").strip().strip("\"'")
            if value and not value.startswith("tcp://"):  # Kubernetes sets ZOO_PORT for a service named zoo
                values[name], sources[name] = value, variable
    return _settings(values, sources)


def from_file(path: str) -> Settings:
    """Raises ConfigError."""
    return _settings(_read(path), {})


def _read(path: str) -> dict[str, str]:
    try:
        text = kafka_file.read(path)
        return {name: value.strip() for name, value, _ in parse_properties(text)}
    except ValueError as error:
        raise ConfigError(f"cannot read {path}: {error}") from None


def _settings(values: dict[str, str], sources: Mapping[str, str]) -> Settings:
    """`sources` has the variable that a message names in place of a setting."""
    directory = values.get("dataDir") or next(filter(os.path.ismount, _VOLUMES), _DATA_DIRECTORY)
    servers = _servers(values)
    own = _own_id(values, directory, servers) if len(servers) > 1 else min(servers, default=0)
    entry = servers.get(own) or _dynamic_entry(values, directory)
    if entry and entry["client_port"]:
        values["clientPort"] = entry["client_port"]
    host = _host(entry["client_host"] if entry else None) or _host(values.get("clientPortAddress"))
    hosts = {"clientPort": host, "secureClientPort": _host(values.get("secureClientPortAddress"))}
    clients = [(hosts[name], _port(name, values[name])) for name in hosts if values.get(name)] or [(host, CLIENT_PORT)]
    if values.get("secureClientPort"):
        # Serving it in plain text opens nothing new only if a plain port is open too.
        has_plain = values.get("clientPort") and (not is_loopback(host) or is_loopback(hosts["secureClientPort"]))
        if not has_plain:
            raise ConfigError(_describe_secure_port(clients[-1], host, entry, sources))
    has_admin = values.get("admin.enableServer", "true").lower() not in ("false", "no", "0")
    admin_host, admin_port = _host(values.get("admin.serverAddress")), values.get("admin.serverPort", str(_ADMIN_PORT))
    settings = Settings(clients, (admin_host, _port("admin.serverPort", admin_port)) if has_admin else None, directory)
    if len(servers) < 2:
        return settings
    first = servers[min(servers)]
    peer_port = _port("the first server's port", first["port"])
    if own != min(servers):
        return settings._replace(leader=(first["host"].strip("[]"), peer_port))
    # This port gives the same control as a client port, so its host protects nothing unless one of those is restricted.
    is_open = values.get("quorumListenOnAllIPs", "").lower() in ("true", "yes", "1") or not any(h for h, _ in clients)
    return settings._replace(peer_address=("" if is_open else _host(first["host"]), peer_port))


def _describe_secure_port(
    secure: Address, plain_host: str, entry: re.Match[str] | None, sources: Mapping[str, str]
) -> str:
    """Returns the steps that make the secure address the plain one, so that the brokers keep zookeeper.connect."""
    host, port = secure
    names = {name: sources.get(name, name) for name in _VARIABLES}
    steps = f"remove {names['secureClientPort']} and set {names['clientPort']}={port}"
    if host != plain_host:
        steps += f" and {names['clientPortAddress']}={host or '0.0.0.0'}"
    if entry and entry["client_port"]:
        steps += f", and delete ;{entry[0].partition(';')[2]} from the list of servers"
    return (
        f"ZooKeeper's port {port} must use TLS, which this stand-in does not support. In plain text, anyone who can "
        f"connect can control the cluster. To accept that, {steps}. On each broker, remove "
        "KAFKA_ZOOKEEPER_SSL_CLIENT_ENABLE. To keep TLS, change the brokers to KRaft instead"
    )


def _host(text: str | None) -> str:
    host = (text or "").strip("[]")
    return "" if host in WILDCARDS else host


def _dynamic_entry(values: Mapping[str, str], directory: str) -> re.Match[str] | None:
    """Returns this server's entry in dynamicConfigFile, to which ZooKeeper moves the client port's address."""
    if path := values.get("dynamicConfigFile"):
        try:
            servers = _servers(_read(path))
            return servers[_own_id(values, directory, servers)]
        except ConfigError as error:
            LOG.warning("Ignoring dynamicConfigFile: %s", error)
    return None


def _servers(values: Mapping[str, str]) -> dict[int, re.Match[str]]:
    """Returns the servers of the ensemble by id. A server without an id is numbered by its position."""
    text = values.get("servers") or " ".join(
        f"{name}={value}" for name, value in values.items() if re.fullmatch(r"server\.\d+", name)
    )
    matches = list(_SERVER.finditer(text))
    # A single server's entry is not needed, so it may have any form.
    is_list = len(matches) > 1 or re.search(r"[\s,]|;\D", _SERVER.sub("1", text).strip(" \t\n,;"))
    if is_list and _SERVER.sub("", text).strip(" \t\n,;"):
        raise ConfigError(f"cannot read the list of ZooKeeper servers {text!r}: write each as HOST:2888:3888")
    return {int(match["id"] or match["last_id"] or position): match for position, match in enumerate(matches, 1)}


def _own_id(values: Mapping[str, str], directory: str, servers: Mapping[int, object]) -> int:
    file = Path(directory, "myid")
    text = values.get("myid") or (decode_unchecked(file.read_bytes()).strip() if file.is_file() else "1")
    if not text.isdecimal() or int(text) not in servers:
        raise ConfigError(f"the ZooKeeper server id is {text}: use one of {', '.join(map(str, servers))}")
    return int(text)


def _port(name: str, text: str) -> int:
    if not text.isdecimal() or int(text) > 65535:
        raise ConfigError(f"ZooKeeper's setting {name} is {text!r}: use a port number")
    return int(text)
