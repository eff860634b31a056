"""Settings in environment variables, named as Kafka's own container image names them (KafkaDockerWrapper)."""

import os
import re
from collections.abc import Iterator, Mapping, Sequence

from pykbroker.broker.config.errors import ConfigError
from pykbroker.isolation.kit import get_logger

LOG = get_logger("pykbroker.config")

PREFIX = "KAFKA_"
# Bitnami's image uses this prefix for settings. The other images use plain KAFKA_.
BITNAMI_PREFIX = "KAFKA_CFG_"
CLUSTER_ID = "CLUSTER_ID"
# The parent process of `--brokers N` warns about the settings once. It sets this variable so that its brokers do not
# repeat the warnings.
SETTINGS_REPORTED_VARIABLE = "PYKBROKER_SETTINGS_TOLD"
# The container image sets this variable to the reason why a broker with zookeeper.connect could not join a cluster.
# It is empty if the broker has joined.
ALONE_REASON_VARIABLE = "PYKBROKER_ALONE_REASON"
# Bitnami's names for CLUSTER_ID. CLUSTER_ID takes precedence, because Bitnami's names may have been set for a client of
# another cluster.
OTHER_CLUSTER_IDS = ("KAFKA_CLUSTER_ID", "KAFKA_KRAFT_CLUSTER_ID")
# Bitnami's list of the first voters, as ID@HOST:PORT:DIRECTORY_ID.
INITIAL_CONTROLLERS = "KAFKA_INITIAL_CONTROLLERS"
_MAX_CLUSTER_ID_BYTES = 2**15 - 1
# The container image sets this variable, because it also replaces images of Kafka 2 and 3: see sources/old_values.py.
OLD_VALUES_VARIABLE = "PYKBROKER_OLD_VALUES"

# KAFKA_* variables that are not broker settings: they are meant for start scripts or for client programs.
_NOT_SETTINGS = frozenset(
    {
        "KAFKA_BOOTSTRAP",
        "KAFKA_BOOTSTRAP_SERVER",
        "KAFKA_BOOTSTRAP_SERVERS",
        "KAFKA_BROKER",
        "KAFKA_BROKERS",
        "KAFKA_BROKER_URL",
        "KAFKA_CLIENT_LISTENER_NAME",
        "KAFKA_CLIENT_SASL_MECHANISM",
        "KAFKA_CLUSTER_ID",
        "KAFKA_DEBUG",
        "KAFKA_ENABLE_KRAFT",
        "KAFKA_GC_LOG_OPTS",
        "KAFKA_HEAP_OPTS",
        "KAFKA_HOME",
        "KAFKA_HOST",
        INITIAL_CONTROLLERS,
        "KAFKA_KRAFT_CLUSTER_ID",
        "KAFKA_MODE",
        "KAFKA_MOUNTED_CONF_DIR",
        "KAFKA_OPTS",
        "KAFKA_ORACLE",  # where our tools/oracle keeps Kafka's jars
        "KAFKA_PORT",
        "KAFKA_SECURITY_PROTOCOL",
        "KAFKA_URL",
        "KAFKA_VERSION",
    }
)
_NOT_SETTINGS_PREFIXES = ("KAFKA_JMX_", "KAFKA_JVM_", "KAFKA_LOG4J_", "KAFKA_TOOLS_", "KAFKA_SERVICE_")
# The start scripts of Kafka's container images turn these variables into settings: see sources/image_security.py.
_IMAGE_SECURITY = (
    r"KAFKA_(SSL_.*_(FILENAME|CREDENTIALS)|(CLIENT_(USERS|PASSWORDS)|(BROKER|INTER_BROKER|CONTROLLER)_(USER|PASSWORD)"
    r"|CERTIFICATE_PASSWORD|TLS_(TYPE|TRUSTSTORE_FILE|(.+_)?CLIENT_AUTH))(_FILE)?)"
)
# Kubernetes sets these for a service named kafka, such as KAFKA_PORT_9092_TCP_ADDR and KAFKA_BROKER_SERVICE_HOST.
_KUBERNETES = r"KAFKA_(.+_)?(PORT(_[0-9]+_(TCP|UDP).*)?|SERVICE_(HOST|PORT).*)"


def is_setting(variable: str) -> bool:
    return variable == "KAFKA_ADVERTISED_PORT" or (
        variable.startswith(PREFIX)
        and len(variable) > len(PREFIX)
        and variable not in _NOT_SETTINGS
        and not variable.startswith(_NOT_SETTINGS_PREFIXES)
        and not is_image_security(variable)
        and not re.fullmatch(_KUBERNETES, variable)
    )


def is_image_security(variable: str) -> bool:
    return variable.startswith(PREFIX) and re.fullmatch(_IMAGE_SECURITY, variable) is not None


def setting_of(variable: str) -> str:
    """Converts KAFKA_LOG_SEGMENT_BYTES to log.segment.bytes. Two underscores become one, and three become a dash."""
    dotted = variable.removeprefix(BITNAMI_PREFIX).removeprefix(PREFIX).lower().replace("_", ".")
    if variable.startswith(BITNAMI_PREFIX):  # Bitnami keeps the underscore in SASL_SSL and SASL_PLAINTEXT
        dotted = re.sub(
            r"^(listener\.name\.sasl)\.(?=(ssl|plaintext)\.(ssl|sasl|plain|scram|oauthbearer)\b)", r"\1_", dotted
        )
    return dotted.replace("...", "-").replace("..", "_")


def settings(environ: Mapping[str, str]) -> Iterator[tuple[str, str, str]]:
    """Yields (variable, setting, value), sorted by variable. KAFKA_X takes precedence over KAFKA_CFG_X."""
    for variable in sorted(environ):
        if is_setting(variable) and not (
            variable.startswith(BITNAMI_PREFIX) and PREFIX + variable.removeprefix(BITNAMI_PREFIX) in environ
        ):
            setting, value = setting_of(variable), environ[variable]
            if setting == "controller.quorum.bootstrap.servers" and value.strip():
                value = _with_initial_controllers(value, environ.get(INITIAL_CONTROLLERS, ""))
            yield variable, setting, value


def _with_initial_controllers(servers: str, voters: str) -> str:
    """Adds the addresses of several initial voters to the bootstrap servers, so that a new node looks for all of them.

    The listed directory ids are not used. An emptied node would get its old id back, and be elected as if it had data.
    """
    known = [server.strip() for server in servers.split(",") if server.strip()]
    try:
        listed = initial_controllers(voters)
    except ValueError as error:
        LOG.warning("%s is ignored, because %s", INITIAL_CONTROLLERS, error)
        return servers
    return ",".join(dict.fromkeys(listed + known)) if listed else servers


def initial_controllers(voters: str) -> list[str]:
    """Returns the addresses in a value of KAFKA_INITIAL_CONTROLLERS, if it has several. Raises ValueError."""
    listed = []
    for entry in filter(None, map(str.strip, voters.split(","))):
        match = re.fullmatch(r"\d+@((?:[\w.-]+|\[[\w:.%]+\]):(\d{1,5}))(:[^:]*)?", entry, re.ASCII)
        if match is None or int(match[2]) > 65535:
            raise ValueError(f"{entry!r} is not ID@HOST:PORT:DIRECTORY_ID")
        listed.append(match[1])
    return listed if len(listed) > 1 else []


def cluster_id(environ: Mapping[str, str], directories: Sequence[str] = ()) -> str | None:
    """Returns the cluster id from the environment for formatting a new directory, or None if it is unset or empty.

    Bitnami's variables are ignored if one of `directories` is already formatted. Raises ConfigError.
    """
    if value := environ.get(CLUSTER_ID):
        check_cluster_id(CLUSTER_ID, value)
        return value
    other = next((name for name in OTHER_CLUSTER_IDS if environ.get(name)), None)
    if other is None or any(os.path.exists(os.path.join(path, "meta.properties")) for path in directories):
        return None
    try:
        check_cluster_id(other, environ[other])
    except ConfigError as error:
        LOG.warning("%s; generating a cluster id instead", error)
        return None
    return environ[other]


def check_cluster_id(source: str, value: str) -> None:
    """Raises ConfigError if responses cannot carry the cluster id. As in Kafka, any other text is used as it is."""
    encoded = value.encode(errors="replace")
    if not 0 < len(encoded) <= _MAX_CLUSTER_ID_BYTES or encoded.decode() != value:
        raise ConfigError(
            f"{source}: a cluster id must be UTF-8 text of 1 to {_MAX_CLUSTER_ID_BYTES} bytes; generate one with "
            "pykbroker random-uuid"
        )
