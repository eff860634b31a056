"""Converts the variables and ports of a Kafka container to the settings of a KafkaBroker."""

from collections.abc import Mapping
from typing import NamedTuple

from pykbroker.broker.config.errors import ConfigError
from pykbroker.broker.config.known_names import KAFKA_VERSION, definition_of, is_effective_without_definition
from pykbroker.broker.config.listeners import client_listeners
from pykbroker.broker.config.parse import load
from pykbroker.broker.config.sources.java_options import JAAS_FILE, system_properties
from pykbroker.broker.config.values import checked_release
from pykbroker.text.release_option import VERSION_VARIABLE

HOST = "localhost"
# Testcontainers' start script replaces the advertised listeners. The others describe the inside of the container.
_IGNORED_VARIABLES = frozenset(
    {
        "KAFKA_ADVERTISED_LISTENERS",
        "KAFKA_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS",
        "KAFKA_CONTROLLER_QUORUM_VOTERS",
        "KAFKA_PROCESS_ROLES",
        "KAFKA_ZOOKEEPER_CONNECT",
    }
)
# The kit chooses these itself. They are dropped after parsing, so that every spelling of their variables is covered.
_OWN_SETTINGS = frozenset({"advertised.listeners", "broker.id", "node.id", "log.dir", "log.dirs", "metadata.log.dir"})


class ContainerSettings(NamedTuple):
    """`listeners` has the name of each listener for clients, by its port inside the container."""

    settings: dict[str, str]
    listeners: dict[int, str]


def version_in(env: Mapping[str, object]) -> str | None:
    """Returns the release that PYKBROKER_KAFKA_VERSION chooses in `env`, or None. Raises ConfigError."""
    version = str(env.get(VERSION_VARIABLE) or "").strip()
    return str(checked_release(version, VERSION_VARIABLE)) if version else None


def convert(env: Mapping[str, object], host_ports: Mapping[int, int], version: str | None = None) -> ContainerSettings:
    """Returns the settings for `env`. A listener gets the host port that is bound to its own port, or else a free one.

    `version` is the Kafka release, which decides which settings are valid. Raises ConfigError.
    """
    environ = {name: str(value) for name, value in env.items() if name not in _IGNORED_VARIABLES and value is not None}
    if JAAS_FILE in system_properties(environ):
        raise ConfigError(
            f"-D{JAAS_FILE} names a file inside the container, and there is no container: set "
            "KAFKA_LISTENER_NAME_<LISTENER>_<MECHANISM>_SASL_JAAS_CONFIG instead"
        )
    config = load(None, environ, [f"{KAFKA_VERSION}={version}"] if version else [])
    if config.node_id != 1:
        raise ConfigError(f"the broker's id is always 1, not {config.node_id}: remove KAFKA_BROKER_ID or KAFKA_NODE_ID")
    # load() has warned about the variables that are not settings. The image ignores them, but a kit would reject them.
    settings = {
        name: text
        for name, text in config.texts.items()
        if name not in _OWN_SETTINGS
        and (definition_of(name, config.definitions.broker) or is_effective_without_definition(name))
    }
    listeners = {endpoint.port: endpoint.listener for endpoint in client_listeners(config)}
    settings["listeners"] = ",".join(f"{name}://{HOST}:{host_ports.get(port, 0)}" for port, name in listeners.items())
    return ContainerSettings(settings, listeners)
