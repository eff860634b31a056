"""Lets the broker that first held the internal topics stop last, if all nodes are stopped together.

Only the last replica in sync can lead alone later. Without this order, a broker that once ran alone would wait for the
brokers that its internal topics have since grown to. Only the time of a shutdown changes, and no rule of elections.
"""

from collections.abc import Callable
from typing import TYPE_CHECKING

import trio

from pykbroker.broker.controller_link.internal_replicas import FACTOR_SETTINGS, has_several_voters
from pykbroker.broker.metadata.image import BrokerRegistration, MetadataImage
from pykbroker.broker.metadata.publisher import MetadataPublisher
from pykbroker.broker.metadata.topics import TopicImage

if TYPE_CHECKING:
    from pykbroker.broker.raft.quorum.quorum_view import QuorumView

# A node cannot know whether the others were told to stop too, so it waits at most these seconds after its own stop.
BROKER_WAIT, CONTROLLER_WAIT = 1.0, 2.0


def first_holder(image: MetadataImage, quorum: QuorumView | None) -> int | None:
    """Returns the broker from which an internal topic has grown, unless its controllers keep it from running alone."""
    if has_several_voters(quorum):
        return None
    origins = (_origin(topic, image) for topic in map(image.topics.get, FACTOR_SETTINGS) if topic is not None)
    holder = next((origin for origin in origins if origin is not None), None)
    needs_other_broker = quorum is not None and any(
        voter != holder and voter in image.brokers for voter in quorum.voters
    )
    return None if needs_other_broker else holder


def _origin(topic: TopicImage, image: MetadataImage) -> int | None:
    """Returns the broker from which the topic has grown. The metadata does not record that, so this infers it.

    Growth appends replicas, whereas the partitions that are created on several brokers begin with different ones.
    A topic with one partition lacks that sign, so only the lowest broker id counts for it.
    """
    partitions = topic.partitions.values()
    firsts = {partition.replicas[0] for partition in partitions}
    has_grown = any(len(partition.replicas) > 1 and partition.partition_epoch > 0 for partition in partitions)
    if not has_grown or len(firsts) > 1:
        return None
    [first] = firsts
    return first if len(partitions) > 1 or first == min(image.brokers, default=None) else None


async def wait_for_other_brokers(publisher: MetadataPublisher, holder: int, stopped_at: float) -> None:
    """Waits until the other brokers have begun their controlled shutdowns, which removes them from the ISRs."""
    await _wait_for(publisher, lambda broker: broker.is_active and broker.id != holder, stopped_at + BROKER_WAIT)


async def wait_for_shutdowns(publisher: MetadataPublisher, holder: int, stopped_at: float) -> None:
    """Keeps the only controller running for the first holder's controlled shutdown, and for any that has begun."""

    def needs_controller(broker: BrokerRegistration) -> bool:
        return not broker.fenced and (broker.id == holder or broker.in_controlled_shutdown)

    await _wait_for(publisher, needs_controller, stopped_at + CONTROLLER_WAIT)


async def _wait_for(
    publisher: MetadataPublisher, is_awaited: Callable[[BrokerRegistration], bool], deadline: float
) -> None:
    with trio.move_on_at(deadline):
        while any(map(is_awaited, publisher.newest.brokers.values())):
            await publisher.wait_for_offset(publisher.newest.offset + 1)
