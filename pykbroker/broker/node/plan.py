"""The settings that make a controller and its brokers one cluster, for the supervisor and the test kit. No I/O."""

import os
from collections.abc import Iterable, Mapping
from types import MappingProxyType
from typing import NamedTuple

from pykbroker.text.addresses import host_and_port

CONTROLLER = "CONTROLLER"
BETWEEN_BROKERS = "BETWEEN_BROKERS"
CONTROLLER_ID = 100
MAX_BROKERS = CONTROLLER_ID - 1
# The default replication factor, as for Kafka's internal topics.
MAX_REPLICAS = 3
_ADDRESS, _SECURITY, _DATA = ("--host", "--port"), ("--tls", "--user"), ("--data-dir",)
# Settings that the plan sets for each node, with the options of `pykbroker serve` that replace each.
_REPLACING_OPTIONS: Mapping[str, tuple[str, ...]] = {
    "advertised.listeners": _ADDRESS,
    "broker.id": (),
    "controller.listener.names": (),
    "controller.quorum.bootstrap.servers": (),
    "controller.quorum.voters": (),
    "inter.broker.listener.name": _SECURITY,
    "listener.security.protocol.map": _SECURITY,
    "listeners": _ADDRESS + _SECURITY,
    "log.dir": _DATA,
    "log.dirs": _DATA,
    "metadata.log.dir": _DATA,
    "node.id": (),
    "process.roles": (),
    "security.inter.broker.protocol": _SECURITY,
}
OWN_SETTINGS = frozenset(_REPLACING_OPTIONS)
REPLICATION_FACTORS = (
    "default.replication.factor",
    "offsets.topic.replication.factor",
    "share.coordinator.state.topic.replication.factor",
    "transaction.state.log.replication.factor",
)
# Overrides any controller quorum that a config file or the environment names.
_NO_OTHERS = {"controller.quorum.bootstrap.servers": "", "controller.quorum.voters": ""}
_WILDCARDS = ("", "0.0.0.0", "::")
_MIN_ISR = ("share.coordinator.state.topic.min.isr", "transaction.state.log.min.isr")


class Plan(NamedTuple):
    """A cluster on this machine.

    `port` is that of broker 1, or 0 for free ports. `protocol` applies to all listeners, and is also the client
    listener's name. `security` has the settings for that protocol. `kept_ports` are the ports that `pykbroker up`
    has chosen for the brokers.

    `kept_listener` is the name and the protocol of a listener that the user has configured with TLS or SASL. Clients
    then use that one, and the brokers reach each other through a second one on loopback, which has `protocol`. So the
    user's settings need no login or certificate for the brokers.
    """

    directory: str
    brokers: int
    host: str
    port: int
    protocol: str = "PLAINTEXT"
    security: Mapping[str, str] = MappingProxyType({})
    kept_ports: tuple[int, ...] = ()
    kept_listener: tuple[str, str] | None = None

    @property
    def client_listener(self) -> tuple[str, str]:
        """The name and the protocol of the listener for clients."""
        return self.kept_listener or (self.protocol, self.protocol)

    @property
    def node_listeners(self) -> tuple[str, str]:
        """The names of the controller's listener and of the inter-broker listener."""
        return CONTROLLER, BETWEEN_BROKERS if self.kept_listener else self.protocol

    def folder(self, name: str) -> str:
        return os.path.join(self.directory, name)

    def own_of_controller(self) -> dict[str, str]:
        """Returns the settings of the controller, which listens on a free loopback port."""
        return {
            **self._between_nodes(),
            "process.roles": "controller",
            "node.id": str(CONTROLLER_ID),
            "controller.listener.names": CONTROLLER,
            "listeners": f"{CONTROLLER}://127.0.0.1:0",
            "log.dirs": self.folder("controller"),
        }

    def own_of_broker(self, number: int, port: int, controller_port: int) -> dict[str, str]:
        """Returns the settings that make a broker a node of this cluster."""
        listeners = f"{self.client_listener[0]}://{host_and_port(self.host, port)}"
        if self.kept_listener:
            listeners += f",{BETWEEN_BROKERS}://127.0.0.1:0"
        own = {
            **self._between_nodes(),
            "process.roles": "broker",
            "node.id": str(number),
            "controller.listener.names": CONTROLLER,
            "controller.quorum.voters": f"{CONTROLLER_ID}@127.0.0.1:{controller_port}",
            "listeners": listeners,
            "log.dirs": self.folder(f"broker-{number}"),
        }
        if self.host not in _WILDCARDS:
            # Advertise the host as given, because some clients treat another host name as another broker.
            own["advertised.listeners"] = own["listeners"]
        return own

    def _between_nodes(self) -> dict[str, str]:
        protocols = dict([*((name, self.protocol) for name in self.node_listeners), self.client_listener])
        setting = "inter.broker.listener.name" if self.kept_listener else "security.inter.broker.protocol"
        return {
            **_NO_OTHERS,
            "listener.security.protocol.map": ",".join(map(":".join, protocols.items())),
            setting: self.node_listeners[1],
            **self.security,
        }

    def dropped(self, names: Iterable[str]) -> dict[str, tuple[str, ...]]:
        """Returns the user's settings that this cluster ignores, each with the options that replace it, if any."""
        opened = tuple(f"listener.name.{listener.lower()}." for listener in (CONTROLLER, self.client_listener[0]))
        # --tls and --user set their settings for each listener, which also hides the general ones.
        secured = [name for name in self.security if name.startswith(opened)]
        replaced = OWN_SETTINGS.union(secured, (name.split(".", 3)[3] for name in secured if not self.kept_listener))
        needless = _SECURITY if self.kept_listener else ()
        return {
            name: tuple(option for option in _REPLACING_OPTIONS.get(name, _SECURITY) if option not in needless)
            for name in names
            if name in replaced or (name.startswith("listener.name.") and not name.lower().startswith(opened))
        }

    def defaults(self) -> dict[str, str]:
        """Returns the default replication factors (one per broker, at most 3) and the internal topics' minimum ISR."""
        replicas = min(MAX_REPLICAS, self.brokers)
        return {
            **dict.fromkeys(REPLICATION_FACTORS, str(replicas)),
            **dict.fromkeys(_MIN_ISR, str(max(1, replicas - 1))),
        }

    def first_port(self, number: int) -> int:
        if number <= len(self.kept_ports):
            return self.kept_ports[number - 1]
        return self.port and self.port + number - 1
