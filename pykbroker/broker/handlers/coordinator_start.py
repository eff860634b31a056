"""Keeps a client from getting NOT_COORDINATOR from a broker that is about to start that coordinator.

A broker's metadata names a coordinator before that coordinator has applied it, and another broker may apply it sooner
still. After NOT_COORDINATOR, librdkafka pauses its join for seconds, and never repeats the OffsetFetch of assign().
"""

from pykbroker.broker.services import Services


async def wait_for_group_coordinator(broker: Services, group_id: str) -> None:
    """Waits until this broker has applied the metadata that it has received, unless it coordinates the group."""
    if not broker.groups.runtime.is_active(broker.groups.partition_for(group_id)):
        await broker.controller.known()
