"""Adds to a connection's history what only sampled requests show. None of it is counted, because samples have gaps."""

from itertools import islice
from typing import Any, Final

from pykbroker.broker.config.listeners import advertised_listeners
from pykbroker.broker.config.sources.hosts import is_localhost
from pykbroker.broker.metadata.topic_names import MAX_NAME_LENGTH
from pykbroker.events.history import MAX_ADDRESSES, MAX_GROUPS, MAX_ID_LENGTH, MAX_LOOKUPS, ConnectionHistory
from pykbroker.protocol.apis import ApiKey
from pykbroker.protocol.enums import CoordinatorType
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.text.addresses import host_and_port
from pykbroker.workbench.diagnostics.error_rows import error_rows
from pykbroker.workbench.diagnostics.requests import SampledResponse
from pykbroker.workbench.diagnostics.view import View

_MAX_REQUESTS: Final = 10
_MAX_TOPICS: Final = 3  # of one other request
# Producers and consumers send these by themselves, and the account describes their effect instead.
_ROUTINE: Final = frozenset(
    ApiKey[name]
    for name in """
        API_VERSIONS SASL_HANDSHAKE SASL_AUTHENTICATE GET_TELEMETRY_SUBSCRIPTIONS PUSH_TELEMETRY PRODUCE FETCH
        LIST_OFFSETS OFFSET_FOR_LEADER_EPOCH OFFSET_FETCH OFFSET_COMMIT JOIN_GROUP SYNC_GROUP LEAVE_GROUP
        CONSUMER_GROUP_HEARTBEAT SHARE_GROUP_HEARTBEAT STREAMS_GROUP_HEARTBEAT SHARE_FETCH SHARE_ACKNOWLEDGE
        INIT_PRODUCER_ID ADD_PARTITIONS_TO_TXN ADD_OFFSETS_TO_TXN TXN_OFFSET_COMMIT END_TXN
    """.split()  # noqa: SIM905
)
_NO_SUCH_TOPIC: Final = (ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, ErrorCode.LEADER_NOT_AVAILABLE)
# These codes are steps of the protocol. A lookup's result is described instead of its error.
_STEPS: Final = frozenset(
    (
        (ApiKey.API_VERSIONS, ErrorCode.UNSUPPORTED_VERSION),
        (ApiKey.CONSUMER_GROUP_DESCRIBE, ErrorCode.UNSUPPORTED_VERSION),
        (ApiKey.JOIN_GROUP, ErrorCode.MEMBER_ID_REQUIRED),
        (ApiKey.HEARTBEAT, ErrorCode.REBALANCE_IN_PROGRESS),
        (ApiKey.SYNC_GROUP, ErrorCode.REBALANCE_IN_PROGRESS),
        *((ApiKey.METADATA, code) for code in _NO_SUCH_TOPIC),
    )
)


def note_sample(sampled: SampledResponse, view: View) -> None:
    history, key = sampled.sampled_request.history, sampled.key
    if history is None:
        return
    for entry in error_rows(sampled):
        if (key, entry.code) not in _STEPS:
            history.on_error(key, entry.code, entry.topic(view))
        if entry.code == ErrorCode.OFFSET_OUT_OF_RANGE:
            history.max_fetched = 0  # so that the next fetch is searched for the partition's start
    if key == ApiKey.LIST_OFFSETS:
        _note_times(history, sampled)
    elif key in (ApiKey.METADATA, ApiKey.FIND_COORDINATOR) and sampled.response is not None:
        _note_addresses(history, sampled, view)
    if key not in _ROUTINE:
        _note_request(history, sampled, view)


def _note_request(history: ConnectionHistory, sampled: SampledResponse, view: View) -> None:
    key, request = sampled.key, sampled.sampled_request.request
    if key not in (ApiKey.METADATA, ApiKey.FIND_COORDINATOR, ApiKey.HEARTBEAT):
        _note_other_request(history, key, request)
    elif request is None:
        return
    elif key == ApiKey.METADATA:
        _note_lookups(history, sampled, view)
    elif key == ApiKey.HEARTBEAT:
        history.membership(request.group_id, request.member_id)  # a member that has reconnected may send nothing else
    elif request.key_type == CoordinatorType.GROUP:
        groups = (group[:MAX_ID_LENGTH] for group in request.coordinator_keys or [request.key])
        history.sought_groups = tuple(dict.fromkeys((*history.sought_groups, *groups)))[:MAX_GROUPS]


def _note_lookups(history: ConnectionHistory, sampled: SampledResponse, view: View) -> None:
    request, response = sampled.sampled_request, sampled.response
    if request.request.topics is None or (request.version == 0 and not request.request.topics):
        history.has_listed_topics = True
        for name in history.lookups:
            history.lookups[name] = request.at, name in view.broker.image.topics
        return
    missing = {topic.name for topic in response.topics if topic.error_code in _NO_SUCH_TOPIC} if response else set()
    for topic in request.request.topics:
        name = (topic.name or "")[:MAX_NAME_LENGTH]
        if name and (name in history.lookups or len(history.lookups) < MAX_LOOKUPS):
            history.lookups[name] = request.at, name in view.broker.image.topics and name not in missing
    if missing:
        named = (topic.name for topic in request.request.topics)
        history.missed_lookup = {name: name not in missing for name in named if name and name in history.lookups}


def _note_times(history: ConnectionHistory, sampled: SampledResponse) -> None:
    request, response = sampled.sampled_request.request, sampled.response
    if request is None or response is None or sampled.sampled_request.version == 0:  # version 0 finds only segments
        return
    times = {
        (each.name, entry.partition_index): entry.timestamp for each in request.topics for entry in each.partitions
    }
    for name, entry in ((each.name, entry) for each in response.topics for entry in each.partitions):
        # Negative values stand for the beginning, the end and so on.
        time = times.get((name, entry.partition_index), -1)
        if time >= 0 and not entry.error_code and (name in history.times or len(history.times) < MAX_LOOKUPS):
            history.times[name] = time, entry.offset >= 0 or history.times.get(name) == (time, True)


def _note_addresses(history: ConnectionHistory, sampled: SampledResponse, view: View) -> None:
    """Records the addresses in a response that lead elsewhere than the client has connected to."""
    peer, response = sampled.sampled_request.peer, sampled.response
    nodes = response.brokers if sampled.key == ApiKey.METADATA else response.coordinators or [response]
    # This broker does not know on which ports the others listen, so its own port stands for theirs.
    _, port = (advertised_listeners(view.broker.config) or {}).get(peer.listener, ("", 0))
    has_other_port = port not in (0, peer.local_port)
    for node in nodes:
        is_same_host = node.host == peer.local_host or (is_localhost(node.host) and is_localhost(peer.host))
        if node.host and (has_other_port or not is_same_host) and len(history.addresses) < MAX_ADDRESSES:
            history.addresses[node.node_id] = host_and_port(node.host, node.port)


def _note_other_request(history: ConnectionHistory, key: int, request: Any) -> None:
    if key in history.requests or len(history.requests) < _MAX_REQUESTS:
        entries = getattr(request, "topic_names", None) or getattr(request, "topics", None) or ()
        names = (entry if isinstance(entry, str) else getattr(entry, "name", None) for entry in entries)
        new = (name[:MAX_NAME_LENGTH] for name in islice(filter(None, names), _MAX_TOPICS))
        history.requests[key] = tuple(dict.fromkeys((*history.requests.get(key, ()), *new)))[-_MAX_TOPICS:]
