"""Builds the requests and handles the responses for the partitions fetched from one leader. Sans-I/O.

One request is in flight at a time. Kafka: AbstractFetcherThread, ReplicaFetcherThread, RemoteLeaderEndPoint.
"""

from collections.abc import Awaitable, Callable, Iterable
from logging import INFO, WARNING
from math import ceil, inf
from typing import TYPE_CHECKING, NamedTuple, Protocol

from pykbroker.broker.metadata.features import fetch_request_version, list_offsets_request_version
from pykbroker.broker.replica.fetcher.fetch_session_handler import FetchPlan, FetchSessionHandler, Key
from pykbroker.broker.replica.fetcher.follower import (
    LEADER_IS_BEHIND,
    Follower,
    Outcome,
    PartitionFetchParams,
    Truncation,
)
from pykbroker.clock import Clock
from pykbroker.isolation.kit import get_logger
from pykbroker.protocol.apis import ApiKey
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.fetch import (
    FetchPartition,
    FetchRequest,
    FetchResponse,
    FetchTopic,
    ForgottenTopic,
    PartitionData,
    ReplicaState,
)
from pykbroker.protocol.messages.list_offsets import (
    ListOffsetsPartition,
    ListOffsetsRequest,
    ListOffsetsResponse,
    ListOffsetsTopic,
)

if TYPE_CHECKING:
    from pykbroker.broker.replica.fetcher.tail_copy import TailCopy
    from pykbroker.broker.replica.partition import Partition
    from pykbroker.ids import Uuid
    from pykbroker.protocol.message import Message

logger = get_logger(__name__)
REPLICA_STATE_FROM = 15
# Maximum number of partitions named in one log line.
MAX_LOGGED_PARTITIONS = 5
FIRST_BACKOFF = 0.01  # seconds
_LOST_SESSION = (ErrorCode.FETCH_SESSION_ID_NOT_FOUND, ErrorCode.INVALID_FETCH_SESSION_EPOCH)
# A hook awaited before a response is appended. The test kit uses it to simulate a slow disk.
BeforeAppend = Callable[["Message"], Awaitable[None]]


class FetcherSettings(NamedTuple):
    """The settings replica.fetch.* and replica.socket.timeout.ms. Times are in seconds, and sizes in bytes."""

    wait_max_ms: int = 500
    min_bytes: int = 1
    response_max_bytes: int = 10485760
    max_bytes: int = 1048576
    backoff: float = 1.0
    timeout: float = 30.0
    # Unlike in Kafka, the backoff for a leader that is behind starts short and doubles, because acks=all waits for it.
    is_backoff_adaptive: bool = True


class Throttle(Protocol):
    """Limits the rate at which followers fetch (ReplicaQuota)."""

    def is_throttled(self, partition: Partition) -> bool:
        """Returns whether the limit applies to this partition."""

    def is_exceeded(self) -> bool: ...
    def record(self, count: int) -> None:
        """Records `count` fetched bytes."""


class Environment(Protocol):
    """The state that all fetchers of a broker share."""

    @property
    def node_id(self) -> int: ...
    @property
    def broker_epoch(self) -> int: ...
    @property
    def metadata_version(self) -> int: ...
    @property
    def clock(self) -> Clock: ...
    @property
    def settings(self) -> FetcherSettings: ...
    @property
    def truncation(self) -> Truncation: ...
    @property
    def follower_throttle(self) -> Throttle: ...


class LeaderRequest(NamedTuple):
    """A request to the leader. `timeout` in seconds."""

    api_key: int
    version: int
    request: Message
    timeout: float


class Fetcher:
    """Fetches from one leader.

    Calls `on_work` when a request may be due, and `on_failed` when it stops fetching a partition after an error.
    """

    def __init__(self, leader_id: int, fetcher_id: int, environment: Environment) -> None:
        self.leader_id = leader_id
        self.fetcher_id = fetcher_id
        self.on_work: Callable[[], None] = _do_nothing
        self.before_append: BeforeAppend | None = None
        self.on_failed: Callable[[Partition], None] = _ignore
        self.on_copy: Callable[[TailCopy], None] | None = None  # runs a copy in the background
        # Set by close(), to end the fetcher's loop.
        self.is_closed = False
        self.followers: dict[Key, Follower] = {}
        self.session = FetchSessionHandler()
        self._environment = environment
        # Partitions that may have changed since the last request, and partitions that are backing off.
        self._changed: set[Key] = set()
        self._delayed: set[Key] = set()
        self._out_of_range: set[Key] = set()  # the partitions whose follower has a `lookup`
        self._looking_up: dict[Key, int] = {}
        # Names of the partitions dropped during the current response, by outcome.
        self._given_up: dict[Outcome, list[str]] = {}
        self._is_busy = False
        # Whether the last request got no response. Used to log an unreachable leader only once.
        self._is_cut_off = False
        # Whether the throttle excluded a partition, in which case the fetcher retries after a backoff.
        self._is_held_back = False

    def __repr__(self) -> str:
        return f"<Fetcher {self.fetcher_id} of leader {self.leader_id}>"

    # Partitions

    def add(self, partition: Partition) -> None:
        """Starts fetching a partition, or restarts in a new leader epoch. Raises KafkaError if truncation fails."""
        key = key_of(partition)
        self.remove([key])
        self.followers[key] = Follower(partition, self._environment.truncation, self._start_copy)
        self._changed.add(key)
        self.on_work()

    def _start_copy(self, copy: TailCopy) -> bool:
        if self.on_copy is not None:
            self.on_copy(copy)
        return self.on_copy is not None

    def remove(self, keys: Iterable[Key]) -> None:
        for key in keys:
            if self.followers.pop(key, None) is not None:
                self._changed.add(key)
                self._delayed.discard(key)
                self._out_of_range.discard(key)

    def close(self) -> None:
        self.is_closed = True
        self.remove(list(self.followers))
        self.on_work()

    # Requests

    def next_time(self, now: float) -> float:
        """Returns when the next request may be due, in monotonic seconds, or inf if none is scheduled."""
        if self._is_busy or self.is_closed or not self.followers:
            return inf
        throttled = now + self._environment.settings.backoff if self._is_held_back else inf
        return min((self.followers[key].delayed_until for key in self._delayed), default=throttled)

    def next_request(self, now: float) -> LeaderRequest | None:
        """Returns a request if one is due. The caller must then call on_response() or on_failure()."""
        if self._is_busy or self.is_closed:
            return None
        for key in [key for key in self._delayed if self.followers[key].delayed_until <= now]:
            self._delayed.discard(key)
            self._changed.add(key)
        leader_request = self._lookup_request(now) or self._fetch_request(now)
        self._is_busy = leader_request is not None
        return leader_request

    def _fetch_request(self, now: float) -> LeaderRequest | None:
        settings = self._environment.settings
        throttle = self._environment.follower_throttle
        is_exceeded = throttle.is_exceeded()
        if is_exceeded:
            self._changed.update(
                key for key, candidate in self.followers.items() if throttle.is_throttled(candidate.partition)
            )

        def wanted(key: Key) -> PartitionFetchParams | None:
            follower = self.followers.get(key)
            if follower is None or not follower.is_ready(now):
                return None
            if is_exceeded and not follower.is_in_sync and throttle.is_throttled(follower.partition):
                held_back.add(key)
                return None
            return follower.wanted(settings.max_bytes)

        held_back: set[Key] = set()
        plan = self.session.plan(self.followers, self._changed, wanted)
        self._changed = held_back
        self._is_held_back = bool(held_back)
        if plan.is_empty:
            return None
        version = fetch_request_version(self._environment.metadata_version)
        return LeaderRequest(ApiKey.FETCH, version, self._fetch_message(plan, version, now), settings.timeout)

    def _max_wait_ms(self, now: float) -> int:
        """Returns how long the leader may hold a fetch. A short backoff ends the wait, so its retry is not late."""
        settings = self._environment.settings
        delayed = (self.followers[key] for key in self._delayed)
        ends = [follower.delayed_until for follower in delayed if follower.backoff < settings.backoff]
        return min(settings.wait_max_ms, ceil((min(ends) - now) * 1000)) if ends else settings.wait_max_ms

    def _fetch_message(self, plan: FetchPlan, version: int, now: float) -> FetchRequest:
        environment, settings = self._environment, self._environment.settings
        has_state = version >= REPLICA_STATE_FROM
        topics: list[FetchTopic] = []
        for (topic_id, index), params in plan.to_send.items():
            if not topics or topics[-1].topic_id != topic_id:
                topics.append(FetchTopic(topic_id=topic_id))
            topics[-1].partitions.append(
                FetchPartition(
                    partition=index,
                    current_leader_epoch=params.current_leader_epoch,
                    fetch_offset=params.fetch_offset,
                    last_fetched_epoch=params.last_fetched_epoch,
                    log_start_offset=params.log_start_offset,
                    partition_max_bytes=params.max_bytes,
                )
            )
        forgotten: dict[Uuid, list[int]] = {}
        for topic_id, index in plan.to_forget:
            forgotten.setdefault(topic_id, []).append(index)
        return FetchRequest(
            replica_id=-1 if has_state else environment.node_id,
            replica_state=ReplicaState(environment.node_id, environment.broker_epoch) if has_state else ReplicaState(),
            max_wait_ms=self._max_wait_ms(now),
            min_bytes=settings.min_bytes,
            max_bytes=settings.response_max_bytes,
            session_id=plan.session_id,
            session_epoch=plan.session_epoch,
            topics=topics,
            forgotten_topics_data=[
                ForgottenTopic(topic_id=topic_id, partitions=indexes) for topic_id, indexes in forgotten.items()
            ],
        )

    def _lookup_request(self, now: float) -> LeaderRequest | None:
        """Returns a ListOffsets request for the partitions whose fetch offset was out of range, if any."""
        self._looking_up = {
            key: candidate.lookup
            for key in sorted(self._out_of_range)
            if (candidate := self.followers[key]).lookup is not None and candidate.delayed_until <= now
        }
        if not self._looking_up:
            return None
        topics: dict[str, list[ListOffsetsPartition]] = {}
        for key, timestamp in self._looking_up.items():
            follower = self.followers[key]
            topics.setdefault(follower.partition.topic_partition.topic, []).append(
                ListOffsetsPartition(
                    partition_index=key[1], current_leader_epoch=follower.leader_epoch, timestamp=timestamp
                )
            )
        version = list_offsets_request_version(self._environment.metadata_version)
        request = ListOffsetsRequest(
            replica_id=self._environment.node_id,
            topics=[ListOffsetsTopic(name=name, partitions=partitions) for name, partitions in topics.items()],
        )
        return LeaderRequest(ApiKey.LIST_OFFSETS, version, request, self._environment.settings.timeout)

    # Responses

    def on_failure(self, reason: object, now: float) -> None:
        """Backs off all partitions and resets the session after a request got no response (handleError)."""
        self._is_busy = False
        if not self._is_cut_off and not self.is_closed:
            logger.info("%r: no response from the leader, retrying: %s", self, reason)
        self._is_cut_off = True
        self.session.start_over(is_known=True)
        for key in self.followers:
            self._delay(key, now)

    def on_response(self, response: Message, now: float) -> None:
        self._is_busy = self._is_cut_off = False
        if isinstance(response, FetchResponse):
            self._on_fetched(response, now)
        elif isinstance(response, ListOffsetsResponse):
            self._on_looked_up(response, now)

    def _on_fetched(self, response: FetchResponse, now: float) -> None:
        entries = {
            (topic.topic_id, entry.partition_index): entry for topic in response.responses for entry in topic.partitions
        }
        may_be_lost = not self.session.is_full and response.error_code in _LOST_SESSION
        if not self.session.on_response(set(entries), response.session_id, response.error_code):
            if response.error_code and not may_be_lost:
                self._back_off_after_error(now)
            return
        now_ms = self._environment.clock.wall_ms()
        # A log that is truncated inside this block must not be appended to. That cannot happen, because a response
        # either truncates a partition or appends to it.
        with self._environment.truncation.truncations():
            for key, entry in entries.items():
                follower, sent = self.followers.get(key), self.session.partitions[key]
                if follower is None or not follower.is_ready(now) or not is_response_to(sent, follower):
                    # This result is stale, because the partition was removed, added again or truncated since the
                    # request.
                    continue
                self._take(key, follower, entry, now, now_ms)
        self._report_given_up()

    def _back_off_after_error(self, now: float) -> None:
        """Backs off all partitions, so that a persistent error does not cause a busy loop."""
        for key in self.followers:
            self._delay(key, now)

    def _take(self, key: Key, follower: Follower, entry: PartitionData, now: float, now_ms: int) -> None:
        size = len(entry.records or b"")
        self._settle(key, follower, follower.take(entry, now_ms), now, is_behind=entry.error_code in LEADER_IS_BEHIND)
        throttle = self._environment.follower_throttle
        if size and throttle.is_throttled(follower.partition):
            throttle.record(size)

    def _on_looked_up(self, response: ListOffsetsResponse, now: float) -> None:
        entries = {
            (topic.name, entry.partition_index): entry for topic in response.topics for entry in topic.partitions
        }
        with self._environment.truncation.truncations():
            for key, timestamp in self._looking_up.items():
                follower = self.followers.get(key)
                if follower is None or follower.lookup != timestamp:
                    continue
                entry = entries.get((follower.partition.topic_partition.topic, key[1]))
                if entry is None:
                    self._delay(key, now)
                else:
                    self._settle(key, follower, follower.looked_up(entry.offset, entry.error_code), now)
        self._report_given_up()

    def _settle(self, key: Key, follower: Follower, outcome: Outcome, now: float, *, is_behind: bool = False) -> None:
        self._changed.add(key)
        if follower.lookup is None:
            self._out_of_range.discard(key)
        else:
            self._out_of_range.add(key)
        if outcome is Outcome.CONTINUE:
            follower.backoff = 0.0
        elif outcome is Outcome.RETRIED:
            self._delay(key, now, is_behind=is_behind)
        else:
            self._given_up.setdefault(outcome, []).append(follower.name)
            self.remove([key])
            self.on_failed(follower.partition)

    def _report_given_up(self) -> None:
        """Logs the dropped partitions in one line per outcome, because a stopping leader affects many of them."""
        given_up, self._given_up = self._given_up, {}
        for outcome, names in given_up.items():
            level, why = (WARNING, "") if outcome is Outcome.FAILED else (INFO, " (fenced, waiting for new metadata)")
            rest = f" and {len(names) - MAX_LOGGED_PARTITIONS} more" if len(names) > MAX_LOGGED_PARTITIONS else ""
            listed = ", ".join(names[:MAX_LOGGED_PARTITIONS]) + rest
            logger.log(level, "%r: %s: stopped fetching until the leader epoch changes%s", self, listed, why)

    def _delay(self, key: Key, now: float, *, is_behind: bool = False) -> None:
        """Backs off a partition. `is_behind` means that the leader does not know of its election yet."""
        follower, settings = self.followers[key], self._environment.settings
        if is_behind and settings.is_backoff_adaptive:
            follower.backoff = min(max(2 * follower.backoff, FIRST_BACKOFF), settings.backoff)
        else:
            follower.backoff = settings.backoff
        follower.delayed_until = now + follower.backoff
        self._delayed.add(key)
        self._changed.add(key)


def key_of(partition: Partition) -> Key:
    return partition.topic_id, partition.topic_partition.partition


def is_response_to(sent: PartitionFetchParams, follower: Follower) -> bool:
    return sent.fetch_offset == follower.fetch_offset and sent.current_leader_epoch == follower.leader_epoch


def _do_nothing() -> None:
    return


def _ignore(_: object) -> None:
    return
