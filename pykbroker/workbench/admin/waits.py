"""Waits until groups are assigned or have consumed, or until the brokers are idle. Explains each timeout."""

from pykbroker.broker.metadata.topic_names import GROUP_METADATA_TOPIC
from pykbroker.broker.node.advanceable_clock import MACHINE
from pykbroker.workbench.admin.cluster import Cluster
from pykbroker.workbench.admin.fetches import (
    FIRST_FETCH_SECONDS,
    activity_of,
    connected_members,
    given_up,
    open_connections,
    unfetched,
)
from pykbroker.workbench.admin.groups import blocking_transactions, coordinator_hint, describe_group, describe_groups
from pykbroker.workbench.admin.local_broker import BrokerUnavailable, LocalBroker
from pykbroker.workbench.admin.operation import broker_call, operation
from pykbroker.workbench.admin.report import about_members, about_position, about_stopped, shortened
from pykbroker.workbench.admin.shaken_waits import ShakenWaits, extended, mishap_delay, settle
from pykbroker.workbench.admin.timing.markers import wait_for_markers
from pykbroker.workbench.admin.timing.timeouts import wait_for
from pykbroker.workbench.admin.topics import describe_topics, no_such_topic, topic_id
from pykbroker.workbench.state.lag import PartitionProgress, partition_lag, positions


@operation
async def wait_until_consumed(
    cluster: Cluster, group: str, topic: str | None = None, timeout: float | None = None
) -> None:
    """Waits until the group has committed all records that it can read, in `topic` or in all of its topics.

    A group without members has only the topics with committed offsets, so name the topic if its consumers have closed.
    """

    async def read_positions() -> list[PartitionProgress]:
        if (described := await describe_group(cluster, group)) is None:
            return []
        names = described.topics if topic is None else [topic]
        current = positions(described, await describe_topics(cluster, names, read_committed=True), names)
        forgiven = cluster.part(ShakenWaits).forgiven.get(group, {}) if described.members else {}
        return [
            at._replace(lag=0) if partition_lag(forgiven.get(at.partition), at.offsets) == 0 else at for at in current
        ]

    def are_at_end(current: list[PartitionProgress]) -> bool:
        return bool(current) and all(position.is_at_end for position in current)

    async def is_consumed() -> bool | None:
        if not are_at_end(current := await read_positions()):
            return None
        # The markers of a transaction that was just committed may make more records readable.
        unmarked = await wait_for_markers(cluster, sorted({position.partition.topic for position in current}))
        if unmarked:
            raise TimeoutError(f"group {group}: {unmarked}")
        return are_at_end(await read_positions()) or None

    async def missing() -> str:
        if hint := await coordinator_hint(cluster, group):
            return hint
        late = [position for position in await read_positions() if not position.is_at_end]
        blocked = await _about_transactions(cluster, group, {str(position.partition) for position in late})
        parts = [*shortened(list(map(about_position, late))), *(blocked or await about_members(cluster, group))]
        ids = {} if topic is None else await cluster.brokers.call_all(topic_id, topic)
        if topic is not None and ids and not any(ids.values()):
            parts.append(await no_such_topic(cluster, topic))
        if late and not blocked and await _are_fetched(cluster, group, late):
            parts.append("and its members' fetches have reached the end, but its commits have not")
        return f"group {group}: {', '.join(parts)}"

    try:
        await wait_for(cluster, is_consumed, missing, timeout)
    except TimeoutError:
        cluster.part(ShakenWaits).raise_if_ended()
        # A short timeout must not miss the offsets of a transaction that was just committed.
        await wait_for_markers(cluster, [GROUP_METADATA_TOPIC])
        if not await is_consumed():
            raise
    await settle(cluster)


async def _about_transactions(cluster: Cluster, group: str, partitions: set[str]) -> list[str]:
    """Describes the open transactions that have offsets of the group for these partitions."""
    return [
        f"the open transaction {name} has offsets for {', '.join(shortened(own))}, and no consumer can start there "
        "until it is committed or aborted"
        for name, blocked in (await blocking_transactions(cluster, group)).items()
        if (own := [partition for partition in blocked if partition in partitions])
    ]


async def _are_fetched(cluster: Cluster, name: str, late: list[PartitionProgress]) -> bool:
    """Returns whether the group's members have fetched these partitions to the end."""
    if (group := await describe_group(cluster, name, share_offsets=False)) is None:
        return False
    activities = await activity_of(cluster, group)
    reached = {
        partition: activities[member.client].offsets.get(str(partition), -1)
        for member in group.members
        for partition in member.partitions
    }
    return all(at.offsets is not None and reached.get(at.partition, -1) >= at.offsets.records_end for at in late)


async def why_not_assigned(
    cluster: Cluster, group: str, members: int, delay: float = FIRST_FETCH_SECONDS
) -> str | None:
    """Returns what wait_until_assigned() still waits for, or None. unfetched() describes `delay`."""
    described = await describe_group(cluster, group, share_offsets=False)
    if described is None or len(described.members) < members:
        return f"{len(described.members) if described else 0} of {members} members"
    if described.state != "Stable":
        return "it is rebalancing"
    if not any(member.partitions or member.tasks.get("active") for member in described.members):
        return "no member has a partition"
    groups = await describe_groups(cluster) | {group: described}
    activities = await activity_of(cluster, described)
    connections = {name for names in (await cluster.brokers.call_all(open_connections)).values() for name in names}
    if waiting := list(unfetched(described, groups.values(), activities, delay)):
        names = list(map(str, waiting))
        if blocked := await _about_transactions(cluster, group, set(names)):
            return ", ".join(blocked)
        shared = {
            member.client
            for member in described.members
            for partition in member.partitions.intersection(waiting)
            if connections.intersection(activities[member.client].fetched.get(str(partition), ()))
        }
        advice = (
            f" on a connection that is known to be the member's (if several consumers have the client id "
            f"{min(shared, default='')!r}, give each its own client.id)"
        )
        return f"{_no_fetches(names)}{advice if shared else ''}"
    topics = await describe_topics(cluster, described.subscribed, read_committed=True)
    online = [at for at in positions(described, topics) if at.offsets is not None]
    # Between the two rounds of a cooperative rebalance, the group is Stable, but moving partitions have no owner.
    if moving := given_up(described, activities).intersection(str(at.partition) for at in online):
        return f"no member has {', '.join(shortened(sorted(moving)))}"
    logs = {str(at.partition): at.offsets for at in online if at.offsets is not None}
    activities = {client: activity.in_range(logs) for client, activity in activities.items()}
    # Such a consumer resets its position later, and by default skips what was written until then.
    if lost := list(map(str, unfetched(described, groups.values(), activities, delay))):
        problem = f"the consumer's offset in {', '.join(shortened(lost))} is out of range, and it has not fetched since"
        return f"{problem} (keep polling it in a thread, and resume it if it is paused)"
    current = {client: activity.of_open(connections) for client, activity in activities.items()}
    abandoned = set(unfetched(described, groups.values(), current, delay))
    # A member that is still running keeps its position when it loses a connection.
    running = {name for names in (await cluster.brokers.call_all(connected_members)).values() for name in names}
    abandoned -= {each for member in described.members if member.id in running for each in member.partitions}
    # With a committed offset, the next consumer misses no record, however late it comes.
    idle = [str(at.partition) for at in online if at.partition in abandoned and at.offset is None]
    return _no_fetches(idle)


async def _about_idle_members(cluster: Cluster, name: str) -> list[str]:
    """Describes the members that have partitions, but have sent no fetch. The broker cannot see whether they poll."""
    if (group := await describe_group(cluster, name, share_offsets=False)) is None:
        return []
    activities = await activity_of(cluster, group)
    idle = {member.client for member in group.members if member.partitions and not activities[member.client].polled}
    return [
        f"member {client!r} has sent no fetch since the start or clear() (it may fetch only during poll(), so keep "
        "polling in a thread while the test waits)"
        for client in sorted(idle)[:1]
    ]


def _no_fetches(partitions: list[str]) -> str | None:
    return f"no consumer fetches from {', '.join(shortened(partitions))}" if partitions else None


@operation
async def wait_until_assigned(cluster: Cluster, group: str, members: int = 1, timeout: float | None = None) -> None:
    """Waits until the group has at least `members` members, which have their partitions and fetch from them."""

    async def is_assigned() -> bool | None:
        return not await why_not_assigned(cluster, group, members) or None

    async def missing() -> str:
        if hint := await coordinator_hint(cluster, group):
            return hint
        obstacle = await why_not_assigned(cluster, group, members)
        lines = []
        if not await blocking_transactions(cluster, group):
            lines = await _about_idle_members(cluster, group) or await about_members(cluster, group)
        return f"group {group}: {', '.join(filter(None, [obstacle, *lines]))}"

    try:
        await wait_for(cluster, is_assigned, missing, timeout)
    except TimeoutError:
        # The delay for a consumer that seeks must not make a short timeout expire.
        if await why_not_assigned(cluster, group, members, delay=0):
            raise


@operation
async def wait_until_quiet(cluster: Cluster, seconds: float = 0.2, timeout: float = 10.0) -> None:
    """Waits until nothing was written or committed for `seconds`."""
    if not 0 <= seconds <= timeout:
        raise ValueError(f"the quiet period of {seconds:g} s must be between 0 and the timeout of {timeout:g} s")
    if await settle(cluster):
        seconds += mishap_delay(cluster) or 0  # a client that the mishap holds up is quiet, but it has not finished
        timeout = await extended(cluster, timeout)
    deadline = MACHINE.monotonic() + timeout
    before = await _progress(cluster)

    async def moved() -> list[str] | None:
        nonlocal before
        now = await _progress(cluster)
        earlier, before = before, now
        return [name for name, state in now.items() if state != earlier.get(name)] or None

    busy: list[str] | None
    with cluster.part(ShakenWaits).waiting():
        while busy := await cluster.within(seconds, moved):
            if MACHINE.monotonic() + seconds > deadline:
                names = ", ".join(shortened(busy))
                raise TimeoutError(f"not within {timeout:g} s: writes or commits continue on: {names}")
    if not await cluster.brokers.serving():
        raise BrokerUnavailable(f"no client can write, because {', '.join(await about_stopped(cluster))}: call start()")


async def _progress(cluster: Cluster) -> dict[str, object]:
    """Returns all committed offsets and log end offsets.

    Counting commits would not show progress, because some consumers commit the same offsets again and again.
    """
    groups = await describe_groups(cluster)
    progress: dict[str, object] = {f"the offsets of group {name}": group.offsets for name, group in groups.items()}
    for ends in (await cluster.brokers.call_all(log_ends)).values():
        progress |= {f"partition {name}": end for name, end in ends.items()}
    return progress


@broker_call
async def log_ends(local: LocalBroker) -> dict[str, int]:
    return {
        str(partition.topic_partition): partition.log.log_end_offset
        for partition in local.broker.replicas.awake()
        if partition.is_leader and partition.topic_partition.topic != GROUP_METADATA_TOPIC
    }
