"""Which signals end a node, and what comes of those that come too often or too late."""

import os
import signal
from collections.abc import Iterator

import pytest
import trio
import trio.testing

from pykbroker.node.stop_signals import DUPLICATE_SIGNAL_SECONDS, stop_signals


@pytest.fixture(autouse=True)
def _handlers_as_before() -> Iterator[None]:
    handlers = {number: signal.getsignal(number) for number in (signal.SIGTERM, signal.SIGINT, signal.SIGHUP)}
    yield
    for number, handler in handlers.items():
        signal.signal(number, handler)


async def test_one_wish_that_is_told_twice_does_not_hasten_the_end(autojump_clock: trio.testing.MockClock) -> None:
    """A shell repeats SIGHUP, and some launchers the SIGINT that the terminal sends to all."""
    with stop_signals() as signals:
        os.kill(os.getpid(), signal.SIGINT)
        assert await anext(signals) == "SIGINT"
        os.kill(os.getpid(), signal.SIGINT)
        with trio.move_on_after(DUPLICATE_SIGNAL_SECONDS) as nothing:
            await anext(signals)
        os.kill(os.getpid(), signal.SIGHUP)
        os.kill(os.getpid(), signal.SIGTERM)
        assert await anext(signals) == "SIGTERM"
        os.kill(os.getpid(), signal.SIGTERM)
    os.kill(os.getpid(), signal.SIGINT)  # it is tidying up
    assert nothing.cancelled_caught


async def test_who_has_heard_none_leaves_all_as_it_was() -> None:
    before = signal.getsignal(signal.SIGTERM)
    with stop_signals():
        assert signal.getsignal(signal.SIGTERM) is not before
    assert signal.getsignal(signal.SIGTERM) is before
