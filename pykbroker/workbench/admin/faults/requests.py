"""The list of the clients' requests. Each process keeps the requests to its own brokers.

A failed SASL authentication counts as a request's error, and so does a failed acknowledgement in ShareFetch. A
request's `topics` are names, even if its body has only ids.
"""

import heapq
from collections import Counter, defaultdict, deque
from collections.abc import Callable
from operator import attrgetter
from typing import NamedTuple, Protocol

from pykbroker.broker.dispatch.responses import Answer, Later
from pykbroker.broker.dispatch.session import Serve, Session
from pykbroker.ids import COMMANDS_CLIENT_ID
from pykbroker.workbench.admin.cluster import BrokerCall, Cluster
from pykbroker.workbench.admin.faults.exchange import LoggedExchange, Request
from pykbroker.workbench.admin.faults.match import Match
from pykbroker.workbench.admin.faults.names import EVERY_API, api_keys, api_names
from pykbroker.workbench.admin.local.cluster import LocalCluster, Part
from pykbroker.workbench.admin.local.node import Node
from pykbroker.workbench.admin.local_broker import LocalBroker
from pykbroker.workbench.admin.notices.lookups import note_lookup
from pykbroker.workbench.admin.operation import broker_call, operation
from pykbroker.workbench.admin.timing.timeouts import wait_for
from pykbroker.workbench.capture.exchange import Arrival
from pykbroker.workbench.capture.tap import Interceptor

MAX_REQUESTS = 10_000
MAX_BYTES = 32 * 1024 * 1024
_CLEAR_ADVICE = "call clear(), which also deletes all records and subjects, before the requests that you check"


class RuleChain(Protocol):
    """The part of rules.Rules that the interceptor uses."""

    def may_apply(self) -> bool: ...
    def has_fault(self, api_key: int) -> bool: ...
    def intercept(self, exchange: LoggedExchange) -> Later | None: ...
    async def review(self, exchange: LoggedExchange, answer: Answer) -> Answer: ...


class Requests(Part):
    """`kept` has the requests in order of arrival, with their sizes. `dropped` counts the rest by API and client id.

    The busiest API loses its oldest requests first, so that fetches and heartbeats do not displace the rare requests.

    `observers` are called when a request has arrived, before it is served, and again when it has ended."""

    def __init__(self, kit: LocalCluster) -> None:
        super().__init__(kit)
        self.kept: dict[LoggedExchange, int] = {}
        self.unanswered: dict[Session, LoggedExchange] = {}
        self.observers: list[Callable[[LoggedExchange], None]] = []
        self.rules: RuleChain | None = None  # None until the first fault rule is installed
        self.dropped: Counter[tuple[int, str | None]] = Counter()
        self.has_had_client = False  # pykbroker's commands do not count, and clear() does not reset it
        self._by_api: dict[int, deque[LoggedExchange]] = defaultdict(deque)
        self._api_sizes: Counter[int] = Counter()
        self._size = 0

    def on_broker(self, node: Node) -> None:
        is_needed = self.kit.has_test or (self.rules is not None and self.rules.may_apply())
        node.broker.tap.set_interceptor(_BrokerInterceptor(self, node) if is_needed else None)
        node.broker.has_fault = self._has_fault

    def _has_fault(self, api_key: int) -> bool:
        return self.rules is not None and self.rules.has_fault(api_key)

    def on_test(self) -> None:
        self._set_interceptors()

    def on_rules_change(self) -> None:
        """Installs or removes the interceptor.

        It slows every request down, so before a test has begun it is installed only while a rule needs it.
        """
        if not self.kit.has_test:
            self._set_interceptors()

    def _set_interceptors(self) -> None:
        for node in self.kit.nodes.all.values():
            self.on_broker(node)

    async def clear(self) -> None:
        for each in (self.kept, self.dropped, self._by_api, self._api_sizes):
            each.clear()
        self._size = 0

    def on_arrival(self, exchange: LoggedExchange) -> None:
        self.unanswered[exchange.session] = exchange
        self.has_had_client |= not (exchange.client_id or "").startswith(COMMANDS_CLIENT_ID)
        if self.kit.has_test:
            self.kept[exchange] = 0
            self._by_api[exchange.key].append(exchange)
        self._update(exchange)

    def on_end(self, exchange: LoggedExchange) -> None:
        del self.unanswered[exchange.session]
        self._update(exchange)

    def _update(self, exchange: LoggedExchange) -> None:
        if exchange in self.kept:
            self._resize(exchange, exchange.held)
        while len(self.kept) > MAX_REQUESTS:
            self._drop_oldest(max(self._by_api, key=lambda key: len(self._by_api[key])))
        while self._size > MAX_BYTES and len(self.kept) > 1:
            self._drop_oldest(max(self._api_sizes, key=self._api_sizes.__getitem__))
        for observer in self.observers:
            observer(exchange)
        self.kit.nodes.changes.happened()

    def _resize(self, exchange: LoggedExchange, size: int) -> None:
        self._size += (growth := size - self.kept[exchange])
        self._api_sizes[exchange.key] += growth
        self.kept[exchange] = size

    def _drop_oldest(self, key: int) -> None:
        self._resize(oldest := self._by_api[key].popleft(), 0)
        del self.kept[oldest]
        self.dropped[key, oldest.client_id] += 1


class _BrokerInterceptor(Interceptor[LoggedExchange]):
    """Adds the requests of one broker to the list, and passes them to the rules."""

    def __init__(self, requests: Requests, node: Node) -> None:
        self._requests = requests
        self._node = node

    def capture(self, arrival: Arrival) -> LoggedExchange:
        return LoggedExchange(arrival, self._node)

    def serve(self, exchange: LoggedExchange, serve: Serve) -> Answer | Later:
        self._requests.on_arrival(exchange)
        if self._requests.rules is not None and (intercepted := self._requests.rules.intercept(exchange)):
            return intercepted
        exchange.is_served = True
        return serve()

    async def review(self, exchange: LoggedExchange, answer: Answer) -> Answer:
        rules = self._requests.rules
        return answer if rules is None else await rules.review(exchange, answer)

    async def review_missed(self, exchange: LoggedExchange, response: Answer) -> Answer:
        exchange.is_served = True
        return await self.review(exchange, response)

    def on_end(self, exchange: LoggedExchange) -> None:
        self._requests.on_end(exchange)


class EndedProcesses:
    """The brokers of `--brokers N` that were stopped or killed since clear(). Their requests have ended with them."""

    def __init__(self, _: Cluster) -> None:
        self.ids: set[int] = set()

    async def clear(self) -> None:
        self.ids.clear()


async def call_each_process[**P, T](
    cluster: Cluster, function: BrokerCall[P, T], /, *args: P.args, **kwargs: P.kwargs
) -> list[T]:
    """Runs a broker call once in each process that has brokers. The call must be declared `when_stopped`."""
    if cluster.is_supervised:
        return list((await cluster.brokers.call_all(function, *args, **kwargs)).values())
    return [await cluster.brokers.call(cluster.brokers.ids[0], function, *args, **kwargs)]


def _matching(local: LocalBroker, match: Match) -> list[LoggedExchange]:
    return [exchange for exchange in LocalCluster.of(local).part(Requests).kept if exchange.matches(match)]


@broker_call(when_stopped=True)
async def dropped_apis(local: LocalBroker, match: Match) -> list[int]:
    """Returns the API keys of the dropped requests that may have matched."""
    dropped = LocalCluster.of(local).part(Requests).dropped
    return [key for key in {key for key, client in dropped if match.client_id in (None, client)} if match.fits(key)]


@broker_call(when_stopped=True, timeout=120.0)
async def list_requests(local: LocalBroker, match: Match) -> list[Request]:
    return [exchange.to_request() for exchange in _matching(local, match)]


@broker_call(when_stopped=True)
async def count_requests(local: LocalBroker, match: Match) -> int:
    return len(_matching(local, match))


class RequestTotals(NamedTuple):
    """`counts` has (client id, API, number of requests)."""

    counts: list[tuple[str | None, str, int]]
    dropped: int


@broker_call(when_stopped=True)
async def request_totals(local: LocalBroker) -> RequestTotals:
    part = LocalCluster.of(local).part(Requests)
    counts = Counter((exchange.client_id, exchange.api) for exchange in part.kept)
    return RequestTotals([(client, api, count) for (client, api), count in counts.items()], part.dropped.total())


async def request_summary(cluster: Cluster) -> str:
    """Describes what the clients have sent, for the message of a wait that timed out."""
    totals = await call_each_process(cluster, request_totals)
    by_client: dict[str | None, Counter[str]] = {}
    for client, api, count in (row for total in totals for row in total.counts):
        by_client.setdefault(client, Counter())[api] += count
    clauses = [
        f"client {client!r} sent {', '.join(f'{count} {api}' for api, count in apis.items())}"
        for client, apis in by_client.items()
    ]
    if dropped := sum(total.dropped for total in totals):
        clauses.append(f"{dropped} older requests were dropped")
    return "; ".join(clauses) or "no client has sent a request"


@operation
async def requests(
    cluster: Cluster,
    api: str | None = None,
    client_id: str | None = None,
    topic: str | None = None,
    group: str | None = None,
) -> list[Request]:
    """Lists the clients' requests since the start or clear(), in order of arrival.

    Beyond 10,000 requests or 32 MiB, the oldest requests of the busiest API are dropped. The call fails if one of them
    may have matched.
    """
    match = Match(api_keys(EVERY_API if api is None else api), topic, group=group, client_id=client_id)
    if cluster.is_supervised:
        absent = set(cluster.brokers.ids).difference(await cluster.brokers.serving())
        if ended := absent | cluster.part(EndedProcesses).ids:
            raise LookupError(
                f"the list is incomplete, because the process of broker {min(ended)} has ended: start it, and "
                f"{_CLEAR_ADVICE}"
            )
    listed = await _listed(cluster, match)
    if lost := {key for keys in await call_each_process(cluster, dropped_apis, match) for key in keys}:
        raise LookupError(
            f"the list is incomplete, because the kit has dropped its oldest {api_names(tuple(sorted(lost)))} requests "
            f"(it keeps {MAX_REQUESTS:,} requests and {MAX_BYTES >> 20} MiB): name another API or client id, or "
            f"{_CLEAR_ADVICE}"
        )
    if not listed:
        note_lookup(cluster, "requests", client_id=client_id, topic=topic, group=group)
    return listed


async def _listed(cluster: Cluster, match: Match) -> list[Request]:
    return list(heapq.merge(*await call_each_process(cluster, list_requests, match), key=attrgetter("time")))


@operation
async def wait_for_request(
    cluster: Cluster,
    api: str,
    count: int = 1,
    client_id: str | None = None,
    topic: str | None = None,
    group: str | None = None,
    timeout: float | None = None,
) -> list[Request]:
    """Waits until at least `count` matching requests have arrived since the start or clear(), and returns them.

    Requests that were dropped (see `requests`) do not count.
    """
    match = Match(api_keys(api), topic, group=group, client_id=client_id)
    filters = {"client_id": client_id, "topic": topic, "group": group}
    which = "".join(f" with {name}={value!r}" for name, value in filters.items() if value is not None)

    async def arrived() -> int:
        return sum(await call_each_process(cluster, count_requests, match))

    async def find() -> list[Request] | None:
        return await _listed(cluster, match) if await arrived() >= count else None

    async def progress() -> str:
        return f"{await arrived()} of {count} {api} requests{which} arrived; {await request_summary(cluster)}"

    return await wait_for(cluster, find, progress, timeout)
