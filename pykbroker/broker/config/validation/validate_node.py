"""Validates a node's roles, listeners and controller quorum (KafkaConfig.validateValues)."""

from typing import TYPE_CHECKING

from pykbroker.broker.config.errors import ConfigError
from pykbroker.broker.config.listeners import (
    advertised_listeners,
    advertised_names,
    client_listeners,
    controller_listener_names,
    controller_listeners,
    listeners,
)
from pykbroker.broker.config.quorum import bootstrap_controllers, quorum_voters

if TYPE_CHECKING:
    from pykbroker.broker.config.broker_config import BrokerConfig

# The only supported replica.selector.class. If it is not set, consumers fetch from leaders.
RACK_AWARE = "org.apache.kafka.common.replica.RackAwareReplicaSelector"
STANDARD_AUTHORIZER = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"
# ZooKeeper-based authorizers. They have the same ACL model, so the StandardAuthorizer is used instead.
OLD_AUTHORIZERS = ("kafka.security.authorizer.AclAuthorizer", "kafka.security.auth.SimpleAclAuthorizer")
# Minimum values of configs. Kafka's validators accept lower values, but Kafka then fails at startup.
_MINIMUMS = {
    "broker.heartbeat.interval.ms": 1,
    "metadata.log.segment.ms": 1,
    "request.timeout.ms": 0,
    "socket.connection.setup.timeout.max.ms": 0,
    "socket.connection.setup.timeout.ms": 0,
}
_BUFFERS = ("socket.receive.buffer.bytes", "socket.send.buffer.bytes")


def check_node(config: BrokerConfig) -> None:
    """Raises ConfigError if the node's roles, listeners or quorum are invalid, or a setting is not supported."""
    for name, least in _MINIMUMS.items():
        value = config.get(name)
        require(value >= least, f"{name}={value}: must be at least {least}")
    for name in _BUFFERS:
        size = config.get(name)
        require(size == -1 or size > 0, f"{name}={size}: must be a number of bytes, or -1 for the OS default")
    _check_unsupported(config)
    _check_listeners(config)
    if "broker" in config.process_roles:
        _check_clients(config)
    _check_quorum(config)


def require(holds: bool, message: str) -> None:
    if not holds:
        raise ConfigError(message)


def _check_unsupported(config: BrokerConfig) -> None:
    require(
        config.broker_id in (-1, config.node_id),
        f"broker.id={config.broker_id}: must be the same as node.id={config.node_id}; leave broker.id out",
    )
    require(
        not config.remote_log_storage_system_enable,
        "remote.log.storage.system.enable=true: pykbroker has no tiered storage",
    )
    require(
        config.authorizer_class_name in ("", STANDARD_AUTHORIZER, *OLD_AUTHORIZERS),
        f"authorizer.class.name={config.authorizer_class_name}: pykbroker loads no Java classes; use "
        f"{STANDARD_AUTHORIZER}, or leave it out to allow all operations",
    )
    require(
        config.replica_selector_class in (None, "", RACK_AWARE),
        f"replica.selector.class={config.replica_selector_class}: pykbroker loads no Java classes; use "
        f"{RACK_AWARE}, or leave it out to fetch from leaders only",
    )
    plugin = config.group_streams_topology_description_plugin_class
    require(
        not plugin,
        f"group.streams.topology.description.plugin.class={plugin}: pykbroker loads no Java classes; leave it out "
        "(topologies are then not described)",
    )


def _check_listeners(config: BrokerConfig) -> None:
    """Validates the listeners that this node binds against its process.roles."""
    setting = f"listeners={','.join(config.listeners)}"
    roles = set(config.process_roles)
    clients, controllers = client_listeners(config), controller_listeners(config)
    if roles == {"controller"}:
        require(
            not clients and bool(controllers),
            f"{setting}: with process.roles=controller there must be at least one listener, and all must be in "
            f"controller.listener.names={','.join(config.controller_listener_names)}",
        )
    else:
        require(bool(clients), f"{setting}: a broker needs a listener that is not in controller.listener.names")
    if roles == {"broker"}:
        require(
            not controllers,
            f"{setting}: with process.roles=broker none of them may appear in controller.listener.names",
        )
    opened = {endpoint.listener for endpoint in clients + controllers} | controller_listener_names(config)
    for name in config.early_start_listeners or ():
        require(
            name.upper() in opened,
            f"early.start.listeners={name}: it is neither in listeners nor in controller.listener.names",
        )


def _check_clients(config: BrokerConfig) -> None:
    """Validates the advertised listeners and the inter-broker listener."""
    names = {endpoint.listener for endpoint in listeners(config)}
    advertised = advertised_names(config)
    setting = ",".join(config.advertised_listeners or ())
    require(
        bool(advertised), f"advertised.listeners={setting}: must include a listener that is not a controller listener"
    )
    unknown = [name for name in advertised if name not in names]
    require(
        not unknown,
        f"advertised.listeners={setting}: {', '.join(unknown)} is not among listeners={','.join(config.listeners)}",
    )
    require(
        not any(host == "0.0.0.0" for host, _ in (advertised_listeners(config) or {}).values()),
        f"advertised.listeners={setting}: no client can reach 0.0.0.0; leave advertised.listeners out or name an "
        "address",
    )
    _check_inter_broker_listener(config, advertised)


def _check_inter_broker_listener(config: BrokerConfig, advertised: list[str]) -> None:
    name = config.inter_broker_listener_name
    if name is None:
        protocol = config.security_inter_broker_protocol
        require(
            protocol == "PLAINTEXT" or protocol in advertised,
            f"security.inter.broker.protocol={protocol}: there is no listener {protocol}; leave it out",
        )
        return
    require(
        "security.inter.broker.protocol" not in config.texts,
        "inter.broker.listener.name and security.inter.broker.protocol are both set: remove one of them",
    )
    require(
        name.upper() in advertised,
        f"inter.broker.listener.name={name}: must be one of the advertised listeners: {', '.join(advertised)}",
    )


def _check_quorum(config: BrokerConfig) -> None:
    voters = config.controller_quorum_voters
    servers = bootstrap_controllers(config)
    setting = f"controller.quorum.voters={','.join(voters)}"
    ids = list(quorum_voters(config))
    if "controller" in config.process_roles:
        require(
            not ids or config.node_id in ids,
            f"{setting}: the controller's own node.id={config.node_id} must be among them",
        )
        require(
            len(ids) < 2 or bool(controller_listeners(config)),
            f"{setting}: one of several voters needs a listener that is in controller.listener.names: add one, list "
            f"only this node, or start all nodes on this machine with --brokers {len(ids)}",
        )
        return
    require(
        bool(ids or servers),
        "process.roles=broker: set controller.quorum.bootstrap.servers, or controller.quorum.voters, "
        "to the address of the controller",
    )
    require(
        config.node_id not in ids,
        f"{setting}: node.id={config.node_id} belongs to a controller; with process.roles=broker, use a different id",
    )
    require(
        bool(controller_listener_names(config)),
        "controller.listener.names: must name the controller listener that this broker connects to",
    )
