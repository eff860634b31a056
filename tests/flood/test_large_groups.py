"""Groups with thousands of topics or maximum-size member metadata do not block the event loop.

PYKBROKER_FLOOD=full and -s work as in test_flood.py.
"""

import socket
import struct
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest
import trio

from pykbroker.broker.dispatch.session import MAX_CONTROL_REQUEST_BYTES
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.headers import decode_response_header
from pykbroker.protocol.message import Message
from pykbroker.protocol.message_classes import response_class
from pykbroker.protocol.messages import consumer_group_heartbeat as consumer
from pykbroker.protocol.messages import share_group_heartbeat as share
from pykbroker.protocol.messages import streams_group_heartbeat as streams
from pykbroker.protocol.messages.create_topics import CreatableTopic, CreateTopicsRequest
from pykbroker.protocol.messages.find_coordinator import FindCoordinatorRequest
from pykbroker.protocol.messages.join_group import JoinGroupRequest, JoinGroupRequestProtocol
from pykbroker.protocol.messages.sync_group import SyncGroupRequest, SyncGroupRequestAssignment
from tests.broker.node.test_broker import running
from tests.flood.frames import framed
from tests.flood.loop_meter import LoopMeter
from tests.flood.test_flood import IS_FULL, TOPICS, neighbour_of, too_long

pytestmark = [pytest.mark.full, pytest.mark.slow]

MEMBERS = 200 if IS_FULL else 4
ROUNDS = 4
TIMEOUT = 60_000
LARGE = MAX_CONTROL_REQUEST_BYTES - 1000 if IS_FULL else 1 << 20


class Member:
    """A blocking client that runs in a thread, like a separate process."""

    def __init__(self, connection: socket.socket) -> None:
        self._socket = connection

    def ask(self, request: Message, version: int) -> Any:
        self._socket.sendall(framed(request, version))
        (size,) = struct.unpack(">i", self._take(4))
        data = self._take(size)
        _, position = decode_response_header(data, request.API_KEY, version)
        return response_class(request.API_KEY).decode(data, version, position)[0]

    def _take(self, size: int) -> bytes:
        data = bytearray()
        while len(data) < size:
            data += self._socket.recv(min(size - len(data), 1 << 20))
        return bytes(data)


def heartbeats(beat: Callable[[str, int, list[Any], bool], tuple[Any, Any]], names: list[str], topics: int) -> None:
    """Sends heartbeats until all members have joined and every topic is assigned.

    `beat(name, epoch, owned, joins)` returns the response and the new assignment, or None if it has no assignment.
    """
    epochs: dict[str, int] = {}
    owned: dict[str, list[Any]] = {name: [] for name in names}
    turn = 0
    while turn <= ROUNDS or sum(map(len, owned.values())) < topics:
        for name in names:
            answer, assigned = beat(name, epochs.get(name, 0), owned[name], not turn)
            assert answer.error_code == 0, answer
            epochs[name] = answer.member_epoch
            owned[name] = owned[name] if assigned is None else assigned
        turn += 1


def partitions(answer: Any) -> list[Any] | None:
    return None if answer.assignment is None else answer.assignment.topic_partitions


def consumers(member: Member, group_id: str, names: list[str], topics: list[str]) -> None:
    def beat(name: str, epoch: int, owned: list[Any], joins: bool) -> Any:
        rows = [consumer.TopicPartitions(topic_id=row.topic_id, partitions=row.partitions) for row in owned]
        request = consumer.ConsumerGroupHeartbeatRequest(
            group_id=group_id, member_id=name, member_epoch=epoch, topic_partitions=rows
        )
        if joins:
            request.rebalance_timeout_ms, request.subscribed_topic_names = TIMEOUT, topics
        answer = member.ask(request, 1)
        return answer, partitions(answer)

    heartbeats(beat, names, len(topics))


def consumers_with_a_pattern(member: Member, group_id: str, names: list[str], topics: list[str]) -> None:
    def beat(name: str, epoch: int, owned: list[Any], joins: bool) -> Any:
        rows = [consumer.TopicPartitions(topic_id=row.topic_id, partitions=row.partitions) for row in owned]
        request = consumer.ConsumerGroupHeartbeatRequest(
            group_id=group_id, member_id=name, member_epoch=epoch, topic_partitions=rows
        )
        if joins:
            request.rebalance_timeout_ms, request.subscribed_topic_regex = TIMEOUT, "t[0-9]+"
        answer = member.ask(request, 1)
        return answer, partitions(answer)

    heartbeats(beat, names, len(topics))


def sharers(member: Member, group_id: str, names: list[str], topics: list[str]) -> None:
    def beat(name: str, epoch: int, owned: list[Any], joins: bool) -> Any:
        request = share.ShareGroupHeartbeatRequest(group_id=group_id, member_id=name, member_epoch=epoch)
        if joins:
            request.subscribed_topic_names = topics
        answer = member.ask(request, 1)
        return answer, partitions(answer)

    heartbeats(beat, names, len(topics))


def streamers(member: Member, group_id: str, names: list[str], topics: list[str]) -> None:
    """Joins a streams group with one subtopology for each topic."""
    topology = streams.Topology(
        epoch=1,
        subtopologies=[
            streams.Subtopology(subtopology_id=f"{number:04}", source_topics=[topic])
            for number, topic in enumerate(topics)
        ],
    )

    def beat(name: str, epoch: int, owned: list[Any], joins: bool) -> Any:
        request = streams.StreamsGroupHeartbeatRequest(
            group_id=group_id, member_id=name, member_epoch=epoch, process_id=name, standby_tasks=[], warmup_tasks=[]
        )
        request.active_tasks = [
            streams.TaskIds(subtopology_id=row.subtopology_id, partitions=row.partitions) for row in owned
        ]
        if joins:
            request.rebalance_timeout_ms, request.topology = TIMEOUT, topology
        answer = member.ask(request, 0)
        return answer, answer.active_tasks

    heartbeats(beat, names, len(topics))


def classic_members(member: Member, group_id: str, names: list[str], topics: list[str]) -> None:
    """Joins one member with maximum-size metadata, and syncs a maximum-size assignment."""
    request = JoinGroupRequest(
        group_id=group_id,
        session_timeout_ms=TIMEOUT,
        rebalance_timeout_ms=TIMEOUT,
        protocol_type="consumer",
        protocols=[JoinGroupRequestProtocol(name="range", metadata=bytes(LARGE))],
    )
    request.member_id = member.ask(request, 9).member_id
    joined = member.ask(request, 9)
    assert joined.error_code == 0
    row = SyncGroupRequestAssignment(member_id=joined.member_id, assignment=bytes(LARGE))
    answer = member.ask(
        SyncGroupRequest(
            group_id=group_id,
            generation_id=joined.generation_id,
            member_id=joined.member_id,
            protocol_type="consumer",
            protocol_name="range",
            assignments=[row],
        ),
        5,
    )
    assert answer.error_code == ErrorCode.UNKNOWN_SERVER_ERROR  # too large for a record, as in Kafka


@pytest.mark.timeout(1800 if IS_FULL else 600)
@pytest.mark.parametrize("group", [consumers, consumers_with_a_pattern, sharers, streamers, classic_members])
async def test_a_large_group_does_not_block_the_loop(
    tmp_path: Path, meter: LoopMeter, group: Callable[[Member, str, list[str], list[str]], None]
) -> None:
    settings = {
        "offsets_topic_num_partitions": "4",
        "share_coordinator_state_topic_num_partitions": "4",
        "group_initial_rebalance_delay_ms": "0",
        "group_streams_initial_rebalance_delay_ms": "0",
    }
    for kind in ("consumer", "share", "streams"):  # the members send their heartbeats one after another
        settings[f"group_{kind}_max_session_timeout_ms"] = settings[f"group_{kind}_session_timeout_ms"] = "600000"
    async with running(tmp_path, **settings) as (_, client):
        address = client.stream.socket.getpeername()
        topics = [f"t{number}" for number in range(TOPICS)]
        wanted = [CreatableTopic(name=name, num_partitions=1, replication_factor=1) for name in ["small", *topics]]
        await client.ask(CreateTopicsRequest(topics=wanted, timeout_ms=30_000), 7)
        found = await client.ask(FindCoordinatorRequest(coordinator_keys=["large"]), 4)  # creates the offsets topic
        assert not found.coordinators[0].error_code
        with socket.create_connection(address, 60) as connection:  # warms up, to import this group type's code
            await trio.to_thread.run_sync(group, Member(connection), "small", ["m"], topics[:1])
        members = [f"m{number}" for number in range(MEMBERS)]
        with meter.measuring(), socket.create_connection(address, 60) as connection:
            async with neighbour_of(address):
                await trio.to_thread.run_sync(group, Member(connection), "large", members, topics)
    assert too_long({group.__name__: meter.longest_pass}) == {}
