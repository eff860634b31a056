"""Adapts the waits of a test to a shaken run, in which a mishap delays the clients and its damage may show late."""

from collections.abc import Awaitable, Callable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from math import inf

import trio

from pykbroker.broker.node.advanceable_clock import MACHINE
from pykbroker.broker.pending import eventually
from pykbroker.ids import TopicPartition
from pykbroker.workbench.admin.cluster import Cluster, Find
from pykbroker.workbench.admin.operation import operation

ELECTION_SECONDS = 2.0
_POLL_INTERVAL = 0.01
RECOVERY_SECONDS = 5.0  # the time that clients get to recover after a mishap has ended
# After the loss check, a test is interrupted unless it uses a wait this soon, and then stops its clients this soon.
_NOTICE_SECONDS, _CLEAN_UP_SECONDS = 0.5, 4.0
_IS_SETTLING = ContextVar("IS_SETTLING", default=False)  # true for the waits that settle() itself calls


class ShakenWaits:
    """The run is shaken once use_shaken_waits() of shake/ has set `delay`."""

    def __init__(self, cluster: Cluster) -> None:
        self.delay: float | None = None
        self.is_used = False  # whether the test has called one of the kit's waits
        # By group: the offsets that the mishap has kept from being committed, and that the client need not send again.
        self.forgiven: dict[str, dict[TopicPartition, int]] = {}
        self.settle: Callable[[Cluster], Awaitable[None]] | None = None
        self.on_return: Callable[[], Awaitable[None]] | None = None  # called by settle(), also in the clean run
        self.copies: Callable[[str], Awaitable[list[tuple[int, int]]]] | None = None  # see unexpected_copies()
        self.ending: str | None = None  # why the loss check has ended the run
        self.interrupt_at = self._clean_up_until = inf
        self._spans: list[list[float]] = []  # when each of the test's waits began and ended

    @contextmanager
    def waiting(self) -> Iterator[None]:
        """Records that the test is in one of the kit's waits, if the run is shaken."""
        span = [MACHINE.monotonic(), inf]
        if self.settle is not None and not _IS_SETTLING.get():
            self._spans.append(span)
        try:
            yield
        finally:
            span[1] = MACHINE.monotonic()

    def was_waiting(self, time: float) -> bool:
        """Returns whether the test was then in a wait that had neither returned nor timed out."""
        return any(began_at < time < ended_at for began_at, ended_at in self._spans)

    def end(self, reason: str) -> None:
        self.ending, now = reason, MACHINE.monotonic()
        self.interrupt_at, self._clean_up_until = now + _NOTICE_SECONDS, now + _CLEAN_UP_SECONDS

    def raise_if_ended(self) -> None:
        if self.ending:
            self.interrupt_at = self._clean_up_until
            raise TimeoutError(self.ending)

    def until_ended[T](self, find: Find[T]) -> Find[T]:
        """Makes a wait raise TimeoutError as soon as the run has ended."""

        async def find_or_raise() -> T | None:
            self.raise_if_ended()
            return await eventually(find())

        return find_or_raise


@operation(public=False)
async def extra_wait_seconds(cluster: Cluster) -> float:
    """Returns how much longer each wait lasts because of use_shaken_waits(), or 0."""
    delay = mishap_delay(cluster)
    return 0.0 if delay is None else delay + RECOVERY_SECONDS


@operation(public=False)
async def unexpected_copies(cluster: Cluster, topic: str) -> list[tuple[int, int]]:
    """Returns the partition and offset of each duplicate that a mishap has caused, while more records may follow.

    A wait does not count them, because it would return before the last record that its test expects.
    """
    copies = cluster.part(ShakenWaits).copies
    return await copies(topic) if copies else []


def mishap_delay(cluster: Cluster) -> float | None:
    """Returns the seconds by which the mishap may delay the clients, or None if the run is not shaken."""
    return None if _IS_SETTLING.get() else cluster.part(ShakenWaits).delay


async def extended(cluster: Cluster, timeout: float) -> float:
    """Returns the timeout of a test's wait. A timeout of 0 only checks the state, so it stays 0."""
    if timeout > 0 and mishap_delay(cluster) is not None:
        cluster.part(ShakenWaits).is_used = True
    return timeout + await extra_wait_seconds(cluster) if timeout > 0 else timeout


async def after_election[T](cluster: Cluster, find: Find[T]) -> T | None:
    """Repeats a read that needs a leader for as long as an election takes, or a mishap."""
    deadline = MACHINE.monotonic() + ELECTION_SECONDS + await extra_wait_seconds(cluster)
    # This polls, because a coordinator does not signal that it has loaded.
    while (result := await find()) is None and MACHINE.monotonic() < deadline:  # noqa: ASYNC110
        await trio.sleep(_POLL_INTERVAL)
    return result


async def settle(cluster: Cluster) -> bool:
    """In a shaken run, waits until the effects of the mishap have shown. Returns whether the run is shaken."""
    if _IS_SETTLING.get():
        return False
    waits = cluster.part(ShakenWaits)
    with waits.waiting(), settling():
        if waits.settle is not None:
            await waits.settle(cluster)
        if waits.on_return is not None:
            await waits.on_return()
    return waits.settle is not None


@contextmanager
def settling() -> Iterator[None]:
    """Within it, the kit's waits are not the test's: they keep their timeouts, and do not settle."""
    token = _IS_SETTLING.set(True)
    try:
        yield
    finally:
        _IS_SETTLING.reset(token)
