"""Another broker can name a coordinator before that one has applied the creation of __consumer_offsets."""

import threading

import pytest
import trio

from pykbroker.broker.coordinator import elections
from pykbroker.broker.metadata.topic_names import GROUP_METADATA_TOPIC
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.find_coordinator import FindCoordinatorRequest
from pykbroker.protocol.messages.join_group import JoinGroupRequest, JoinGroupRequestProtocol
from tests.broker.node.test_broker import Client, running
from tests.support.waiting import TIMEOUT_SECONDS, run_tasks_until

pytestmark = pytest.mark.slow
JOIN = JoinGroupRequest(
    group_id="g", session_timeout_ms=10_000, protocol_type="consumer", protocols=[JoinGroupRequestProtocol("range")]
)


async def test_a_join_waits_until_the_broker_has_become_the_coordinator(tmp_path, monkeypatch):
    has_join = threading.Event()
    monkeypatch.setattr(elections, "_import", lambda _: has_join.wait(TIMEOUT_SECONDS))  # holds up the elections
    async with running(tmp_path, offsets_topic_num_partitions="1") as (broker, client):
        assert (await client.ask(JOIN, 5)).error_code == ErrorCode.NOT_COORDINATOR
        other = Client(await trio.open_tcp_stream("127.0.0.1", client.stream.socket.getpeername()[1]))
        async with other.stream:
            await other.send(FindCoordinatorRequest(key="g"), 3)
            await run_tasks_until(lambda: GROUP_METADATA_TOPIC in broker.image.topics)
            monkeypatch.setattr(type(broker.groups), "partition_for", lambda *_: has_join.set() or 0)
            assert (await client.ask(JOIN, 5)).error_code == ErrorCode.MEMBER_ID_REQUIRED
