"""Creates and runs a broker's group coordinator and transaction coordinator. Kafka: BrokerServer."""

from collections.abc import Callable
from typing import TYPE_CHECKING

import trio

from pykbroker.coordinator.elections import Elections
from pykbroker.coordinator.group.service import GroupCoordinatorService
from pykbroker.coordinator.transaction.marker_writer import MarkerWriter
from pykbroker.coordinator.transaction.service import ClusterAccess, ProducerIds, TransactionCoordinatorService
from pykbroker.ids import TopicPartition
from pykbroker.metadata.features import TRANSACTION_VERSION
from pykbroker.metadata.topic_names import GROUP_METADATA_TOPIC, TRANSACTION_STATE_TOPIC

if TYPE_CHECKING:
    from pykbroker.config.broker_config import BrokerConfig
    from pykbroker.coordinator.other_brokers_loop import OtherBrokers
    from pykbroker.metadata.delta import MetadataDelta
    from pykbroker.metadata.image import MetadataImage
    from pykbroker.metadata.publisher import Steps
    from pykbroker.services import Services


class CoordinatorServices:
    """Both coordinators of a broker. Pass it every metadata update, and start run() in a nursery."""

    def __init__(
        self,
        broker: "Services",
        config: "BrokerConfig",
        producer_ids: Callable[[], ProducerIds],
        others: "Callable[[], OtherBrokers]",
    ) -> None:
        """`config` is without dynamic configs. `others` returns the sender of requests to other brokers."""
        self._broker = broker
        self.groups = GroupCoordinatorService(
            config,
            broker.clock,
            broker.replicas,
            lambda: self._partitions_of(GROUP_METADATA_TOPIC),
            image=lambda: broker.image,
            current=lambda: broker.config,
            authorizer=broker.authorizer,
        )
        self.transactions = TransactionCoordinatorService(
            config,
            broker.clock,
            broker.replicas,
            MarkerWriter(broker.replicas, self.groups),
            producer_ids=producer_ids,
            partitions=lambda: self._partitions_of(TRANSACTION_STATE_TOPIC),
            transaction_version=lambda: broker.image.features.finalized.get(TRANSACTION_VERSION, 0),
            elsewhere=ClusterAccess(broker.node_id, self._leader_of, others),
        )
        self._elections = (
            Elections(GROUP_METADATA_TOPIC, self.groups, broker.node_id),
            Elections(TRANSACTION_STATE_TOPIC, self.transactions, broker.node_id),
        )

    def _partitions_of(self, name: str) -> int | None:
        topic = self._broker.image.topics.get(name)
        return None if topic is None else len(topic.partitions)

    def _leader_of(self, tp: TopicPartition) -> int | None:
        partition = self._broker.image.topics.partition(*tp)
        return None if partition is None else partition.leader

    def on_metadata_update(self, delta: "MetadataDelta", image: "MetadataImage") -> "Steps":
        for elections in self._elections:
            yield from elections.on_metadata_update(delta, image)

    async def run(self) -> None:
        """Runs until cancelled."""
        async with trio.open_nursery() as nursery:
            nursery.start_soon(self.groups.runtime.run, name="group coordinator")
            nursery.start_soon(self.transactions.runtime.run, name="transaction coordinator")
            nursery.start_soon(self.transactions.markers.run, name="transaction markers")

    def close(self) -> None:
        self.groups.runtime.close()
        self.transactions.runtime.close()
