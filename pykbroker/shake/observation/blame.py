"""Gives the advice for a failed test, and decides whether its own timeout or an exact count explains the failure."""

from collections.abc import Sequence
from math import inf

from pykbroker.admin.shaken_waits import ShakenWaits
from pykbroker.node.advanceable_clock import MACHINE
from pykbroker.shake.mishaps.mishap import Mishap
from pykbroker.shake.observation.damage import AFTER_LEAVING, Damage
from pykbroker.shake.observation.evidence import Evidence
from pykbroker.shake.observation.findings import Findings

# A client that gives up after waiting this long has a timeout. One that gives up sooner takes a pause for the end.
TIMEOUT_SECONDS = 1.6
_LATE_SECONDS = 1.5  # the time that clients take to catch up after a mishap has ended
_OWN_TIMEOUT = "If the test sleeps or has a timeout of its own, allow for the delay or use the kit's waits."
_REPEATED = "Make the work idempotent, or let the test accept duplicates."


def remedy(mishap: Mishap, run: Evidence | None, damage: Sequence[Damage], *, is_only_late: bool) -> str:
    if is_only_late:
        return _OWN_TIMEOUT
    if damage:
        return damage[0].advice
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
    events = (*mishap.history.starts, *mishap.history.moves)
    return not any(each.tick > mishap.reached_tick and each.group in mishap.evicted_groups for each in events)


def is_only_late(mishap: Mishap, run: Evidence, damage: Sequence[Damage], found: Findings) -> bool:
    """Returns whether the mishap has done no more than delay the clients beyond a timeout of the test's own."""
    if not mishap.seconds or damage:
        return False
    if not mishap.kit.part(ShakenWaits).is_used and mishap.has_only_delayed(found.damage):
        return True
    if run.refused and not run.outputs:
        return False  # The producer has given up, and no input is left from which the records could be written again.
    recorder = mishap.recorder
    gave_up_at = min(recorder.ended_at or MACHINE.monotonic(), _consumers_closed_at(mishap))
    if not mishap.reached_at < gave_up_at < mishap.reached_at + mishap.seconds + _LATE_SECONDS:
        return False
    attendance = [run.history.attendance.get(group) for group in mishap.evicted_groups]
    unread = any(run.delivered(each) != run.readable[each] for each in list(run.readable) if each.topic in run.inputs)
    if attendance and unread and not any(each and each.knows_removal for each in attendance):
        return True  # A consumer learns of its removal only at its next heartbeat, and cannot react before.
    last_progress = max((time for time in recorder.progress if time < gave_up_at), default=mishap.reached_at)
    if gave_up_at - last_progress < TIMEOUT_SECONDS:
        return False
    # Something must have been held up. Otherwise the test has waited in vain for a result that was wrong.
    is_removed = bool(attendance) and _has_stopped(mishap)
    return unread or is_removed or bool(run.refused) or any(time > gave_up_at for time in recorder.progress[-1:])


def _consumers_closed_at(mishap: Mishap) -> float:
    """Returns when the last connection that has received input was closed."""
    inputs = mishap.history.inputs
    connections = {each.connection for each in mishap.history.deliveries if each.partition.topic in inputs}
    return max((mishap.recorder.closed_at.get(each, inf) for each in connections), default=inf)


def excuse(mishap: Mishap, run: Evidence, damage: Sequence[Damage]) -> str | None:
    """Returns why only an exact count of the test can have failed.

    The broker can tell that only if the output is like the clean run's. Other effects of a program are hidden from it.
    """
    if damage or not (mishap.evicted_groups and run.baseline and run.outputs):
        return None
    if any(sorted(run.checksums(topic)) != sorted(run.clean_topics.get(topic, ())) for topic in run.outputs):
        return None
    services = [group for group in mishap.evicted_groups if group in run.service_groups]
    if not services:
        return "the removed consumer reads only output, so it probably belongs to the test"
    if run.redelivered and not _has_stopped(mishap) and all(map(run.has_committed_all, services)):
        return (
            "the output is the same as in the clean run, so the test probably counts records that were delivered again"
        )
    return None
