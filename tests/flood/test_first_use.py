"""Code that is used for the first time is imported in a thread, so the event loop imports little at a time.

The tests count the source bytes of all modules that one import statement loads. Without cached bytecode, as after some
installations, Python compiles about three kilobytes a millisecond.
"""

import socket
import subprocess
import sys
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Any

import pytest

from pykbroker.broker.dispatch.served import SERVED, TELEMETRY
from pykbroker.protocol.apis import API_TABLE, ApiKey
from pykbroker.protocol.headers import decode_response_header
from pykbroker.protocol.message import Message
from pykbroker.protocol.message_classes import response_class
from pykbroker.protocol.messages.create_topics import CreatableTopic, CreateTopicsRequest
from pykbroker.protocol.messages.init_producer_id import InitProducerIdRequest
from pykbroker.protocol.messages.join_group import JoinGroupRequest, JoinGroupRequestProtocol
from pykbroker.protocol.messages.produce import PartitionProduceData, ProduceRequest, TopicProduceData
from pykbroker.protocol.messages.share_fetch import FetchPartition, FetchTopic, ShareFetchRequest
from tests.flood.frames import LEFT_OUT, framed
from tests.flood.requests import BATCH, ClusterContents, Shape, large_request
from tests.support.requests import group_requests as requests
from tests.support.requests.asker import Topic

pytestmark = pytest.mark.slow

MAX_IMPORT_BYTES = 55_000  # bytes of source, including comments
SERVER = """
import importlib._bootstrap, os, sys, threading
from pykbroker.cli.serve import main as serve

loop, names, is_ready = threading.get_ident(), [], False
load = importlib._bootstrap._find_and_load

def size_of(name):
    path = getattr(sys.modules.get(name), "__file__", None) or ""
    return os.path.getsize(path) if path.endswith(".py") else 0

def find_and_load(name, import_):
    # The growth of sys.modules would also count what a thread imports at the same time.
    if threading.get_ident() != loop or not is_ready or name in sys.modules:
        return load(name, import_)
    is_nested = bool(names)
    names.append(name)
    try:
        return load(name, import_)
    finally:
        if not is_nested:
            print("imported", sum(map(size_of, set(names))), name, flush=True)
            names.clear()

importlib._bootstrap._find_and_load = find_and_load

def announce(config, host, port, **_):
    global is_ready
    print("port", port, flush=True)
    is_ready = True

serve._announce = announce
sys.exit(serve.main(["--port", "0", "--host", "127.0.0.1", "--ephemeral", "--log-level", "error"]))
"""


class FreshBroker:
    """A newly started broker and a client of it.

    `imported` returns (source bytes, module) for each import on the event loop since the broker became ready.
    """

    def __init__(self, process: subprocess.Popen[str]) -> None:
        self._process = process
        assert process.stdout is not None
        self._output = process.stdout
        self._connection = socket.create_connection(("127.0.0.1", int(self._output.readline().split()[1])), 30)
        topics = [CreatableTopic(name="topic", num_partitions=2, replication_factor=1)]
        (row,) = self.ask(CreateTopicsRequest(topics=topics, timeout_ms=10_000)).topics
        self.topic = Topic("topic", row.topic_id)
        self.names = requests.Names("group", "transaction", (self.topic,))

    def ask(self, request: Message) -> Any:
        version = API_TABLE[ApiKey(request.API_KEY)].max_version
        self._connection.sendall(framed(request, version))
        size = int.from_bytes(self._connection.recv(4, socket.MSG_WAITALL), "big")
        frame = self._connection.recv(size, socket.MSG_WAITALL)
        _, position = decode_response_header(frame, request.API_KEY, version)
        return response_class(request.API_KEY).decode(frame, version, position)[0]

    def ask_for(self, *make: Callable[[requests.Names, int], Message]) -> None:
        for one in make:
            self.ask(one(self.names, 32767))

    def produce(self) -> None:
        rows = [PartitionProduceData(index=0, records=BATCH)]
        topics = [TopicProduceData(topic_id=self.topic.id, partition_data=rows)]
        (answer,) = self.ask(ProduceRequest(acks=-1, timeout_ms=10_000, topic_data=topics)).responses
        assert answer.partition_responses[0].error_code == 0

    def imported(self) -> list[tuple[int, str]]:
        self._connection.close()
        self._process.terminate()
        lines = [line.split() for line in self._output if line.startswith("imported")]
        return sorted(((int(size), name) for _, size, name in lines), reverse=True)


@contextmanager
def fresh_broker() -> Iterator[FreshBroker]:
    with subprocess.Popen([sys.executable, "-c", SERVER], stdout=subprocess.PIPE, text=True) as process:
        try:
            yield FreshBroker(process)
        finally:
            process.terminate()


def classic_group(broker: FreshBroker) -> None:
    broker.produce()
    broker.ask_for(requests.find_coordinator)
    protocols = [JoinGroupRequestProtocol(name="range", metadata=b"")]
    join = JoinGroupRequest(
        group_id="group", session_timeout_ms=10_000, protocol_type="consumer", member_id="", protocols=protocols
    )
    join.member_id = broker.ask(join).member_id
    assert broker.ask(join).error_code == 0
    broker.ask_for(requests.sync_group, requests.heartbeat, requests.leave_group)
    broker.ask_for(requests.offset_commit, requests.offset_fetch, requests.offset_delete)
    broker.ask_for(requests.describe_groups, requests.delete_groups)


def consumer_group(broker: FreshBroker) -> None:
    broker.ask_for(requests.find_coordinator, requests.consumer_group_heartbeat, requests.consumer_group_describe)


def share_group(broker: FreshBroker) -> None:
    broker.ask_for(requests.find_coordinator, requests.share_group_heartbeat)
    broker.produce()
    topics = [FetchTopic(broker.topic.id, [FetchPartition(0, [])])]
    for epoch in range(3):
        fetch = ShareFetchRequest(
            group_id="group", member_id=broker.names.member, max_wait_ms=500, min_bytes=1, max_bytes=1 << 20
        )
        fetch.max_records = fetch.batch_size = 10
        fetch.share_session_epoch, fetch.topics = epoch, topics
        assert broker.ask(fetch).error_code == 0
    broker.ask_for(requests.share_group_describe, requests.describe_share_group_offsets)


def streams_group(broker: FreshBroker) -> None:
    broker.ask_for(requests.find_coordinator, requests.streams_group_heartbeat, requests.streams_group_describe)
    broker.ask_for(requests.update_topology_description)


def transaction(broker: FreshBroker) -> None:
    broker.ask_for(requests.find_transaction_coordinator)
    initialize = InitProducerIdRequest(transactional_id="transaction", transaction_timeout_ms=10_000)
    while broker.ask(initialize).error_code:
        pass  # the coordinator is loading
    broker.ask_for(requests.add_partitions_to_txn, requests.add_offsets_to_txn, requests.txn_offset_commit)
    broker.ask_for(requests.end_txn, requests.describe_transactions)


def every_api(broker: FreshBroker) -> None:
    contents = ClusterContents({broker.topic.name: broker.topic.id}, ["group"])
    for key in (*SERVED, *TELEMETRY):
        api = API_TABLE[key]
        if api.name not in LEFT_OUT:
            broker.ask(large_request(api.name, api.max_version, contents, Shape(2, 2)))


@pytest.mark.parametrize("use", [every_api, classic_group, consumer_group, share_group, streams_group, transaction])
def test_the_event_loop_imports_little_at_a_time(use: Callable[[FreshBroker], None]) -> None:
    with fresh_broker() as broker:
        use(broker)
        imported = broker.imported()
    print("\n".join(map(str, (i for i in imported if i[0] > 5000))))
    assert imported  # some small imports are expected
    assert imported[0][0] <= MAX_IMPORT_BYTES, imported[:5]
