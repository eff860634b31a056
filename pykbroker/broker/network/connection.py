"""A client connection: reads requests, dispatches them in order and writes the responses.

The turn loop calls take_turn() and send_responses() for all non-blocking work: one recv, all requests in it, and one
send. The connection's own task wakes only to wait for a delayed response (long poll, rebalance), a slow client or
memory. Kafka: KafkaChannel, Processor (SocketServer).
"""

import logging
import types
from collections.abc import Callable, Coroutine, Generator, Sequence
from functools import partial
from typing import Any, Final, Protocol

import trio

from pykbroker import system
from pykbroker.broker.network.buffer_pool import BufferPool
from pykbroker.broker.network.guess_protocol import guess_mistake, guess_protocol
from pykbroker.broker.network.memory_budget import Claim, MemoryBudget
from pykbroker.broker.network.receive_buffer import ReceiveBuffer
from pykbroker.broker.network.response_writer import ResponseWriter
from pykbroker.broker.network.transport import Part, Transport
from pykbroker.broker.network.turn_loop import IDLE, MORE, WAITS, ConnectionSlot, TurnLoop
from pykbroker.broker.network.turns import TURN
from pykbroker.broker.network.unread_responses import UnreadResponses
from pykbroker.broker.observability.metrics import NetworkMetrics
from pykbroker.broker.observability.repeats import once
from pykbroker.clock import Clock
from pykbroker.errors import (
    AuthenticationFailed,
    CodeReplaced,
    FrameTooLarge,
    MalformedFrame,
    TlsHandshakeFailed,
    VersionRemoved,
    drop_traceback,
)
from pykbroker.events.connections import Caller
from pykbroker.events.journal import JOURNAL, note
from pykbroker.isolation.kit import get_logger

LOG = get_logger("pykbroker.network")
FLUSH_AT: Final = 256 * 1024  # a connection's turn ends once this many response bytes are buffered, excluding files
MAX_REASON_LENGTH: Final = 500  # the logged reason for closing a connection is cut to this many characters
SLOW: Final = 0.05  # seconds; requests that block the event loop for longer are reported

# The states of a connection.
READING: Final = 0
HANDLING: Final = 1
WAITING: Final = 2
WRITING: Final = 3
MUTED: Final = 4


FrameParts = tuple[Sequence[Part], int]  # (parts of a response frame including its length prefix, total size)


class Suspended(Protocol):
    """A request whose response may be delayed. finish() must be awaited, or the request's listeners leak.

    It may also have `on_wake`, as dispatch.responses.Suspended does. The wrappers for capture, faults and quotas do not
    have it, because they must see the response.
    """

    @property
    def keeps_frame(self) -> bool:
        """Whether the request still needs the bytes of its frame."""

    @property
    def throttle_time(self) -> float:
        """Seconds for which to mute the connection after the response, because the client exceeded its quota."""

    def finish(self) -> Coroutine[Any, Any, bytearray | FrameParts | None]:
        """Waits for the response and returns it. Raises MalformedFrame."""


class Session(Protocol):
    """The dispatcher's state for one connection. `name` identifies the client in log lines."""

    @property
    def name(self) -> str: ...
    @property
    def client_host(self) -> str: ...
    @property
    def caller(self) -> Caller: ...
    @property
    def may_stay(self) -> bool:
        """False while the client still has to authenticate."""

    @property
    def has_unfinished_work(self) -> bool:
        """True while closing the connection would cancel a request halfway. A long poll or a delay is no such work."""

    @property
    def last_request(self) -> str:
        """API, version and correlation id of the latest request, for log lines."""

    def begin(self, frame: memoryview, received_at: float) -> bytearray | FrameParts | Suspended | None:
        """Starts handling a request. Returns the response, None if there is none, or Suspended if it is delayed.

        Raises MalformedFrame, after which the connection must be closed.
        """

    def check_size(self, size: int) -> None:
        """Checks the size that an incomplete frame announces. Raises AuthenticationFailed."""

    def admit(self, start: memoryview, size: int) -> None:
        """Validates the first bytes (after the length prefix) of a large frame. Raises MalformedFrame."""

    def authenticated(self, principal: str) -> None:
        """Sets the principal that the TLS handshake established."""

    def hung_up(self) -> None:
        """Called when the client has closed its side, although its requests may still be handled."""

    def closed(self) -> None:
        """Called when the connection has closed, for any reason."""


class SharedState:
    """What all connections of a broker share."""

    __slots__ = ("budget", "clock", "max_frame", "metrics", "on_slow", "pool", "turn_loop", "unread")

    def __init__(
        self, clock: Clock, budget: MemoryBudget, max_frame: int, on_slow: Callable[[str, float], None] | None = None
    ) -> None:
        """`on_slow(description, seconds)` is called when something blocks the event loop for longer than SLOW."""
        self.clock = clock
        self.budget = budget
        self.pool = BufferPool()
        self.unread = UnreadResponses()
        self.max_frame = max_frame
        self.on_slow = on_slow
        self.metrics = NetworkMetrics()
        # Set by the SocketServer. If None, each connection is served by its own task.
        self.turn_loop: TurnLoop | None = None


class Connection:
    """A client connection. sweep.py reads `state` and `last_active` (in seconds) to decide whether to close it."""

    __slots__ = (
        "_begun",
        "_buffer",
        "_claim",
        "_granted",
        "_has_ended",
        "_has_more",
        "_scope",
        "_session",
        "_shared",
        "_slot",
        "_transport",
        "_writer",
        "draining",
        "last_active",
        "opened_at",
        "peer_has_ended",
        "state",
        "why_closed",
    )

    def __init__(self, transport: Transport, session: Session, shared: SharedState) -> None:
        self._transport = transport
        self._session = session
        self._shared = shared
        self._claim = Claim()
        self._buffer = ReceiveBuffer(shared.pool, shared.budget, self._claim, shared.max_frame)
        self._writer = ResponseWriter(transport)
        self._scope = trio.CancelScope()
        self._slot: ConnectionSlot | None = None
        # take_turn() sets these four fields to hand work over to the connection's task: a delayed request, a wait for
        # memory, more input, or EOF.
        self._begun: Suspended | None = None
        self._granted: trio.Event | None = None
        self._has_more = False
        self._has_ended = False
        self.peer_has_ended = False
        self.state = READING
        self.draining = False
        self.last_active = self.opened_at = shared.clock.monotonic()
        self.why_closed: str | None = None
        shared.metrics.connections_opened += 1

    @property
    def name(self) -> str:
        return self._session.name

    @property
    def idle_since(self) -> float:
        """The start of the idle timeout. Activity before authentication does not reset it."""
        return self.last_active if self._session.may_stay else self.opened_at

    @property
    def has_unfinished_work(self) -> bool:
        return self._session.has_unfinished_work

    @property
    def claim(self) -> Claim:
        return self._claim

    def fileno(self) -> int:
        return self._transport.fileno()

    def on_peer_end(self) -> None:
        self.peer_has_ended = True
        self._session.hung_up()

    def close(self, why: str) -> None:
        """Closes the connection immediately, from another task. As in Kafka, a pending response is lost."""
        self.why_closed = self.why_closed or why
        self._scope.cancel()

    def drain(self) -> None:
        """Stops reading requests and closes the connection after the current response. Called from another task."""
        self.draining = True
        if self.state in (READING, MUTED):
            self.close("shutdown")

    async def run(self) -> None:
        """Serves the connection until it closes. Raises nothing except an outer cancellation."""
        loop = self._shared.turn_loop
        try:
            with self._scope:
                principal = await self._transport.handshake()
                if principal is not None:
                    self._session.authenticated(principal)
                    self._has_more = True  # a request may have arrived with the end of the handshake
                if loop is not None:
                    self._slot = loop.join(self)
                try:
                    await self._serve()
                except AuthenticationFailed as error:
                    await self._send_authentication_error(error)
                    raise
        except AuthenticationFailed as error:
            self._shared.metrics.failed_authentications += 1
            reason = str(error)[:MAX_REASON_LENGTH]  # the reason may quote long client input
            LOG.warning("Refused %s: %s", self.name, reason, extra=once(self._session.client_host, reason))
            if isinstance(error, TlsHandshakeFailed):
                self._note_mistake(error.start)
            drop_traceback(error)
        except MalformedFrame as error:
            self._shared.metrics.malformed_frames += 1
            self._log_malformed(error)
            drop_traceback(error)
        except CodeReplaced as error:
            LOG.error("Closed %s. %s", self.name, error, extra=once(self._session.client_host, str(error)))
            drop_traceback(error)
        except (OSError, trio.ClosedResourceError) as error:
            LOG.debug("Lost %s: %s", self.name, error)
            drop_traceback(error)
        except Exception:
            LOG.exception("Closed %s because of a bug", self.name)
        finally:
            if self._scope.cancelled_caught:
                LOG.debug("Closed %s: %s", self.name, self.why_closed)
            if loop is not None and self._slot is not None:
                loop.leave(self._slot)
                # Break the reference cycle between this connection and its ConnectionSlot in the turn loop.
                self._slot = None
            self._buffer.close(self._shared.clock.monotonic())
            self._transport.close()
            self._session.closed()
            self._shared.metrics.connections_closed += 1

    async def _send_authentication_error(self, error: AuthenticationFailed) -> None:
        """Sends the authentication error to the client, after the configured delay."""
        self.state = WAITING
        await trio.sleep(error.delay)
        if error.answer is not None:
            self._writer.add(error.answer)
            await self._wait_for_reader()

    async def _serve(self) -> None:
        while not self._has_ended:
            throttle_time = 0.0
            try:
                if self._slot is not None and self._shared.turn_loop is not None:
                    await self._shared.turn_loop.serve(self._slot, self._has_more)
                else:
                    await self._take_turns()
            except MalformedFrame:
                if not self._writer.try_flush():  # send the responses to earlier requests before closing
                    await self._wait_for_reader()
                raise
            if self._begun is not None:
                throttle_time = await self._finish(self._begun)
            if not self._writer.try_flush():
                await self._wait_for_reader()
            if self._granted is not None:
                await self._wait_for_memory(self._granted)
            self.last_active = self._shared.clock.monotonic()
            if self._has_more:
                self.state = HANDLING
            elif self.draining:
                return
            else:
                self._buffer.settle(self.last_active)
                self.state = READING
            if throttle_time:
                await self._mute(throttle_time)

    async def _take_turns(self) -> None:
        """Serves the connection from its own task, on systems without epoll and therefore without a TurnLoop."""
        while True:
            # Look up the function on each turn, because SystemClock replaces it when time jumps.
            monotonic = self._shared.clock.monotonic
            began = monotonic()
            state = self.take_turn(began, began + TURN)
            self.held_the_loop(monotonic() - began)
            if state == WAITS or not self.send_responses():
                return
            if state == MORE:
                await trio.lowlevel.checkpoint()
            else:
                await self._transport.wait_readable()

    def take_turn(self, now: float, ends: float) -> int:
        """Reads and handles requests without blocking, and buffers the responses.

        Returns MORE after the time `ends`, IDLE if the socket is empty, or WAITS if the connection's task must take
        over.
        """
        self.last_active = now
        self.state = HANDLING
        buffer, writer, clock = self._buffer, self._writer, self._shared.clock
        is_drained = False
        # Hot path: the conditions below avoid buffer method calls that a small request does not need.
        while True:
            while buffer.end > buffer.start and (frame := buffer.next_frame()) is not None:
                response = self._session.begin(frame, now)
                if isinstance(response, bytearray):
                    writer.add(response)
                elif isinstance(response, tuple):
                    writer.add_parts(*response)
                else:
                    self._begun = response
                self._has_more = not is_drained or buffer.end > buffer.start
                if self._begun is not None:
                    return WAITS
                if self._has_more and (clock.monotonic() > ends or writer.size >= FLUSH_AT <= writer.held):
                    return MORE
            self._has_more = False
            if buffer.end or is_drained:
                buffer.settle(now)
            if self.draining:
                self._has_ended = True
                return WAITS
            if is_drained:
                if buffer.end:
                    self._session.check_size(buffer.needed - 4)
                    buffer.park(now)
                return IDLE
            if buffer.end and buffer.growth() and not self._grow(now):
                return WAITS
            space = buffer.space(now)
            try:
                count = self._transport.recv_into(space)
            except BlockingIOError:
                is_drained = True
                continue
            if not count:
                self._has_ended = True
                return WAITS
            is_drained = count < len(space) and not self.peer_has_ended
            buffer.end += count

    def send_responses(self) -> bool:
        """Sends the buffered responses. Returns False if the socket is full, so that the task must wait."""
        if not self._writer.try_flush():
            return False
        if not self._has_more:
            self.state = READING
        return True

    def held_the_loop(self, seconds: float) -> None:
        """Reports the latest request if it blocked the event loop for longer than SLOW."""
        if seconds > SLOW and self._shared.on_slow is not None:
            self._shared.on_slow(f"{self._session.last_request} of {self.name}", seconds)

    def _grow(self, now: float) -> bool:
        """Enlarges the buffer for a large frame. Returns False if reading must pause until memory is available."""
        buffer, claim = self._buffer, self._claim
        self._session.admit(memoryview(buffer.peek())[4:], buffer.needed - 4)
        budget = self._shared.budget
        if not self._session.may_stay and budget.used > budget.limit // 2:
            raise AuthenticationFailed(
                "the client's authentication request is large, and the remaining memory is reserved for "
                "authenticated clients"
            )
        if budget.take(claim, buffer.growth(), now):
            buffer.grow()
            return True
        self._granted = trio.Event()
        # The callback must not be a method of `self`, because that reference cycle would keep closed connections in
        # memory.
        claim.wake = self._granted.set
        self._has_more = True
        return False

    async def _wait_for_memory(self, granted: trio.Event) -> None:
        self.state = WAITING
        await granted.wait()
        self._granted = None
        self._buffer.grow()

    async def _mute(self, seconds: float) -> None:
        """Throttles the client: neither reads nor handles its requests for `seconds`."""
        self._buffer.release_while_delayed(self.last_active)
        self.state = MUTED
        await trio.sleep(seconds)
        self.last_active = self._shared.clock.monotonic()

    async def _finish(self, suspended: Suspended) -> float:
        """Waits for a delayed response and buffers it. Returns the seconds for which to mute the client.

        First sends earlier responses, and releases the receive buffer if the request no longer needs it.
        """
        self._begun = None
        try:
            if not self._writer.try_flush():
                await self._wait_for_reader()
            if (on_wake := getattr(suspended, "on_wake", None)) is not None:
                on_wake(self._schedule_response)
        finally:  # a started request must be awaited even if the client has disconnected
            if not suspended.keeps_frame:
                self._buffer.release_while_delayed(self.last_active)
            self.state = WAITING
            response = await self._await_and_measure(suspended.finish())
        self.last_active = self._shared.clock.monotonic()
        self._add(response)
        return suspended.throttle_time

    def _add(self, response: bytearray | FrameParts | None) -> None:
        if isinstance(response, bytearray):
            self._writer.add(response)
        elif response is not None:
            self._writer.add_parts(*response)

    def _schedule_response(self, try_finish: Callable[[], bytearray | FrameParts | None]) -> None:
        if self._shared.turn_loop is not None:
            self._shared.turn_loop.offer(partial(self._respond_early, try_finish))

    def _respond_early(self, try_finish: Callable[[], bytearray | FrameParts | None]) -> None:
        """Sends a response that was waiting, before the connection's task resumes. That task sends any unsent bytes."""
        if self._scope.cancel_called:
            return
        try:
            self._add(try_finish())
            self._writer.try_flush()
        except OSError as error:
            self.close(str(error))
        except Exception:  # a bug must close only this connection
            LOG.exception("Closed %s because of a bug", self.name)
            self.close("bug")

    @types.coroutine
    def _await_and_measure[T](self, work: Coroutine[Any, Any, T]) -> Generator[Any, Any, T]:
        """Awaits `work`, and adds the time that it runs to this connection's usage, for fair scheduling."""
        monotonic = self._shared.clock.monotonic
        sent = None
        while True:
            began = monotonic()
            try:
                trap = work.send(sent)
            except StopIteration as stop:
                result: T = stop.value
                return result
            finally:
                now = monotonic()
                self.held_the_loop(now - began)
                if self._slot is not None:
                    self._slot.record_step(now - began, now)
            try:
                sent = yield trap
            except GeneratorExit:
                work.close()
                raise
            if self._slot is None and system.hung_up([self.fileno()]):  # otherwise the turn loop has noticed that
                self.on_peer_end()

    async def _wait_for_reader(self) -> None:
        """Waits until all buffered responses have been sent."""
        self.state = WRITING
        unread = self._shared.unread
        unread.add(self, self._writer.held)
        try:
            await self._writer.flush()
        finally:
            unread.remove(self)

    def _log_malformed(self, error: MalformedFrame) -> None:
        """Logs a malformed frame, at DEBUG level if a diagnostic rule will report the cause and at INFO otherwise."""
        start = bytes(self._buffer.peek()[:8]) if isinstance(error, FrameTooLarge) else b""
        is_noted = JOURNAL.get() is not None if isinstance(error, VersionRemoved) else self._note_mistake(start)
        level = logging.DEBUG if is_noted else logging.INFO
        if (protocol := guess_protocol(start)) is None:
            LOG.log(level, "Closed %s: %s", self.name, str(error)[:MAX_REASON_LENGTH])
        else:
            reason = f"it speaks {protocol}, not the Kafka protocol"
            LOG.log(level, "Closed %s: %s", self.name, reason, extra=once(self._session.client_host, reason))

    def _note_mistake(self, start: bytes) -> bool:
        """Returns whether the first bytes, `start`, are of a wrong protocol. If so, notifies the diagnostic rules."""
        if JOURNAL.get() is None or (mistake := guess_mistake(self._session.caller, start)) is None:
            return False
        note(mistake)
        return True
