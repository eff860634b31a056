"""Stands in for the images cp-schema-registry and bitnami/schema-registry: our registry, against any Kafka cluster.

variables    turns SCHEMA_REGISTRY_* into settings, and rejects those that must not be ignored
server       waits for Kafka, opens the listeners and stops on a signal
store        reads and writes the registry's topic through Kafka's protocol
writer_lock  the group membership that makes this process the topic's only writer

The registry ignores stray KAFKA_* variables. If they configure a whole broker, the container is taken for the registry
only if its host name, or its service name in SCHEMA_REGISTRY_HOST_NAME, ends in `registry`.
"""

import re
import socket
from collections.abc import Mapping

from pykbroker.image.own_name import is_like, resolves_here

_OWN = r"SCHEMA_REGISTRY_(KAFKASTORE_.+|KAFKA_BROKERS|LISTENERS|HOST_NAME)"
_STORE = r"SCHEMA_REGISTRY_(KAFKASTORE_(BOOTSTRAP_SERVERS|CONNECTION_URL)|KAFKA_BROKERS)"
_OF_BROKER = r"KAFKA_(CFG_)?((ADVERTISED_)?LISTENERS|ADVERTISED_HOST_NAME|PROCESS_ROLES)"
# Kafka needs one of these variables.
_OF_CLUSTER = r"KAFKA_(CFG_)?(ZOOKEEPER_CONNECT|PROCESS_ROLES)"
_HOST_NAME = r"(.+[-_]|schema)?registry[-_]?\d*"


def is_wanted(environ: Mapping[str, str]) -> bool:
    """Returns whether the variables configure a registry. If they also configure a broker, the host name decides."""

    def has(pattern: str) -> bool:
        return any(re.fullmatch(pattern, name) for name, value in environ.items() if value.strip())

    if not has(_OWN):
        return False
    if not has(_OF_BROKER) or (has(_STORE) and not has(_OF_CLUSTER)):
        return True
    host = environ.get("SCHEMA_REGISTRY_HOST_NAME", "")
    return is_like(_HOST_NAME, socket.gethostname()) or (is_like(_HOST_NAME, host) and resolves_here(host))
