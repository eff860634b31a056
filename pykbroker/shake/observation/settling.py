"""Waits until the clients have reacted to a mishap. Otherwise a test could end before a duplicate arrives."""

from contextlib import suppress
from math import inf

import trio

from pykbroker.admin.cluster import Cluster
from pykbroker.admin.groups import describe_group
from pykbroker.admin.topics import describe_topics
from pykbroker.admin.waits import wait_until_quiet
from pykbroker.node.advanceable_clock import MACHINE
from pykbroker.shake.mishaps.mishap import Mishap
from pykbroker.state.lag import positions

QUIET_SECONDS, MAX_QUIET_WAIT_SECONDS = 0.1, 2.0
MAX_SECONDS = 8.0  # counted from the mishap, so that it bounds all waits of a test together
RETRY_SECONDS = 1.0  # the longest wait for a retry, after the mishap has ended
WORK_SECONDS = 0.5  # the time for a consumer without commits to process what it has received
RESTART_SECONDS = 0.5  # the time for an application to replace a consumer that it has closed
_CHECK_SECONDS = 0.02


async def wait_for_reaction(mishap: Mishap) -> None:
    async def has_retried() -> bool | None:
        return not mishap.awaits_retry or None

    deadline, tick = mishap.reached_at + MAX_SECONDS, mishap.history.tick
    _ = await mishap.kit.within(mishap.reached_at + mishap.seconds + RETRY_SECONDS - MACHINE.monotonic(), has_retried)
    for group in mishap.evicted_groups:
        await _wait_for_group(mishap, group, deadline)
    if mishap.history.tick > tick:
        await wait_for_quiet(mishap.kit)


async def wait_for_quiet(cluster: Cluster) -> None:
    with suppress(TimeoutError):  # A client that writes without a break must not fail the test.
        await wait_until_quiet(cluster, QUIET_SECONDS, MAX_QUIET_WAIT_SECONDS)


async def _wait_for_group(mishap: Mishap, name: str, deadline: float) -> None:
    """Waits until the group has committed everything.

    Automatic commits take up to 5 s, so for a group that has never committed it is enough that all was delivered.
    """
    kit, history, delivered_at = mishap.kit, mishap.history, inf
    connected_at = MACHINE.monotonic()
    while MACHINE.monotonic() < deadline:
        group = await describe_group(kit, name, share_offsets=False)
        if group is None or not group.members:
            # A consumer that has closed does not come back, but the application may be about to create a new one.
            if mishap.recorder.is_connected(name):
                connected_at = MACHINE.monotonic()
            elif MACHINE.monotonic() > connected_at + RESTART_SECONDS:
                return
        elif topics := group.topics:
            late = [
                position
                for position in positions(group, await describe_topics(kit, topics, read_committed=True))
                if not position.is_at_end
            ]
            ends = {each.partition: each.end for each in history.deliveries if each.tick > mishap.reached_tick}
            if all(each.offsets and ends.get(each.partition, -1) >= each.offsets.records_end for each in late):
                delivered_at = min(delivered_at, MACHINE.monotonic())
            if not late or (name not in history.groups and MACHINE.monotonic() > delivered_at + WORK_SECONDS):
                return
        await trio.sleep(_CHECK_SECONDS)
