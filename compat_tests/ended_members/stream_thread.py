"""The consumer of a stream thread, with raw requests. As a program, it joins, prints its port and waits for stdin."""

import struct
import sys
import uuid

from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.heartbeat import HeartbeatRequest
from pykbroker.protocol.messages.join_group import JoinGroupRequest, JoinGroupRequestProtocol
from pykbroker.protocol.messages.streams_group_heartbeat import StreamsGroupHeartbeatRequest, Subtopology, Topology
from pykbroker.protocol.messages.sync_group import SyncGroupRequest
from tests.support.raw_client import RawClient

TIMEOUT_MS = 600_000


def user_data(process_id: int, version: int = 11) -> bytes:
    """Encodes SubscriptionInfoData without tasks."""
    header = struct.pack(">i", version) + (struct.pack(">i", 11) if version >= 3 else b"")
    rest = {1: 8, 2: 12, 3: 12, 4: 12, 5: 12, 6: 12, 7: 8, 8: 9, 9: 13, 10: 13}.get(version, 17)
    return header + process_id.to_bytes(16) + bytes(rest)


def subscription(data: bytes) -> bytes:
    return struct.pack(">hii", 0, 0, len(data)) + data


class StreamThread:
    """Joins a group at its coordinator. A classic join gets its response only when all other members have rejoined."""

    def __init__(
        self,
        address: str,
        kind: str,
        group: str = "billing",
        *,
        process_id: int = 1,
        client_id: str = "app-StreamThread-1-consumer",
        instance_id: str | None = None,
        own_host: str = "",
    ) -> None:
        self.kind, self.group = kind, group
        self.client = RawClient(address, client_id, own_host)
        self.port = self.client.socket.getsockname()[1]
        if kind == "classic":
            protocols = [JoinGroupRequestProtocol("stream", subscription(user_data(process_id)))]
            self._join = JoinGroupRequest(group, TIMEOUT_MS, TIMEOUT_MS, "", instance_id, "consumer", protocols)
            if instance_id is None:
                rejected = self.client.ask(self._join, 5)
                assert rejected.error_code == ErrorCode.MEMBER_ID_REQUIRED
                self._join.member_id = rejected.member_id
            self.id = self._join.member_id
            self.client.send(self._join, 5)
        else:
            self.id = str(uuid.uuid4())
            request = StreamsGroupHeartbeatRequest(
                group_id=group,
                member_id=self.id,
                instance_id=instance_id,
                rebalance_timeout_ms=TIMEOUT_MS,
                topology=Topology(subtopologies=[Subtopology(subtopology_id="0", source_topics=["orders"])]),
                process_id=str(process_id),
                active_tasks=[],
                standby_tasks=[],
                warmup_tasks=[],
            )
            response = self.client.ask(request, 0)
            assert not response.error_code
            self._epoch = response.member_epoch

    def finish_join(self) -> None:
        if self.kind == "classic":
            joined = self.client.receive(JoinGroupRequest.API_KEY, 5)
            self.id, self._epoch = joined.member_id, joined.generation_id
            assert not self.client.ask(SyncGroupRequest(self.group, self._epoch, self.id), 3).error_code

    def heartbeat(self) -> None:
        if self.kind == "classic":
            response = self.client.ask(HeartbeatRequest(self.group, self._epoch, self.id), 3)
        else:
            response = self.client.ask(StreamsGroupHeartbeatRequest(self.group, self.id, self._epoch), 0)
        assert response.error_code in (ErrorCode.NONE, ErrorCode.REBALANCE_IN_PROGRESS)


if __name__ == "__main__":
    thread = StreamThread(*sys.argv[1:])
    print(thread.port, flush=True)
    sys.stdin.read()
