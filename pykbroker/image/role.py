"""Decides which service a container runs, if its command does not say so.

ZooKeeper's variables, host name or advertised address mark a container as ZooKeeper, unless it has process.roles or
zookeeper.connect. So does a zookeeper.connect that names the container itself; zookeeper.why_wanted() has the
exceptions. With no such sign, neither of those settings and no settings file, the container runs both a broker and
ZooKeeper on port 2181, without the admin server, and logs that.
"""

import sys
from collections.abc import Mapping

from pykbroker.broker.config.errors import ConfigError
from pykbroker.image import schema_registry, zookeeper

BROKER, ZOOKEEPER, REGISTRY = "broker", "zookeeper", "schema-registry"
_CHOICES = f"{BROKER}, {ZOOKEEPER} or {REGISTRY}"


def named(environ: Mapping[str, str]) -> str | None:
    """Returns the role in PYKBROKER_ROLE, or None. Raises ConfigError."""
    text = environ.get("PYKBROKER_ROLE", "").strip().strip("\"'")
    if text.lower() not in ("", BROKER, ZOOKEEPER, REGISTRY):
        raise ConfigError(f"PYKBROKER_ROLE={text}: must be {_CHOICES}. Use {BROKER} for a KRaft controller too")
    return text.lower() or None


def guess(environ: Mapping[str, str]) -> str:
    """Returns the role that the variables and the host name suggest, and logs the reason."""
    if schema_registry.is_wanted(environ):
        role, reason = REGISTRY, "its SCHEMA_REGISTRY_* variables configure a registry"
    elif sign := zookeeper.why_wanted(environ):
        role, reason = ZOOKEEPER, sign
    else:
        role, reason = BROKER, "its variables and its host name do not mark it as ZooKeeper or a schema registry"
    advice = f"To choose the role, set PYKBROKER_ROLE to {_CHOICES}"
    print(f"pykbroker: this container has the role {role}, because {reason}. {advice}", file=sys.stderr)
    return role
