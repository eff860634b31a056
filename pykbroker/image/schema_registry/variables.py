"""Turns the SCHEMA_REGISTRY_* variables of Confluent's and Bitnami's images into the registry's settings."""

import logging
import re
from collections.abc import Mapping
from pathlib import Path
from typing import Final, NamedTuple

from pykbroker.broker.config.errors import ConfigError
from pykbroker.broker.config.sources.environment import setting_of
from pykbroker.broker.config.sources.jaas_text import as_jaas
from pykbroker.broker.config.sources.java_options import location, system_properties
from pykbroker.broker.config.sources.setting import Setting
from pykbroker.broker.config.sources.variable_escapes import read_escapes
from pykbroker.broker.security.sasl.jaas_file import modules_in_sections
from pykbroker.workbench.admin.records.schemas_topic import TOPIC
from pykbroker.workbench.registry.service_loop import MAX_REPLICAS
from pykbroker.workbench.registry.settings import LEVELS
from pykbroker.workbench.registry.state import DEFAULT_LEVEL
from pykbroker.workbench.web.registry.standalone import Cors

LOG = logging.getLogger("pykbroker.registry")
PREFIX: Final = "SCHEMA_REGISTRY_"
BITNAMI_CERTIFICATES: Final = "/opt/bitnami/schema-registry/certs"
_PROTOCOLS: Final = ("PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL")
_CLIENT_SETTING: Final = r"KAFKASTORE_(SSL|SASL)_.+"
_BITNAMI_CLIENT_SETTINGS: Final = {
    "KAFKA_SASL_MECHANISM": "sasl.mechanism",
    "KAFKA_KEYSTORE_PASSWORD": "ssl.keystore.password",
    "KAFKA_KEY_PASSWORD": "ssl.key.password",
    "KAFKA_TRUSTSTORE_PASSWORD": "ssl.truststore.password",
}
# Ignoring one of these would allow what the user has forbidden. Each has the values that forbid nothing.
_RESTRICTIONS: Final = {
    r"AUTHENTICATION_METHOD": "NONE",
    r"(SCHEMA_REGISTRY_)?RESOURCE_EXTENSION_CLASS(ES)?|REST_SERVLET_INITIALIZOR_CLASSES": "",
    r".*AUTHORIZER_CLASS|METADATA_ENCODER_SECRET": "",
    r"MODE_MUTABILITY": "true",
    r"(LEADER|MASTER)_ELIGIBILITY": "true",
}
# These need no warning: they concern only the JVM or forwarding between registries, or Kubernetes has set them.
_WITHOUT_EFFECT: Final = (
    r"HOST_NAME|ADVERTISED_HOSTNAME|DEBUG|HEAP_OPTS|JVM_PERFORMANCE_OPTS|URL"
    r"|(.+_)?(PORT_[0-9]+_(TCP|UDP).*|SERVICE_(HOST|PORT).*)"
)


class Settings(NamedTuple):
    """`client` has the settings of the Kafka client. If `bootstrap` is empty, `zookeeper` knows the brokers."""

    listeners: list[tuple[str, int]]
    bootstrap: list[str]
    zookeeper: str
    client: dict[str, str]
    topic: str
    replicas: int
    group: str
    session_timeout_ms: int
    init_timeout_ms: int
    level: str
    cors: Cors


class _Variables:
    """The variables without their prefix. `unread` has those that are not empty and were never taken."""

    def __init__(self, environ: Mapping[str, str]) -> None:
        self.all = {name.removeprefix(PREFIX): text for name, text in environ.items() if name.startswith(PREFIX)}
        self.unread = {name for name, text in self.all.items() if text.strip()}
        self.last = ""

    def take(self, *names: str, default: str = "") -> str:
        """Returns the first value that is set, and keeps its variable's name in `last`."""
        self.unread -= set(names)
        for name in names:
            if text := _unquoted(self.all.get(name, "")):
                self.last = PREFIX + name
                return text
        return default

    def number(self, name: str, default: int) -> int:
        if not re.fullmatch(r"0*[1-9][0-9]{0,8}", text := self.take(name, default=str(default))):
            raise ConfigError(f"{self.last}={text} is not valid: give a positive whole number, such as {default}")
        return int(text)


def _unquoted(text: str) -> str:
    """Also removes the quotes that stay in the value when a compose file has `- NAME="value"`."""
    quoted = re.fullmatch(r"""(["'])(.*)\1""", text.strip(), re.DOTALL)
    return (quoted[2] if quoted else text).strip()


def _items(text: str) -> list[str]:
    return re.findall(r"[^,;\s]+", text)


def read_settings(environ: Mapping[str, str]) -> Settings:
    """Logs a warning that names the variables without effect. Raises ConfigError."""
    variables = _Variables(environ)
    _reject_restrictions(variables)
    client = _client_settings(variables)
    bootstrap = _items(variables.take("KAFKASTORE_BOOTSTRAP_SERVERS", "KAFKA_BROKERS"))
    if not (zookeeper := variables.take("KAFKASTORE_CONNECTION_URL")) and not bootstrap:
        raise ConfigError(f"the registry needs a broker: set {PREFIX}KAFKASTORE_BOOTSTRAP_SERVERS, as in kafka:9092")
    variables.take("LOG4J_ROOT_LOGLEVEL")  # the caller has used it
    settings = Settings(
        listeners=_listeners(variables),
        bootstrap=bootstrap,
        zookeeper=zookeeper,
        client=client,
        topic=variables.take("KAFKASTORE_TOPIC", default=TOPIC),
        replicas=variables.number("KAFKASTORE_TOPIC_REPLICATION_FACTOR", MAX_REPLICAS),
        group=variables.take("SCHEMA_REGISTRY_GROUP_ID", default="schema-registry"),
        session_timeout_ms=variables.number("KAFKAGROUP_SESSION_TIMEOUT_MS", 10_000),
        init_timeout_ms=variables.number("KAFKASTORE_INIT_TIMEOUT_MS", 60_000),
        level=_level(variables),
        cors=_cors(variables),
    )
    if ignored := sorted(PREFIX + name for name in variables.unread if not re.fullmatch(_WITHOUT_EFFECT, name)):
        LOG.warning("The registry ignores %s", ", ".join(ignored))
    if settings.topic != TOPIC:
        LOG.info("pykbroker's web page reads only the topic %s, so it cannot use the schemas of this registry", TOPIC)
    return settings


def choose_endpoints(endpoints: list[str], protocol: str | None) -> tuple[list[str], str]:
    """Returns the addresses to connect to, and their security protocol. Raises ConfigError.

    Without a `protocol`, the prefixes of the endpoints decide. A prefix that is a listener's name fits any protocol.
    """
    prefixes = [endpoint.rpartition("://")[0].upper() for endpoint in endpoints]
    named = [prefix for prefix in prefixes if prefix in _PROTOCOLS]
    chosen = (protocol or ("PLAINTEXT" if "PLAINTEXT" in named or not named else named[0])).upper()
    pairs = [(prefix, endpoint.rpartition("://")[2]) for prefix, endpoint in zip(prefixes, endpoints, strict=True)]
    addresses = [address for prefix, address in pairs if prefix in (chosen, "")]
    if not (addresses := addresses or [address for prefix, address in pairs if prefix not in _PROTOCOLS]):
        raise ConfigError(
            f"{PREFIX}KAFKASTORE_SECURITY_PROTOCOL is {chosen}, but no broker's address has this protocol: "
            f"{', '.join(endpoints)}. Change one of them"
        )
    return addresses, chosen


def _reject_restrictions(variables: _Variables) -> None:
    for name in sorted(variables.unread):
        for pattern, harmless in _RESTRICTIONS.items():
            if re.fullmatch(pattern, name) and not re.fullmatch(harmless, variables.take(name), re.I):
                raise ConfigError(
                    f"this registry cannot enforce {PREFIX}{name}. Remove the variable if the registry may run "
                    "without that protection, or keep Confluent's image for this service"
                )


def _listeners(variables: _Variables) -> list[tuple[str, int]]:
    port = variables.take("PORT")  # Kubernetes sets it to a URL, for a service named schema-registry
    default = f"http://0.0.0.0:{port if port.isdigit() else 8081}"
    listeners, encrypted = [], []
    for url in _items(variables.take("LISTENERS", default=default)):
        parts = re.fullmatch(r"(?:(https?)://)?(\[[^\]]+\]|[^:/]*):([0-9]{1,5})/?", url, re.I)
        if not parts or int(parts[3]) >= 2**16:
            raise ConfigError(f"{PREFIX}LISTENERS: {url!r} is not valid: write it like http://0.0.0.0:8081")
        if (parts[1] or "").lower() == "https":
            encrypted.append(url)
        else:  # Java listens on IPv6 too if the host is 0.0.0.0
            listeners.append(("" if parts[2] == "0.0.0.0" else parts[2].strip("[]"), int(parts[3])))
    if not listeners:
        raise ConfigError(f"{PREFIX}LISTENERS: this registry has no HTTPS. Give an http:// listener, and use a proxy")
    if encrypted:
        LOG.warning("The registry has no HTTPS, so it does not listen on %s", ", ".join(encrypted))
    return listeners


def _level(variables: _Variables) -> str:
    # Bitnami's variable really has this spelling.
    names = ("SCHEMA_COMPATIBILITY_LEVEL", "AVRO_COMPATIBILITY_LEVEL", "AVRO_COMPATIBILY_LEVEL")
    if (level := variables.take(*names, default=DEFAULT_LEVEL)).upper() not in LEVELS:
        raise ConfigError(f"{variables.last}={level} is not valid: use one of {', '.join(LEVELS)}")
    return level.upper()


def _cors(variables: _Variables) -> Cors:
    origins, methods, headers = (
        _items(variables.take(f"ACCESS_CONTROL_ALLOW_{name}")) for name in ("ORIGIN", "METHODS", "HEADERS")
    )
    cors = Cors(tuple(origin.lower().rstrip("/") for origin in origins))
    return cors._replace(methods=",".join(methods).upper() or cors.methods, headers=",".join(headers) or cors.headers)


def _client_settings(variables: _Variables) -> dict[str, str]:
    settings = _from_java_options(variables.take("OPTS")) | _from_bitnami(variables)
    for name in filter(re.compile(_CLIENT_SETTING).fullmatch, variables.all):
        variables.unread.discard(name)
        setting = Setting(setting_of(name.removeprefix("KAFKASTORE_")), variables.all[name], PREFIX + name)
        if not setting.name.endswith(".password"):  # quotes may be a part of a password
            setting = setting._replace(value=_unquoted(setting.value))
        setting, warning = read_escapes(setting)
        if warning:
            LOG.warning("%s", warning)
        if setting.value or setting.name == "ssl.endpoint.identification.algorithm":  # empty turns the check off
            settings[setting.name] = setting.value
    if protocol := variables.take("KAFKASTORE_SECURITY_PROTOCOL"):
        settings["security.protocol"] = protocol
    return settings


def _from_java_options(options: str) -> dict[str, str]:
    properties, settings = system_properties({"KAFKA_OPTS": options}), {}
    for theirs, ours in (("trustStore", "truststore"), ("keyStore", "keystore")):
        for suffix, name in (("", "location"), ("Password", "password"), ("Type", "type")):
            if value := location(properties, f"javax.net.ssl.{theirs}{suffix}"):
                settings[f"ssl.{ours}.{name}"] = value
    if modules := modules_in_sections(properties, "KafkaClient")[1]:
        # The client takes only the options from a JAAS text, whatever the mechanism is.
        settings["sasl.jaas.config"] = as_jaas("PLAIN", modules[0].options)
    return settings


def _from_bitnami(variables: _Variables) -> dict[str, str]:
    settings = {ours: text for name, ours in _BITNAMI_CLIENT_SETTINGS.items() if (text := variables.take(name))}
    for store in ("keystore", "truststore"):
        if Path(path := f"{BITNAMI_CERTIFICATES}/schema-registry.{store}.jks").exists():
            settings[f"ssl.{store}.location"] = path
    users, passwords = (_items(variables.take(f"KAFKA_SASL_{name}")) for name in ("USERS", "PASSWORDS"))
    if users and passwords:
        settings["sasl.jaas.config"] = as_jaas("PLAIN", {"username": users[0], "password": passwords[0]})
    return settings
