"""The records that a newly elected controller writes first (ActivationRecordsGenerator, KIP-868)."""

from collections.abc import Iterable, Mapping, Sequence
from typing import TYPE_CHECKING

from pykbroker.broker.controller.election.election_rules import rules_of
from pykbroker.broker.metadata.features import allows_transactions, highest_metadata_version
from pykbroker.broker.metadata.image import BROKER_RESOURCE, METADATA_VERSION, MetadataImage
from pykbroker.ids import Uuid

if TYPE_CHECKING:
    from pykbroker.broker.config.broker_config import BrokerConfig
    from pykbroker.protocol.message import Message


def min_isr_to_store(config: BrokerConfig) -> int | None:
    """Returns None in ZooKeeper mode, where a stored min.insync.replicas would hide later edits of the setting.

    ELR stays safe there, because the controller takes the setting from its brokers. A configured quorum does not.
    """
    has_quorum = config.controller_quorum_voters or config.controller_quorum_bootstrap_servers
    return None if config.has_zookeeper_setup and not has_quorum else config.min_insync_replicas


def bootstrap_records(formatted: Sequence[Message] | None, min_insync_replicas: int | None) -> list[Message]:
    """Returns the first records of an empty metadata log, as one transaction.

    If `formatted` is given, its records are used. Otherwise the records set only the latest metadata.version. If ELR is
    enabled, min.insync.replicas becomes a dynamic cluster default, so that it changes on all brokers together
    (KIP-966), unless it is None.
    """
    from pykbroker.protocol.persisted.metadata.begin_transaction_record import BeginTransactionRecord
    from pykbroker.protocol.persisted.metadata.config_record import ConfigRecord
    from pykbroker.protocol.persisted.metadata.end_transaction_record import EndTransactionRecord
    from pykbroker.protocol.persisted.metadata.feature_level_record import FeatureLevelRecord

    latest = highest_metadata_version(unstable=False)
    records = list(formatted or [FeatureLevelRecord(name=METADATA_VERSION, feature_level=latest)])
    levels = {record.name: record.feature_level for record in records if isinstance(record, FeatureLevelRecord)}
    if levels.get("eligible.leader.replicas.version") and min_insync_replicas is not None:
        records.append(
            ConfigRecord(
                resource_type=BROKER_RESOURCE,
                resource_name="",
                name="min.insync.replicas",
                value=str(min_insync_replicas),
            )
        )
    if not allows_transactions(levels.get(METADATA_VERSION, 0)):
        return records
    return [BeginTransactionRecord(name="Bootstrap records"), *records, EndTransactionRecord()]


def clear_outdated_elr(image: MetadataImage, config: BrokerConfig) -> list[Message]:
    """Returns the records that clear the ELR of each partition whose leader can commit without it.

    A lower min.insync.replicas in the static settings causes that, because no ClearElrRecord comes with it.
    """
    outdated = [
        (topic.id, index)
        for topic, index, partition in image.topics.partitions()
        if partition.elr and len(partition.isr) >= rules_of(image, config, topic).min_isr
    ]
    if not outdated:
        return []
    from pykbroker.protocol.persisted.metadata.partition_change_record import PartitionChangeRecord

    return [
        PartitionChangeRecord(topic_id=topic_id, partition_id=index, eligible_leader_replicas=[])
        for topic_id, index in outdated
    ]


def abort_transaction() -> Message:
    """Returns the record that aborts a metadata transaction left open by the previous leader."""
    from pykbroker.protocol.persisted.metadata.abort_transaction_record import AbortTransactionRecord

    return AbortTransactionRecord(reason="Controller failover")


def controller_registration(
    node_id: int,
    incarnation_id: Uuid,
    listeners: Iterable[tuple[str, str, int, int]],
    features: Mapping[str, tuple[int, int]],
) -> Message:
    """Returns the record that registers a controller (KIP-919). A listener is (name, host, port, security protocol)."""
    from pykbroker.protocol.persisted.metadata.register_controller_record import (
        ControllerEndpoint,
        ControllerFeature,
        RegisterControllerRecord,
    )

    return RegisterControllerRecord(
        controller_id=node_id,
        incarnation_id=incarnation_id,
        end_points=[ControllerEndpoint(*listener) for listener in listeners],
        features=[ControllerFeature(name, low, high) for name, (low, high) in features.items()],
    )
