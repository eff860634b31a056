"""Membership in a classic consumer group. Kafka: ConsumerCoordinator."""

import math
import threading
import time
from collections.abc import Iterable, Iterator
from contextlib import contextmanager, suppress
from typing import Any

from pykbroker.errors import MalformedFrame
from pykbroker.ids import TopicPartition
from pykbroker.protocol.embedded import consumer_protocol
from pykbroker.protocol.embedded.consumer_protocol import ConsumerProtocolAssignment, ConsumerProtocolSubscription
from pykbroker.protocol.error_codes import RETRIABLE, ErrorCode
from pykbroker.protocol.messages.heartbeat import HeartbeatRequest
from pykbroker.protocol.messages.join_group import JoinGroupRequest, JoinGroupRequestProtocol
from pykbroker.protocol.messages.leave_group import LeaveGroupRequest
from pykbroker.protocol.messages.sync_group import SyncGroupRequest, SyncGroupRequestAssignment
from pykbroker.workbench.client import assignors, offsets
from pykbroker.workbench.client.cluster import Client
from pykbroker.workbench.client.errors import BrokerError, ClientError, check
from pykbroker.workbench.client.offsets import Offsets
from pykbroker.workbench.state.groups import parse_classic

_REBALANCE_SECONDS = 300  # Kafka's default of max.poll.interval.ms
_LEAVE_SECONDS = 3
MAX_PROCESSING_SECONDS = 1.0  # for which a caller in processing() may delay a rebalance
_LAST_SINGLE_LEAVE_VERSION = 2
_VERSION_0 = bytes(2)  # the prefix of a subscription or assignment
_MUST_REJOIN = (ErrorCode.REBALANCE_IN_PROGRESS, ErrorCode.ILLEGAL_GENERATION, ErrorCode.UNKNOWN_MEMBER_ID)


class GroupMember:
    """A member that subscribes to `topics`. Call join() whenever `needs_join` is true. All methods raise ClientError.

    A thread sends the heartbeats, so the member stays in the group while its caller is blocked. `has_left` says
    whether that thread has left the group for a caller in processing().

    The caller stops reading all partitions before join(), so the member reports none as owned. That is valid with
    every assignor, and in a group of KIP-848. `is_incremental` says whether a later rebalance may add partitions that
    other members have yet to revoke.
    """

    def __init__(self, client: Client, group: str, topics: Iterable[str]) -> None:
        self._client, self._group, self._topics = client, group, sorted(set(topics))
        self._session_ms = client.number("session.timeout.ms", 45_000)
        self._heartbeat_seconds = client.number("heartbeat.interval.ms", 3000) / 1000
        self._member_id, self._generation = "", -1
        self._committed: Offsets = {}
        self.is_incremental = False
        self._generation_ended = threading.Event()
        self._generation_ended.set()
        self.has_left = False
        self._lock = threading.Lock()  # the heartbeat thread holds it while it leaves the group
        self._processed: Offsets | None = None  # None outside of processing()
        self._released = threading.Event()  # set when the caller has given up the generation's partitions

    @property
    def needs_join(self) -> bool:
        return self._generation_ended.is_set()

    def join(self, *, outage_seconds: float = math.inf) -> dict[TopicPartition, int | None]:
        """Waits for the rebalance, and returns the assigned partitions with their committed offsets.

        It stops retrying for a missing coordinator after `outage_seconds`, but not before the client's timeout.
        """
        self._release()
        self.has_left = False
        outage_deadline = time.monotonic() + outage_seconds
        deadline = time.monotonic() + _REBALANCE_SECONDS + self._client.timeout
        while True:
            try:
                partitions, sizes = self._join_once()
                break
            except ClientError as error:
                if error.code == ErrorCode.INCONSISTENT_GROUP_PROTOCOL:
                    raise BrokerError(error.code, self._describe_mismatch()) from None
                must_rejoin = error.code in (*_MUST_REJOIN, ErrorCode.MEMBER_ID_REQUIRED)
                may_retry = must_rejoin or (error.is_retriable and time.monotonic() < outage_deadline)
                if not may_retry or time.monotonic() > deadline:
                    raise
                if error.code == ErrorCode.UNKNOWN_MEMBER_ID:
                    self._member_id = ""
        if foreign := sorted({topic for topic, _ in partitions}.difference(self._topics)):
            # kafkajs assigns its own topics to all members. No member would read these partitions.
            raise ClientError(
                f"the leader of group {self._group} assigns {', '.join(foreign)} to every member: "
                "read the same topics as the other members, or use another group"
            )
        self._generation_ended, self._released = threading.Event(), threading.Event()
        request = HeartbeatRequest(self._group, self._generation, self._member_id)
        arguments = (self._client.clone(), request, sizes, self._generation_ended, self._released)
        threading.Thread(target=self._send_heartbeats, args=arguments, name="heartbeat", daemon=True).start()
        # `why` tells a consumer from a monitoring tool by the partitions that its OffsetFetch names.
        self._committed = offsets.committed(self._client, self._group, partitions)
        return {partition: self._committed.get(partition) for partition in partitions}

    def commit(self, positions: Offsets) -> bool:
        """Commits the positions that have changed. Returns False if a rebalance has prevented that."""
        return not self.has_left and self._commit(self._client, positions)

    @contextmanager
    def processing(self) -> Iterator[None]:
        """Keeps a block that may take long from delaying a rebalance, as max.poll.interval.ms does in Kafka.

        The heartbeat thread then commits the positions of note_processed(), and leaves the group until the next join().
        """
        self._processed = {}
        try:
            yield
        finally:
            with self._lock:
                self._processed = None

    def note_processed(self, positions: Offsets) -> bool:
        """Notes the positions that may be committed. Returns False if the member has left, so processing must stop."""
        with self._lock:
            self._processed = dict(positions)
            return not self.has_left

    def close(self) -> None:
        """Leaves the group."""
        self._release()
        with self._client.clone(_LEAVE_SECONDS) as client:
            self._leave(client)

    def _commit(self, client: Client, positions: Offsets) -> bool:
        changed = {key: offset for key, offset in positions.items() if self._committed.get(key) != offset}
        try:
            if changed:
                offsets.commit(client, self._group, changed, self._generation, self._member_id)
        except BrokerError as error:
            if error.code not in _MUST_REJOIN:
                raise
            self._generation_ended.set()
            return False
        self._committed |= changed
        return True

    def _release(self) -> None:
        self._released.set()
        self._generation_ended.set()

    def _leave(self, client: Client) -> None:
        if self._member_id:
            request, self._member_id = LeaveGroupRequest(self._group, self._member_id), ""
            # If the request fails, the coordinator removes the member after the session timeout.
            with suppress(ClientError):
                client.send_to_coordinator(request, self._group, max_version=_LAST_SINGLE_LEAVE_VERSION)

    def _join_once(self) -> tuple[list[TopicPartition], dict[str, int]]:
        """Returns the assignment, and for the group's leader the partition counts on which it is based."""
        protocols = [JoinGroupRequestProtocol(name, self._subscription(name)) for name in assignors.NAMES]
        timeouts = (self._session_ms, _REBALANCE_SECONDS * 1000)
        joined = self._send(JoinGroupRequest(self._group, *timeouts, self._member_id, None, "consumer", protocols))
        if joined.error_code in (ErrorCode.NONE, ErrorCode.MEMBER_ID_REQUIRED):
            self._member_id, self._generation = joined.member_id, joined.generation_id
        check(joined.error_code)
        # In a group of KIP-848 the broker assigns the partitions, so the group has no leader.
        self.is_incremental = joined.protocol_name == assignors.COOPERATIVE or not joined.leader
        members = {member.member_id: _parse_subscription(member.metadata) for member in joined.members}
        sizes = _partition_counts(self._client, {topic for member in members.values() for topic in member.topics})
        assignments = [
            SyncGroupRequestAssignment(member_id, _encode_assignment(partitions))
            for member_id, partitions in assignors.assign(joined.protocol_name, members, sizes).items()
        ]
        identity = (self._group, self._generation, self._member_id, None)
        synced = self._send(SyncGroupRequest(*identity, "consumer", joined.protocol_name, assignments))
        check(synced.error_code)
        return parse_classic(protocols[0].metadata, synced.assignment)[1], sizes

    def _subscription(self, assignor: str) -> bytes:
        # Version 1 adds the owned partitions. Without that field, librdkafka crashes as a cooperative group's leader.
        version = int(assignor == assignors.COOPERATIVE)
        return version.to_bytes(2) + ConsumerProtocolSubscription(self._topics).encode(version)

    def _describe_mismatch(self) -> str:
        """Returns which protocol the group uses, if the broker reveals it, and what to do."""
        from pykbroker.protocol.messages.describe_groups import DescribeGroupsRequest

        request = DescribeGroupsRequest([self._group])
        [group] = self._client.send_to_coordinator(request, self._group, lambda own: own.groups[0].error_code).groups
        if group.protocol_type == "consumer":
            assignor = f"the assignor {group.protocol_data}" if group.protocol_data else "another assignor"
            cause = f"its members use {assignor}, and this client has only {', '.join(assignors.NAMES)}"
        elif group.protocol_type:
            cause = f"its members use the protocol {group.protocol_type}, and are not consumers"
        else:
            cause = "it is a share group, a streams group, or a KIP-848 group that admits no classic consumer"
        return f"cannot join group {self._group}: {cause}. Use another group, or read without a group"

    def _send(self, request: JoinGroupRequest | SyncGroupRequest) -> Any:
        timeout = _REBALANCE_SECONDS + self._client.request_timeout
        return self._client.send_to_coordinator(request, self._group, timeout=timeout)

    def _send_heartbeats(
        self,
        client: Client,
        request: HeartbeatRequest,
        sizes: dict[str, int],
        ended: threading.Event,
        released: threading.Event,
    ) -> None:
        """Runs until the generation ends. After any error the caller joins again, which reports a lasting problem."""
        with client, suppress(ClientError):
            while not ended.wait(self._heartbeat_seconds):
                check(client.send_to_coordinator(request, self._group).error_code)
                if _partition_counts(client, set(sizes)) != sizes:
                    break
        ended.set()
        while not (released.wait(MAX_PROCESSING_SECONDS) or self._leave_if_processing(released)):
            pass

    def _leave_if_processing(self, released: threading.Event) -> bool:
        with self._lock:
            if self._processed is None or released.is_set():
                return False
            self.has_left = True
            with self._client.clone(_LEAVE_SECONDS) as client:
                with suppress(ClientError):  # the records are then read again, of which the caller warns
                    self._commit(client, self._processed)
                self._leave(client)
            return True


def _parse_subscription(data: bytes) -> ConsumerProtocolSubscription:
    from pykbroker.broker.coordinator.group.classic.subscription import parse_subscription

    try:
        return parse_subscription(data)
    except MalformedFrame:  # some clients write a version whose fields they leave out
        return ConsumerProtocolSubscription(parse_classic(data, b"")[0])


def _partition_counts(client: Client, topics: set[str]) -> dict[str, int]:
    entries = client.metadata(topics).topics if topics else []
    for topic in entries:
        # A leader that cannot see another member's topic would leave that topic unread.
        if topic.error_code not in (*RETRIABLE, ErrorCode.INVALID_TOPIC_EXCEPTION):
            check(topic.error_code, f"the group reads {topic.name}, whose partitions this client cannot list")
    return {topic.name or "": len(topic.partitions) for topic in entries}


def _encode_assignment(partitions: list[TopicPartition]) -> bytes:
    topics = [
        consumer_protocol.TopicPartition(name, [number for number, _ in entries])
        for name, entries in offsets.by_topic(dict.fromkeys(partitions))
    ]
    return _VERSION_0 + ConsumerProtocolAssignment(topics).encode(0)
