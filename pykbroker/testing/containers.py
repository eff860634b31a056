"""KafkaContainer and RedpandaContainer with the interface of testcontainers-python, but without Docker."""

import warnings
from collections.abc import Iterable, Mapping
from types import SimpleNamespace
from typing import TYPE_CHECKING, Any, NoReturn, Self

from pykbroker.broker.config.values import checked_release
from pykbroker.testing.container_settings import HOST, convert, version_in
from pykbroker.text.addresses import port_of

if TYPE_CHECKING:
    from pykbroker.testing.kafka_broker import KafkaBroker

__all__ = ["KafkaContainer", "RedpandaContainer", "kafka_config"]

# Testcontainers' only option chooses among a container's IP addresses, so it has no effect here.
kafka_config = SimpleNamespace(limit_broker_to_first_host=False)

_NETWORK = "other containers cannot reach this broker, so use pykbroker's Docker image for such a test"
_FILES = "pass the content in a variable with with_env(), or use KafkaBroker, whose settings can name local files"
_CONTROL = "use the attribute `broker`, which has methods such as create_topic(), stop(), kill() and start()"
_COMMAND = "configure the broker with with_env()"
# The methods and arguments of Testcontainers that need a container, each with what to do instead.
_NEEDS_DOCKER = {
    **dict.fromkeys(("with_network", "with_network_aliases", "network", "network_aliases", "network_mode"), _NETWORK),
    **dict.fromkeys(("with_volume_mapping", "volumes", "transferables", "create_file"), _FILES),
    **dict.fromkeys(("with_copy_into_container", "copy_into_container", "copy_from_container"), _FILES),
    **dict.fromkeys(("exec", "wait", "get_wrapped_container", "get_docker_client"), _CONTROL),
    **dict.fromkeys(("get_container_id", "get_container_info"), _CONTROL),
    **dict.fromkeys(("with_command", "command", "entrypoint", "tc_start"), _COMMAND),
    "get_logs": "start() already waits for the broker, which logs to the Python logger `pykbroker`",
    "with_env_file": "call with_envs(**dotenv.dotenv_values(path))",
}
# Docker's options that do not change what a client sees.
_WITHOUT_EFFECT = frozenset(
    {"auto_remove", "cpu_count", "cpu_quota", "cpu_shares", "docker_client_kw", "hostname", "labels", "mem_limit"}
    | {"name", "nano_cpus", "platform", "privileged", "remove", "shm_size", "ulimits", "user"}
)


class Container:
    """The methods that KafkaContainer and RedpandaContainer share.

    Testcontainers' other methods, such as exec(), get_logs(), with_network() and with_volume_mapping(), need a real
    container. They raise NotImplementedError, with a message that says what to do instead.
    """

    def __init__(
        self,
        image: str,
        client_port: int,
        env: Mapping[str, object] | None = None,
        ports: Iterable[int | str] | None = None,
        *,
        version: str | None = None,
        **kwargs: object,
    ) -> None:
        self.image = image
        self.env = dict(env or {})
        self._kafka_version = None if version is None else str(checked_release(version))
        self._client_port = client_port
        self._host_ports: dict[int, int] = {}
        self._listeners: dict[int, str] = {}
        self._broker: KafkaBroker | None = None
        self.with_exposed_ports(*ports or ()).with_kwargs(**kwargs)

    def with_env(self, key: str, value: object) -> Self:
        """Sets a variable for the next start. A `KAFKA_*` variable is a broker setting, as in Kafka's images."""
        self.env[key] = value
        return self

    def with_envs(self, **variables: object) -> Self:
        """Sets several variables, as with_env() does."""
        self.env.update(variables)
        return self

    def with_bind_ports(self, container: int | str, host: int | str | None = None) -> Self:
        """Makes the listener with the port `container` listen on the port `host`, instead of a free port."""
        self._host_ports[_port_number(container)] = _port_number(host or 0)
        return self

    def with_exposed_ports(self, *ports: int | str) -> Self:
        """Has no effect, because every listener is exposed."""
        return self

    def with_name(self, name: str) -> Self:
        """Has no effect."""
        return self

    def with_tmpfs_mount(self, container_path: str, size: str | None = None) -> Self:
        """Has no effect, because the data is always temporary."""
        return self

    def maybe_emulate_amd64(self) -> Self:
        """Has no effect."""
        return self

    def waiting_for(self, strategy: object) -> Self:
        """Has no effect, because start() returns only when the broker is serving."""
        return self

    def with_kwargs(self, **kwargs: object) -> Self:
        """Ignores Docker's resource limits, names and labels. Raises NotImplementedError for its other options."""
        for name, value in kwargs.items():
            if value is not None and name not in _WITHOUT_EFFECT:
                _reject(f"{name}=", _NEEDS_DOCKER.get(name, "leave it out"))
        return self

    def configure(self) -> None:
        """Does nothing. start() calls it first, so a subclass can set variables here."""

    def start(self, timeout: float = 30) -> Self:
        """Starts a new broker, and returns when it is serving. Ignores `timeout`. Raises ConfigError or StartError."""
        from pykbroker.testing import KafkaBroker  # the package first protects Trio's import from gevent

        if self._broker is not None:
            return self
        self.configure()
        version = self._kafka_version or version_in(self.env)
        settings, self._listeners = convert(self.env, self._host_ports, version)
        self._listener_of(self._client_port)
        for port, host_port in self._host_ports.items():
            if host_port and port not in self._listeners:
                _reject(f"with_bind_ports({port}, {host_port})", "only a Kafka listener can have a fixed port")
        self._broker = KafkaBroker(settings=settings, version=version).start()
        return self

    def stop(self, force: bool = True, delete_volume: bool = True) -> None:
        """Stops the broker, if it is running, and deletes its data. Ignores both arguments."""
        broker, self._broker = self._broker, None
        if broker is not None:
            broker.close()

    def __enter__(self) -> Self:
        return self.start()

    def __exit__(self, *_: object) -> None:
        self.stop()

    @property
    def broker(self) -> "KafkaBroker":
        """The running KafkaBroker, for waits and faults. Testcontainers has no such attribute."""
        if self._broker is None:
            raise RuntimeError(f"this {type(self).__name__} is not running: call start(), or use it in a `with` block")
        return self._broker

    @property
    def status(self) -> str:
        """Either "running" or "not_started"."""
        return "not_started" if self._broker is None else "running"

    def reload(self) -> None:
        """Has no effect, because `status` is always current."""

    def get_bootstrap_server(self) -> str:
        """Returns the broker's address as HOST:PORT."""
        return f"{HOST}:{self.get_exposed_port(self._client_port)}"

    def get_container_host_ip(self) -> str:
        """Returns "localhost"."""
        return HOST

    def get_exposed_port(self, port: int | str) -> int:
        """Returns the real port of the listener that has `port` inside the container. Raises ValueError."""
        return port_of(self.broker.listeners[self._listener_of(_port_number(port))])

    def _listener_of(self, port: int) -> str:
        if port not in self._listeners:
            known = ", ".join(f"{name} has {number}" for number, name in self._listeners.items())
            raise ValueError(f"no listener in KAFKA_LISTENERS has the port {port}: {known}")
        return self._listeners[port]

    if not TYPE_CHECKING:  # Type checkers must not see __getattr__, or they would accept every attribute name.

        def __getattr__(self, name: str) -> Any:
            """Returns a method that raises NotImplementedError, if Testcontainers has a method of this name."""
            if name not in _NEEDS_DOCKER:
                raise AttributeError(f"{type(self).__name__!r} object has no attribute {name!r}", name=name, obj=self)
            return lambda *_, **__: _reject(f"{name}()", _NEEDS_DOCKER[name])


class KafkaContainer(Container):
    """Replaces Testcontainers' KafkaContainer with a broker in this process."""

    def __init__(
        self,
        image: str = "confluentinc/cp-kafka:7.6.0",
        port: int = 9093,
        wait_strategy_check_string: str = "",
        listener_name: str = "PLAINTEXT",
        security_protocol: str = "PLAINTEXT",
        **kwargs: Any,
    ) -> None:
        """Stores the options. `image` and `wait_strategy_check_string` have no effect.

        `port`, `listener_name` and `security_protocol` describe the listener for clients. As in a container, its real
        port is a free one, unless you call with_bind_ports(). `kwargs` may have `env`, `version`, and what
        with_kwargs() accepts.

        `version` is the Kafka release that the broker behaves like, such as "3.6". The default is the variable
        `PYKBROKER_KAFKA_VERSION` from with_env(), or else the latest release.
        """
        super().__init__(image, port, **kwargs)
        self.port = port
        self.listener_name = listener_name
        self.security_protocol = security_protocol
        self.kraft_enabled = False
        # Tests add to these two attributes when they configure further listeners.
        self.listeners = f"{listener_name}://0.0.0.0:{port},BROKER://0.0.0.0:{9093 if port == 9092 else 9092}"
        self.security_protocol_map = f"BROKER:PLAINTEXT,{listener_name}:{security_protocol}"
        self.with_envs(
            KAFKA_LISTENERS=self.listeners,
            KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=self.security_protocol_map,
            KAFKA_INTER_BROKER_LISTENER_NAME="BROKER",
        )

    def with_kraft(self) -> Self:
        """Has no effect, because the broker always uses KRaft."""
        self.kraft_enabled = True
        return self

    def with_cluster_id(self, cluster_id: str) -> Self:
        """Issues a warning that the id is not used, because the broker generates its own."""
        warnings.warn(f"the cluster id {cluster_id} is not used, because the broker generates its own", stacklevel=2)
        return self


class RedpandaContainer(Container):
    """Replaces Testcontainers' RedpandaContainer with a Kafka broker and a schema registry in this process.

    Redpanda's admin API, its HTTP proxy and `rpk` are not available.
    """

    def __init__(self, image: str = "docker.redpanda.com/redpandadata/redpanda:v23.1.13", **kwargs: Any) -> None:
        """Stores the options. `image` has no effect. `kwargs` are those of KafkaContainer."""
        self.redpanda_port = 9092
        self.schema_registry_port = 8081
        super().__init__(image, self.redpanda_port, **kwargs)

    def get_schema_registry_address(self) -> str:
        """Returns the URL of the schema registry."""
        return self.broker.schema_registry_url

    def get_exposed_port(self, port: int | str) -> int:
        """Returns the real port of the broker for 9092, or of the schema registry for 8081. Raises ValueError."""
        if _port_number(port) == self.schema_registry_port:
            return port_of(self.get_schema_registry_address())
        return super().get_exposed_port(port)


def _port_number(port: int | str) -> int:
    return int(str(port).removesuffix("/tcp"))


def _reject(feature: str, advice: str) -> NoReturn:
    raise NotImplementedError(f"{feature} needs Docker, and pykbroker runs this broker without a container: {advice}")
