"""Connects the methods of KafkaBroker to the kit, which runs in another thread or process."""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from functools import wraps
from typing import Concatenate, ParamSpec, Protocol, TypeVar

from pykbroker.testing.aio import IS_WORKER
from pykbroker.testing.loop_thread import running_loop
from pykbroker.workbench.admin.local.cluster import LocalCluster

P = ParamSpec("P")
T = TypeVar("T")
Operation = Callable[Concatenate[LocalCluster, P], Awaitable[T]]


class Link(Protocol):
    def call[**P, T](self, operation: Operation[P, T], /, *arguments: P.args, **named: P.kwargs) -> T:
        """Runs the operation and returns its result or raises its exception. Thread-safe."""

    def listeners(self) -> dict[str, str]:
        """Returns the bootstrap servers by listener, without calling the brokers. Also works in a forked child."""

    def check_brokers(self) -> None:
        """Raises BrokerFailure if a broker has failed and no call has reported it. Does nothing in a forked child."""

    def close(self) -> None:
        """Stops the brokers and deletes their data."""


class Face:
    """The base of all classes whose methods call operations."""

    _link: Link | None = None

    def _link_of(self, owner: Face) -> Link | None:
        """Returns the current link of the KafkaBroker that created this handle."""
        return owner._link

    @property
    def _running(self) -> Link:
        if self._link is None:
            raise RuntimeError("this KafkaBroker is not running: call start(), or use it in a `with` block")
        return self._link

    def _call[**P, T](self, operation: Operation[P, T], /, *arguments: P.args, **named: P.kwargs) -> T:
        __tracebackhide__ = True
        try:
            return self._running.call(operation, *arguments, **named)
        # The traceback is dropped, because the kit's own frames distract from the message.
        except TimeoutError as error:
            raise error.with_traceback(None) from None

    def _wait[**P, T](self, operation: Operation[P, T], /, *arguments: P.args, **named: P.kwargs) -> T:
        """Calls an operation that waits for a client.

        Raises RuntimeError if that would block an event loop in this thread, because the client may need that loop.
        """
        __tracebackhide__ = True
        if (loop := running_loop()) and not IS_WORKER.get():
            raise RuntimeError(
                f"this wait would block this thread's {loop} loop: await the same method of .aio, "
                "as in `await kafka.aio.wait_for_records(...)`"
            )
        return self._call(operation, *arguments, **named)


def method[**P, T](operation: Operation[P, T]) -> Callable[Concatenate[Face, P], T]:
    """Turns an operation into a method with the same parameters and docstring.

    An operation named `wait_…` is called through _wait().
    """

    @wraps(operation)
    def call(self: Face, /, *arguments: P.args, **named: P.kwargs) -> T:
        __tracebackhide__ = True
        send = self._wait if operation.__name__.startswith("wait_") else self._call
        return send(operation, *arguments, **named)

    return call
