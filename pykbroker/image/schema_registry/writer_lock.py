"""Makes one registry the only writer of its topic, so that an id is never given to two schemas.

The lock is the membership in the registry's group. Each process joins with a protocol name of its own, and Kafka
admits no member that shares no protocol with the others. That also excludes Confluent's registry and Karapace.
pykbroker's built-in registry is read-only while a group of this protocol type has a member.
"""

import threading
from typing import Any, Final
from uuid import uuid4

from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.message import Message
from pykbroker.protocol.messages.heartbeat import HeartbeatRequest
from pykbroker.protocol.messages.join_group import JoinGroupRequest, JoinGroupRequestProtocol
from pykbroker.protocol.messages.leave_group import LeaveGroupRequest
from pykbroker.protocol.messages.sync_group import SyncGroupRequest, SyncGroupRequestAssignment
from pykbroker.workbench.admin.records.schemas_topic import REGISTRY_PROTOCOL
from pykbroker.workbench.client.cluster import Client
from pykbroker.workbench.client.errors import check

_JOIN_TIMEOUT: Final = 60.0  # seconds; a join waits for the broker's group.initial.rebalance.delay.ms
_RETRY_TIMEOUT: Final = 1.0  # is short, so that an outage is noticed soon
_LEAVE_TIMEOUT: Final = 2.0
_LEAVE_VERSION: Final = 2  # later versions only add batching
_MUST_REJOIN: Final = (ErrorCode.UNKNOWN_MEMBER_ID, ErrorCode.ILLEGAL_GENERATION, ErrorCode.REBALANCE_IN_PROGRESS)


class WriterLock:
    """Its methods block, and raise ClientError. `joins` counts how often the lock was acquired."""

    def __init__(self, client: Client, group: str, session_timeout_ms: int) -> None:
        self.group = group
        self.joins = 0
        self._client = client.clone()
        self._client.timeout = _RETRY_TIMEOUT
        self._session_timeout_ms = session_timeout_ms
        self._protocol = f"pykbroker-{uuid4()}"
        self._member = ""
        self._generation: int | None = None
        self._is_released = False
        self._busy = threading.Lock()

    def renew(self) -> bool:
        """Acquires or extends the lock for one session timeout. Returns False if another registry holds it."""
        with self._busy:
            if self._generation is not None:
                code = self._send(HeartbeatRequest(self.group, self._generation, self._member)).error_code
                if code not in _MUST_REJOIN:
                    check(code)
                    return True
                self._generation = None
            return self._join()

    def release(self) -> None:
        """Lets a successor start without waiting for the session timeout. Does not wait for a running renew()."""
        self._is_released = True  # otherwise a running renew() would find the membership gone, and join again
        if self._member:
            with self._client.clone(_LEAVE_TIMEOUT) as client:
                request = LeaveGroupRequest(self.group, self._member)
                client.send_to_coordinator(request, self.group, max_version=_LEAVE_VERSION)

    def _join(self) -> bool:
        while not self._is_released:
            request = JoinGroupRequest(
                group_id=self.group,
                session_timeout_ms=self._session_timeout_ms,
                rebalance_timeout_ms=self._session_timeout_ms,
                member_id=self._member,
                protocol_type=REGISTRY_PROTOCOL,
                protocols=[JoinGroupRequestProtocol(self._protocol)],
            )
            joined = self._send(request, _JOIN_TIMEOUT)
            if joined.error_code == ErrorCode.MEMBER_ID_REQUIRED:
                self._member = joined.member_id
            elif joined.error_code == ErrorCode.UNKNOWN_MEMBER_ID and self._member:
                self._member = ""
            elif joined.error_code == ErrorCode.INCONSISTENT_GROUP_PROTOCOL:
                return False
            else:
                check(joined.error_code)
                self._member = joined.member_id
                if self._sync(joined.generation_id):
                    return True
        return False

    def _sync(self, generation: int) -> bool:
        assignments = [SyncGroupRequestAssignment(self._member)]
        request = SyncGroupRequest(
            self.group, generation, self._member, None, REGISTRY_PROTOCOL, self._protocol, assignments
        )
        if (code := self._send(request).error_code) in _MUST_REJOIN:
            return False
        check(code)
        self._generation, self.joins = generation, self.joins + 1
        return True

    def _send(self, request: Message, timeout: float | None = None) -> Any:
        return self._client.send_to_coordinator(request, self.group, timeout=timeout)
