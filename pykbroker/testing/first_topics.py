"""Creates the topics that `topics=` of a KafkaBroker names."""

from pykbroker.admin.local.cluster import LocalCluster
from pykbroker.admin.topics import BROKER_DEFAULT, ensure_topic
from pykbroker.config.errors import ConfigError
from pykbroker.errors import KafkaError


async def create_first_topics(kit: LocalCluster) -> None:
    """Returns when all brokers know the topics. They have the default replication factor. Raises ConfigError."""
    for name, partitions in kit.options.topics.items():
        try:
            await ensure_topic(kit, name, BROKER_DEFAULT if partitions is None else partitions, BROKER_DEFAULT, {})
        except KafkaError as error:
            raise ConfigError(f"KafkaBroker topics: cannot create {name!r}: {error}") from None
