"""The broker started with empty or older data, but running clients still use what they knew before.

An unknown topic id is no evidence of empty data, because the topic may have been deleted.

When a broker stops, librdkafka learns that its partitions have no leader, in a new leader epoch. It then ignores the
lower epochs of older data. It sends that epoch in no request, so the evidence is its endless search for the leader.
A healthy client may ask as often, so only one that has sent the id of an unknown group member is reported.
"""

from collections import deque
from collections.abc import Container

from pykbroker.protocol.apis import ApiKey
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.text import words
from pykbroker.workbench.diagnostics.recent import Recent
from pykbroker.workbench.diagnostics.requests import Peer, SampledRequest, SampledResponse
from pykbroker.workbench.diagnostics.rule import Finding, Findings, Rule
from pykbroker.workbench.diagnostics.sender import PRODUCER_APIS, sender_of
from pykbroker.workbench.diagnostics.view import View

_STARTUP_SECONDS = 600.0  # seconds after broker startup during which the rule applies
# A producer id further than this from the cluster's next id comes from another cluster, because each cluster starts
# its ids at a random value.
_MAX_ID_DISTANCE = 10**10
_MIN_ISSUED_ID = 10**7
_MAX_GROUPS = 500
_MEMBER_APIS = ApiKey.JOIN_GROUP, ApiKey.HEARTBEAT, ApiKey.CONSUMER_GROUP_HEARTBEAT
_UNKNOWN = ErrorCode.UNKNOWN_MEMBER_ID, ErrorCode.GROUP_ID_NOT_FOUND
# librdkafka searches for a missing leader three times a second. It reconnects within 10 s by default.
_SEARCHES, _SEARCH_SECONDS = 20, 10.0
_RECONNECT_SECONDS = 60.0


class EarlierCluster(Rule):
    APIS = (ApiKey.API_VERSIONS, ApiKey.METADATA, *_MEMBER_APIS, *PRODUCER_APIS)

    def __init__(self) -> None:
        self._clients: Recent[str, None] = Recent(100)
        self._joined: set[str] | None = set()  # groups that have had a member on this broker; None if incomplete
        self._unknown_members: Recent[tuple[str, str], str] = Recent(100)  # the group, by host and client id
        self._searches: Recent[Peer, deque[float]] = Recent(100)  # the times of the latest Metadata requests

    def on_response(self, sampled: SampledResponse, view: View) -> Findings:
        request = sampled.sampled_request
        if view.broker.logs.began_empty:
            return () if request.key == ApiKey.METADATA else self._after_empty_start(sampled, view)
        history = request.history
        if history is None or (history.opened_at or view.now) - view.started_at > _RECONNECT_SECONDS:
            return ()
        if sampled.key == ApiKey.METADATA:
            return () if history.written else self._after_search(request, view)
        is_early = view.now - view.started_at <= _RECONNECT_SECONDS
        if is_early and sampled.key in _MEMBER_APIS and _is_unknown_member(sampled):
            self._unknown_members[request.peer.host, request.peer.client] = request.request.group_id
        return ()

    def _after_search(self, sampled: SampledRequest, view: View) -> Findings:
        peer, request = sampled.peer, sampled.request
        group = self._unknown_members.get((peer.host, peer.client))
        if group is None or request is None or not request.topics:
            return
        times = self._searches[peer] = self._searches.get(peer) or deque(maxlen=_SEARCHES)
        times.append(sampled.at)
        # A burst is no search, and a client that looks for a missing topic or leader has a reason.
        if len(times) < _SEARCHES or not _SEARCH_SECONDS / 4 <= times[-1] - times[0] <= _SEARCH_SECONDS:
            return
        names: set[str] = set()
        for entry in request.topics:
            topic = view.broker.image.topics.get(view.topic_name(entry.name, entry.topic_id) or "")
            if topic is None or any(each.leader < 0 for each in topic.partitions.values()):
                times.clear()
                return
            names.add(topic.name)
        if _is_idle_librdkafka(peer, names, view):
            text = (
                f"{words.client(peer.client, peer.host)} keeps asking for the leaders of {words.names(sorted(names))}, "
                "and does not use them. If it was running before a snapshot was restored or a backup was copied back, "
                "it ignores the older leader epochs of that data, and waits without an error. Restart it."
            )
            yield Finding(peer, text, "warning", group, min(names), peer.client or None, after=3.0, lasts=5.0)

    def _after_empty_start(self, sampled: SampledResponse, view: View) -> Findings:
        if view.now - view.started_at > _STARTUP_SECONDS:
            return
        sampled_request = sampled.sampled_request
        if (
            self._is_earlier_member(sampled, view)
            if sampled_request.key in _MEMBER_APIS
            else _has_earlier_id(sampled_request, view)
        ):
            self._clients[sampled_request.peer.client or sampled_request.peer.host] = None
            noun, have, pronoun = ("Client", "has", "it") if len(self._clients) == 1 else ("Clients", "have", "them")
            text = (
                f"{noun} {words.names(self._clients)} still {have} ids from an earlier cluster: this broker started "
                f"with empty data, without the records and offsets from before. Restart {pronoun}."
            )
            group = sampled_request.request.group_id if sampled_request.key in _MEMBER_APIS else None
            yield Finding(None, text, group=group, client=sampled_request.peer.client or None)

    def _is_earlier_member(self, sampled: SampledResponse, view: View) -> bool:
        request, response = sampled.sampled_request.request, sampled.response
        may_have_missed = view.incomplete_at >= view.started_at or len(view.broker.image.brokers) > 1
        if self._joined is None or request is None or may_have_missed or len(self._joined) > _MAX_GROUPS:
            self._joined = None
            return False
        if response is None or response.error_code in (ErrorCode.NONE, ErrorCode.MEMBER_ID_REQUIRED):
            self._joined.add(request.group_id)
            return False
        return _is_unknown_member(sampled) and request.group_id not in self._joined


def _is_unknown_member(sampled: SampledResponse) -> bool:
    request = sampled.sampled_request.request
    epoch: int = getattr(request, "generation_id", 0) or getattr(request, "member_epoch", 0)
    return epoch > 0 and sampled.response is not None and sampled.response.error_code in _UNKNOWN


def _is_idle_librdkafka(peer: Peer, topics: Container[str], view: View) -> bool:
    """Returns whether the client is librdkafka, and has fetched none of the topics here on any connection."""
    own = [each for each in view.sessions if each.client_host == peer.host and each.client_id == peer.client]
    if any(topic in topics for each in own if each.history is not None for topic, _ in each.history.reads):
        return False
    return any(each.introduction and b"rdkafka" in each.introduction[1] for each in own)


def _has_earlier_id(sampled: SampledRequest, view: View) -> bool:
    if sampled.key == ApiKey.API_VERSIONS:
        return sampled.request is not None and sampled.request.cluster_id not in (None, view.broker.cluster_id)
    # Small producer ids are ignored, because some tools make them up.
    if (sender := sender_of(sampled)) is None or sender.producer_id < _MIN_ISSUED_ID:
        return False
    image = view.broker.image
    # A broker hands out the ids of a new block before its image has that block.
    next_id = max(image.producer_ids.next_producer_id, view.broker.producer_ids.block_end)
    if next_id < 0:
        # This broker knows of no issued producer id. That is evidence only if it is the only broker, because another
        # broker may learn of the first ids sooner.
        return len(image.brokers) == 1
    return abs(sender.producer_id - next_id) > _MAX_ID_DISTANCE
