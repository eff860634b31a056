"""The object through which a test observes and lifts a fault."""

from typing import Self

from pykbroker.testing.aio import AsyncFace, awaitable
from pykbroker.testing.link import Face, Link
from pykbroker.workbench.admin.faults import registry


class Fault(Face):
    """An injected fault. It is active until lift(), the end of its `with` block, or KafkaBroker.clear()."""

    def __init__(self, owner: Face, state: registry.FaultState) -> None:
        self._owner = owner
        self._link = self._link_of(owner)
        self._state = state

    def __repr__(self) -> str:
        return f"<Fault {self._state.description}>"

    @property
    def _is_closed(self) -> bool:
        return self._link_of(self._owner) is not self._link

    @property
    def _running(self) -> Link:
        if self._is_closed:
            raise RuntimeError(f"the KafkaBroker of {self._state.description} was closed")
        return super()._running

    @property
    def fired(self) -> int:
        """The number of times that the fault has fired."""
        if self._state.is_lifted and (self._state.fired or self._is_closed):  # asking for a 0 prevents its notice
            return self._state.fired
        return self._call(registry.fault, self._state.id).fired

    def lift(self) -> None:
        """Ends the fault. Does nothing if it is lifted already, or if the KafkaBroker is closed."""
        if not self._is_closed:
            self._state = self._call(registry.lift, self._state.id)

    def wait_until_fired(self, times: int = 1, timeout: float | None = None) -> None:
        """Waits until the fault has fired `times` times in total. Raises TimeoutError."""
        __tracebackhide__ = True
        self._wait(registry.wait_until_fired, self._state.id, times, timeout)

    @property
    def aio(self) -> "AsyncFault":
        """An object with `fired` and the same methods, awaitable on asyncio and Trio."""
        return AsyncFault(self)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.lift()

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        self.lift()  # The fault is lifted without `await`, so that it is lifted even if the block was cancelled.


class AsyncFault(AsyncFace):
    """The type of Fault.aio."""

    _waiting: Fault
    lift = awaitable(Fault.lift)
    wait_until_fired = awaitable(Fault.wait_until_fired)

    @property
    def fired(self) -> int:
        return self._waiting.fired
