"""The topic settings that govern leader elections: min.insync.replicas, unclean elections and ELR (KIP-966)."""

from collections.abc import Callable
from typing import TYPE_CHECKING

from pykbroker.broker.controller.election.leader_election import ONLINE, UNCLEAN, Rules
from pykbroker.broker.metadata.features import ELR_VERSION, allows_elr_records
from pykbroker.broker.metadata.image import MetadataImage
from pykbroker.broker.metadata.registration import has_online_directory
from pykbroker.broker.metadata.topics import PartitionImage, TopicImage

if TYPE_CHECKING:
    from pykbroker.broker.config.broker_config import BrokerConfig

UNCLEAN_ENABLE = "unclean.leader.election.enable"


def rules_of(image: MetadataImage, config: BrokerConfig, topic: TopicImage, election: str | None = None) -> Rules:
    """Returns the topic's election rules.

    If `election` is None, the topic's unclean.leader.election.enable determines the election type.
    """
    factor = len(topic.partitions[0].replicas) if 0 in topic.partitions else 1
    if election is None:
        election = UNCLEAN if allows_unclean(image, config, topic.name) else ONLINE
    # The ELR is safe only if no leader commits with a smaller ISR. In ZooKeeper mode, the brokers' values can differ.
    nodes = image.brokers if elr_enabled(image) and image.brokers else (config.node_id,)
    min_isr = min(int(str(_topic_config(image, config, topic.name, "min.insync.replicas", node))) for node in nodes)
    return Rules(
        metadata_version=image.features.metadata_version,
        elr_enabled=elr_enabled(image),
        min_isr=min(min_isr, factor),
        election=election,
    )


def may_lead(image: MetadataImage, partition: PartitionImage) -> Callable[[int], bool]:
    """Returns a predicate for eligible leaders: active brokers whose replica is online (LeaderAcceptor)."""

    def acceptable(broker_id: int) -> bool:
        broker = image.brokers.get(broker_id)
        return broker is not None and broker.is_active and has_online_directory(broker, partition)

    return acceptable


def allows_unclean(image: MetadataImage, config: BrokerConfig, topic: str) -> bool:
    return str(_topic_config(image, config, topic, UNCLEAN_ENABLE, config.node_id)).lower() == "true"


def elr_enabled(image: MetadataImage) -> bool:
    features = image.features
    return allows_elr_records(features.metadata_version) and features.level(ELR_VERSION) >= 1


def _topic_config(image: MetadataImage, config: BrokerConfig, topic: str, name: str, node_id: int) -> object:
    """Returns a node's effective value of a topic config whose broker synonym has the same name."""
    configs = image.configs
    for level in (configs.topic(topic), configs.broker(node_id), configs.broker("")):
        if name in level:
            return level[name]
    return getattr(config, name.replace(".", "_"))
