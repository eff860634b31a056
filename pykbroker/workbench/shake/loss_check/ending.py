"""Decides how long the service is watched after its first rejected write. These times are no part of the proof."""

from math import ceil
from typing import NamedTuple

from pykbroker.workbench.shake.mishaps.text import MAX_SECONDS

MAX_WAITS = 5  # A run ends at the latest after this many times `wait_seconds`.
IDLE, RETRYING = "is idle", "keeps retrying"
RESTART_SECONDS = 1.0  # the time for an application to replace a consumer that it has closed
_SLOW_FACTOR = 3  # A slow service gets this multiple of the time that it took to write.
_BACKOFF_FACTOR = 2.5  # The next pause between two attempts may be twice the last one, plus jitter.
_MAX_BACKOFF_FACTOR = 3.5  # Some services triple it.
_JITTER_SECONDS = 0.5


class Activity(NamedTuple):
    """All fields are seconds."""

    age: float  # since the first rejection
    idle: float  # since the last write, delivery or commit
    absent: float  # since the service's last consumer has left
    retrying: float  # from the first rejection, or from a later commit, to the last rejection
    longest_pause: float  # between two rejections


def why_over(activity: Activity, wait_seconds: float) -> str | None:
    if min(activity.idle, activity.absent) >= RESTART_SECONDS:
        return "has stopped"
    if activity.idle >= wait_seconds:
        return IDLE
    return RETRYING if activity.retrying > wait_seconds or activity.age > MAX_WAITS * wait_seconds else None


def has_given_up(activity: Activity, wait_seconds: float, has_enough_rejections: bool) -> bool:
    """Returns whether an outage may end without rescuing a record that the service is about to give up on.

    The count of the first run is not enough, because a service that retries until a deadline may make more attempts
    or fewer in this run.
    """
    return activity.idle >= wait_seconds or (has_enough_rejections and not may_be_in_backoff(activity))


def may_be_in_backoff(activity: Activity) -> bool:
    return activity.idle < _BACKOFF_FACTOR * activity.longest_pause + _JITTER_SECONDS


def longer_pause(work_seconds: float, wait_seconds: float) -> int:
    """Returns the pause for a service that has needed `work_seconds` from a record to its first write."""
    return ceil(min(_SLOW_FACTOR * work_seconds, MAX_WAITS * wait_seconds, MAX_SECONDS))


def may_react(activity: Activity, wait_seconds: float) -> bool:
    """Returns whether a service that is still connected may only be pausing between two attempts."""
    pause = max(wait_seconds, _MAX_BACKOFF_FACTOR * activity.longest_pause)
    return activity.idle < pause and activity.age <= MAX_WAITS * wait_seconds
