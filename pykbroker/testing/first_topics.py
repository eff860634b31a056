"""Creates the topics listed in `KafkaBroker(topics=...)`."""

from pykbroker.admin.local.cluster import LocalCluster
from pykbroker.admin.topics import BROKER_DEFAULT, ensure_topic
from pykbroker.config.errors import ConfigError
from pykbroker.errors import KafkaError


async def create_first_topics(kit: LocalCluster) -> None:
    """Creates the topics with the default replication factor, and waits until all brokers know them.

    Raises ConfigError.
    """
    for name, partitions in kit.options.topics.items():
        try:
            await ensure_topic(kit, name, BROKER_DEFAULT if partitions is None else partitions, BROKER_DEFAULT, {})
        except KafkaError as error:
            raise ConfigError(f"KafkaBroker topics: cannot create {name!r}: {error}") from None
