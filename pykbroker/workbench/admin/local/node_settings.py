"""The settings with which the brokers and the controller of a kit start."""

import os
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from functools import lru_cache
from itertools import pairwise

from pykbroker.broker.config.broker_config import BrokerConfig
from pykbroker.broker.config.directories import all_directories
from pykbroker.broker.config.errors import KIT_SETTINGS, ConfigError, error_in
from pykbroker.broker.config.known_names import KAFKA_VERSION
from pykbroker.broker.config.listeners import WILDCARDS, advertised_endpoints, client_listeners, listeners
from pykbroker.broker.config.parse import load
from pykbroker.broker.config.sources.setting import COMMAND_LINE
from pykbroker.broker.config.types import InvalidValue
from pykbroker.broker.config.values import checked_release
from pykbroker.broker.node.advanceable_clock import MACHINE
from pykbroker.broker.node.plan import CONTROLLER, MAX_BROKERS, OWN_SETTINGS, Plan
from pykbroker.broker.node.secured import Secured
from pykbroker.ids import Endpoint
from pykbroker.text.addresses import host_and_port
from pykbroker.workbench.admin.local.listener_security import ListenerSecurity, default_certificate_name
from pykbroker.workbench.admin.local.options import Options

DEFAULTS = {
    # Internal topics with one partition are created faster.
    "offsets.topic.num.partitions": "1",
    "transaction.state.log.num.partitions": "1",
    "share.coordinator.state.topic.num.partitions": "1",
    # Otherwise a test could not notice that a service ends without close().
    "pykbroker.kafka.sessions": "true",
    # Advancing the clock must not expire connections, broker sessions or followers.
    "connections.max.idle.ms": "-1",
    "broker.session.timeout.ms": str(2**31 - 1),
    "replica.lag.time.max.ms": str(2**31 - 1),
}
CLUSTER_DEFAULTS = {
    # Frequent heartbeats speed up a shutdown, which waits for the next heartbeat of every other broker.
    "broker.heartbeat.interval.ms": "100",
    # Fetches are kept short, because a follower notices a new partition or leader only at its next fetch.
    "replica.fetch.wait.max.ms": "50",
    "replica.fetch.backoff.ms": "10",
}
_LAST_PORT = 65535
_DIRECTORIES = frozenset({"log.dirs", "metadata.log.dir"})
_OWN_OF_ONE_BROKER = frozenset({"broker.id", "node.id", "process.roles"})
_INTER_BROKER = ("inter.broker.listener.name", "security.inter.broker.protocol")
_PROTOCOL_MAP = "listener.security.protocol.map"
# In a cluster, the kit derives these settings for each broker from the values that the test has given.
_OF_LISTENERS = frozenset({"listeners", "advertised.listeners", _PROTOCOL_MAP, *_INTER_BROKER})


class NodeSettings:
    """Builds the settings of the kit's brokers and controller. All methods may raise ConfigError."""

    def __init__(self, options: Options, secured: Secured, folder: str, *, is_cluster: bool = False) -> None:
        """`is_cluster` gives even one broker a separate controller."""
        _check(options)
        self.is_cluster = is_cluster or options.brokers > 1
        self._has_snapshot = options.snapshot is not None
        self._chosen = chosen = dict(options.settings)
        for name in chosen.keys() & _DIRECTORIES:  # a later test may change the working directory
            chosen[name] = _with_absolute_paths(chosen[name])
        if options.version is not None:
            chosen[KAFKA_VERSION] = str(checked_release(options.version))
        texts = {"listeners": f"{secured.protocol}://{host_and_port(options.host, options.port)}"}
        texts |= {name: chosen[name] for name in (*_OF_LISTENERS, "controller.listener.names") if name in chosen}
        with _as_kit_error():
            config = BrokerConfig(texts)
            clients = client_listeners(config)
            if clients and not clients[0].port:
                config = on_ports(config, [clients[0]._replace(port=options.port)])
            self._listeners, self._advertised = listeners(config), advertised_endpoints(config)
        _check_port_distance(self._listeners, options.brokers)
        self._inter_broker = _inter_broker(clients, self._advertised, secured.protocol, chosen)
        security: dict[str, str] = {}
        if secured.protocol != "PLAINTEXT":
            hosts = [options.host, *(each.host for each in (*self._listeners, *self._advertised))]
            with MACHINE.for_certificates() as now_ms:
                secured.provide(os.path.join(folder, "clients"), hosts, now_ms)
            _check_applies(secured, [ListenerSecurity(each, secured, chosen) for each in clients])
            security = self._security(secured)
        self.plan = Plan(folder, options.brokers, options.host, options.port, secured.protocol, security)

    def _security(self, secured: Secured) -> dict[str, str]:
        """Returns the settings that give the kit's certificate and users to all listeners that need them."""
        parts = [ListenerSecurity(each, secured, self._chosen) for each in self._listeners]
        settings = secured.settings([CONTROLLER] if self.is_cluster else [], self._chosen)
        for part in parts:
            settings |= part.settings()
        if self._chosen.get("authorizer.class.name"):
            if self.is_cluster:
                parts.append(ListenerSecurity(Endpoint(CONTROLLER, secured.protocol, "", 0), secured, self._chosen))
            if principals := _certified_super_users(parts, secured, with_brokers=self.is_cluster):
                others = settings.get("super.users", self._chosen.get("super.users"))
                settings["super.users"] = ";".join(filter(None, [others, *principals]))
        return settings

    def controller(self) -> BrokerConfig:
        own = self.plan.own_of_controller()
        del own["security.inter.broker.protocol"]
        return self._of_cluster(own | self._inter_broker)

    def broker(self, number: int, controller_port: int) -> BrokerConfig:
        plan = self.plan
        if self.is_cluster:
            own = plan.own_of_broker(number, 0, controller_port)
            del own["security.inter.broker.protocol"]
            config = self._of_cluster(own | self._listeners_in_cluster(number))
            return _with_stored_retention(config) if self._has_snapshot else config
        own = {"node.id": str(number), "log.dirs": plan.folder(str(number))}
        security = {**self._inter_broker, **plan.security} if plan.security else {}
        settings = {**DEFAULTS, **own, **self._chosen, "listeners": _as_setting(self._listeners), **security}
        config = _load(settings, self._chosen)
        return _with_stored_retention(config) if self._has_snapshot or "log.dirs" in self._chosen else config

    def _listeners_in_cluster(self, number: int) -> dict[str, str]:
        """Returns the listeners of one broker. Each fixed port is one higher than on the broker before."""
        # Advertise hosts as given, because some clients treat another host name as another broker.
        advertised = {
            each.listener: each._replace(host="") if each.host in WILDCARDS else each for each in self._listeners
        }
        advertised |= {each.listener: each for each in self._advertised}
        protocols = {each.listener: each.security_protocol for each in self._listeners}
        protocols[CONTROLLER] = self.plan.protocol
        return {
            "listeners": _as_setting(self._listeners, number - 1),
            "advertised.listeners": _as_setting(advertised.values(), number - 1),
            _PROTOCOL_MAP: ",".join(f"{name}:{protocol}" for name, protocol in protocols.items()),
            **self._inter_broker,
        }

    def _of_cluster(self, own: Mapping[str, str]) -> BrokerConfig:
        chosen = {name: text for name, text in self._chosen.items() if name not in _OF_LISTENERS}
        return _load({**DEFAULTS, **CLUSTER_DEFAULTS, **self.plan.defaults(), **chosen, **own}, chosen)


def on_ports(config: BrokerConfig, bound: Sequence[Endpoint]) -> BrokerConfig:
    """Returns the settings for a restart, in which the listeners keep the ports that they got at the first start."""
    if not bound:
        return config
    kept = {each.listener: each for each in (*listeners(config), *bound)}
    return config.with_overrides({"listeners": _as_setting(kept.values())})


def _with_stored_retention(config: BrokerConfig) -> BrokerConfig:
    """Adds the retention that `pykbroker serve` would keep on the same directories. A kit stores none of its own."""
    from pykbroker.broker.node.setup import last_start, retention
    from pykbroker.isolation.kit import get_logger

    kept = retention.kept_settings(config, last_start.load(all_directories(config)))
    for name, text in kept.items():
        get_logger("pykbroker.config").info("Continuing with %s=%s from an earlier start", name, text)
    return config.with_overrides(kept)


def _with_absolute_paths(text: str) -> str:
    paths = map(str.strip, text.split(","))
    return ",".join(os.path.abspath(path) if path and not os.path.isabs(path) else path for path in paths)


def _as_setting(endpoints: Iterable[Endpoint], shift: int = 0) -> str:
    """Returns a value for `listeners`, with `shift` added to each port that is not 0."""
    return ",".join(
        f"{each.listener}://{host_and_port(each.host, each.port and each.port + shift)}" for each in endpoints
    )


def _inter_broker(
    clients: Sequence[Endpoint], advertised: Sequence[Endpoint], protocol: str, chosen: Mapping[str, str]
) -> dict[str, str]:
    """Returns the setting that names the brokers' own listener: by default the first with the kit's protocol."""
    if own := {name: chosen[name] for name in _INTER_BROKER if name in chosen}:
        return own
    names = {each.listener for each in advertised or clients}
    ranked = sorted(clients, key=lambda each: (each.listener not in names, each.security_protocol != protocol))
    if not ranked:
        return {}  # the missing listener is reported when the settings are loaded
    by_name, by_protocol = _INTER_BROKER
    return {by_protocol if ranked[0].listener == ranked[0].security_protocol else by_name: ranked[0].listener}


def _certified_super_users(parts: Sequence[ListenerSecurity], secured: Secured, *, with_brokers: bool) -> list[str]:
    """Returns the principals of the default client certificate, and of the brokers' own, under mutual TLS."""
    principals = []
    for part in parts:
        if part.identifies_by_certificate:
            from pykbroker.broker.security.tls.distinguished_names import principal_of
            from pykbroker.broker.security.tls.own_authority import BROKER_NAME, client_subject

            rules = part.text("ssl.principal.mapping.rules") or "DEFAULT"
            for name in (default_certificate_name(secured), *([BROKER_NAME] if with_brokers else [])):
                # The broker itself reports invalid mapping rules, and rejects a name that matches no rule.
                with suppress(ValueError):
                    principals.append(principal_of(client_subject(name), rules))
    return list(dict.fromkeys(principals))


def _check(options: Options) -> None:
    if not isinstance(options.brokers, int) or not 1 <= options.brokers <= MAX_BROKERS:
        raise error_in("brokers", f"must be a number from 1 to {MAX_BROKERS}", value=repr(options.brokers))
    last = _LAST_PORT - options.brokers + 1  # each further broker takes the next port
    if isinstance(options.port, int) and not 0 <= options.port <= last:
        raise error_in("port", f"must be a number from 1 to {last}, or 0 for a free port", value=f"{options.port}")
    for name in options.settings:
        if options.snapshot is not None and name.strip() in _DIRECTORIES:
            raise error_in(KIT_SETTINGS, f"a kit unpacks its snapshot into a directory of its own: leave out {name}")
        if name.strip() in (OWN_SETTINGS - _OF_LISTENERS if options.brokers > 1 else _OWN_OF_ONE_BROKER):
            raise error_in(KIT_SETTINGS, f"the kit sets {name} for each broker itself: leave it out")


def _check_port_distance(endpoints: Sequence[Endpoint], brokers: int) -> None:
    for lower, higher in pairwise(sorted({each.port for each in endpoints} - {0})):
        if higher - lower < brokers:
            raise error_in(
                KIT_SETTINGS,
                f"the listeners on ports {lower} and {higher} would collide, because each "
                f"further broker takes the next port. Use port 0, or ports that are at least {brokers} apart",
            )


def _check_applies(secured: Secured, parts: Sequence[ListenerSecurity]) -> None:
    """Rejects `users=` and `tls=True` if no listener for clients would use them."""
    has = ", ".join(f"{part.name}:{part.protocol}" for part in parts)
    if secured.users and not any(part.secured.users for part in parts):
        raise ConfigError(
            f"users= applies to none of the listeners ({has}). Add a SASL_PLAINTEXT or SASL_SSL listener with PLAIN or "
            "SCRAM and without a JAAS setting, or leave out users="
        )
    if secured.has_tls and not any(part.secured.has_tls for part in parts):
        raise ConfigError(
            f"tls=True applies to none of the listeners ({has}). Add an SSL or SASL_SSL listener without a key store, "
            "or leave out tls=True"
        )


def _load(settings: Mapping[str, str], chosen: Mapping[str, str]) -> BrokerConfig:
    """Loads the settings. Validation is cached for everything except log.dirs, because most kits differ only there."""
    folder = {} if "log.dirs" in chosen else {"log.dirs": settings["log.dirs"]}
    others = tuple(f"{name}={value}" for name, value in settings.items() if name not in folder)
    return _checked(others).with_overrides(folder)


@lru_cache(maxsize=16)
def _checked(settings: tuple[str, ...]) -> BrokerConfig:
    with _as_kit_error():
        return load(None, {}, settings)


@contextmanager
def _as_kit_error() -> Iterator[None]:
    try:
        yield
    except (ConfigError, InvalidValue) as error:
        raise error_in(KIT_SETTINGS, str(error).removeprefix(COMMAND_LINE).lstrip(": ")) from None
