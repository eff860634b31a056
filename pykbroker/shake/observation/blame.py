"""Gives the advice for a failed test, and decides whether its own timeout or an exact count explains the failure."""

from collections import Counter
from collections.abc import Sequence
from math import inf

from pykbroker.admin.shaken_waits import ShakenWaits
from pykbroker.node.advanceable_clock import MACHINE
from pykbroker.shake.mishaps.mishap import Mishap
from pykbroker.shake.observation.damage import AFTER_LEAVING, WRITTEN_TWICE, Damage
from pykbroker.shake.observation.evidence import Evidence
from pykbroker.shake.observation.findings import Findings
from pykbroker.shake.observation.history import Commit, Start

# A client that gives up after waiting this long has a timeout. One that gives up sooner takes a pause for the end.
TIMEOUT_SECONDS = 1.6
_LATE_SECONDS = 1.5  # the time that clients take to catch up after a mishap has ended
_DELAYED_JOIN_SECONDS = 1.0  # A JoinGroup that takes this long has waited for the initial rebalance delay.
_RESPONSE_SECONDS = 0.25  # A consumer that is removed at a commit learns of it within this time.
_OWN_TIMEOUT = "If the test sleeps or has a timeout of its own, allow for the delay or use the kit's waits."
_NOT_RETRIED = "The producer did not try again. Let it retry, or make sure that the program is restarted."
AT_CLOSE = "the commit that failed was probably that of close(), which a consumer cannot repeat"
_REPEATED = "Make the work idempotent, or let the test accept duplicates."


def remedy(mishap: Mishap, run: Evidence | None, damage: Sequence[Damage], *, is_only_late: bool) -> str:
    if is_only_late:
        return _OWN_TIMEOUT
    if damage:
        return damage[0].advice
    # A retry in a new transaction is another batch, so any later write may be one.
    has_written = any(write.tick > mishap.reached_tick and not write.error for write in mishap.history.writes)
    if run and mishap.awaits_retry and not (has_written or run.refused or any(map(run.copies, run.stored))):
        return _NOT_RETRIED
    text = mishap.remedy
    attendance = [mishap.history.attendance.get(group) for group in mishap.evicted_groups]
    if run is not None and any(each and each.knows_removal for each in attendance):
        if _has_stopped(mishap):
            return AFTER_LEAVING
        if run.redelivered and any(commit.error for commit in mishap.history.commits):
            text = _REPEATED
    return f"{text} {_OWN_TIMEOUT}" if mishap.seconds and not mishap.kit.part(ShakenWaits).is_used else text


def _has_stopped(mishap: Mishap) -> bool:
    """Returns whether no evicted group has fetched or committed since its removal."""
    events: tuple[Start | Commit, ...] = (*mishap.history.starts, *mishap.history.moves)
    return not any(each.tick > mishap.reached_tick and each.group in mishap.evicted_groups for each in events)


def is_only_late(mishap: Mishap, run: Evidence, damage: Sequence[Damage], found: Findings) -> bool:
    """Returns whether the mishap has done no more than delay the clients beyond a timeout of the test's own."""
    if not mishap.seconds or damage or run.refused:
        return False
    if not mishap.kit.part(ShakenWaits).is_used and mishap.has_only_delayed(found.damage):
        return True
    recorder = mishap.recorder
    gave_up_at = min(recorder.ended_at or MACHINE.monotonic(), _consumers_closed_at(mishap))
    if any(_was_rejoining(mishap, run, group, gave_up_at) for group in mishap.evicted_groups):
        return True
    if not mishap.reached_at < gave_up_at < mishap.reached_at + mishap.seconds + _LATE_SECONDS:
        return False
    evicted = [each for group, each in run.history.attendance.items() if group in mishap.evicted_groups]
    if any((each.heartbeat_failed_at or inf) < gave_up_at for each in evicted):
        return False  # Nothing has kept the consumer from joining again.
    is_unread = any(
        run.delivered(each) != run.readable[each] for each in list(run.readable) if each.topic in run.inputs
    )
    is_held = is_unread or any(time > gave_up_at for time in recorder.progress[-1:])
    unaware_until = max(gave_up_at, mishap.reached_at + _RESPONSE_SECONDS)
    if is_held and evicted and all((each.learned_at or inf) > unaware_until for each in evicted):
        return True  # A consumer cannot react before it has learned of its removal.
    last_progress = max((time for time in recorder.progress if time < gave_up_at), default=0.0)
    waited = gave_up_at - max(last_progress, mishap.reached_at)
    # If nothing was held up, the test has waited in vain for another result.
    return waited >= TIMEOUT_SECONDS and (is_held or (bool(evicted) and _has_stopped(mishap)))


def _was_rejoining(mishap: Mishap, run: Evidence, group: str, gave_up_at: float) -> bool:
    """Returns whether the test gave up while the broker kept the group's returning consumer from its records."""
    each, progress = run.history.attendance.get(group), mishap.recorder.progress
    if each is None or group not in run.partitions_by_group:
        return False
    began, ended = each.join_began_at, each.join_ended_at
    if not mishap.reached_at < began < gave_up_at < ended + _LATE_SECONDS or ended - began < _DELAYED_JOIN_SECONDS:
        return False
    waiting_since = max([mishap.reached_at, *(time for time in progress if time < gave_up_at)])
    has_work = not run.has_committed_all(group) or any(time > gave_up_at for time in progress[-1:])
    return has_work and gave_up_at - waiting_since >= TIMEOUT_SECONDS


def _consumers_closed_at(mishap: Mishap) -> float:
    """Returns when the last connection that has received input was closed."""
    inputs = mishap.history.inputs
    connections = {each.connection for each in mishap.history.deliveries if each.partition.topic in inputs}
    return max((mishap.recorder.closed_at.get(each, inf) for each in connections), default=inf)


def excuse(mishap: Mishap, run: Evidence, damage: Sequence[Damage]) -> str | None:
    """Returns why the failure of the test may be no bug.

    The broker can tell that an exact count has failed only if the output is like the clean run's. Other
    effects of a program are hidden from it.
    """
    if damage:
        return None
    if _has_stopped_at_refusal(run):
        return "the program has not committed the input of the refused write, so a restart would make up for it"
    services = [group for group in mishap.evicted_groups if group in run.service_groups]
    has_recovered = bool(services) and not _has_stopped(mishap) and all(map(run.has_committed_all, services))
    if has_recovered and run.redelivered and _has_clean_output(run):
        return (
            "the output is the same as in the clean run, so the test probably counts records that were delivered again"
        )
    return None


def dismissal(mishap: Mishap, run: Evidence, damage: Sequence[Damage]) -> str | None:
    """Returns why the failure of the test says nothing about the program."""
    if damage or not (mishap.evicted_groups and run.baseline):
        return None
    if _has_clean_output(run) and not set(mishap.evicted_groups) & set(run.service_groups):
        return "the removed consumer reads only output, so it probably belongs to the test"
    if _has_stopped(mishap) and all(_has_failed_to_close(run, group) for group in mishap.evicted_groups):
        return AT_CLOSE
    return None


def has_only_redelivered(run: Evidence, damage: Sequence[Damage]) -> bool:
    return bool(run.redelivered) and all(each.kind == WRITTEN_TWICE for each in damage)


def _has_clean_output(run: Evidence) -> bool:
    return bool(run.baseline and run.outputs) and all(
        Counter(run.checksums(each)) == Counter(run.clean_topics.get(each)) for each in run.outputs
    )


def _has_failed_to_close(run: Evidence, group: str) -> bool:
    """Returns whether the group has left after a failed commit of all its input, as it has after its clean commit."""
    clean, attendance = run.clean_groups.get(group), run.history.attendance.get(group)
    if not (clean and clean.commits_at_close and attendance and attendance.left_at):
        return False
    failed = [commit for commit in run.history.commits if commit.group == group and commit.error]
    tried = {partition: offset for commit in failed for partition, offset in commit.offsets.items()}
    left = ((partition, offset) for partition in run.inputs_of(group) for offset in run.uncommitted(group, partition))
    return bool(tried) and all(offset < tried.get(partition, 0) for partition, offset in left)


def _has_stopped_at_refusal(run: Evidence) -> bool:
    if not (run.refused and run.outputs and run.service_groups):
        return False
    tick = run.refused[0].write.tick
    has_continued = any(write.tick > tick and not write.error for write in run.history.writes)
    has_committed = any(move.tick > tick for move in run.history.moves)
    return not (has_continued or has_committed or any(map(run.has_committed_all, run.service_groups)))
