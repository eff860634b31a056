"""Settings in environment variables, named as Kafka's own container image names them (KafkaDockerWrapper)."""

import logging
import os
import re
from collections.abc import Iterator, Mapping, Sequence

from pykbroker.config.errors import ConfigError

LOG = logging.getLogger("pykbroker.config")

PREFIX = "KAFKA_"
# Bitnami's image marks settings so; the others take them as they are.
MARKED_PREFIX = "KAFKA_CFG_"
CLUSTER_ID = "CLUSTER_ID"
# Set for the brokers of a console: it has told already what there is to say of the settings that all of them share.
TOLD = "PYKBROKER_SETTINGS_TOLD"
# What bitnami's image calls it. Programs beside a broker may have one of another cluster: it counts less.
OTHER_CLUSTER_IDS = ("KAFKA_CLUSTER_ID", "KAFKA_KRAFT_CLUSTER_ID")

# What scripts of the image and of Kafka read, and what programs beside a broker are told of it.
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
# The images' start scripts turn these into settings: see sources/image_security.py.
_IMAGE_SECURITY = (
    r"KAFKA_(SSL_.*_(FILENAME|CREDENTIALS)|(CLIENT_(USERS|PASSWORDS)|(BROKER|INTER_BROKER|CONTROLLER)_(USER|PASSWORD)"
    r"|CERTIFICATE_PASSWORD|TLS_(TYPE|TRUSTSTORE_FILE|(.+_)?CLIENT_AUTH))(_FILE)?)"
)
# Kubernetes tells every container of a service named kafka: KAFKA_PORT_9092_TCP_ADDR, KAFKA_BROKER_SERVICE_HOST.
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
    """KAFKA_LOG_SEGMENT_BYTES → log.segment.bytes; two underscores stand for one, three for a dash."""
    dotted = variable.removeprefix(MARKED_PREFIX).removeprefix(PREFIX).lower().replace("_", ".")
    if variable.startswith(MARKED_PREFIX):  # Bitnami's image knows these two names of listeners
        dotted = re.sub(
            r"^(listener\.name\.sasl)\.(?=(ssl|plaintext)\.(ssl|sasl|plain|scram|oauthbearer)\b)", r"\1_", dotted
        )
    return dotted.replace("...", "-").replace("..", "_")


def settings(environ: Mapping[str, str]) -> Iterator[tuple[str, str, str]]:
    """(variable, setting, value) in order of variables. KAFKA_CFG_X is KAFKA_X, which wins where both are given."""
    for variable in sorted(environ):
        if is_setting(variable) and not (
            variable.startswith(MARKED_PREFIX) and PREFIX + variable.removeprefix(MARKED_PREFIX) in environ
        ):
            yield variable, setting_of(variable), environ[variable]


def cluster_id(environ: Mapping[str, str], directories: Sequence[str] = ()) -> str | None:
    """The id that a fresh directory gets: what CLUSTER_ID says, as with Kafka's image; empty, it says nothing.

    The names of bitnami's image say nothing of `directories` that are formatted already. Raises ConfigError.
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
    """Like Kafka this takes other words than its own uuids too. Raises ConfigError."""
    if not re.fullmatch(r"[a-zA-Z0-9._-]+", value):
        raise ConfigError(
            f"{source}={value if value.isprintable() else repr(value)}: a cluster id may contain only letters, digits, "
            "dots, dashes and underscores; generate one with pykbroker random-uuid"
        )
