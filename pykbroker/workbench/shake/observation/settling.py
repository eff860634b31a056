"""Waits until the clients have reacted to a mishap. Otherwise a test could end before a duplicate arrives."""

from contextlib import suppress
from functools import partial
from math import inf

import trio

from pykbroker.broker.coordinator.group.classic.adaptive_delay import KAFKAS_DELAY_MS
from pykbroker.broker.node.advanceable_clock import MACHINE
from pykbroker.workbench.admin.cluster import Cluster
from pykbroker.workbench.admin.groups import describe_group
from pykbroker.workbench.admin.local_broker import BrokerUnavailable
from pykbroker.workbench.admin.shaken_waits import ShakenWaits
from pykbroker.workbench.admin.topics import describe_topics
from pykbroker.workbench.admin.waits import wait_until_quiet
from pykbroker.workbench.shake.mishaps.mishap import Mishap
from pykbroker.workbench.shake.observation import damage
from pykbroker.workbench.shake.observation.baseline import Baseline
from pykbroker.workbench.shake.observation.evidence import Evidence
from pykbroker.workbench.shake.observation.inspection import gather_evidence
from pykbroker.workbench.shake.observation.recorder import Recorder
from pykbroker.workbench.state.lag import positions

QUIET_SECONDS, MAX_QUIET_WAIT_SECONDS = 0.1, 2.0
MAX_SECONDS = 8.0  # counted from the mishap, so that it bounds all waits of a test together
RETRY_SECONDS = 1.0  # the longest wait for a retry, after the mishap has ended
WORK_SECONDS = 0.5  # the time for a consumer without commits to process what it has received
RESTART_SECONDS = 0.5  # the time for an application to replace a consumer that it has closed
LOSS_SECONDS = 2.0  # the time for a connected service to write output whose input it has committed
REJOIN_SECONDS = 3.0  # the time for a connected consumer to join again, after it has learned of its removal
_CHECK_SECONDS = 0.02


async def wait_for_clients(recorder: Recorder, mishap: Mishap | None, baseline: Baseline | None) -> None:
    """Waits at the end of a test until its clients have gone or settled, and notes which groups have no consumer.

    Connected clients must be quiet for 0.1 s, or for up to 2 s if output is missing. After an eviction, it also waits
    for the group to catch up, until 8 s after the mishap.
    """
    recorder.ended_at = ended_at = recorder.ended_at or MACHINE.monotonic()
    await _wait_for_pause(recorder, QUIET_SECONDS, since=ended_at)
    if mishap is not None and mishap.what is not None:
        if recorder.has_connections:
            await wait_for_reaction(mishap)
        await wait_for_return(mishap, baseline)
    await _wait_for_pause(recorder, _pause_that_ends(await gather_evidence(recorder, baseline)))
    await gather_evidence(recorder, baseline)  # The clean-up may delete the records next.
    absent = await absent_groups(recorder)
    recorder.history.absences = {group: max(ended_at - since, 0) for group, since in absent.items()}


async def wait_for_return(mishap: Mishap, baseline: Baseline | None, *, is_at_result: bool = False) -> None:
    """Waits for the consumers that have left with work to do, if the clean run still had them at this point."""

    async def has_returned(group: str) -> bool | None:
        return mishap.history.attendance[group].is_present or None

    recorder, declared = mishap.recorder, mishap.history.declared
    if (declared and declared.restarts) or not (absent := await absent_groups(recorder)):
        return
    run = await gather_evidence(recorder, baseline)
    for group, clean in run.clean_groups.items():
        is_expected = clean.absent_seconds is None if recorder.ended_at else not clean.is_absent_in_wait
        is_expected &= not (is_at_result and clean.is_absent_at_result)
        if is_expected and group in absent and group in run.service_groups and not run.has_committed_all(group):
            left = mishap.reached_at + damage.RETURN_SECONDS - MACHINE.monotonic()
            if await mishap.kit.within(left, partial(has_returned, group)):
                await _wait_for_group(mishap, group, MACHINE.monotonic() + MAX_SECONDS)


def _pause_that_ends(run: Evidence) -> float:
    """Returns how long the clients must be idle. That is longer only if work is visibly unfinished."""
    if not run.gap and damage.lost_output(run):
        return LOSS_SECONDS
    attendance = run.history.attendance
    present = [group for group in run.service_groups if group in attendance and attendance[group].is_present]
    is_unfinished = any(group in run.history.groups and not run.has_committed_all(group) for group in present)
    written = sum(run.history.written[topic] for topic in run.outputs)
    expected = sum(len(run.clean_topics.get(topic, ())) for topic in run.outputs) if run.baseline else run.input_count
    return WORK_SECONDS if is_unfinished or (present and run.outputs and written < expected) else 0.0


async def _wait_for_pause(recorder: Recorder, seconds: float, since: float = 0.0) -> None:
    deadline = MACHINE.monotonic() + MAX_QUIET_WAIT_SECONDS
    while recorder.has_connections:
        ends = min(max(since, recorder.active_at) + seconds, deadline)
        if (left := ends - MACHINE.monotonic()) <= 0:
            return
        await trio.sleep(min(left, _CHECK_SECONDS))


async def note_absences(recorder: Recorder) -> None:
    """Called when a wait of the kit returns. A consumer that is gone then was not closed at the end of the test."""
    attendance = recorder.history.attendance.values()
    for each in attendance:
        if each.is_present:
            each.committed_at = None  # The test has not closed this consumer yet.
    if recorder.kit.part(ShakenWaits).delay is None:
        # The waits of a shaken run have settled by now. A service that ends by itself gets that time here too.
        with trio.move_on_after(QUIET_SECONDS):
            await recorder.kit.nodes.changes.until(lambda: not any(each.is_present for each in attendance) or None)
    recorder.history.absent_in_waits.update(await absent_groups(recorder))
    if recorder.ended_at is None:
        recorder.history.waited_tick = recorder.history.tick


async def absent_groups(recorder: Recorder) -> dict[str, float]:
    """Returns the groups that have lost their last consumer, each with the time at which that happened."""
    absent = {}
    for name, attendance in list(recorder.history.attendance.items()):
        since = attendance.left_at
        if since is None and MACHINE.monotonic() > (attendance.removed_at or inf) + REJOIN_SECONDS:
            since = attendance.removed_at
        if since is not None:
            group = await describe_group(recorder.kit, name, share_offsets=False)
            if group is None or not group.members or not recorder.membership.is_connected(name):
                absent[name] = since
    return absent


async def wait_for_reaction(mishap: Mishap) -> None:
    async def has_retried() -> bool | None:
        is_joining = mishap.spec.name == "slow-first-join" and not mishap.history.starts
        return not (mishap.awaits_retry or is_joining) or None

    deadline, tick = mishap.reached_at + MAX_SECONDS, mishap.history.tick
    _ = await mishap.kit.within(mishap.reached_at + mishap.seconds + RETRY_SECONDS - MACHINE.monotonic(), has_retried)
    for group in mishap.evicted_groups:
        await _wait_for_group(mishap, group, deadline)
    if mishap.history.tick > tick:
        await wait_for_quiet(mishap.kit)


async def wait_for_quiet(cluster: Cluster) -> None:
    # Neither a client that writes without a break nor a stopped broker must fail the test.
    with suppress(TimeoutError, BrokerUnavailable):
        await wait_until_quiet(cluster, QUIET_SECONDS, MAX_QUIET_WAIT_SECONDS)


def _join_seconds(mishap: Mishap, group: str) -> float:
    """Returns how long the broker has delayed the return of an evicted member. The client cannot use that time."""
    attendance = mishap.history.attendance.get(group)
    if attendance is None or attendance.join_began_at < mishap.reached_at:
        return 0.0
    return min(attendance.join_ended_at - attendance.join_began_at, KAFKAS_DELAY_MS / 1000)


async def _wait_for_group(mishap: Mishap, name: str, deadline: float) -> None:
    """Waits until the group has committed everything.

    Automatic commits take up to 5 s, so for a group that has never committed it is enough that all was delivered.
    """
    kit, history, delivered_at = mishap.kit, mishap.history, inf
    connected_at = MACHINE.monotonic()
    while MACHINE.monotonic() < deadline + _join_seconds(mishap, name):
        group = await describe_group(kit, name, share_offsets=False)
        if group is None or not group.members:
            # A consumer that has closed does not come back, but the application may be about to create a new one.
            if mishap.recorder.membership.is_connected(name):
                connected_at = MACHINE.monotonic()
            elif MACHINE.monotonic() > connected_at + RESTART_SECONDS:
                return
        elif topics := group.topics:
            described = await describe_topics(kit, topics, read_committed=True)
            late = [position for position in positions(group, described) if not position.is_at_end]
            ends = {each.partition: each.end for each in history.deliveries if each.tick > mishap.reached_tick}
            if all(each.offsets and ends.get(each.partition, -1) >= each.offsets.records_end for each in late):
                delivered_at = min(delivered_at, MACHINE.monotonic())
            if not late or (name not in history.groups and MACHINE.monotonic() > delivered_at + WORK_SECONDS):
                return
        await trio.sleep(_CHECK_SECONDS)
