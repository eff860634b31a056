"""A client receives an advertised address in Metadata, but never connects to it.

With port mapping the advertised and the local address differ too, so the rule relies on the client's behaviour.
"""

from pykbroker.config.sources.hosts import is_localhost
from pykbroker.diagnostics.recent import Recent
from pykbroker.diagnostics.requests import Closed, Peer, SampledRequest, SampledResponse
from pykbroker.diagnostics.rule import Finding, Findings, Over, Rule
from pykbroker.diagnostics.view import View
from pykbroker.protocol.apis import API_TABLE, ApiKey
from pykbroker.text import words
from pykbroker.text.addresses import host_and_port

_CERTAIN = 5.0  # seconds for which the symptom must last
_MAX_PAUSE_SECONDS = 3.5  # seconds; librdkafka comes back to its bootstrap address within 2 s
_FORGOTTEN = 60.0  # seconds of silence after which a client is forgotten
_MIN_CONNECTIONS = 4
_BOOTSTRAP_APIS = (
    ApiKey.API_VERSIONS,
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


class _Visits:
    """A quick series of connections on which a client sent only bootstrap requests, such as Metadata."""

    def __init__(self, peer: Peer, advertised: tuple[str, int], now: float) -> None:
        self.peer, self.advertised = peer, advertised
        self.first = self.latest = now
        self.open: Recent[int, None] = Recent(8)  # by the client's port
        self.closed = 0
        self.names_topics = False

    @property
    def keeps_returning(self) -> bool:
        """Returns whether the client keeps reconnecting to the bootstrap address, as librdkafka does."""
        return self.closed >= _MIN_CONNECTIONS and self.latest - self.first >= _CERTAIN and not self.open

    @property
    def has_left_for_another_port(self) -> bool:
        """Returns whether a local client got another port in Metadata and disconnected, as kafka-python does.

        A remote client does not count, because an idle one behind a port mapping looks the same.
        """
        is_redirected = is_localhost(self.peer.host) and self.advertised[1] != self.peer.local_port
        return is_redirected and self.closed == 1 and not self.open and not self.names_topics


class UnreachableAddress(Rule):
    APIS = tuple(API_TABLE)
    EVENTS = (Closed,)

    def __init__(self) -> None:
        self._visits: Recent[tuple[str, str, str], _Visits] = Recent()
        self._arrived: Recent[tuple[str, str], None] = Recent()  # by client host and listener
        self._served: Recent[tuple[str, int, int], None] = Recent()  # connections that did more than bootstrap

    def on_request(self, sampled: SampledRequest, view: View) -> Findings:
        peer = sampled.peer
        if view.broker.config.advertised_listeners is None:
            return
        if sampled.key in _AT_THE_ADVERTISED_ADDRESS:
            self._arrived[peer.host, peer.listener] = None
        if sampled.key not in _BOOTSTRAP_APIS or (self._is_uncertain(peer, view) and _lists_topics(sampled)):
            self._served[peer.connection] = None
            self._visits.pop(_subject(peer), None)
            yield Over(_subject(peer), is_silent=sampled.key not in _AT_THE_ADVERTISED_ADDRESS)

    def on_response(self, sampled: SampledResponse, view: View) -> Findings:
        peer = sampled.sampled_request.peer
        if sampled.key != ApiKey.METADATA or peer.connection in self._served or not self._is_uncertain(peer, view):
            return ()
        response = sampled.response
        # The rule covers only single brokers, because in a cluster the client may continue on another broker.
        # No request of Kafka's protocol shows which clients another broker has had.
        if response is None or len(response.brokers) != 1:
            return ()
        host, port = response.brokers[0].host, response.brokers[0].port
        if port == peer.local_port and (host == peer.local_host or (is_localhost(host) and is_localhost(peer.host))):
            return ()
        visits = self._visits.get(_subject(peer))
        if visits is None or (view.now - visits.latest > _MAX_PAUSE_SECONDS and not visits.open):
            visits = self._visits[_subject(peer)] = _Visits(peer, (host, port), view.now)
        visits.latest = view.now
        visits.open[peer.port] = None
        visits.names_topics |= bool(response.topics)
        return ()

    def on_event(self, event: object, view: View) -> Findings:
        assert isinstance(event, Closed)
        peer = event.peer
        self._served.pop(peer.connection, None)
        visits = self._visits.get(_subject(peer))
        if visits is None or peer.port not in visits.open:
            return
        del visits.open[peer.port]
        visits.closed += 1
        if (
            visits.closed > 1 and view.now - visits.latest > _MAX_PAUSE_SECONDS
        ):  # the client has reconnected and stayed connected, so it works
            del self._visits[_subject(peer)]
        elif visits.keeps_returning:
            yield from self._report(visits, view)

    def sweep(self, view: View) -> Findings:
        for subject, visits in list(self._visits.items()):
            silence = view.now - visits.latest
            if silence > _FORGOTTEN or view.incomplete_at >= visits.first:
                del self._visits[subject]
                yield Over(subject, is_silent=True)
            elif silence >= _CERTAIN and visits.has_left_for_another_port:
                yield from self._report(visits, view)

    def _is_uncertain(self, peer: Peer, view: View) -> bool:
        return view.broker.config.advertised_listeners is not None and (peer.host, peer.listener) not in self._arrived

    def _report(self, visits: _Visits, view: View) -> Findings:
        peer = visits.peer
        if self._is_uncertain(peer, view) and view.incomplete_at < visits.first:
            text = (
                f"{words.client(peer.client, peer.host)} probably cannot reach {host_and_port(*visits.advertised)}: "
                f"it came to {host_and_port(peer.local_host, peer.local_port)}, was sent on to that address, and has "
                "not arrived. Set advertised.listeners to an address that the client can reach, or leave it out."
            )
            yield Finding(_subject(peer), text, client=peer.client or None, lasts=15.0)


def _subject(peer: Peer) -> tuple[str, str, str]:
    return peer.client, peer.host, peer.listener


def _lists_topics(sampled: SampledRequest) -> bool:
    return sampled.key == ApiKey.METADATA and (
        sampled.request is None or sampled.request.topics is None or not sampled.version
    )
