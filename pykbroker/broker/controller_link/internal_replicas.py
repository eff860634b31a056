"""Decides how many replicas the internal topics need in a cluster with several brokers, and where to add them.

Such a cluster is meant to survive the loss of a node. Kafka creates no internal topic until enough brokers have
registered. We serve from the first broker on, so the topics must grow with the cluster.
"""

from collections.abc import Collection, Set
from typing import TYPE_CHECKING

from pykbroker.broker.config.known_names import LOWERED, REASSIGNED
from pykbroker.broker.controller.replica_placement import has_uncordoned_directory
from pykbroker.broker.metadata.image import BrokerRegistration, MetadataImage
from pykbroker.broker.metadata.topic_names import (
    GROUP_METADATA_TOPIC,
    PROJECT_TOPIC,
    SCHEMAS_TOPIC,
    SHARE_GROUP_STATE_TOPIC,
    TRANSACTION_STATE_TOPIC,
)
from pykbroker.broker.metadata.topics import TopicImage

if TYPE_CHECKING:
    from pykbroker.broker.config.broker_config import BrokerConfig
    from pykbroker.broker.raft.quorum.quorum_view import QuorumView
    from pykbroker.broker.services import Services

KAFKAS_REPLICAS = 3
FACTOR_SETTINGS = {
    GROUP_METADATA_TOPIC: "offsets.topic.replication.factor",
    TRANSACTION_STATE_TOPIC: "transaction.state.log.replication.factor",
    SHARE_GROUP_STATE_TOPIC: "share.coordinator.state.topic.replication.factor",
    SCHEMAS_TOPIC: "offsets.topic.replication.factor",  # it has no broker setting of its own
    PROJECT_TOPIC: "offsets.topic.replication.factor",
}
_MIN_ISR_SETTINGS = {
    TRANSACTION_STATE_TOPIC: "transaction.state.log.min.isr",
    SHARE_GROUP_STATE_TOPIC: "share.coordinator.state.topic.min.isr",
}


def has_several_voters(quorum: QuorumView | None) -> bool:
    return quorum is not None and len(quorum.voters) > 1


def _usable(brokers: Collection[BrokerRegistration]) -> list[int]:
    """Returns the ids of the brokers that can get a replica now."""
    return sorted(each.id for each in brokers if each.is_active and has_uncordoned_directory(each))


def _count_with_one_voter(full: int, brokers: Collection[BrokerRegistration]) -> int:
    """Returns the full count if enough brokers can get a replica, and otherwise 1.

    A second broker may be temporary, and with min.insync.replicas=2, two replicas would need both brokers.
    """
    return full if len(_usable(brokers)) >= full else 1


def full_count(name: str, config: BrokerConfig) -> int:
    """Returns the topic's replica count in a cluster that has enough brokers."""
    setting = FACTOR_SETTINGS[name]
    return int(getattr(config, setting.replace(".", "_"))) if setting in config.texts else KAFKAS_REPLICAS


def is_lowered(image: MetadataImage, name: str) -> bool:
    """Returns whether the topic is marked as having fewer replicas than its project declares."""
    topic = image.topics.get(name)
    return topic is not None and image.configs.broker("").get(LOWERED + name) == str(topic.id)


def is_our_count(broker: Services, name: str, replicas: int) -> bool:
    """Returns whether pykbroker has chosen a topic's replica count, where Kafka would have used a higher one."""
    config, setting = broker.config, FACTOR_SETTINGS.get(name)
    if setting is None:
        return is_lowered(broker.image, name) or "default.replication.factor" in config.adapted
    if name in (SCHEMAS_TOPIC, PROJECT_TOPIC) or setting not in config.texts or setting in config.adapted:
        return True
    # The supervisor and the kit pass their default, one replica for each broker, like a setting of the user.
    has_derived_factors = broker.starts_with_all_brokers and "controller" not in config.process_roles
    return has_derived_factors and len(broker.image.brokers) <= replicas < KAFKAS_REPLICAS


def default_min_isr(name: str, config: BrokerConfig, replicas: int) -> int | None:
    """Returns the topic's min.insync.replicas, or None if that does not depend on the number of brokers."""
    if name not in _MIN_ISR_SETTINGS or config.texts.keys() & {FACTOR_SETTINGS[name], _MIN_ISR_SETTINGS[name]}:
        return None
    return max(replicas - 1, 1)


def creation_config(
    config: BrokerConfig, quorum: QuorumView | None, brokers: Collection[BrokerRegistration]
) -> BrokerConfig:
    """Returns the config with the replication defaults for an internal topic that is created now.

    With one voter, the minimum ISR stays 1 unless the node is strict, so that the last broker still accepts writes.
    """
    is_like_kafka = config.is_strict or has_several_voters(quorum)
    replicas = min(len(brokers), KAFKAS_REPLICAS) if is_like_kafka else _count_with_one_voter(KAFKAS_REPLICAS, brokers)
    if replicas < 2:
        return config
    defaults = {setting: str(replicas) for setting in FACTOR_SETTINGS.values() if setting not in config.texts}
    for name, setting in _MIN_ISR_SETTINGS.items():
        if is_like_kafka and (min_isr := default_min_isr(name, config, replicas)) is not None:
            defaults[setting] = str(min_isr)
    return config.with_overrides(defaults)


def internal_topics(image: MetadataImage) -> list[TopicImage]:
    """Returns the internal topics, except those that are marked as reassigned."""
    marks = image.configs.broker("")
    topics = (image.topics.get(name) for name in FACTOR_SETTINGS)
    return [topic for topic in topics if topic is not None and marks.get(REASSIGNED + topic.name) != str(topic.id)]


def fewest_replicas(topic: TopicImage) -> int:
    """Returns the lowest replica count of a partition. Replicas that are still being added do not count."""
    return min((len(each.replicas) - len(each.adding_replicas) for each in topic.partitions.values()), default=0)


def short_topics(broker: Services) -> list[tuple[TopicImage, int]]:
    """Returns each internal topic that has too few replicas for the cluster's brokers, with its intended count."""
    brokers = broker.image.brokers.values()
    counts = [(topic, full_count(topic.name, broker.config)) for topic in internal_topics(broker.image)]
    if has_several_voters(broker.controller.quorum_view()):
        counts = [(topic, min(full, len(brokers))) for topic, full in counts]
    elif broker.starts_with_all_brokers:
        return []
    else:
        counts = [(topic, _count_with_one_voter(full, brokers)) for topic, full in counts]
    return [(topic, count) for topic, count in counts if fewest_replicas(topic) < count]


def was_reassigned(before: TopicImage, after: TopicImage, config: BrokerConfig, registered: Set[int]) -> bool:
    """Returns whether a partition has lost a replica and is below the full count. Only users remove replicas.

    A change that drops a broker that is no longer `registered` is no choice of a lower count.
    """
    count = full_count(after.name, config)
    dropped = (
        set(before.partitions[index].replicas).difference(partition.replicas)
        for index, partition in after.partitions.items()
        if index in before.partitions and len(partition.replicas) < count
    )
    return any(brokers and brokers <= registered for brokers in dropped)


def additions(image: MetadataImage, topic: TopicImage, count: int, leader: int) -> dict[int, list[int]]:
    """Returns the new replica list of each partition that `leader` leads and that a running broker can join."""
    usable = _usable(image.brokers.values())
    racks = {each.id: each.rack for each in image.brokers.values()}
    assignments = {}
    for index, partition in topic.partitions.items():
        if partition.leader != leader or partition.is_reassigning:
            continue
        replicas = list(partition.replicas)
        while len(replicas) < count and (free := [broker for broker in usable if broker not in replicas]):
            used_racks = {racks.get(replica) for replica in replicas}
            best = [broker for broker in free if racks[broker] not in used_racks] or free
            replicas.append(best[index % len(best)])
            assignments[index] = replicas
    return assignments
