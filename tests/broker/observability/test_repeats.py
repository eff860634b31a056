"""A rejected client that keeps retrying is logged once, followed by the number of repeats."""

import io
import logging
from collections.abc import Callable

import pytest

from pykbroker.broker.observability.repeats import MAX_TRACKED, QUIET, Repeats, once
from pykbroker.clock import ManualClock


@pytest.fixture
def clock() -> ManualClock:
    return ManualClock()


@pytest.fixture
def lines(clock: ManualClock) -> Callable[..., list[str]]:
    """Returns a function that logs a rejection `times` times and returns the new log lines."""
    stream = io.StringIO()
    logger = logging.Logger("a test")
    logger.addHandler(handler := logging.StreamHandler(stream))
    handler.addFilter(Repeats(clock))

    def refuse(host: str, reason: str, times: int = 1) -> list[str]:
        begins = len(stream.getvalue())
        for _ in range(times):
            logger.warning("Refused %s: %s", host, reason, extra=once(host, reason))
        return stream.getvalue()[begins:].splitlines()

    return refuse


def test_repeated_rejection_is_logged_once_a_minute(lines: Callable[..., list[str]], clock: ManualClock) -> None:
    assert lines("h1", "100% wrong", 200) == ["Refused h1: 100% wrong"]
    clock.advance(QUIET - 1)
    assert lines("h1", "100% wrong") == []
    clock.advance(1)
    assert lines("h1", "100% wrong", 3) == ["Refused h1: 100% wrong; 200 more times in the last 60 s"]
    clock.advance(QUIET)
    assert lines("h1", "100% wrong") == ["Refused h1: 100% wrong; 2 more times in the last 60 s"]
    clock.advance(QUIET)
    assert lines("h1", "100% wrong") == ["Refused h1: 100% wrong"]


def test_another_client_or_reason_is_logged_immediately(lines: Callable[..., list[str]]) -> None:
    assert lines("h1", "a") + lines("h2", "a") + lines("h1", "b") == ["Refused h1: a", "Refused h2: a", "Refused h1: b"]


def test_endless_distinct_reasons_do_not_flood_the_log(lines: Callable[..., list[str]], clock: ManualClock) -> None:
    logged = [line for number in range(MAX_TRACKED + 5) for line in lines("h1", f"no user {number}")]
    assert len(logged) == MAX_TRACKED
    clock.advance(QUIET)
    assert lines("h1", "another") == ["Refused h1: another"]
