"""Records the log directory of each replica, as reported by its broker (ReplicationControlManager, KIP-858).

Unlike Kafka, it postpones the assignment of a replica that has returned empty, so that this replica cannot be elected
and make the others delete their records. Its broker repeats the request until the assignment is accepted.
"""

from collections.abc import Iterable
from functools import partial
from typing import TYPE_CHECKING

from pykbroker.broker.controller.cluster_control import check_broker_epoch
from pykbroker.broker.controller.election.election_rules import elr_enabled, may_lead, rules_of
from pykbroker.broker.controller.election.leader_election import ONLINE, UNCLEAN, Postpones, partition_change
from pykbroker.broker.controller.new_partitions import default_directory
from pykbroker.broker.controller.result import ControllerResult
from pykbroker.broker.metadata.empty_replicas import awaited_replicas, possible_holders
from pykbroker.broker.metadata.features import allows_directories
from pykbroker.broker.metadata.image import MetadataImage
from pykbroker.broker.metadata.registration import has_online_directory
from pykbroker.broker.metadata.topics import NO_LEADER, PartitionImage, TopicImage
from pykbroker.errors import KafkaError
from pykbroker.ids import DIRECTORY_LOST, DIRECTORY_MIGRATING, DIRECTORY_UNASSIGNED, Uuid, as_lost, is_lost
from pykbroker.protocol.error_codes import ErrorCode

if TYPE_CHECKING:
    from pykbroker.broker.config.broker_config import BrokerConfig
    from pykbroker.protocol.message import Message

Wanted = Iterable[tuple[Uuid, Uuid, int]]  # directory, topic, partition


def assign_replicas(
    image: MetadataImage,
    config: BrokerConfig,
    broker_id: int,
    broker_epoch: int,
    wanted: Wanted,
    postpones: Postpones | None = None,
) -> ControllerResult[list[int]]:
    """Returns an error code for each assignment. Raises KafkaError: UNSUPPORTED_VERSION, STALE_BROKER_EPOCH."""
    if not allows_directories(image.features.metadata_version):
        raise KafkaError(ErrorCode.UNSUPPORTED_VERSION, "Directory assignment is not supported yet.")
    online = check_broker_epoch(image, broker_id, broker_epoch).directories
    records: list[Message] = []
    codes: list[int] = []
    for directory, topic_id, index in wanted:
        topic = image.topics.by_id(topic_id)
        code = _error(topic, index, broker_id)
        if topic is not None and not code:
            partition = topic.partitions[index]
            recorded = partition.directory(broker_id)
            has_returned = recorded == as_lost(directory)
            if directory in online and not has_returned and _is_empty(image, partition, broker_id):
                # If all replicas are empty, the first that can lead is accepted and elected.
                others = set(possible_holders(image, partition)) - {broker_id}
                must_wait = bool(others) or not image.brokers[broker_id].is_active
                code = ErrorCode.REPLICA_NOT_AVAILABLE if must_wait else ErrorCode.NONE
                assigned = as_lost(recorded) if must_wait else directory
                records += _replace(image, config, topic, index, broker_id, assigned, postpones)
            elif directory not in online and _would_hide_replacement(partition, broker_id, directory):
                code = ErrorCode.REPLICA_NOT_AVAILABLE
                records += _change(image, config, topic, index, broker_id, recorded, postpones, is_online=False)
            else:
                is_online = directory in online
                records += _change(image, config, topic, index, broker_id, directory, postpones, is_online=is_online)
        codes.append(code)
    return ControllerResult(records, codes)


def _error(topic: TopicImage | None, index: int, broker_id: int) -> int:
    if topic is None:
        return ErrorCode.UNKNOWN_TOPIC_ID
    partition = topic.partitions.get(index)
    if partition is None:
        return ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
    return ErrorCode.NONE if broker_id in partition.replicas else ErrorCode.NOT_LEADER_OR_FOLLOWER


def _would_hide_replacement(partition: PartitionImage, broker_id: int, unregistered: Uuid) -> bool:
    """Returns whether an unregistered directory would overwrite the known directory of one of several replicas.

    A restarted Kafka broker can report its new directory before it has registered, with its previous epoch.
    """
    is_change = partition.directory(broker_id) not in (unregistered, DIRECTORY_UNASSIGNED, DIRECTORY_MIGRATING)
    return is_change and unregistered != DIRECTORY_LOST and len(partition.replicas) > 1


def _is_empty(image: MetadataImage, partition: PartitionImage, broker_id: int) -> bool:
    """Returns whether one of several replicas has lost its directory, and has not been in sync since."""
    if len(partition.replicas) == 1 or has_online_directory(image.brokers[broker_id], partition):
        return False
    if broker_id in partition.isr:
        # A restarted broker leaves all ISRs. Without ELR, the last member stays.
        return len(partition.isr) == 1 and not elr_enabled(image)
    # A replica leaves the ELR when it is marked as lost, and returns there only through the ISR.
    return not (broker_id in partition.elr and is_lost(partition.directory(broker_id)))


def _replace(
    image: MetadataImage,
    config: BrokerConfig,
    topic: TopicImage,
    index: int,
    broker_id: int,
    directory: Uuid,
    postpones: Postpones | None,
) -> list[Message]:
    """Returns the record that assigns an empty replica to `directory`, and removes it from the ELR.

    If the partition has waited only for empty replicas, any replica that is not marked as lost is elected.
    """
    partition = topic.partitions[index]
    marked = _in_directory(partition, broker_id, DIRECTORY_LOST)
    marked = marked._replace(elr=tuple(replica for replica in partition.elr if replica != broker_id))
    waits_in_vain = partition.leader == NO_LEADER and not awaited_replicas(image, marked)
    assigned = _in_directory(partition, broker_id, directory)
    record = partition_change(
        partition,
        topic.id,
        index,
        isr=partition.isr,
        is_acceptable=may_lead(image, assigned),
        rules=rules_of(image, config, topic, UNCLEAN if waits_in_vain else ONLINE),
        unclean_shutdown=(broker_id,),
        directories={broker_id: directory},
        postpones=postpones,
    )
    return [] if record is None else [record]


def _in_directory(partition: PartitionImage, broker_id: int, directory: Uuid) -> PartitionImage:
    directories = (directory if each == broker_id else partition.directory(each) for each in partition.replicas)
    return partition._replace(directories=tuple(directories))


def _change(
    image: MetadataImage,
    config: BrokerConfig,
    topic: TopicImage,
    index: int,
    broker_id: int,
    directory: Uuid,
    postpones: Postpones | None,
    *,
    is_online: bool,
) -> list[Message]:
    """Returns the record that assigns the replica to `directory`.

    If the directory is offline, the replica leaves the ISR and another leader is elected, uncleanly if the topic allows
    it.
    """
    partition = topic.partitions[index]
    may_lead_now = may_lead(image, _in_directory(partition, broker_id, directory))
    record = partition_change(
        partition,
        topic.id,
        index,
        isr=[replica for replica in partition.isr if is_online or replica != broker_id],
        is_acceptable=lambda replica: may_lead_now(replica) and (is_online or replica != broker_id),
        rules=rules_of(image, config, topic, ONLINE if is_online else None),
        directory_of=partial(default_directory, image),
        directories={broker_id: directory},
        postpones=postpones,
    )
    return [] if record is None else [record]
