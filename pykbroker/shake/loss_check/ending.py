"""Decides how long the service is watched after its first rejected write. These times are no part of the proof."""

from typing import NamedTuple

MAX_WAITS = 5  # A run ends at the latest after this many times `wait_seconds`.
IDLE, RETRYING = "is idle", "keeps retrying"
RESTART_SECONDS = 1.0  # the time for an application to replace a consumer that it has closed
_BACKOFF_FACTOR = 2.5  # The next pause between two attempts may be twice the last one, plus jitter.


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


def stays_without_retrying(reason: str, stayed_seconds: float) -> bool:
    """Returns whether the service neither retries nor stops. `stayed_seconds` count from the last rejection."""
    return reason != RETRYING and stayed_seconds > RESTART_SECONDS


def may_react(activity: Activity, wait_seconds: float) -> bool:
    """Returns whether a service that is still connected may only be pausing between two attempts."""
    pause = max(wait_seconds, _BACKOFF_FACTOR * activity.longest_pause)
    return activity.idle < pause and activity.age <= MAX_WAITS * wait_seconds
