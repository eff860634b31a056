"""The tap in a broker's dispatcher: it offers the requests of clients to subscribers.

    interceptor  gets every request first, and may respond in the broker's place (faults, the kit's request list)
    watchers     see requests and responses as the client does, faults included (the page, `pykbroker watch`)
    sampler      sees only what the broker itself handles (the rules of `pykbroker why`)

If no subscriber captures a request, the connection's next requests of that API bypass the tap until `resume`. Such a
request costs one lookup in Session.untapped.
"""

from collections.abc import Iterable
from functools import partial
from typing import Any

from pykbroker.broker.dispatch.dispatcher import Dispatcher
from pykbroker.broker.dispatch.responses import Answer, Later
from pykbroker.broker.dispatch.session import Serve, Session
from pykbroker.broker.request import is_node
from pykbroker.errors import AuthenticationFailed, MalformedFrame
from pykbroker.protocol.apis import API_TABLE
from pykbroker.workbench.capture.exchange import Arrival, Exchange, read_arrival

_EVERY_API = frozenset(map(int, API_TABLE))


class Subscriber[E: Exchange]:
    def capture(self, arrival: Arrival) -> E | None:
        """Returns a copy of the request, or None to skip it. The request has not been handled yet."""
        raise NotImplementedError

    def on_begin(self, exchange: E, session: Session) -> None:
        """Is called when the handler has returned a response or has begun to wait."""

    def on_end(self, exchange: E) -> None:
        """Is called when the request has its response, or has failed."""

    def on_close(self, session: Session) -> None:
        """Is called when a client's connection has closed."""


class Interceptor[E: Exchange](Subscriber[E]):
    """A subscriber that may handle requests in the broker's place. Its capture() must never return None."""

    def serve(self, exchange: E, serve: Serve) -> Answer | Later:
        """Calls `serve`, or handles the request in the broker's place."""
        raise NotImplementedError

    async def review(self, exchange: E, response: Answer) -> Answer:
        """Returns the response to send, for a request that had to wait."""
        raise NotImplementedError

    async def review_missed(self, exchange: E, response: Answer) -> Answer:
        """Returns the response to send, for a request that was already waiting when the interceptor was set."""
        return response


def resume(sessions: Iterable[Session]) -> None:
    """Sends all requests of these connections through the tap again."""
    for session in sessions:
        session.untapped = frozenset()


class Tap:
    """Passes requests to subscribers, and installs itself in the dispatcher. `sessions` has the open connections."""

    def __init__(self, dispatcher: Dispatcher, sampler: Subscriber[Any]) -> None:
        self.sessions: set[Session] = set()
        self.watchers: tuple[Subscriber[Any], ...] = ()
        self._dispatcher = dispatcher
        self._sampler = sampler
        self._interceptor: Interceptor[Any] | None = None
        dispatcher.tap = self

    def add_watcher(self, watcher: Subscriber[Any]) -> None:
        self.watchers += (watcher,)
        resume(self.sessions)

    def remove_watcher(self, watcher: Subscriber[Any]) -> None:
        self.watchers = tuple(other for other in self.watchers if other is not watcher)

    def set_interceptor(self, interceptor: Interceptor[Any] | None) -> None:
        """Sets or removes the interceptor. Remove it as soon as possible, because it slows down every request."""
        self._interceptor = interceptor
        self._dispatcher.set_intercept(None if interceptor is None else partial(self._intercept, interceptor))

    async def review(
        self, session: Session, frame: memoryview, received_at: float, response: Answer
    ) -> tuple[Answer, float]:
        """Offers the response of a request that the interceptor has missed. Returns it with a throttle time."""
        interceptor, arrival = self._interceptor, read_arrival(session, frame, received_at)
        if interceptor is None or arrival is None or is_node(session.principal, arrival.client_id):
            return response, 0.0
        exchange = interceptor.capture(arrival)
        assert exchange is not None
        return await interceptor.review_missed(exchange, response), exchange.throttle_time

    def _intercept(
        self, interceptor: Interceptor[Any], session: Session, frame: memoryview, received_at: float
    ) -> Answer | Later:
        session.is_intercepted = True  # Stays true until the request has ended, or forever if the client is a broker.
        serve = partial(session.begin, frame, received_at)
        if (arrival := read_arrival(session, frame, received_at)) is None:
            rejection = serve()
            session.is_intercepted = False
            return rejection
        if is_node(session.principal, arrival.client_id):
            return serve()
        captured = _Captured((interceptor, *self.watchers), arrival, interceptor)
        return captured.serve(partial(interceptor.serve, captured.exchanges[interceptor], serve))

    def sample(self, session: Session, frame: memoryview, received_at: float, serve: Serve) -> Answer | Later:
        """Offers a request to the sampler and the watchers, and then serves it."""
        arrival = read_arrival(session, frame, received_at)
        if arrival is None or is_node(session.principal, arrival.client_id):
            session.untapped = _EVERY_API
            return serve()
        self.sessions.add(session)
        # _intercept() has already offered it to the watchers
        watchers = () if session.is_intercepted else self.watchers
        captured = _Captured((self._sampler, *watchers), arrival)
        untapped, session.untapped = session.untapped, _EVERY_API  # keeps serve() from calling sample() again
        response = captured.serve(serve)
        # If the request was intercepted and there are watchers, its API stays tapped. The watchers will need the tap as
        # soon as the interceptor is removed.
        is_wanted = captured.exchanges or (session.is_intercepted and self.watchers)
        session.untapped = untapped if is_wanted else untapped | {arrival.key}
        return response

    def watch(self, session: Session, frame: memoryview, received_at: float, serve: Serve) -> Answer | Later:
        """Offers a SASL request, which has no handler, to the watchers, and then serves it."""
        arrival = read_arrival(session, frame, received_at) if self.watchers and not session.is_intercepted else None
        if arrival is None or is_node(session.principal, arrival.client_id):
            return serve()
        return _Captured(self.watchers, arrival).serve(serve)

    def closed(self, session: Session) -> None:
        self.sessions.discard(session)
        if not is_node(session.principal, session.client_id):
            for subscriber in (self._sampler, *self.watchers):
                subscriber.on_close(session)


class _Captured:
    """The subscribers' copies of one request. It also acts as the request's Later if the response is delayed."""

    _later: Later

    def __init__(
        self, subscribers: Iterable[Subscriber[Any]], arrival: Arrival, interceptor: Interceptor[Any] | None = None
    ) -> None:
        self.exchanges: dict[Subscriber[Any], Exchange] = {
            subscriber: exchange for subscriber in subscribers if (exchange := subscriber.capture(arrival)) is not None
        }
        self._session = arrival.session
        self._interceptor = interceptor

    def serve(self, serve: Serve) -> Answer | Later:
        try:
            response = serve()
        except BaseException as error:
            self._fail(error)
            raise
        for subscriber, exchange in self.exchanges.items():
            subscriber.on_begin(exchange, self._session)
        if response is None or isinstance(response, (bytearray, tuple)):
            return self._end(response)
        self._later = response
        return self if self.exchanges else response

    @property
    def keeps_frame(self) -> bool:
        return self._later.keeps_frame

    @property
    def throttle_time(self) -> float:
        return max(self._later.throttle_time, *(exchange.throttle_time for exchange in self.exchanges.values()))

    async def finish(self) -> Answer:
        try:
            response = await self._later.finish()
            if self._interceptor is not None:
                response = await self._interceptor.review(self.exchanges[self._interceptor], response)
        except BaseException as error:
            self._fail(error)
            raise
        return self._end(response)

    def _fail(self, error: BaseException) -> None:
        response = error.answer if isinstance(error, AuthenticationFailed) else None
        if response is None and isinstance(error, Exception):  # a request whose client has left is cancelled instead
            for exchange in self.exchanges.values():
                exchange.drop_reason = str(error) if isinstance(error, MalformedFrame) else ""
        self._end(response, is_broken=response is None)

    def _end(self, response: Answer, is_broken: bool = False) -> Answer:
        if self._interceptor is not None:
            self._session.is_intercepted = False
        for subscriber, exchange in self.exchanges.items():
            exchange.is_broken = is_broken
            exchange.end(response)
            subscriber.on_end(exchange)
        return response
