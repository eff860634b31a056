"""A stand-in for ZooKeeper. It passes health checks and runs the brokers' controller, but it stores no znodes.

settings      the addresses, the data directory and the ensemble, from variables or from zoo.cfg
server        listens, and routes each connection
health        the four-letter commands and the admin server
cluster       admits the brokers of one chroot path, and creates or restores their metadata
broker_ids    remembers the listeners of each broker id
controller    the controller's process
controller_settings  the broker's settings that the controller gets
metadata_copy compares and transfers copies of the metadata log
link          the protocol between the stand-in and this image's brokers and tools
login         relays a broker's connection to the controller, with or without an authorizer
tools         zookeeper-shell, zkCli.sh, zkServer.sh and cub zk-ready
member        the broker's side: joins the stand-in's cluster
real_zookeeper, real_session  keep a new broker from forming a second cluster beside a real ZooKeeper
"""

import re
import socket
from collections.abc import Mapping

from pykbroker.broker.config.sources.environment import settings as broker_settings
from pykbroker.image.own_name import is_like, is_on_host_network, is_served_by_another, resolves_here

# Kubernetes sets ZOOKEEPER_PORT and ZOOKEEPER_SERVICE_* in every pod, so not every ZOOKEEPER_* variable counts.
_VARIABLE = r"ZOO_.+|ZOOKEEPER_((SECURE_)?CLIENT_PORT|SERVER_ID|SERVERS|TICK_TIME|\w+_LIMIT)"
_HOST_NAME = r"(zookeeper|zoo|zk)[-_]?\d*"
_STRAY_HOST_NAME = rf"{_HOST_NAME}|(?!.*(\bno|without|less))[\w-]*zookeeper[\w-]*"
_ADDRESS_SETTINGS = ("advertised.host.name", "advertised.listeners", "listeners")
_USUAL_PORT = "2181"
# Kafka needs one of these settings. Other broker settings are sometimes given to ZooKeeper by mistake.
_ONLY_FOR_BROKERS = {"zookeeper.connect", "process.roles"}


def why_wanted(environ: Mapping[str, str]) -> str | None:
    """Returns what shows that this container replaces ZooKeeper, or None."""
    settings = {name: value for _, name, value in broker_settings(environ)}
    is_named = is_like(_HOST_NAME, socket.gethostname())
    # Some files give both of Bitnami's ALLOW_* variables to both services.
    is_bitnami = "ALLOW_ANONYMOUS_LOGIN" in environ and "ALLOW_PLAINTEXT_LISTENER" not in environ
    variables = (variable for variable in environ if re.fullmatch(_VARIABLE, variable))
    variable = next(variables, "ALLOW_ANONYMOUS_LOGIN" if is_bitnami else None)
    if _ONLY_FOR_BROKERS.isdisjoint(settings):
        if variable or is_named:
            return f"it has the variable {variable}" if variable else f"its host name is {socket.gethostname()}"
        return "it advertises ZooKeeper's name or port" if _advertises_zookeeper(settings) else None
    # The services may share an env file.
    servers = _addresses(settings.get("zookeeper.connect", ""))
    if variable and (is_named or any(is_like(_HOST_NAME, host) and resolves_here(host) for host, _ in servers)):
        return f"it has the variable {variable} and a ZooKeeper's host name"
    if "process.roles" in settings:
        return None
    loopback_counts = variable and len(settings) == 1
    ports = [
        port for host, port in servers if _is_own(host) or (loopback_counts and host in ("localhost", "127.0.0.1"))
    ]
    # A broker that shares the network of ZooKeeper's container also has its name and its address.
    is_own = ports and not is_on_host_network() and not is_served_by_another(int(ports[0] or _USUAL_PORT))
    return "zookeeper.connect names this container" if is_own else None


def _advertises_zookeeper(settings: Mapping[str, str]) -> bool:
    addresses = _addresses(",".join(settings.get(name, "") for name in _ADDRESS_SETTINGS))
    ports = [settings.get("advertised.port", "").strip(), *(port for _, port in addresses)]
    return _USUAL_PORT in ports or any(is_like(_STRAY_HOST_NAME, host) for host, _ in addresses)


def _is_own(host: str) -> bool:
    """Returns whether `host` is this container. A broker's name does not count, because such a broker runs alone."""
    if host in ("", "localhost") or (is_like(r".*(kafka|broker).*", host) and not is_like(r".*(zoo|zk).*", host)):
        return False
    return host == socket.gethostname().lower() or resolves_here(host)


def _addresses(text: str) -> list[tuple[str, str]]:
    """Returns the host and the port of each address or listener in a list. Both may be empty."""
    entries = (entry.rpartition("://")[2].partition("/")[0].strip(" \t\n\"'").lower() for entry in text.split(","))
    parts = (entry.partition(":") for entry in entries)
    return [(host, port if re.fullmatch("[0-9]{1,5}", port) and int(port) < 2**16 else "") for host, _, port in parts]
