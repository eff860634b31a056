"""Operations that return or move partition leaders. Moving the leader of an internal topic moves a coordinator."""

from pykbroker.broker.controller.controller import Controller
from pykbroker.broker.controller.election.election_rules import may_lead, rules_of
from pykbroker.broker.controller.election.leader_election import PREFERRED, partition_change
from pykbroker.broker.controller.result import ControllerResult
from pykbroker.broker.controller_link.auto_topic_creation import InternalTopic
from pykbroker.broker.metadata.image import MetadataImage
from pykbroker.broker.metadata.topic_names import GROUP_METADATA_TOPIC, TRANSACTION_STATE_TOPIC
from pykbroker.broker.metadata.topics import NO_LEADER, PartitionImage, TopicImage
from pykbroker.workbench.admin.cluster import Cluster
from pykbroker.workbench.admin.local_broker import BrokerUnavailable, LocalBroker
from pykbroker.workbench.admin.notices.lookups import note_lookup
from pykbroker.workbench.admin.operation import broker_call, operation
from pykbroker.workbench.admin.settling import SETTLE_TIMEOUT, settle


@operation
async def leader(cluster: Cluster, topic: str, partition: int = 0) -> int | None:
    """Returns the id of the broker that leads the partition, or None while the partition is offline.

    Raises ValueError if there is no such partition.
    """
    await cluster.spread()
    try:
        number = await cluster.brokers.call_any(leader_in_metadata, topic, partition)
    except BrokerUnavailable:
        return None
    return None if number == NO_LEADER else number


@broker_call
async def leader_in_metadata(local: LocalBroker, topic: str, partition: int) -> int:
    return find_partition(local.broker.image, topic, partition).leader


@operation
async def move_leader(cluster: Cluster, topic: str, partition: int = 0, to: int | None = None) -> int:
    """Makes a broker the partition's leader and preferred leader, and returns its id.

    The broker is `to`, or by default any broker but the current leader. If it has no replica, it takes over the replica
    of the old leader.
    """
    controller = cluster.controller_for("moving a leader")
    before = find_partition(controller.image, topic, partition)
    if before.leader == NO_LEADER:
        raise ValueError(
            f"cannot move the leadership of {topic}-{partition}, because it is offline and has no leader: "
            f"start one of the brokers {list(before.replicas)}"
        )
    successor = await _successor(cluster, before, to)
    replaced = successor if successor in before.replicas else before.leader
    await _reassign(
        controller, topic, partition, [successor, *(number for number in before.replicas if number != replaced)]
    )

    async def elected() -> int | None:
        await controller.execute(lambda image: _elect_preferred(controller, image, topic, partition))
        return successor if find_partition(controller.image, topic, partition).leader == successor else None

    new = await cluster.wait(
        elected, lambda: f"broker {successor} is not in sync with {topic}-{partition}", SETTLE_TIMEOUT
    )
    await settle(cluster)
    return new


@operation
async def coordinator(cluster: Cluster, group: str | None = None, *, transactional_id: str | None = None) -> int | None:
    """Returns the id of the broker that coordinates the group or the transactional id, or None if none does."""
    note_lookup(cluster, "coordinator", group=group, transactional_id=transactional_id)
    return await leader(cluster, *await _state_partition(cluster, group, transactional_id))


@operation
async def move_coordinator(
    cluster: Cluster, group: str | None = None, to: int | None = None, *, transactional_id: str | None = None
) -> int:
    """Makes a broker the coordinator of the group or the transactional id, and returns its id.

    The broker is `to`, or by default any broker but the current coordinator. All groups or transactional ids in the
    same partition of the internal topic move too. In a test kit that topic has one partition by default, so all of them
    move.
    """
    cluster.controller_for("moving a coordinator")
    note_lookup(cluster, "move_coordinator", group=group, transactional_id=transactional_id)
    return await move_leader(cluster, *await _state_partition(cluster, group, transactional_id), to)


def find_topic(image: MetadataImage, name: str) -> TopicImage:
    """Returns the topic's metadata. Raises ValueError if there is no such topic."""
    topic = image.topics.get(name)
    if topic is None:
        raise ValueError(f"there is no topic {name!r}: create it first")
    return topic


def find_partition(image: MetadataImage, topic: str, index: int) -> PartitionImage:
    """Returns the partition's metadata. Raises ValueError if there is no such partition."""
    partitions = find_topic(image, topic).partitions
    if index not in partitions:
        raise ValueError(f"topic {topic} has no partition {index!r}: it has {len(partitions)}, counted from 0")
    return partitions[index]


async def _successor(cluster: Cluster, partition: PartitionImage, wanted: int | None) -> int:
    serving = await cluster.brokers.serving()
    if wanted is not None:
        if cluster.brokers.named(wanted)[0] not in serving:
            raise ValueError(f"broker {wanted} is down and cannot lead: start({wanted}) first")
        return wanted
    others = [number for number in serving if number != partition.leader]
    if not others:
        raise ValueError(f"only broker {partition.leader} is running: start another broker to move the leader to")
    # Replicas in sync come first, and repeated moves cycle through the brokers.
    return min(others, key=lambda number: (number not in partition.isr, number < partition.leader, number))


async def _reassign(controller: Controller, topic: str, index: int, replicas: list[int]) -> None:
    from pykbroker.broker.controller.reassignment import Wanted, alter_reassignments

    wanted = [Wanted(topic, index, replicas)]
    [error] = await controller.execute_in_turns(
        lambda image: alter_reassignments(image, controller.config, wanted, may_change_factor=True)
    )
    if error is not None:
        raise error


def _elect_preferred(controller: Controller, image: MetadataImage, name: str, index: int) -> ControllerResult[None]:
    topic, partition = find_topic(image, name), find_partition(image, name, index)
    rules = rules_of(image, controller.config, topic, PREFERRED)
    record = partition_change(
        partition, topic.id, index, isr=partition.isr, is_acceptable=may_lead(image, partition), rules=rules
    )
    return ControllerResult([] if record is None else [record], None)


async def _state_partition(cluster: Cluster, group: str | None, transactional_id: str | None) -> tuple[str, int]:
    """Returns the partition whose leader is the coordinator."""
    topic, index, is_new = await cluster.brokers.call_any(provide_state_partition, group, transactional_id)
    if is_new:
        await settle(cluster)
    return topic, index


@broker_call(timeout=60.0)
async def provide_state_partition(
    local: LocalBroker, group: str | None, transactional_id: str | None
) -> tuple[str, int, bool]:
    """Returns the internal topic, the partition, and whether this call had to create the topic."""
    broker = local.broker
    if group is not None and transactional_id is None:
        topic, index = GROUP_METADATA_TOPIC, broker.groups.partition_for(group)
    elif transactional_id is not None and group is None:
        topic, index = TRANSACTION_STATE_TOPIC, broker.transactions.partition_for(transactional_id)
    else:
        raise ValueError("name either a group or a transactional_id")
    if is_new := topic not in broker.image.topics:
        await InternalTopic(topic, broker).create()
    return topic, index, is_new
