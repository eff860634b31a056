"""The signals that stop a node, including repeated and late ones."""

import os
import signal
from collections.abc import Iterator

import pytest
import trio
import trio.testing

from pykbroker.broker.node.stop_signals import DUPLICATE_SIGNAL_SECONDS, stop_signals


@pytest.fixture(autouse=True)
def _handlers_as_before() -> Iterator[None]:
    handlers = {number: signal.getsignal(number) for number in (signal.SIGTERM, signal.SIGINT, signal.SIGHUP)}
    yield
    for number, handler in handlers.items():
        signal.signal(number, handler)


async def test_duplicate_signal_does_not_force_the_shutdown(autojump_clock: trio.testing.MockClock) -> None:
    """A shell repeats SIGHUP, and some launchers forward the SIGINT that the terminal also sends to the process."""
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
    os.kill(os.getpid(), signal.SIGINT)  # arrives during cleanup
    assert nothing.cancelled_caught


async def test_handlers_are_restored_if_no_signal_arrived() -> None:
    before = signal.getsignal(signal.SIGTERM)
    with stop_signals():
        assert signal.getsignal(signal.SIGTERM) is not before
    assert signal.getsignal(signal.SIGTERM) is before
