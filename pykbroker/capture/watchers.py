"""Offers the requests that reach the sampler to those who watch.

After a request that nobody wants, the connection's next ones of that API pass by the sampler, until `listen_again`.
"""

from collections.abc import Callable, Iterable
from functools import lru_cache
from struct import Struct
from time import time_ns
from typing import Protocol

from pykbroker.capture.wire_exchange import Exchange
from pykbroker.diagnostics.requests import LONGEST_CLIENT_ID
from pykbroker.dispatch.dispatcher import Answer, Later, Session
from pykbroker.errors import AuthenticationFailed
from pykbroker.request import is_broker

_HEADER = Struct(">hh4xh")  # API key, version, length of the client id
_is_broker = lru_cache(maxsize=1024)(is_broker)


class Watcher(Protocol):
    def wants(self, session: Session, client: str, key: int) -> bool: ...

    def asked(self, exchange: Exchange) -> Callable[[], None]:
        """Follows a `wants` that was true. What it returns is called when the exchange has ended."""

    def closed(self, session: Session) -> None: ...


def listen_again(sessions: Iterable[Session]) -> None:
    for session in sessions:
        session.unnoted = frozenset()


class Watchers:
    def __init__(self) -> None:
        self.members: tuple[Watcher, ...] = ()
        self._last_id = 0

    def watch(self, session: Session, frame: memoryview) -> "Watched | None":
        """None if nobody wants this request."""
        if len(frame) < _HEADER.size:
            return None
        key, version, length = _HEADER.unpack_from(frame)
        api = session.apis.get(key)
        if api is None or not api.min_version <= version <= api.max_version or length > len(frame) - _HEADER.size:
            return None
        client = str(frame[_HEADER.size : _HEADER.size + max(length, 0)], "utf-8", "replace")[:LONGEST_CLIENT_ID]
        if _is_broker(session.principal, client):
            return None
        takers = [one for one in self.members if one.wants(session, client, key)]
        if not takers:
            return None
        self._last_id = max(self._last_id + 1, time_ns() // 1000)
        exchange = Exchange(self._last_id, session, client, key, version, frame)
        return Watched(exchange, [one.asked(exchange) for one in takers])

    def closed(self, session: Session) -> None:
        for one in self.members:
            one.closed(session)


class Watched:
    """A request that somebody watches. Where its answer comes later, this is the dispatch.Later for it."""

    _later: Later

    def __init__(self, exchange: Exchange, on_end: list[Callable[[], None]]) -> None:
        self._exchange = exchange
        self._on_end = on_end

    def serve(self, begin: Callable[[], Answer | Later]) -> Answer | Later:
        try:
            answer = begin()
        except BaseException as error:
            self._break(error)
            raise
        if answer is None or isinstance(answer, (bytearray, tuple)):
            return self._end(answer)
        self._later = answer
        return self

    @property
    def keeps_frame(self) -> bool:
        return self._later.keeps_frame

    @property
    def throttle_time(self) -> float:
        return self._later.throttle_time

    async def finish(self) -> Answer:
        try:
            answer = await self._later.finish()
        except BaseException as error:
            self._break(error)
            raise
        return self._end(answer)

    def _break(self, error: BaseException) -> None:
        answer = error.answer if isinstance(error, AuthenticationFailed) else None
        self._exchange.is_broken = answer is None
        self._end(answer)

    def _end(self, answer: Answer) -> Answer:
        self._exchange.end(answer)
        for call in self._on_end:
            call()
        return answer
