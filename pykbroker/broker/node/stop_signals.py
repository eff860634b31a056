"""Handles the signals that stop a node, which are the same as for Kafka."""

import signal
from collections.abc import AsyncIterator, Iterator
from contextlib import contextmanager

import trio

from pykbroker import system
from pykbroker.system import terminal

# A second signal within this many seconds is ignored. Some launchers forward a signal that the terminal also sent.
DUPLICATE_SIGNAL_SECONDS = 0.5


@contextmanager
def stop_signals() -> Iterator[AsyncIterator[str]]:
    """Yields an iterator of stop signal names. The first signal requests a graceful shutdown, and a second forces it.

    SIGHUP is ignored under nohup. A second SIGHUP never forces the shutdown, because the kernel and the shell each send
    one. If a signal has arrived, all stop signals stay ignored after the `with` block, so that cleanup can finish.
    """
    numbers = [
        number
        for number in system.STOP_SIGNALS
        if number != system.HANG_UP or signal.getsignal(number) is not signal.SIG_IGN
    ]
    requests: _StopRequests | None = None
    system.block_signals(numbers)  # Block the signals, so that none is lost while their handlers are replaced.
    # Set SIG_IGN first. Trio restores these handlers when its receiver closes, so later signals are ignored.
    handlers = {number: signal.signal(number, signal.SIG_IGN) for number in numbers}
    try:
        with trio.open_signal_receiver(*numbers) as received:
            system.unblock_signals(numbers)
            terminal.outlive_window()
            requests = _StopRequests(received)
            yield requests
    finally:
        if requests is None or requests.first is None:
            for number, handler in handlers.items():
                signal.signal(number, handler)


class _StopRequests:
    """Iterates over received signals, skipping duplicates. `first` is the time of the first signal."""

    def __init__(self, received: AsyncIterator[int]) -> None:
        self.first: float | None = None
        self._received = received

    def __aiter__(self) -> _StopRequests:
        return self

    async def __anext__(self) -> str:
        while True:
            number = await anext(self._received)
            now = trio.current_time()
            if self.first is None:
                self.first = now
            elif number == system.HANG_UP or now < self.first + DUPLICATE_SIGNAL_SECONDS:
                continue
            return signal.Signals(number).name
