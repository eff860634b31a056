"""Operations that tell and move the leaders of partitions, and with them the coordinators."""

from pykbroker.admin.local.cluster import LocalCluster
from pykbroker.admin.local.nodes import Nodes
from pykbroker.admin.local.settling import PATIENCE, settle
from pykbroker.admin.operation import operation
from pykbroker.controller.controller import Controller
from pykbroker.controller.election_rules import may_lead, rules_of
from pykbroker.controller.leader_election import PREFERRED, partition_change
from pykbroker.controller.result import ControllerResult
from pykbroker.controller_link.auto_topic_creation import InternalTopic
from pykbroker.metadata.image import MetadataImage
from pykbroker.metadata.topic_names import GROUP_METADATA_TOPIC, TRANSACTION_STATE_TOPIC
from pykbroker.metadata.topics import NO_LEADER, PartitionImage, TopicImage


@operation
async def leader(kit: LocalCluster, topic: str, partition: int = 0) -> int | None:
    """The id of the broker that leads the partition, if any does."""
    await kit.nodes.spread()
    if not kit.nodes.serving():
        return None
    found = find_partition(kit.nodes.any().broker.image, topic, partition).leader
    return None if found == NO_LEADER else found


@operation
async def move_leader(kit: LocalCluster, topic: str, partition: int = 0, to: int | None = None) -> int:
    """Makes the broker `to`, or any other, the partition's leader and preferred leader, and returns its id. A broker
    without a replica takes over that of the old leader."""
    controller = kit.nodes.controller_for("moving a leader")
    before = find_partition(controller.image, topic, partition)
    if before.leader == NO_LEADER:
        raise ValueError(f"{topic}-{partition} has no leader to move: start one of the brokers {list(before.replicas)}")
    successor = _successor(kit.nodes, before, to)
    replaced = successor if successor in before.replicas else before.leader
    await _reassign(controller, topic, partition, [successor, *(one for one in before.replicas if one != replaced)])

    async def elected() -> int | None:
        await controller.execute(lambda image: _elect_preferred(controller, image, topic, partition))
        return successor if find_partition(controller.image, topic, partition).leader == successor else None

    new: int = await kit.wait(elected, lambda: f"broker {successor} is not in sync with {topic}-{partition}", PATIENCE)
    await settle(kit)
    return new


@operation
async def coordinator(kit: LocalCluster, group: str | None = None, transactional_id: str | None = None) -> int | None:
    """The id of the broker that coordinates the group or the transactional id, if any does."""
    return await leader(kit, *await _state_partition(kit, group, transactional_id))


@operation
async def move_coordinator(
    kit: LocalCluster, group: str | None = None, to: int | None = None, transactional_id: str | None = None
) -> int:
    """Makes the broker `to`, or any other, the coordinator of the group or the transactional id, and returns its id.
    All that share the partition of the internal topic move along."""
    kit.nodes.controller_for("moving a coordinator")
    return await move_leader(kit, *await _state_partition(kit, group, transactional_id), to)


def find_topic(image: MetadataImage, name: str) -> TopicImage:
    """Raises ValueError."""
    topic = image.topics.get(name)
    if topic is None:
        raise ValueError(f"there is no topic {name!r}: create it first")
    return topic


def find_partition(image: MetadataImage, topic: str, index: int) -> PartitionImage:
    """Raises ValueError."""
    partitions = find_topic(image, topic).partitions
    if index not in partitions:
        raise ValueError(f"topic {topic} has no partition {index!r}: it has {len(partitions)}, counted from 0")
    return partitions[index]


def _successor(nodes: Nodes, partition: PartitionImage, wanted: int | None) -> int:
    if wanted is not None:
        if not nodes.named(wanted)[0].is_serving:
            raise ValueError(f"broker {wanted} is down and cannot lead: start({wanted}) first")
        return wanted
    others = [node.number for node in nodes.serving() if node.number != partition.leader]
    if not others:
        raise ValueError(f"only broker {partition.leader} runs: start another one first")
    # Replicas in sync come first, and repeated moves go round.
    return min(others, key=lambda number: (number not in partition.isr, number < partition.leader, number))


async def _reassign(controller: Controller, topic: str, index: int, replicas: list[int]) -> None:
    from pykbroker.controller.reassignment import Wanted, alter_reassignments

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


async def _state_partition(kit: LocalCluster, group: str | None, transactional_id: str | None) -> tuple[str, int]:
    """The partition whose leader is the coordinator. Its topic is created as for the first client that asks."""
    broker = kit.nodes.any().broker
    if group is not None and transactional_id is None:
        topic, index = GROUP_METADATA_TOPIC, broker.groups.partition_for(group)
    elif transactional_id is not None and group is None:
        topic, index = TRANSACTION_STATE_TOPIC, broker.transactions.partition_for(transactional_id)
    else:
        raise ValueError("name either a group or a transactional_id")
    if topic not in broker.image.topics:
        await InternalTopic(topic, broker).create()
        await settle(kit)
    return topic, index
