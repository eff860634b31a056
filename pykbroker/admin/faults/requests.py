"""The requests that clients have made: the kit's tap in each broker's dispatcher."""

from collections import Counter, deque
from collections.abc import Callable
from functools import partial
from typing import Protocol

from pykbroker.admin.faults.exchange import Exchange, Request
from pykbroker.admin.faults.names import EVERY_API, api_keys
from pykbroker.admin.faults.rows import Place
from pykbroker.admin.local.cluster import LocalCluster, Part
from pykbroker.admin.local.node import Node
from pykbroker.admin.operation import operation
from pykbroker.dispatch.dispatcher import Answer, Later, Session
from pykbroker.errors import MalformedFrame
from pykbroker.protocol.headers import decode_request_header
from pykbroker.request import is_broker

MOST_REQUESTS = 10_000
MOST_BYTES = 32 * 1024 * 1024


class Interceptor(Protocol):
    """What the tap asks of rules.Rules."""

    def may_strike(self) -> bool: ...
    def intercept(self, exchange: Exchange) -> Later | None: ...
    async def review(self, exchange: Exchange, answer: Answer) -> Answer: ...


class Requests(Part):
    """`kept`: the latest requests in order of arrival. `observers` are called when a request has arrived, before it is
    served, and again when it has ended."""

    def __init__(self, kit: LocalCluster) -> None:
        super().__init__(kit)
        self.kept: deque[Exchange] = deque()
        self.unanswered: dict[Session, Exchange] = {}
        self.observers: list[Callable[[Exchange], None]] = []
        self.rules: Interceptor | None = None  # from the first rule on
        self.dropped = 0
        self._sizes: dict[Exchange, int] = {}
        self._size = 0

    def on_broker(self, node: Node) -> None:
        is_needed = self.kit.nodes.has_test or (self.rules is not None and self.rules.may_strike())
        tap = partial(node.broker.why.sampler.overhear, partial(self._begin, node))
        node.broker.dispatcher.attach(tap if is_needed else None)

    def on_test(self) -> None:
        self._set_taps()

    def on_rules_change(self) -> None:
        """A tap slows every request, so without a test it stays only while a rule needs it."""
        if not self.kit.nodes.has_test:
            self._set_taps()

    def _set_taps(self) -> None:
        for node in self.kit.nodes.all.values():
            self.on_broker(node)

    async def clear(self) -> None:
        self.kept.clear()
        self._sizes.clear()
        self._size = self.dropped = 0

    def _begin(self, node: Node, session: Session, frame: memoryview, received_at: float) -> Answer | Later:
        session.is_past_tap = True  # until the request has ended; for ever if the session is no client's
        try:
            header = decode_request_header(frame)
        except MalformedFrame:  # dispatch knows best what to say
            return session.begin(frame, received_at)
        if is_broker(session.principal, header.client_id):
            return session.begin(frame, received_at)
        api = session.apis.get(header.api_key)
        if api is None or not api.min_version <= header.api_version <= api.max_version:
            refusal = session.begin(frame, received_at)
            session.is_past_tap = False
            return refusal
        exchange = self.unanswered[session] = Exchange(node, session, header, bytes(frame))
        if self.kit.nodes.has_test:
            self.kept.append(exchange)
            self._sizes[exchange] = 0
        try:
            self._note(exchange)
            if self.rules is not None and (intercepted := self.rules.intercept(exchange)):
                return _Awaited(self, exchange, intercepted)
            exchange.is_served = True
            answer = session.begin(frame, received_at)
        except BaseException:
            self.end(exchange, None)
            raise
        if answer is None or isinstance(answer, (bytearray, tuple)):
            self.end(exchange, answer)
            return answer
        return _Awaited(self, exchange, answer)

    def end(self, exchange: Exchange, answer: Answer) -> None:
        exchange.session.is_past_tap = False
        del self.unanswered[exchange.session]
        exchange.end(answer)
        self._note(exchange)

    def _note(self, exchange: Exchange) -> None:
        if exchange in self._sizes:
            self._size += exchange.size - self._sizes[exchange]
            self._sizes[exchange] = exchange.size
        while len(self.kept) > MOST_REQUESTS or (self._size > MOST_BYTES and len(self.kept) > 1):
            self._size -= self._sizes.pop(self.kept.popleft())
            self.dropped += 1
        for observer in self.observers:
            observer(exchange)
        self.kit.nodes.changes.happened()

    def matching(self, api: str | None, client_id: str | None, place: Place) -> list[Exchange]:
        keys = api_keys(EVERY_API if api is None else api)
        return [
            one for one in self.kept if one.key in keys and client_id in (None, one.client_id) and one.is_about(place)
        ]

    def summary(self) -> str:
        """What the clients did send, for the message of a wait that timed out."""
        counts: dict[str | None, Counter[str]] = {}
        for one in self.kept:
            counts.setdefault(one.client_id, Counter())[one.api] += 1
        told = [
            f"client {client!r} sent {', '.join(f'{count} {api}' for api, count in apis.items())}"
            for client, apis in counts.items()
        ]
        if self.dropped:
            told.append(f"{self.dropped} older requests are forgotten")
        return "; ".join(told) or "no client has sent a request"


class _Awaited:
    """A request whose answer comes later (dispatch.Later)."""

    def __init__(self, requests: Requests, exchange: Exchange, later: Later) -> None:
        self._requests = requests
        self._exchange = exchange
        self._later = later
        self.keeps_frame = later.keeps_frame

    @property
    def throttle_time(self) -> float:
        return max(self._later.throttle_time, self._exchange.throttle_time)

    async def finish(self) -> Answer:
        answer = None
        try:
            given = await self._later.finish()
            rules = self._requests.rules
            answer = given if rules is None else await rules.review(self._exchange, given)
        finally:
            self._requests.end(self._exchange, answer)
        return answer


@operation
async def requests(
    kit: LocalCluster,
    api: str | None = None,
    client_id: str | None = None,
    topic: str | None = None,
    group: str | None = None,
) -> list[Request]:
    """The requests of clients since the start or clear(), in order of arrival; the latest 10,000 or 32 MiB."""
    return [one.shown() for one in kit.part(Requests).matching(api, client_id, Place(topic, group=group))]


@operation
async def wait_for_request(
    kit: LocalCluster,
    api: str,
    count: int = 1,
    client_id: str | None = None,
    topic: str | None = None,
    group: str | None = None,
    timeout: float = 10.0,
) -> list[Request]:
    """The matching requests, as soon as so many have arrived since the start or clear()."""
    part = kit.part(Requests)
    find = partial(part.matching, api, client_id, Place(topic, group=group))
    filters = {"client_id": client_id, "topic": topic, "group": group}
    which = "".join(f" with {name}={value!r}" for name, value in filters.items() if value is not None)
    found = await kit.wait(
        lambda: rows if len(rows := find()) >= count else None,
        lambda: f"{len(find())} of {count} {api} requests{which} arrived; {part.summary()}",
        timeout,
    )
    return [one.shown() for one in found]
