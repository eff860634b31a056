"""GET /api/wire/requests and /api/wire/request: the recorded requests of all brokers, the newest first."""

import heapq
from bisect import bisect_left
from collections.abc import Iterator
from operator import attrgetter
from time import monotonic, perf_counter
from typing import NamedTuple

from pykbroker.broker.pending import Turn
from pykbroker.protocol.apis import API_TABLE
from pykbroker.text.addresses import host_and_port
from pykbroker.workbench.admin.cluster import Cluster
from pykbroker.workbench.admin.local_broker import LocalBroker
from pykbroker.workbench.admin.operation import broker_call
from pykbroker.workbench.web.api.endpoint import endpoint
from pykbroker.workbench.web.api.wire.decoded import WireMessages, decode
from pykbroker.workbench.web.api.wire.recorder import Recorder
from pykbroker.workbench.web.api.wire.recording import Entry, Lane
from pykbroker.workbench.web.api.wire.summary import Summary, decoding

_MAX_LISTED = 200
_MAX_BYTES = 256 * 1024  # total size of the frames that one response decodes in full
_MAX_NAMES = 20  # maximum topics, and groups, listed for a request that is not fully decoded
_UNREAD = Summary("", (), (), "not decoded yet", None, is_routine=False)
_ID = attrgetter("exchange.id")


class WireRequest(NamedTuple):
    """A request. `id`: its arrival time in microseconds since 1970. `took_ms`: the time so far, if it `is_waiting`.

    `about` and `answer` summarize request and response. `error` names the first error in the response, unless that is
    a normal step of the protocol. It is NETWORK_EXCEPTION if the broker closed the connection instead of responding.
    `topics` and `groups` are cut to 20 unless `messages` is given.
    `is_routine`: a heartbeat or a fetch that brought nothing new.
    `is_before_gap`: this client's next requests of this API to this broker were not recorded.
    """

    id: int
    broker: int
    client: str
    address: str
    api: str
    version: int
    correlation_id: int
    about: str
    topics: list[str]
    groups: list[str]
    answer: str
    error: str | None
    took_ms: float
    request_bytes: int
    response_bytes: int
    is_waiting: bool
    is_routine: bool
    is_before_gap: bool
    messages: WireMessages | None


class WireRequests(NamedTuple):
    """A page of requests. Pass `older` as `before` to get the next page. `apis`: all APIs that the client has used.

    `unsearched` counts requests that are not decoded yet, and so could not be filtered. Repeat the call to get them.
    `forgotten` counts evicted requests. `has_gaps`: some requests of a flood were not recorded.
    """

    requests: list[WireRequest]
    older: int | None
    apis: list[str]
    unsearched: int
    forgotten: int
    has_gaps: bool
    is_recording: bool


class Wanted(NamedTuple):
    client: str | None
    api: str
    topic: str
    errors_only: bool
    hide_routine: bool
    before: int | None

    def fits(self, summary: Summary) -> bool:
        if (self.errors_only and not summary.error) or (self.hide_routine and summary.is_routine):
            return False
        return not self.topic or self.topic in " ".join(summary.topics).lower()

    def candidates(self, lane: Lane, skips_unsearched: bool) -> Iterator[Entry]:
        """Yields the lane's entries that may match, newest first."""
        end = None if self.before is None else bisect_left(lane.entries, self.before, key=_ID)
        for entry in reversed(lane.entries[:end]):
            if entry.summary is not None:
                may_fit = self.fits(entry.summary)
            elif not skips_unsearched:
                may_fit = True
            else:
                may_fit = entry.has_error if self.errors_only else entry.exchange.took is None
            if may_fit:
                yield entry


@broker_call
async def requests_here(local: LocalBroker, wanted: Wanted, limit: int, decoded: bool) -> WireRequests:
    recorder = local.part(Recorder)
    named = [(API_TABLE[key].name, lane) for key, lane in recorder.recording.lanes(wanted.client)]
    lanes = [lane for api, lane in named if wanted.api in ("", api.lower())]
    unsearched = 0
    if is_search := bool(wanted.topic or wanted.errors_only) and not decoded:
        unsearched = await (recorder.check if wanted.errors_only else recorder.read)(lanes, recorder.for_searches)
    entries = heapq.merge(*(wanted.candidates(lane, is_search) for lane in lanes), key=_ID, reverse=True)
    rows, older, unread = await _rows(local, entries, wanted, limit, decoded)
    unsearched += unread
    losses = sum(lane.forgotten for lane in lanes), any(lane.has_gaps for lane in lanes)
    return WireRequests(rows, older, list({api for api, _ in named}), unsearched, *losses, recorder.is_recording)


async def _rows(
    local: LocalBroker, entries: Iterator[Entry], wanted: Wanted, limit: int, decoded: bool
) -> tuple[list[WireRequest], int | None, int]:
    """Returns up to `limit` matching requests, the next page's `before` or None, and how many are not decoded yet."""
    recorder, turn, size, unread = local.part(Recorder), Turn(monotonic), 0, 0
    budget = None if decoded else recorder.for_rows
    rows: list[WireRequest] = []
    for entry in entries:
        if len(rows) == limit or size > _MAX_BYTES:
            return rows, rows[-1].id, unread
        may_decode = entry.summary or budget is None or budget.has_more()
        summary = await recorder.summary(entry, budget) if may_decode else _UNREAD
        if summary is _UNREAD or wanted.fits(summary):
            if decoded:
                size += entry.exchange.held
            else:
                recorder.hold(entry)
            rows.append(await _row(local, entry, summary, decoded))
            unread += summary is _UNREAD
        if turn.is_over:
            await turn.pass_on()
    return rows, None, unread


async def _row(local: LocalBroker, entry: Entry, summary: Summary, decoded: bool) -> WireRequest:
    exchange, most = entry.exchange, None if decoded else _MAX_NAMES
    return WireRequest(
        id=exchange.id,
        broker=local.broker.node_id,
        client=exchange.client,
        address=host_and_port(exchange.host, exchange.port),
        api=exchange.api,
        version=exchange.version,
        correlation_id=exchange.correlation_id,
        about=summary.about,
        topics=list(summary.topics[:most]),
        groups=list(summary.groups[:most]),
        answer=summary.answer,
        error=summary.error,
        took_ms=round(1000 * (perf_counter() - exchange.began if exchange.took is None else exchange.took), 3),
        request_bytes=exchange.request_bytes,
        response_bytes=exchange.response_bytes,
        is_waiting=exchange.took is None,
        is_routine=summary.is_routine,
        is_before_gap=entry.is_before_gap,
        messages=await decoding(decode, exchange, local.broker.image) if decoded else None,
    )


@broker_call
async def request_here(local: LocalBroker, number: int) -> WireRequest:
    recorder = local.part(Recorder)
    entry = recorder.find(number)
    return await _row(local, entry, await recorder.summary(entry), decoded=True)


@endpoint("GET", "/api/wire/requests")
async def wire_requests(
    cluster: Cluster,
    *,
    client: str | None = None,
    api: str = "",
    topic: str = "",
    errors_only: bool = False,
    hide_routine: bool = False,
    before: int | None = None,
    limit: int = 100,
    decoded: bool = False,
) -> WireRequests:
    """Lists the requests that were recorded since POST /api/wire/record, newest first.

    `client` is a whole client id, `api` a name such as JoinGroup, `topic` any part of a name, `before` a request's id.
    `decoded` adds the `messages`, and searches all requests without a time limit.
    """
    if not 1 <= limit <= _MAX_LISTED:
        raise ValueError(f"limit must be between 1 and {_MAX_LISTED}")
    wanted = Wanted(client, api.strip().lower(), topic.strip().lower(), errors_only, hide_routine, before)
    if wanted.api and not any(info.name.lower() == wanted.api for info in API_TABLE.values()):
        raise ValueError(f"Kafka has no API {api[:100]!r}: `pykbroker wire show` lists them")
    return _merged(list((await cluster.brokers.call_all(requests_here, wanted, limit, decoded)).values()), limit)


def _merged(parts: list[WireRequests], limit: int) -> WireRequests:
    """Merges the brokers' pages.

    The result goes back only as far as every page does. Otherwise it would skip older requests of some broker.
    """
    rows = sorted((row for part in parts for row in part.requests), key=lambda row: -row.id)
    ends = [part.older for part in parts if part.older] + ([rows[limit - 1].id] if len(rows) > limit else [])
    older = max(ends, default=None)
    return WireRequests(
        [row for row in rows if older is None or row.id >= older],
        older,
        sorted({api for part in parts for api in part.apis}),
        sum(part.unsearched for part in parts),
        sum(part.forgotten for part in parts),
        any(part.has_gaps for part in parts),
        any(part.is_recording for part in parts),
    )


@endpoint("GET", "/api/wire/request")
async def wire_request(cluster: Cluster, broker: int, id: int) -> WireRequest:  # noqa: A002 (named as the field is)
    """Returns one recorded request with its `messages`."""
    return await cluster.brokers.call(broker, request_here, id)
