"""Classifies config names: defined, per-listener, read by a plug-in, removed from Kafka, or misspelled."""

import re
from collections.abc import Mapping

from pykbroker.broker.config.definitions import BROKER, QUOTA_BROKER, Row
from pykbroker.broker.config.types import INERT, PER_BROKER, READ_ONLY
from pykbroker.text.near_names import most_similar

_LISTENER_PREFIX = r"listener\.name\.[^.]*\.(.*)"
# These configs can be updated dynamically only with a listener prefix (DynamicSecurityConfigs).
SECURITY_CONFIGS = frozenset(
    {
        "ssl.key.password",
        "ssl.keystore.certificate.chain",
        "ssl.keystore.key",
        "ssl.keystore.location",
        "ssl.keystore.password",
        "ssl.keystore.type",
        "ssl.truststore.certificates",
        "ssl.truststore.location",
        "ssl.truststore.password",
        "ssl.truststore.type",
    }
)

# Prefixes of configs that plug-ins read. Any name with such a prefix is accepted.
PLUGIN_PREFIXES = (
    "listener.name.",
    "metric.reporters.",
    "rlmm.config.",
    "rsm.config.",
    "confluent.",
)
# Configs that the authorizer reads.
_OF_AUTHORIZER = frozenset({"allow.everyone.if.no.acl.found", "super.users"})
# Configs that Kafka's own metric reporters read.
PLUGIN_NAMES = frozenset(
    {"external.kafka.metrics.exclude", "kafka.csv.metrics.dir", "kafka.csv.metrics.reporter.enabled"}
)
# Configs that Kafka accepted before 4.0 and now ignores.
REMOVED = frozenset(
    {
        "advertised.host.name",
        "advertised.port",
        "broker.id.generation.enable",
        "control.plane.listener.name",
        "delegation.token.master.key",
        "host.name",
        "inter.broker.protocol.version",
        "log.message.downconversion.enable",
        "log.message.format.version",
        "log.message.timestamp.difference.max.ms",
        "offsets.commit.required.acks",
        "port",
        "reserved.broker.max.id",
        "transaction.partition.verification.enabled",
    }
)
_REMOVED_PREFIXES = ("password.encoder.", "zookeeper.")
# Configs that apply only in ZooKeeper mode.
_OF_ZOOKEEPER = frozenset({"broker.id.generation.enable", "reserved.broker.max.id"})
PROVIDERS_PREFIX = "config.providers."
# Configs that can be set per listener, in addition to the security configs (KIP-368, KIP-402, KIP-612).
_PER_LISTENER = frozenset({"connections.max.reauth.ms", "max.connections", "max.connection.creation.rate"})
# Per-listener configs that can also be set cluster-wide (ClusterLevelListenerConfigs).
_OF_ALL_BROKERS = frozenset({"max.connections", "max.connection.creation.rate", "num.network.threads"})
_SECURITY = ("ssl.", "sasl.")
# Configs that can be set per SASL mechanism, with or without a listener prefix (KIP-86, KIP-368).
_PER_MECHANISM = (
    r"(plain|scram-sha-(256|512)|oauthbearer)\.(sasl\.jaas\.config|connections\.max\.reauth\.ms)"
    r"|oauthbearer\.(sasl\.server\.callback\.handler\.class|sasl\.oauthbearer\..+)"
)
# Not a Kafka config: the topics to create at startup, as some container images support.
CREATE_TOPICS = "create.topics"
# The ids of the missing data directories without which a broker may start, separated by commas.
LOST_DIRECTORIES = "pykbroker.lost.directories"
# The Kafka release that the node acts as, such as 3.9 or 3.9-zookeeper.
KAFKA_VERSION = "pykbroker.kafka.version"
# If true, all group timings default to Kafka's values, and empty fetches and followers' backoffs wait in full.
KAFKA_TIMING = "pykbroker.kafka.timing"
# If true, internal topics get Kafka's min.isr even with one voter, and dynamic configs apply to controller listeners.
KAFKA_STRICT = "pykbroker.kafka.strict"
# If true, a new cluster's producer ids start at 0 as in Kafka, instead of at a random number.
KAFKA_PRODUCER_IDS = "pykbroker.kafka.producer.ids"
# If true, a member whose process has ended stays in its group until its session expires, as in Kafka.
# The default is the value of KAFKA_TIMING.
KAFKA_SESSIONS = "pykbroker.kafka.sessions"
EMULATION_SETTINGS = (KAFKA_VERSION, KAFKA_TIMING, KAFKA_STRICT, KAFKA_PRODUCER_IDS, KAFKA_SESSIONS)
# The prefix of a cluster-wide dynamic config, which holds the id of a topic whose replicas a user has chosen.
# It cannot be a topic config, because Kafka rejects unknown names there.
REASSIGNED = "pykbroker.reassigned."
# The same for a topic that a project declares with more replicas than there are brokers. Used only before Kafka 3.7.
LOWERED = "pykbroker.lowered."


def base_name(name: str) -> str | None:
    """Returns CONFIG for a name of the form listener.name.LISTENER.CONFIG, and None for other names."""
    match = re.fullmatch(_LISTENER_PREFIX, name) if name.startswith("listener.name.") else None
    return match[1] if match else None


def definition_of(name: str, table: Mapping[str, Row] = BROKER) -> Row | None:
    """Returns the definition of a broker config, a broker quota or a per-listener config, or None if it is unknown."""
    definition = table.get(name) or QUOTA_BROKER.get(name)
    if definition is None and (base := base_name(name)):
        return table.get(base)
    return definition


def enforced_definition(name: str, table: Mapping[str, Row]) -> Row | None:
    """Returns the definition that a value must satisfy. As in Kafka 4, a removed config may have any value."""
    return definition_of(name) and definition_of(name, table)


def is_dynamic(name: str, table: Mapping[str, Row] = BROKER) -> bool:
    """Returns whether the config with exactly this name can be updated while the broker runs."""
    definition = table.get(name)
    return definition[3] != READ_ONLY if definition else name in QUOTA_BROKER


def is_per_broker(name: str) -> bool:
    """Returns whether the config can be set only per broker, not cluster-wide."""
    if (base := base_name(name)) is not None:
        return base not in _OF_ALL_BROKERS
    definition = definition_of(name)
    return definition is not None and definition[3] == PER_BROKER


def is_own(name: str) -> bool:
    """Returns whether the name is one of pykbroker's own settings. None of them holds a secret."""
    return name in (CREATE_TOPICS, LOST_DIRECTORIES, *EMULATION_SETTINGS) or name.startswith((REASSIGNED, LOWERED))


def is_effective_without_definition(name: str) -> bool:
    """Returns whether a config takes effect although Kafka has no definition for its name.

    That is true for pykbroker's own settings. It is also true for the settings of the authorizer, a listener, a SASL
    mechanism or a config provider.
    """
    if is_own(name) or name in _OF_AUTHORIZER:
        return True
    config = base_name(name) or name
    if re.fullmatch(_PER_MECHANISM, config):
        return True
    return name.startswith(PROVIDERS_PREFIX) or (config != name and _applies_per_listener(config))


def _applies_per_listener(config: str) -> bool:
    """Returns whether `config` takes effect when it is set for a single listener."""
    if config in _PER_LISTENER:
        return True
    return config.startswith(_SECURITY) and config in BROKER and not BROKER[config][4] & INERT


def is_of_zookeeper(name: str) -> bool:
    return name.startswith("zookeeper.") or name in _OF_ZOOKEEPER


def is_accepted_without_definition(name: str) -> bool:
    """Returns whether the name is accepted although Kafka 4 does not define it."""
    return (
        is_effective_without_definition(name)
        or name in PLUGIN_NAMES
        or name in REMOVED
        or name.startswith(PLUGIN_PREFIXES)
        or name.startswith(_REMOVED_PREFIXES)
    )


def nearest(name: str) -> str | None:
    """Returns the broker config that a misspelled name most likely means, if any."""
    lowered = name.lower().replace("_", ".")
    if lowered in BROKER:
        return lowered
    return most_similar(lowered, BROKER, cutoff=0.75)
