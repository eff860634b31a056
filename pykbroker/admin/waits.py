"""Waits for records, groups and silence, and what each says when its time is up."""

from pykbroker.admin.fetches import Fetches
from pykbroker.admin.groups import Backlog, Groups
from pykbroker.admin.local.cluster import LocalCluster
from pykbroker.admin.operation import operation
from pykbroker.admin.reader import TopicReader
from pykbroker.admin.report import about_members, shortened
from pykbroker.admin.topics import no_such_topic
from pykbroker.metadata.topic_names import GROUP_METADATA_TOPIC
from pykbroker.node.advanceable_clock import MACHINE
from pykbroker.serde.record import Record


@operation
async def wait_for_records(kit: LocalCluster, topic: str, count: int = 1, timeout: float = 10.0) -> list[Record]:
    """The topic's records since the start or clear, as soon as there are at least `count`."""
    reader = TopicReader(kit.nodes, topic)

    async def missing() -> str:
        told = f"{topic} has {reader.catch_up()} of {count} records"
        if not kit.nodes.serving():
            return f"{told}; no broker runs"
        if topic not in kit.nodes.any().broker.image.topics:
            return f"{told}; {await no_such_topic(kit, topic)}"
        hidden = TopicReader(kit.nodes, topic, committed=False).catch_up() - reader.catch_up()
        return f"{told}; {hidden} more are aborted or wait for the end of a transaction" if hidden > 0 else told

    return await kit.wait(lambda: reader.read() if reader.catch_up() >= count else None, missing, timeout)


@operation
async def poll_records(kit: LocalCluster, topic: str, offsets: dict[int, int], timeout: float = 10.0) -> list[Record]:
    """The records from these offsets of their partitions on, as soon as there is one; none when the time is up."""
    reader = TopicReader(kit.nodes, topic, offsets=offsets)
    return await kit.within(timeout, lambda: reader.read() or None) or []


@operation
async def wait_until_consumed(kit: LocalCluster, group: str, topic: str | None = None, timeout: float = 10.0) -> None:
    """Waits until the group has committed all records that it can read, of `topic` or of all that it reads."""
    backlog = Backlog(kit.nodes, group, topic)

    async def is_read() -> bool | None:
        positions = await backlog.positions()
        return True if positions and all(position.is_at_end for position in positions) else None

    async def missing() -> str:
        late = [position for position in await backlog.positions() if not position.is_at_end]
        told = [*shortened([f"partition {position}" for position in late]), *about_members(kit, group)]
        if topic is not None and kit.nodes.serving() and topic not in kit.nodes.any().broker.image.topics:
            told.append(await no_such_topic(kit, topic))
        reached = kit.part(Fetches).offsets(Groups(kit.nodes).members(group))
        if late and all(reached.get(position.partition, -1) >= position.end for position in late):
            told.append(
                "and its members are at the end without a commit: automatic commits come up to 5 s after the work "
                "(auto.commit.interval.ms), and a new group skips older records (auto.offset.reset=latest)"
            )
        return f"group {group}: {', '.join(told)}"

    _ = await kit.wait(is_read, missing, timeout)


@operation
async def wait_until_assigned(kit: LocalCluster, group: str, members: int = 1, timeout: float = 10.0) -> None:
    """Waits until the group has at least so many members, which have their partitions and fetch from them."""
    groups, fetches = Groups(kit.nodes), kit.part(Fetches)

    def obstacle() -> str | None:
        present = groups.members(group)
        if len(present) < members:
            return f"{len(present)} of {members} members"
        if not groups.is_stable(group):
            return "it is rebalancing"
        if not groups.has_work(group):
            return "no member has a partition"
        idle = [str(partition) for member in present for partition in fetches.unfetched(group, member)]
        return f"nobody fetches from {', '.join(shortened(idle))}" if idle else None

    def missing() -> str:
        return f"group {group}: {', '.join(filter(None, [obstacle(), *about_members(kit, group)]))}"

    _ = await kit.wait(lambda: None if obstacle() else True, missing, timeout)


@operation
async def wait_until_quiet(kit: LocalCluster, seconds: float = 0.2, timeout: float = 10.0) -> None:
    """Waits until nothing was written or committed for so many seconds."""
    if not 0 <= seconds <= timeout:
        raise ValueError(f"{seconds:g} s of quiet do not fit into a timeout of {timeout:g} s")
    ends = MACHINE.monotonic() + timeout
    before = _progress(kit)

    def moved() -> list[str] | None:
        nonlocal before
        earlier, before = before, _progress(kit)
        return [name for name, state in before.items() if state != earlier.get(name)] or None

    while busy := await kit.within(seconds, moved):
        if MACHINE.monotonic() + seconds > ends:
            raise TimeoutError(f"not within {timeout:g} s: still moving: {', '.join(shortened(busy))}")


def _progress(kit: LocalCluster) -> dict[str, object]:
    """Offsets count by their values, since some consumers commit the same ones again and again."""
    groups = Groups(kit.nodes)
    progress: dict[str, object] = {f"the offsets of group {name}": groups.committed(name) for name in groups.names()}
    for node in kit.nodes.serving():
        for partition in node.broker.replicas:
            if partition.is_leader and partition.topic_partition.topic != GROUP_METADATA_TOPIC:
                progress[f"partition {partition.topic_partition}"] = partition.log.log_end_offset
    return progress
