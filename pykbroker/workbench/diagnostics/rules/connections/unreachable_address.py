"""A client keeps looking up a topic's leader or a group's coordinator, but never arrives at the advertised address.

With port mapping the advertised and the local address differ too, so the rule relies on the client's behaviour. A
client that works keeps the result of a lookup, and a monitor repeats it slowly. A client that cannot connect retries.

The rule misses a client that behaves like a health check, as KafkaJS and the producers of Java and Go do. In a cluster,
it misses one whose topic or group is in use on another broker, or that spreads its retries over several brokers. Behind
a port mapping, it may report a health check until a client of the same host has written or read.
"""

from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any, Literal, NamedTuple

from pykbroker.broker.config.listeners import advertised_listeners
from pykbroker.broker.config.sources.hosts import is_localhost
from pykbroker.protocol.apis import API_TABLE, ApiKey
from pykbroker.protocol.enums import CoordinatorType
from pykbroker.text import words
from pykbroker.text.addresses import host_and_port
from pykbroker.workbench.diagnostics.recent import Recent
from pykbroker.workbench.diagnostics.remote.facts import Committed, Described, HasNewRecords
from pykbroker.workbench.diagnostics.requests import Closed, Peer, SampledRequest, SampledResponse
from pykbroker.workbench.diagnostics.rule import Finding, Findings, Over, Rule
from pykbroker.workbench.diagnostics.view import View

# All times are in seconds.
_CERTAIN = 5.0  # the time that a client has to arrive
_FORGOTTEN = 60.0  # the silence after which a client is forgotten
_MIN_RETRIES = 3
_MIN_SPAN = 3.0  # a shorter series of retries may be a client's start
# The longest pauses before a retry. The more a client looks like a monitor, the shorter the pause must be.
_BACKOFF_PAUSE = 15.0
_RECONNECT_PAUSE = 3.5
_REFRESH_PAUSE = 1.5
_TIMESTAMP_LEAD = 1.0  # a producer may give a record its timestamp before it looks up the topic
_MAX_TARGETS = 8
_BOOTSTRAP_APIS = (
    ApiKey.API_VERSIONS,
    ApiKey.SASL_HANDSHAKE,
    ApiKey.SASL_AUTHENTICATE,
    ApiKey.METADATA,
    ApiKey.FIND_COORDINATOR,
    ApiKey.INIT_PRODUCER_ID,
    ApiKey.GET_TELEMETRY_SUBSCRIPTIONS,
)
_AT_THE_ADVERTISED_ADDRESS = (
    ApiKey.PRODUCE,
    ApiKey.FETCH,
    ApiKey.LIST_OFFSETS,
    ApiKey.JOIN_GROUP,
    ApiKey.CONSUMER_GROUP_HEARTBEAT,
)
_Address = tuple[str, int]


class _Lookup(NamedTuple):
    """`brokers` has the leaders or the coordinator by id, and is empty after an error."""

    kind: Literal["topic", "group"]
    name: str
    brokers: dict[int, _Address]
    may_create: bool = False  # most admin clients do not allow auto-creation


@dataclass
class _Series:
    """A client's lookups of one topic or group. `port` is the client's port in the latest of them."""

    lookup: _Lookup
    port: int
    first: float
    latest: float
    retried_at: float
    retries: int = 0


class _Visitor:
    """A client that has sent only bootstrap requests, such as Metadata."""

    def __init__(self, peer: Peer, advertised: _Address, now: float) -> None:
        self.peer, self.advertised = peer, advertised
        self.first = self.latest = now
        self.open: Recent[int, bool] = Recent(8)  # whether a connection has repeated a lookup, by the client's port
        self.series: Recent[tuple[str, str], _Series] = Recent(_MAX_TARGETS)
        self.has_surveyed = False  # whether it has requested no topic or all topics, as admin clients do
        self.has_only_bootstrapped = False  # whether it has requested only the brokers, on one connection

    def restart(self) -> None:
        """Forgets the topics after a request with which a client starts, because a new client repeats no lookup."""
        for key in [key for key in self.series if key[0] == "topic"]:
            del self.series[key]

    def on_lookup(self, lookup: _Lookup, port: int, now: float) -> None:
        key = lookup.kind, lookup.name
        series = self.series.get(key)
        if series is None or now - series.retried_at > _BACKOFF_PAUSE:
            self.series[key] = _Series(lookup, port, now, now, now)
            return
        self.open[port] |= port == series.port
        if now - series.latest < self._max_pause(series):
            series.retries += 1
            series.retried_at = now
        elif not series.retries or (series.retries < _MIN_RETRIES and now - series.latest > _RECONNECT_PAUSE):
            series.first, series.retried_at, series.retries = now, now, 0  # a backoff begins with short pauses
        series.lookup, series.port, series.latest = lookup, port, now

    def on_close(self, port: int) -> None:
        # A client retries either on one connection, or once on each new one. One that does both is a series of tools.
        if self.open.pop(port, False):
            self.series.clear()

    def _max_pause(self, series: _Series) -> float:
        """Returns the time within which the next lookup counts as a retry."""
        previous, has_reconnected = series.lookup, series.port not in self.open
        if not previous.brokers:  # any client repeats a failed lookup, but not by bootstrapping again
            return _RECONNECT_PAUSE if has_reconnected and self.has_surveyed else 0.0
        if previous.kind == "group":
            return _BACKOFF_PAUSE if not self.has_surveyed else _RECONNECT_PAUSE if has_reconnected else 0.0
        if not previous.may_create:
            return 0.0
        if has_reconnected:
            return _RECONNECT_PAUSE
        # A producer that retries on one connection looks like a health check, but a consumer would have joined.
        return _REFRESH_PAUSE if any(kind == "group" for kind, _ in self.series) else 0.0

    def missed_address(self, view: View) -> _Address | None:
        """Returns the address that the client seems unable to reach, if there is one."""
        for series in self.series.values():
            keeps_retrying = series.retries >= _MIN_RETRIES and series.retried_at - series.first >= _MIN_SPAN
            if keeps_retrying and series.first + _CERTAIN <= view.now <= series.retried_at + _BACKOFF_PAUSE:
                return next(iter(series.lookup.brokers.values()), self.advertised)
        # Some clients never use the bootstrap address again. An idle client behind a port mapping looks the same,
        # and so does one that has continued on another broker.
        is_redirected = is_localhost(self.peer.host) and self.advertised[1] != self.peer.local_port
        has_left = self.has_only_bootstrapped and not self.open and view.now - self.latest >= _CERTAIN
        return self.advertised if is_redirected and has_left and not view.is_cluster else None


class UnreachableAddress(Rule):
    APIS = tuple(API_TABLE)
    EVENTS = (Closed,)

    def __init__(self) -> None:
        self._visitors: Recent[tuple[str, str, str], _Visitor] = Recent()
        self._arrived: Recent[tuple[str, str], None] = Recent()  # by client host and listener
        self._served: Recent[tuple[str, int, int], None] = Recent()  # connections that did more than bootstrap

    def on_request(self, sampled: SampledRequest, view: View) -> Findings:
        peer = sampled.peer
        if view.broker.config.advertised_listeners is None:
            return
        if sampled.key in _AT_THE_ADVERTISED_ADDRESS:
            self._arrived[peer.host, peer.listener] = None
        if sampled.key not in _BOOTSTRAP_APIS:
            self._served[peer.connection] = None
            self._visitors.pop(_subject(peer), None)
            yield Over(_subject(peer), is_cured=sampled.key in _AT_THE_ADVERTISED_ADDRESS)

    def on_response(self, sampled: SampledResponse, view: View) -> Findings:
        if sampled.key not in (ApiKey.METADATA, ApiKey.FIND_COORDINATOR, ApiKey.INIT_PRODUCER_ID):
            return ()
        peer = sampled.sampled_request.peer
        if (advertised := self._unproven_address(peer, view)) is None:
            return ()
        known = self._visitors.get(_subject(peer))
        visitor = self._visitors[_subject(peer)] = known or _Visitor(peer, advertised, view.now)
        is_first_visit = known is None or (known.has_only_bootstrapped and peer.port in known.open)
        visitor.latest, visitor.has_only_bootstrapped = view.now, False
        visitor.open[peer.port] = visitor.open.get(peer.port, False)
        request, response = sampled.sampled_request.request, sampled.response
        if sampled.key == ApiKey.INIT_PRODUCER_ID:
            visitor.restart()
        elif request is None or response is None or _lists_topics(sampled.sampled_request):
            visitor.has_surveyed = True
            visitor.series.clear()
        elif sampled.key == ApiKey.METADATA and not request.topics:
            visitor.has_surveyed = True
            visitor.has_only_bootstrapped = is_first_visit and request.allow_auto_topic_creation
            visitor.restart()
        else:
            for lookup in (_leaders if sampled.key == ApiKey.METADATA else _coordinators)(request, response):
                visitor.on_lookup(lookup, peer.port, view.now)
        return ()

    def on_event(self, event: object, view: View) -> Findings:
        assert isinstance(event, Closed)
        self._served.pop(event.peer.connection, None)
        if visitor := self._visitors.get(_subject(event.peer)):
            visitor.on_close(event.peer.port)
        return ()

    def sweep(self, view: View) -> Findings:
        for subject, visitor in list(self._visitors.items()):
            peer = visitor.peer
            is_stale = view.now - visitor.latest > _FORGOTTEN or view.incomplete_at >= visitor.first
            if is_stale or (peer.host, peer.listener) in self._arrived:
                del self._visitors[subject]
                yield Over(subject)
            elif (address := visitor.missed_address(view)) and not any(
                _may_be_used_elsewhere(series.lookup, visitor.first, view) for series in visitor.series.values()
            ):
                text = (
                    f"{words.client(peer.client, peer.host)} probably cannot reach {host_and_port(*address)}: it came "
                    f"to {host_and_port(peer.local_host, peer.local_port)}, was sent on to that address, and has not "
                    "arrived. Set advertised.listeners to an address that the client can reach, or leave it out."
                )
                yield Finding(subject, text, client=peer.client or None)
            else:
                yield Over(subject)

    def _unproven_address(self, peer: Peer, view: View) -> _Address | None:
        """Returns this broker's advertised address, unless the client is known to reach it."""
        if peer.connection in self._served or (peer.host, peer.listener) in self._arrived:
            return None
        if (address := (advertised_listeners(view.broker.config) or {}).get(peer.listener)) is None:
            return None
        host, port = address[0], address[1] or peer.local_port
        is_same_host = host == peer.local_host or (is_localhost(host) and is_localhost(peer.host))
        return None if is_same_host and port == peer.local_port else (host, port)


def _may_be_used_elsewhere(lookup: _Lookup, since: float, view: View) -> bool:
    """Returns whether the client may have arrived at another broker. No request lists a broker's clients."""
    if not view.is_cluster or set(lookup.brokers) == {view.broker.node_id}:
        return False
    if not lookup.brokers:
        return True
    if lookup.kind == "topic":
        written = view.facts.poll(HasNewRecords(lookup.name, since - _TIMESTAMP_LEAD), view.now)
        return written is None or written.value is not False
    group, committed = (
        view.facts.poll(Described(lookup.name), view.now),
        view.facts.poll(Committed(lookup.name), view.now),
    )
    return not (group and group.value and not group.value.members and committed and committed.value == {})


def _leaders(request: Any, response: Any) -> Iterator[_Lookup]:
    addresses = {broker.node_id: (broker.host, broker.port) for broker in response.brokers}
    for topic in response.topics[: _MAX_TARGETS // 2]:  # leaves room for the client's groups
        leaders = {partition.leader_id for partition in topic.partitions}
        brokers = {leader: addresses[leader] for leader in leaders} if leaders <= addresses.keys() else {}
        yield _Lookup("topic", topic.name or "", brokers, request.allow_auto_topic_creation)


def _coordinators(request: Any, response: Any) -> Iterator[_Lookup]:
    if request.key_type == CoordinatorType.GROUP:
        entry = response.coordinators[0] if response.coordinators else response
        brokers = {} if entry.error_code else {entry.node_id: (entry.host, entry.port)}
        yield _Lookup("group", entry.key if response.coordinators else request.key, brokers)


def _subject(peer: Peer) -> tuple[str, str, str]:
    return peer.client, peer.host, peer.listener


def _lists_topics(sampled: SampledRequest) -> bool:
    return sampled.key == ApiKey.METADATA and (sampled.request.topics is None or not sampled.version)
