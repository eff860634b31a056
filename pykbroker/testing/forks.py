"""Keeps a forked child from holding the sockets and files of the in-thread kits in its parent.

A fork copies every descriptor, but not the kit's thread. A copy of a listening socket keeps the port open after the
broker has stopped, and a copy of a connection hides its end from the client.
"""

import os
import socket
import threading
from collections.abc import Callable
from contextlib import ExitStack, suppress

from pykbroker.broker.network.open_sockets import OPEN_SOCKETS
from pykbroker.system.processes import descriptors_below
from pykbroker.testing.loop_thread import LoopThread

CHILD_TIMEOUT = 10.0  # seconds that the parent waits for the child to close its copies
# LOOPS maps each in-thread kit to a function that returns its data folder.
LOOPS: dict[LoopThread, Callable[[], str | None]] = {}
_ONE_FORK_AT_A_TIME = threading.Lock()


class _Fork(threading.local):
    """The state of the fork that the current thread is making."""

    def __init__(self) -> None:
        self.cleanup = ExitStack()
        self.pauses = ExitStack()
        self.handshake: tuple[socket.socket, socket.socket] | None = None


_FORK = _Fork()


def _before() -> None:
    """Pauses the loops, so that no socket is half opened or half closed at the moment of the fork."""
    if not LOOPS:
        return
    _FORK.cleanup.enter_context(_ONE_FORK_AT_A_TIME)
    for loop in list(LOOPS):
        _FORK.pauses.callback(loop.pause())
    _FORK.handshake = socket.socketpair()
    for end in _FORK.handshake:
        _FORK.cleanup.enter_context(end)


def _in_parent() -> None:
    """Waits for the child, because the test may stop and restart a broker as soon as the fork returns."""
    handshake, _FORK.handshake = _FORK.handshake, None
    with _FORK.cleanup:
        _FORK.pauses.close()
        if handshake is not None:
            own, of_child = handshake
            of_child.close()
            own.settimeout(CHILD_TIMEOUT)
            with suppress(TimeoutError):  # the child is suspended, for example by a debugger
                own.recv(1)


def _in_child() -> None:
    _FORK.handshake = None
    _FORK.pauses.pop_all()
    with _FORK.cleanup:
        descriptors: set[int] = set()
        if LOOPS:
            for inherited in list(OPEN_SOCKETS):
                inherited.close()
            descriptors.update(descriptors_below(filter(None, (folder() for folder in LOOPS.values()))))
        LOOPS.clear()
        if descriptors:
            # The descriptors are redirected to the null device instead of closed, because the objects that own them may
            # still close these numbers.
            with open(os.devnull, "r+b") as nothing:
                for descriptor in descriptors:
                    os.dup2(nothing.fileno(), descriptor, inheritable=False)


def in_forked_child() -> RuntimeError:
    """Returns the error for a call that a forked child makes on its parent's kit."""
    return RuntimeError(
        "this KafkaBroker belongs to the parent process: a forked child can only read bootstrap_servers and listeners. "
        "Call other methods, such as client_config(), in the parent"
    )


if hasattr(os, "register_at_fork"):
    os.register_at_fork(before=_before, after_in_parent=_in_parent, after_in_child=_in_child)
