"""Registration, fencing and controlled shutdown of brokers (KIP-631, KIP-841, KIP-966).

Kafka: ClusterControlManager, ReplicationControlManager.
"""

from collections.abc import Iterable, Iterator, Mapping
from typing import TYPE_CHECKING

from pykbroker.broker.controller.election.election_rules import elr_enabled, rules_of
from pykbroker.broker.controller.election.leader_election import Postpones, partition_change
from pykbroker.broker.controller.new_partitions import is_active
from pykbroker.broker.metadata.features import allows_controller_unregistration, allows_directories
from pykbroker.broker.metadata.image import METADATA_VERSION, BrokerRegistration, MetadataImage
from pykbroker.broker.metadata.registration import has_online_directory
from pykbroker.broker.metadata.topics import NO_LEADER, PartitionImage, TopicImage
from pykbroker.errors import KafkaError
from pykbroker.ids import Uuid
from pykbroker.protocol.error_codes import ErrorCode

if TYPE_CHECKING:
    from pykbroker.broker.config.broker_config import BrokerConfig
    from pykbroker.protocol.message import Message
    from pykbroker.protocol.messages.broker_registration import BrokerRegistrationRequest, Feature
    from pykbroker.protocol.persisted.metadata.register_broker_record import RegisterBrokerRecord

NO_BROKER = -1
MANY_PARTITIONS = 1000


def check_broker_epoch(image: MetadataImage, broker_id: int, epoch: int) -> BrokerRegistration:
    """Returns the broker's registration.

    Raises KafkaError(STALE_BROKER_EPOCH) if it is missing or has another epoch.
    """
    broker = image.brokers.get(broker_id)
    if broker is None:
        raise KafkaError(ErrorCode.STALE_BROKER_EPOCH, f"No broker registration found for broker id {broker_id}")
    if broker.epoch != epoch:
        raise KafkaError(
            ErrorCode.STALE_BROKER_EPOCH, f"Expected broker epoch {broker.epoch}, but got broker epoch {epoch}"
        )
    return broker


class ClusterControl:
    """Builds the records for broker state changes from one image. Only `postpones` has side effects."""

    def __init__(self, image: MetadataImage, config: BrokerConfig, postpones: Postpones | None = None) -> None:
        self._postpones = postpones
        self._image = image
        self._config = config
        self._is_active = is_active(image)

    # Registration

    def register(
        self, request: BrokerRegistrationRequest, new_epoch: int, *, has_session: bool
    ) -> tuple[list[Message], int]:
        """Returns (records, broker epoch) for a broker's registration.

        `new_epoch` is the offset that the first record will get. `has_session` means that the process that last
        registered with this id is still alive. Raises KafkaError: INCONSISTENT_CLUSTER_ID,
        DUPLICATE_BROKER_REGISTRATION, INVALID_REGISTRATION, UNSUPPORTED_VERSION.
        """
        existing = self._image.brokers.get(request.broker_id)
        same = existing is not None and existing.incarnation_id == request.incarnation_id
        self._check_registration(request, has_session=has_session and not same)
        record = self._registration_record(request)
        records: list[Message] = []
        if existing is not None and same:
            record.fenced = existing.fenced
            record.in_controlled_shutdown = existing.in_controlled_shutdown
            record.broker_epoch = existing.epoch
        else:
            clean = existing is not None and request.previous_broker_epoch == existing.epoch
            if existing is None or not (clean and self._is_single_node(existing, request.log_dirs)):
                records.extend(self._after_shutdown(request.broker_id, clean=clean))
            record.broker_epoch = new_epoch
        return [*records, record], record.broker_epoch

    def _check_registration(self, request: BrokerRegistrationRequest, *, has_session: bool) -> None:
        cluster_id = self._image.cluster_id
        if request.cluster_id != cluster_id:
            raise KafkaError(
                ErrorCode.INCONSISTENT_CLUSTER_ID,
                f"Expected cluster ID {cluster_id}, but got cluster ID {request.cluster_id}",
            )
        if has_session:
            raise KafkaError(
                ErrorCode.DUPLICATE_BROKER_REGISTRATION,
                "Another broker is registered with that broker id. If the broker was recently restarted this should "
                "self-resolve once the heartbeat manager expires the broker's session.",
            )
        if request.is_migrating_zk_broker:
            raise KafkaError(ErrorCode.BROKER_ID_NOT_REGISTERED, "Controller does not support registering ZK brokers.")
        if allows_directories(self._image.features.metadata_version):
            self._check_directories(request.broker_id, request.log_dirs)

    def _check_directories(self, broker_id: int, directories: list[Uuid]) -> None:
        if not directories:
            raise _invalid("No directories specified in request")
        if any(directory[:15] == bytes(15) and directory[15] < 100 for directory in directories):
            raise _invalid("Reserved directory ID in request")
        if len(set(directories)) != len(directories):
            raise _invalid("Duplicate directory ID in request")
        for other in self._image.brokers.values():
            for directory in directories:
                if other.id != broker_id and directory in other.directories:
                    raise _invalid(f"Broker {other.id} is already registered with directory {directory}")

    def _registration_record(self, request: BrokerRegistrationRequest) -> RegisterBrokerRecord:
        from pykbroker.protocol.persisted.metadata.register_broker_record import (
            BrokerEndpoint,
            BrokerFeature,
            RegisterBrokerRecord,
        )

        finalized = self._image.features.finalized
        _check_features(request.features, finalized)
        record = RegisterBrokerRecord(
            broker_id=request.broker_id,
            incarnation_id=request.incarnation_id,
            rack=request.rack,
            end_points=[
                BrokerEndpoint(name=e.name, host=e.host, port=e.port, security_protocol=e.security_protocol)
                for e in request.listeners
            ],
            features=[
                BrokerFeature(
                    name=f.name,
                    min_supported_version=f.min_supported_version,
                    max_supported_version=f.max_supported_version,
                )
                for f in request.features
            ],
        )
        if allows_directories(self._image.features.metadata_version):
            record.log_dirs = list(request.log_dirs)
        return record

    # Broker state changes

    def fence(self, broker: BrokerRegistration) -> list[Message]:
        """Returns the records that fence the broker and remove it from all ISRs.

        The only broker of a cluster may stay in its ISRs if it has many partitions (see `_is_single_node`).
        """
        from pykbroker.protocol.persisted.metadata.broker_registration_change_record import (
            BrokerRegistrationChangeRecord,
        )

        records = [] if self._is_single_node(broker, broker.directories) else self._without(broker.id)
        records.append(BrokerRegistrationChangeRecord(broker_id=broker.id, broker_epoch=broker.epoch, fenced=1))
        return records

    def unfence(self, broker: BrokerRegistration) -> list[Message]:
        """Returns the records that unfence the broker and elect it for leaderless partitions where it is eligible."""
        from pykbroker.protocol.persisted.metadata.broker_registration_change_record import (
            BrokerRegistrationChangeRecord,
        )

        records: list[Message] = [
            BrokerRegistrationChangeRecord(broker_id=broker.id, broker_epoch=broker.epoch, fenced=-1)
        ]
        for topic, index, partition in self._partitions():
            if partition.leader == NO_LEADER:
                records.extend(self._update(topic, index, partition, add=broker.id))
        return records

    def unregister(self, broker_id: int) -> list[Message]:
        """Returns the records that remove a broker permanently. Raises KafkaError(BROKER_ID_NOT_REGISTERED)."""
        from pykbroker.protocol.persisted.metadata.unregister_broker_record import UnregisterBrokerRecord

        broker = self._image.brokers.get(broker_id)
        if broker is None:
            raise KafkaError(ErrorCode.BROKER_ID_NOT_REGISTERED, f"Broker ID {broker_id} is not currently registered")
        return [*self._without(broker_id), UnregisterBrokerRecord(broker_id=broker_id, broker_epoch=broker.epoch)]

    def unregister_controller(self, controller_id: int) -> list[Message]:
        """Returns the record that removes a controller permanently. Raises KafkaError."""
        from pykbroker.protocol.persisted.metadata.unregister_controller_record import UnregisterControllerRecord

        if not allows_controller_unregistration(self._image.features.metadata_version):
            raise KafkaError(
                ErrorCode.UNSUPPORTED_VERSION,
                "The current MetadataVersion is too old to support controller unregistration.",
            )
        if controller_id not in self._image.controllers:
            raise KafkaError(
                ErrorCode.CONTROLLER_ID_NOT_REGISTERED, f"Controller ID {controller_id} is not currently registered."
            )
        return [UnregisterControllerRecord(controller_id=controller_id)]

    def begin_controlled_shutdown(self, broker: BrokerRegistration) -> list[Message]:
        """Returns the records that start a controlled shutdown and move leadership to other brokers (KIP-841)."""
        from pykbroker.protocol.persisted.metadata.broker_registration_change_record import (
            BrokerRegistrationChangeRecord,
        )

        records: list[Message] = []
        if not broker.in_controlled_shutdown:
            records.append(
                BrokerRegistrationChangeRecord(broker_id=broker.id, broker_epoch=broker.epoch, in_controlled_shutdown=1)
            )
        return [*records, *self._without(broker.id)]

    def cordon(self, broker: BrokerRegistration, directories: list[Uuid] | None) -> list[Message]:
        """Returns the record that sets the broker's cordoned directories (KIP-1066). None means no change."""
        from pykbroker.protocol.persisted.metadata.broker_registration_change_record import (
            BrokerRegistrationChangeRecord,
        )

        if directories is None or tuple(directories) == broker.cordoned_directories:
            return []
        return [
            BrokerRegistrationChangeRecord(
                broker_id=broker.id, broker_epoch=broker.epoch, cordoned_log_dirs=list(directories)
            )
        ]

    def directories_offline(self, broker: BrokerRegistration, offline: Iterable[Uuid]) -> list[Message]:
        """Returns the records for failed log directories. Their replicas leave the ISR and lose leadership."""
        from pykbroker.protocol.persisted.metadata.broker_registration_change_record import (
            BrokerRegistrationChangeRecord,
        )

        gone = [directory for directory in broker.directories if directory in set(offline)]
        if not gone:
            return []
        records: list[Message] = []
        for topic, index, partition in self._partitions():
            if partition.directory(broker.id) in gone:
                records.extend(self._update(topic, index, partition, remove=broker.id))
        left = [directory for directory in broker.directories if directory not in gone]
        change = BrokerRegistrationChangeRecord(broker_id=broker.id, broker_epoch=broker.epoch, log_dirs=left)
        return [*records, change]

    def leads_anything(self, broker_id: int) -> bool:
        """Returns whether the broker leads a partition that it must give up before shutting down."""
        broker = self._image.brokers[broker_id]
        if self._is_single_node(broker, broker.directories):
            return False
        return any(partition.leader == broker_id for _, _, partition in self._partitions())

    def _is_single_node(self, broker: BrokerRegistration, directories: Iterable[Uuid]) -> bool:
        """Returns whether `broker` is the only broker, runs the controller and has MANY_PARTITIONS partitions or more.

        Such a broker keeps its leadership across a clean restart, because rewriting all partitions would dominate the
        restart time and no other node could lead. Returns False if a registered directory is not in `directories`.
        """
        config, image = self._config, self._image
        is_ours = broker.id == config.node_id and {"broker", "controller"} <= set(config.process_roles)
        if not is_ours or len(image.brokers) > 1 or not set(broker.directories) <= set(directories):
            return False
        return sum(len(topic.partitions) for topic in image.topics) >= MANY_PARTITIONS

    def _without(self, broker_id: int) -> list[Message]:
        records: list[Message] = []
        for topic, index, partition in self._partitions():
            if broker_id in partition.isr:
                records.extend(self._update(topic, index, partition, remove=broker_id))
        return records

    def _after_shutdown(self, broker_id: int, *, clean: bool) -> list[Message]:
        """Returns the records that remove a restarted broker from all ISRs.

        After an unclean shutdown it also leaves all ELRs, because it may have lost acknowledged records.
        """
        if clean or not elr_enabled(self._image):
            return self._without(broker_id)
        records: list[Message] = []
        for topic, index, partition in self._partitions():
            if broker_id in partition.isr or broker_id in partition.elr:
                records.extend(self._update(topic, index, partition, unclean=broker_id))
        return records

    def _update(
        self,
        topic: TopicImage,
        index: int,
        partition: PartitionImage,
        *,
        remove: int = NO_BROKER,
        add: int = NO_BROKER,
        unclean: int = NO_BROKER,
    ) -> list[Message]:
        def is_acceptable(replica: int) -> bool:
            if replica in (remove, unclean) or not (replica == add or self._is_active(replica)):
                return False
            return has_online_directory(self._image.brokers[replica], partition)

        record = partition_change(
            partition,
            topic.id,
            index,
            isr=[replica for replica in partition.isr if replica not in (remove, unclean)],
            is_acceptable=is_acceptable,
            rules=rules_of(self._image, self._config, topic),
            unclean_shutdown=(unclean,),
            postpones=self._postpones,
        )
        return [] if record is None else [record]

    def _partitions(self) -> Iterator[tuple[TopicImage, int, PartitionImage]]:
        return self._image.topics.partitions()


def _check_features(features: list[Feature], finalized: Mapping[str, int]) -> None:
    offered = {f.name: (f.min_supported_version, f.max_supported_version) for f in features}
    for name, (low, high) in offered.items():
        _check_range(name, finalized.get(name, 0), low, high)
    if METADATA_VERSION not in offered:
        raise _invalid("Request features do not contain 'metadata.version'")
    for name, level in finalized.items():
        if name not in offered:
            _check_range(name, level, 0, 0)


def _check_range(name: str, finalized: int, low: int, high: int) -> None:
    if not low <= finalized <= high:
        raise KafkaError(
            ErrorCode.UNSUPPORTED_VERSION,
            f"Unable to register because the broker does not support finalized version {finalized} of {name}. "
            f"The broker wants a version between {low} and {high}, inclusive.",
        )


def _invalid(message: str) -> KafkaError:
    return KafkaError(ErrorCode.INVALID_REGISTRATION, message)
