"""Applies the defaults and listener settings of the apache/kafka image to the environment."""

import os
import re
from collections.abc import Mapping, MutableMapping
from pathlib import Path
from typing import NamedTuple

from pykbroker.config.environment import OTHER_CLUSTER_IDS, SETTINGS_REPORTED_VARIABLE
from pykbroker.config.errors import ConfigError
from pykbroker.config.parse import given

MOUNTED = "/mnt/shared/config/server.properties"
# The default cluster id of apache/kafka. It lets containers without a CLUSTER_ID form one cluster.
USUAL_CLUSTER_ID = "5L6g3nShT-eMCtK--X86sw"
_WITHOUT_SETTINGS = {
    "KAFKA_LISTENERS": "PLAINTEXT://:9092,CONTROLLER://:9093",
    "KAFKA_ADVERTISED_LISTENERS": "PLAINTEXT://localhost:9092",
    "KAFKA_CONTROLLER_QUORUM_VOTERS": "1@localhost:9093",
    "KAFKA_LOG_DIRS": "/tmp/kraft-combined-logs",
}
_ADDRESSES = {"listeners", "advertised.listeners", "advertised.host.name", "advertised.port", "host.name", "port"}
_LOG_LEVELS = {
    "TRACE": "debug",
    "DEBUG": "debug",
    "WARN": "warning",
    "ERROR": "error",
    "FATAL": "error",
    "OFF": "error",
}


class Node(NamedTuple):
    id: str
    is_broker: bool
    options: list[str]  # options for `pykbroker serve`


def prepare(environ: MutableMapping[str, str]) -> Node:
    """Adds the image's defaults to `environ` and returns the node's id, role and options. Raises ConfigError."""
    file = MOUNTED if os.path.exists(MOUNTED) else None
    _tidy_listeners(environ)
    environ.update(_defaults(_written(file, environ)))
    if not any(map(environ.get, OTHER_CLUSTER_IDS)):
        # This is only a default: CLUSTER_ID and the id in formatted directories take precedence.
        environ["KAFKA_CLUSTER_ID"] = USUAL_CLUSTER_ID
    written = _written(file, environ)
    _refuse_fresh_dynamic_quorum(written)
    is_broker = "broker" in written.get("process.roles", "broker")
    options = [] if file is None else ["--config", file]
    advertised = written.get("advertised.listeners")
    if advertised and "_{HOSTNAME_COMMAND}" not in advertised:
        # Only --set can advertise a name that the container cannot resolve, such as the Docker host's.
        options += ["--set", f"advertised.listeners={advertised}"]
    if is_broker and environ.get("PYKBROKER_HTTP_TOKEN"):
        options += ["--http-host", "0.0.0.0"]
    if level := _LOG_LEVELS.get(environ.get("KAFKA_LOG4J_ROOT_LOGLEVEL", "").strip().upper()):
        options += ["--log-level", level]
    return Node(written.get("node.id") or written.get("broker.id", "1"), is_broker, options)


def _written(file: str | None, environ: Mapping[str, str]) -> dict[str, str]:
    return {
        name: setting.value.strip()
        for name, setting in given(file, {**environ, SETTINGS_REPORTED_VARIABLE: ""}, []).items()
    }


def _tidy_listeners(environ: MutableMapping[str, str]) -> None:
    """Removes empty listener variables, and the trailing comma that Testcontainers for .NET adds."""
    for name in ("KAFKA_LISTENERS", "KAFKA_ADVERTISED_LISTENERS"):
        if value := environ.pop(name, "").strip().rstrip(","):
            environ[name] = value


def _defaults(written: Mapping[str, str]) -> dict[str, str]:
    if not written:
        return _WITHOUT_SETTINGS
    added = {}
    if "log.dirs" not in written and "log.dir" not in written:
        added["KAFKA_LOG_DIRS"] = "/tmp/kafka-logs"
    advertised = written.get("advertised.listeners")
    if _ADDRESSES.isdisjoint(written):
        added["KAFKA_LISTENERS"] = "PLAINTEXT://:9092"
        if "process.roles" not in written:  # if process.roles is set, the broker advertises its host name instead
            added["KAFKA_ADVERTISED_LISTENERS"] = "PLAINTEXT://localhost:9092"
    elif advertised and "listeners" not in written:
        added["KAFKA_LISTENERS"] = re.sub(r"://[^,]*:", "://:", advertised)
    return added


def _refuse_fresh_dynamic_quorum(written: Mapping[str, str]) -> None:
    """Raises ConfigError for an unformatted controller of a dynamic quorum that has several controllers.

    Each controller would otherwise format itself as the only voter and lead a separate cluster.
    """
    if "controller" not in written.get("process.roles", "") or written.get("controller.quorum.voters"):
        return
    directories = written.get("metadata.log.dir") or written.get("log.dirs") or written.get("log.dir", "")
    is_formatted = Path(directories.split(",")[0].strip(), "meta.properties").exists()
    if "," in written.get("controller.quorum.bootstrap.servers", "") and not is_formatted:
        raise ConfigError(
            "several controllers need KAFKA_CONTROLLER_QUORUM_VOTERS, or directories that `pykbroker format` has made"
        )
