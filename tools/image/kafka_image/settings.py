"""Applies the defaults and listener settings of the replaced images to the environment."""

import os
import re
from collections.abc import Mapping, MutableMapping, Sequence
from pathlib import Path
from typing import NamedTuple

from pykbroker.config.environment import OTHER_CLUSTER_IDS, SETTINGS_REPORTED_VARIABLE
from pykbroker.config.errors import ConfigError
from pykbroker.config.parse import given

from . import data_directory, wurstmeister
from .log_levels import level_of

# The first of these files that exists is read.
_MOUNTED = tuple(
    f"{folder}/server.properties"
    for folder in ("/mnt/shared/config", "/bitnami/kafka/config", "/opt/bitnami/kafka/config", "/opt/kafka/config")
)
_STOCK_FILES = r"(/etc/kafka|/opt(/bitnami)?/kafka/config)(/kraft)?/(server|kafka|zookeeper)\.properties"
_CONFLUENT_LOCAL_PROTOCOLS = "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,PLAINTEXT_HOST:PLAINTEXT"
# The default cluster id of apache/kafka. It lets containers without a CLUSTER_ID form one cluster.
USUAL_CLUSTER_ID = "5L6g3nShT-eMCtK--X86sw"
_WITHOUT_SETTINGS = {
    "KAFKA_LISTENERS": "PLAINTEXT://:9092,CONTROLLER://:9093",
    "KAFKA_ADVERTISED_LISTENERS": "PLAINTEXT://localhost:9092",
    "KAFKA_CONTROLLER_QUORUM_VOTERS": "1@localhost:9093",
}
_UNSET_IF_EMPTY = (
    *("KAFKA_LISTENERS", "KAFKA_ADVERTISED_LISTENERS", "KAFKA_ADVERTISED_HOST_NAME", "KAFKA_ADVERTISED_PORT"),
    *("KAFKA_BROKER_ID", "KAFKA_LOG_DIRS"),
)
_ADDRESSES = {"listeners", "advertised.listeners", "advertised.host.name", "advertised.port", "host.name", "port"}


class Node(NamedTuple):
    id: str
    is_broker: bool
    has_zookeeper: bool
    has_settings: bool
    options: list[str]  # options for `pykbroker serve`


def prepare(environ: MutableMapping[str, str], file: str | None = None, overrides: Sequence[str] = ()) -> Node:
    """Adds the image's defaults to `environ` and returns the node's id, role and options. Raises ConfigError.

    `file` and `overrides` are the arguments of kafka-server-start.
    """
    wurstmeister.run_commands(environ)
    _override(environ, overrides)
    has_settings = bool(_written(_chosen(file), environ))
    file = add_defaults(environ, file)
    written = _written(file, environ)
    if has_zookeeper := bool(written.get("zookeeper.connect")):
        from . import zookeeper_cluster

        zookeeper_cluster.join(environ, written)
        written = _written(file, environ)
    _refuse_fresh_dynamic_quorum(written)
    is_broker = "broker" in written.get("process.roles", "broker")
    options = [] if file is None else ["--config", file]
    advertised = written.get("advertised.listeners")
    if advertised and wurstmeister.HOST_PLACEHOLDER not in advertised:
        # Only --set can advertise a name that the container cannot resolve, such as the Docker host's.
        options += ["--set", f"advertised.listeners={advertised}"]
    if is_broker and environ.get("PYKBROKER_HTTP_TOKEN"):
        options += ["--http-host", "0.0.0.0"]
    if level := level_of(environ.get("KAFKA_LOG4J_ROOT_LOGLEVEL", "")):
        options += ["--log-level", level]
    node_id = written.get("node.id") or written.get("broker.id", "1")
    return Node(node_id, is_broker, has_zookeeper, has_settings, options)


def add_defaults(environ: MutableMapping[str, str], file: str | None) -> str | None:
    """Adds the image's defaults to `environ`, and returns the properties file to read, if any. Raises ConfigError."""
    file = _chosen(file)
    _tidy(environ)
    wurstmeister.convert_addresses(environ, _written(file, environ))
    environ.update(_defaults(_written(file, environ), environ))
    if not any(map(environ.get, OTHER_CLUSTER_IDS)):
        # This is only a default: CLUSTER_ID and the id in formatted directories take precedence.
        environ["KAFKA_CLUSTER_ID"] = USUAL_CLUSTER_ID
    return file


def is_stock_file(path: str) -> bool:
    """Returns whether `path` is a file that the replaced images ship or generate, and that this container lacks."""
    return re.fullmatch(_STOCK_FILES, os.path.abspath(path)) is not None and not os.path.exists(path)


def _chosen(file: str | None) -> str | None:
    return file if file and not is_stock_file(file) else next(filter(os.path.exists, _MOUNTED), None)


def _written(file: str | None, environ: Mapping[str, str]) -> dict[str, str]:
    return {
        name: setting.value.strip()
        for name, setting in given(file, {**environ, SETTINGS_REPORTED_VARIABLE: ""}, []).items()
    }


def _override(environ: MutableMapping[str, str], overrides: Sequence[str]) -> None:
    """Turns each NAME=VALUE into a variable. Unlike --set, a variable may name a setting of an older Kafka."""
    for override in overrides:
        name, separator, value = override.partition("=")
        if not separator:
            raise ConfigError(f"--override {override}: must be NAME=VALUE")
        variable = name.strip().upper().replace("_", "__").replace("-", "___").replace(".", "_")
        environ[f"KAFKA_{variable}"] = value


def _tidy(environ: MutableMapping[str, str]) -> None:
    """Removes empty variables that the images ignore, and the trailing comma that Testcontainers for .NET adds."""
    for name in _UNSET_IF_EMPTY:
        if value := environ.pop(name, "").strip().rstrip(","):
            environ[name] = value


def _defaults(written: Mapping[str, str], environ: Mapping[str, str]) -> dict[str, str]:
    # Without advertised listeners, the broker advertises an address that other containers can reach.
    is_in_network = "ALLOW_PLAINTEXT_LISTENER" in environ or "zookeeper.connect" in written
    if not written and not is_in_network:
        return _WITHOUT_SETTINGS | {"KAFKA_LOG_DIRS": data_directory.choose("/tmp/kraft-combined-logs")}
    added = {}
    if "log.dirs" not in written and "log.dir" not in written:
        added["KAFKA_LOG_DIRS"] = data_directory.choose("/tmp/kafka-logs")
    advertised = written.get("advertised.listeners", "")
    if _ADDRESSES.isdisjoint(written):
        added["KAFKA_LISTENERS"] = "PLAINTEXT://:9092"
        if "process.roles" not in written and not is_in_network:
            added["KAFKA_ADVERTISED_LISTENERS"] = "PLAINTEXT://localhost:9092"
    elif advertised and "listeners" not in written:
        added["KAFKA_LISTENERS"] = re.sub(r"://[^,]*:", "://:", advertised)
    listeners = added.get("KAFKA_LISTENERS", "")
    if listeners and ":9093" not in listeners and ":9093" in environ.get("KAFKA_CFG_CONTROLLER_QUORUM_VOTERS", ""):
        # Bitnami's stock file has this listener.
        roles = written.get("process.roles", "")
        if "controller" in roles:
            added["KAFKA_LISTENERS"] = (f"{listeners}," if "broker" in roles else "") + "CONTROLLER://:9093"
    if "PLAINTEXT_HOST://" in advertised and "listener.security.protocol.map" not in written:
        added["KAFKA_LISTENER_SECURITY_PROTOCOL_MAP"] = _CONFLUENT_LOCAL_PROTOCOLS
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
