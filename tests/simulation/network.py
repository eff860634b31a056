"""Simulates TCP between the processes. Data arrives in order, and a cut delays it until the link is back."""

import errno
import os
import socket
from collections import Counter, deque
from collections.abc import Callable
from itertools import count
from random import Random
from typing import Any

import outcome
import trio

from pykbroker.system import ENDS
from tests.simulation.processes import Process, Scheduler

Link = tuple[str, str]  # the sending and the receiving host
_FIN, _RESET = b"", None
_READABLE = 1  # EPOLLIN
_SYN_INTERVAL = 1.0
_MAX_RETRANSMISSION_SECONDS = 2.0


def _error(number: int) -> OSError:
    return OSError(number, os.strerror(number))


class Descriptor:
    """An object for whose input a task can wait."""

    def __init__(self, network: Network, process: Process) -> None:
        self.network, self.process = network, process
        self.is_closed = False
        self._number = next(network.numbers)
        self._waiting: trio.lowlevel.Task | None = None
        network.descriptors[self._number] = self

    @property
    def is_readable(self) -> bool:
        raise NotImplementedError

    def fileno(self) -> int:
        return -1 if self.is_closed else self._number

    def close(self) -> None:
        self.is_closed = True
        self.network.descriptors.pop(self._number, None)

    async def wait_readable(self) -> None:
        if self.is_readable:
            await trio.lowlevel.checkpoint()
            return
        if self._waiting is not None:
            raise trio.BusyResourceError("another task is already waiting for this descriptor")
        self._waiting = trio.lowlevel.current_task()
        await trio.lowlevel.wait_task_rescheduled(self._abort)

    def notify_closing(self) -> None:
        self._reschedule(outcome.Error(trio.ClosedResourceError()))

    def signal(self) -> None:
        """Wakes the waiting task. Any process may call this."""
        if self._waiting is not None:
            self.process.wake(lambda: self._reschedule(outcome.Value(None)))

    def _reschedule(self, result: outcome.Outcome[None]) -> None:
        task, self._waiting = self._waiting, None
        if task is not None:
            trio.lowlevel.reschedule(task, result)

    def _abort(self, _: object) -> trio.lowlevel.Abort:
        self._waiting = None
        return trio.lowlevel.Abort.SUCCEEDED


class Epoll(Descriptor):
    """An edge-triggered epoll."""

    def __init__(self, network: Network, process: Process) -> None:
        super().__init__(network, process)
        self._events: dict[int, int] = {}

    @property
    def is_readable(self) -> bool:
        return bool(self._events)

    def register(self, fd: int, _: int) -> None:
        connection = self.network.descriptors[fd]
        connection.epoll = self
        if connection.is_readable:
            self.report(connection)

    def unregister(self, fd: int) -> None:
        self.network.descriptors[fd].epoll = None
        self._events.pop(fd, None)

    def report(self, connection: Connection) -> None:
        self._events[connection.fileno()] = _READABLE | (ENDS if connection.has_ended else 0)
        self.signal()

    def poll(self, _timeout: float, _max_events: int) -> list[tuple[int, int]]:
        events, self._events = self._events, {}
        return list(events.items())


class _Socket(Descriptor):
    family = socket.AF_INET

    def __init__(self, network: Network, process: Process, port: int) -> None:
        super().__init__(network, process)
        self.address = process.host, port

    def getsockname(self) -> tuple[str, int]:
        return self.address

    def setblocking(self, _: bool) -> None:
        return

    def setsockopt(self, *_: int) -> None:
        return


class Listening(_Socket):
    def __init__(self, network: Network, process: Process, port: int) -> None:
        super().__init__(network, process, port)
        self.backlog: deque[Connection] = deque()
        if self.address in network.listening:
            raise _error(errno.EADDRINUSE)
        network.listening[self.address] = self

    @property
    def is_readable(self) -> bool:
        return bool(self.backlog)

    def accept(self) -> tuple[Connection, tuple[str, int]]:
        if self.is_closed or not self.backlog:
            raise _error(errno.EBADF if self.is_closed else errno.EAGAIN)
        connection = self.backlog.popleft()
        return connection, connection.peer.address

    def close(self) -> None:
        if not self.is_closed:
            del self.network.listening[self.address]
            super().close()
        while self.backlog:
            self.backlog.pop().close()


class Connection(_Socket):
    """One end of a connection. Its send buffer has no limit."""

    def __init__(self, network: Network, process: Process, port: int) -> None:
        super().__init__(network, process, port)
        self.peer: Connection
        self.epoll: Epoll | None = None
        self.has_ended = self._is_reset = False
        self._received = bytearray()
        self._in_flight: deque[tuple[float, bytes | None]] = deque()

    @property
    def is_readable(self) -> bool:
        return self.has_ended or bool(self._received)

    @property
    def link(self) -> Link:
        return self.address[0], self.peer.address[0]

    def recv_into(self, buffer: memoryview) -> int:
        if self.is_closed or self._is_reset:
            raise _error(errno.EBADF if self.is_closed else errno.ECONNRESET)
        if not self.is_readable:
            raise BlockingIOError
        size = min(len(buffer), len(self._received))
        buffer[:size] = self._received[:size]
        del self._received[:size]
        return size

    def send(self, data: Any, _flags: int = 0) -> int:
        if self.is_closed or self._is_reset:
            raise _error(errno.EBADF if self.is_closed else errno.EPIPE)
        if len(data):
            self._transmit(bytes(data))
        return len(data)

    def close(self) -> None:
        if not self.is_closed:
            self._transmit(_RESET if self._received else _FIN)
            super().close()

    def vanish(self) -> None:
        """Closes this end without notifying the peer, as a power failure does."""
        self._in_flight.clear()
        Descriptor.close(self)

    def reset(self) -> None:
        """Breaks both ends and drops the data in flight, as a proxy or a firewall does."""
        for end in (self, self.peer):
            end._in_flight.clear()
            end._receive(_RESET)

    def _transmit(self, segment: bytes | None) -> None:
        arrival = self.network.scheduler.now + self.network.latency(self.link)
        self._in_flight.append((arrival, segment))
        if len(self._in_flight) == 1:
            self.network.scheduler.at(arrival, self._deliver)

    def _deliver(self) -> None:
        scheduler = self.network.scheduler
        if self.network.cuts[self.link]:
            self.network.held.append(self._deliver)
            return
        while self._in_flight and self._in_flight[0][0] <= scheduler.now:
            self.peer._receive(self._in_flight.popleft()[1])
        if self._in_flight:
            scheduler.at(self._in_flight[0][0], self._deliver)

    def _receive(self, segment: bytes | None) -> None:
        if self.is_closed:
            if segment:
                self._transmit(_RESET)
            return
        self._received += segment or b""
        self.has_ended |= not segment
        self._is_reset |= segment is _RESET
        self.signal()
        if self.epoll is not None:
            self.epoll.report(self)


class Network:
    """`hiccups` is the share of the segments that are delayed much longer than usual."""

    def __init__(self, scheduler: Scheduler, random: Random, mean_latency: float, hiccups: float) -> None:
        self.scheduler = scheduler
        self.descriptors: dict[int, Any] = {}
        self.listening: dict[tuple[str, int], Listening] = {}
        self.numbers = count(1_000_000)  # above every real descriptor
        self.cuts: Counter[Link] = Counter()  # faults can overlap, so each link has a count
        self.delays: Counter[Link] = Counter()
        self.held: list[Callable[[], None]] = []
        self._random, self._mean_latency, self._hiccups = random, mean_latency, hiccups

    def latency(self, link: Link) -> float:
        seconds = self._random.expovariate(1 / self._mean_latency) + self.delays[link]
        return seconds + (self._random.uniform(0, 0.2) if self._random.random() < self._hiccups else 0)

    def cut(self, links: list[Link]) -> None:
        self.cuts.update(links)

    def restore(self, links: list[Link]) -> None:
        """Ends a cut. Each connection retransmits at its own time, so an old request can arrive after its retry."""
        self.cuts.subtract(links)
        held, self.held = self.held, []
        for deliver in held:
            self.scheduler.at(self.scheduler.now + self._random.uniform(0, _MAX_RETRANSMISSION_SECONDS), deliver)

    def owned_by(self, process: Process) -> list[Any]:
        return [each for each in self.descriptors.values() if each.process is process]

    def close_all(self, process: Process, *, is_silent: bool = False) -> None:
        for descriptor in self.owned_by(process):
            if is_silent and isinstance(descriptor, Connection):
                descriptor.vanish()
            else:
                descriptor.close()

    # These replace the functions of the same names in pykbroker and Trio.

    def bind(self, _host: str, port: int, _backlog: int = 0) -> list[Listening]:
        return [Listening(self, self.scheduler.running, port)]

    def open_epoll(self) -> Epoll:
        return Epoll(self, self.scheduler.running)

    async def open_socket(self, host: str, port: int, timeout: float = float("inf")) -> Connection:
        process = self.scheduler.running
        there, back = (process.host, host), (host, process.host)
        with trio.move_on_after(timeout) as waiting:
            while self.cuts[there] or self.cuts[back]:  # noqa: ASYNC110 - TCP polls too
                await trio.sleep(_SYN_INTERVAL)
            await trio.sleep(self.latency(there) + self.latency(back))
        if waiting.cancelled_caught:
            raise _error(errno.ETIMEDOUT)
        if (listening := self.listening.get((host, port))) is None:
            raise _error(errno.ECONNREFUSED)
        own_port = 10_000 + next(self.numbers) % 50_000
        ours, theirs = Connection(self, process, own_port), Connection(self, listening.process, port)
        ours.peer, theirs.peer = theirs, ours
        listening.backlog.append(theirs)
        listening.signal()
        return ours

    async def wait_readable(self, target: Any) -> None:
        await self._find(target).wait_readable()

    def notify_closing(self, target: Any) -> None:
        self._find(target).notify_closing()

    def send_file(self, socket_fd: int, file_fd: int, position: int, length: int) -> int:
        return self._find(socket_fd).send(os.pread(file_fd, length, position))

    def _find(self, target: Any) -> Any:
        if (descriptor := self.descriptors.get(target if isinstance(target, int) else target.fileno())) is None:
            raise _error(errno.EBADF)
        return descriptor
