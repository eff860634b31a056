"""A group member that runs one command for each line of stdin, and then prints the port of its connection."""

import ctypes
import os
import signal
import socket
import ssl
import subprocess
import sys
import threading
import uuid
from typing import Any

from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.consumer_group_heartbeat import ConsumerGroupHeartbeatRequest
from pykbroker.protocol.messages.fetch import FetchPartition, FetchRequest, FetchTopic
from pykbroker.protocol.messages.find_coordinator import FindCoordinatorRequest
from pykbroker.protocol.messages.heartbeat import HeartbeatRequest
from pykbroker.protocol.messages.join_group import JoinGroupRequest, JoinGroupRequestProtocol
from pykbroker.protocol.messages.offset_commit import (
    OffsetCommitRequest,
    OffsetCommitRequestPartition,
    OffsetCommitRequestTopic,
)
from pykbroker.protocol.messages.sasl_authenticate import SaslAuthenticateRequest
from pykbroker.protocol.messages.sasl_handshake import SaslHandshakeRequest
from pykbroker.protocol.messages.share_group_heartbeat import ShareGroupHeartbeatRequest
from pykbroker.protocol.messages.streams_group_heartbeat import StreamsGroupHeartbeatRequest, Subtopology, Topology
from pykbroker.protocol.messages.sync_group import SyncGroupRequest
from tests.support.raw_client import RawClient
from tests.support.waiting import eventually

TOPIC = "orders"
TIMEOUT_MS = 600_000
_LOADING = (ErrorCode.COORDINATOR_NOT_AVAILABLE, ErrorCode.COORDINATOR_LOAD_IN_PROGRESS, ErrorCode.NOT_COORDINATOR)


def authenticate(client: RawClient, user: str) -> None:
    """The user's name is also the password."""
    assert not client.ask(SaslHandshakeRequest(mechanism="PLAIN"), 1).error_code
    assert not client.ask(SaslAuthenticateRequest(auth_bytes=f"\0{user}\0{user}".encode()), 1).error_code


class Member:
    def __init__(self, group: str) -> None:
        self.group, self.id, self.generation, self.port = group, "", 0, 0

    def connect(self, address: str, authority: str = "") -> None:
        self.client = RawClient(address)
        if authority:
            context = ssl.create_default_context(cafile=authority)
            self.client.socket = context.wrap_socket(self.client.socket, server_hostname="localhost")
        self.port = self.client.socket.getsockname()[1]

    def greet_socks(self, port: str) -> None:
        for request, reply_size in ((b"\5\1\0", 2), (b"\5\1\0\1\x7f\0\0\1" + int(port).to_bytes(2, "big"), 10)):
            self.client.socket.sendall(request)
            self.client.socket.recv(reply_size, socket.MSG_WAITALL)

    def greet_opaque(self, _: str) -> None:
        self.client.socket.sendall(bytes(4096))

    def listen(self) -> None:
        self.server = socket.create_server(("127.0.0.1", 0))
        self.port = self.server.getsockname()[1]

    def serve_page(self) -> None:
        self.browser = self.server.accept()[0]
        self.browser.recv(4096)
        self.browser.sendall(b"HTTP/1.1 204 No Content\r\n\r\n")

    def authenticate(self, user: str) -> None:
        authenticate(self.client, user)

    def close(self) -> None:
        self.client.close()

    def _ask(self, request: Any, version: int) -> Any:
        response = eventually(lambda: self.client.ask(request, version), lambda each: each.error_code not in _LOADING)
        assert response.error_code in (0, ErrorCode.MEMBER_ID_REQUIRED), response
        return response

    def find(self) -> None:
        found = self._ask(FindCoordinatorRequest(key=self.group), 3)
        self.coordinator = f"{found.host}:{found.port}"

    def follow(self, authority: str = "") -> None:
        self.close()
        self.connect(self.coordinator, authority)

    def rejoin(self) -> None:
        self.classic(member_id=self.id)

    def classic(self, instance_id: str | None = None, member_id: str = "") -> None:
        join = JoinGroupRequest(
            group_id=self.group,
            member_id=member_id,
            session_timeout_ms=TIMEOUT_MS,
            rebalance_timeout_ms=TIMEOUT_MS,
            group_instance_id=instance_id,
            protocol_type="test",
            protocols=[JoinGroupRequestProtocol(name="test", metadata=b"")],
        )
        while (joined := self._ask(join, 5)).error_code:
            join.member_id = joined.member_id
        self.id, self.generation = joined.member_id, joined.generation_id
        self._ask(SyncGroupRequest(group_id=self.group, generation_id=self.generation, member_id=self.id), 3)

    def heartbeat(self) -> None:
        self._ask(HeartbeatRequest(group_id=self.group, generation_id=self.generation, member_id=self.id), 3)

    def send_heartbeat(self) -> None:
        self.client.send(HeartbeatRequest(group_id=self.group, generation_id=self.generation, member_id=self.id), 3)

    def adopt(self, member_id: str) -> None:
        self.id, self.generation = member_id, 1
        self.heartbeat()

    def open_second(self, address: str) -> None:
        """Continues the member on another connection, and leaves the first one open."""
        self.first = self.client
        self.connect(address)
        self.heartbeat()

    def _first(self, kind: Any, version: int, **fields: object) -> None:
        self._ask(kind(group_id=self.group, member_id=str(uuid.uuid4()), member_epoch=0, **fields), version)

    def consumer(self, instance_id: str | None = None) -> None:
        fields = {"subscribed_topic_names": [TOPIC], "topic_partitions": [], "instance_id": instance_id}
        self._first(ConsumerGroupHeartbeatRequest, 1, rebalance_timeout_ms=TIMEOUT_MS, **fields)

    def share(self) -> None:
        self._first(ShareGroupHeartbeatRequest, 1, subscribed_topic_names=[TOPIC])

    def streams(self, instance_id: str | None = None) -> None:
        topology = Topology(subtopologies=[Subtopology(subtopology_id="0", source_topics=[TOPIC])])
        fields: dict[str, object] = {f"{kind}_tasks": [] for kind in ("active", "standby", "warmup")}
        fields |= {"topology": topology, "process_id": "process", "instance_id": instance_id}
        self._first(StreamsGroupHeartbeatRequest, 0, rebalance_timeout_ms=TIMEOUT_MS, **fields)

    def commit_after_fetch(self) -> None:
        """Sends a commit that the broker handles only when the empty topic gets a record."""
        wanted = FetchTopic(topic=TOPIC, partitions=[FetchPartition(partition_max_bytes=1000)])
        self.client.send(FetchRequest(max_wait_ms=TIMEOUT_MS, min_bytes=2, topics=[wanted]), 11)
        offsets = OffsetCommitRequestTopic(name=TOPIC, partitions=[OffsetCommitRequestPartition(committed_offset=1)])
        commit = OffsetCommitRequest(
            group_id=self.group, generation_id_or_member_epoch=self.generation, member_id=self.id, topics=[offsets]
        )
        self.client.send(commit, 7)

    def transaction(self, address: str) -> None:
        from confluent_kafka import Producer

        self.producer = Producer({"bootstrap.servers": address, "transactional.id": self.group})
        self.producer.init_transactions(60)
        self.producer.begin_transaction()
        self.producer.produce(TOPIC, b"open")
        assert self.producer.flush(60) == 0

    def continue_in_child(self) -> None:
        if os.fork():
            os._exit(0)

    def start_child(self) -> None:
        """Starts a process that inherits the connection."""
        self.child = subprocess.Popen(["cat"], stdin=subprocess.PIPE, pass_fds=[self.client.socket.fileno()])

    def end_child(self) -> None:
        self.child.communicate()

    def end_main_thread(self) -> None:
        threading.Thread(target=self.serve, args=(True,)).start()
        ctypes.CDLL(None).pthread_exit(None)

    def die(self) -> None:
        print(self.port, flush=True)
        os.kill(os.getpid(), signal.SIGKILL)

    def serve(self, is_continued: bool = False) -> None:
        if is_continued:
            print(self.port, flush=True)
        for command, *arguments in (line.rstrip("\n").split("\t") for line in sys.stdin):
            getattr(self, command)(*arguments)
            print(self.port, flush=True)
        os._exit(0)


if __name__ == "__main__":
    Member(sys.argv[1]).serve()
