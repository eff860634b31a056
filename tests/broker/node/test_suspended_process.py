"""Group members and transactions survive while the broker's process is suspended for a night."""

import time
from pathlib import Path
from types import SimpleNamespace

import pytest
import trio

from pykbroker.broker.node.loop_clock import LoopClock
from pykbroker.clock import SystemClock
from pykbroker.protocol.messages.add_partitions_to_txn import AddPartitionsToTxnRequest, AddPartitionsToTxnTopic
from pykbroker.protocol.messages.api_versions import ApiVersionsRequest
from pykbroker.protocol.messages.end_txn import EndTxnRequest
from pykbroker.protocol.messages.heartbeat import HeartbeatRequest
from pykbroker.protocol.messages.init_producer_id import InitProducerIdRequest
from pykbroker.protocol.messages.join_group import JoinGroupRequest, JoinGroupRequestProtocol
from pykbroker.protocol.messages.sync_group import SyncGroupRequest
from tests.broker.node.test_broker import create, running

NIGHT = 8 * 3600


class Machine:
    """The real clocks, plus the time for which the process was suspended."""

    asleep = 0.0

    def stop_process(self, seconds: float) -> None:
        self.asleep += seconds

    def monotonic(self) -> float:
        return time.monotonic() + self.asleep

    def time_ns(self) -> int:
        return time.time_ns() + round(self.asleep * 1e9)


@pytest.fixture
def machine(monkeypatch: pytest.MonkeyPatch) -> Machine:
    machine = Machine()
    clocks = SimpleNamespace(monotonic=machine.monotonic, time_ns=machine.time_ns)
    monkeypatch.setattr("pykbroker.clock.time", clocks)
    monkeypatch.setattr(SystemClock, "monotonic", staticmethod(machine.monotonic))
    monkeypatch.setattr(SystemClock, "left_out", 0.0)
    return machine


@pytest.fixture
def loop_clock(machine: Machine) -> LoopClock:
    """Makes pytest-trio run the test with the clock that the broker uses in production."""
    return LoopClock()


async def test_group_member_does_not_time_out_during_the_suspension(
    tmp_path: Path, machine: Machine, loop_clock: LoopClock
) -> None:
    async with running(tmp_path, group_initial_rebalance_delay_ms="0", offsets_topic_num_partitions="1") as (_, client):
        await create(client, "__consumer_offsets")
        protocols = [JoinGroupRequestProtocol(name="range", metadata=b"")]
        settings = {"session_timeout_ms": 6000, "rebalance_timeout_ms": 6000, "protocol_type": "consumer"}
        joined = await client.ask(JoinGroupRequest(group_id="g", protocols=protocols, **settings), 3)
        member = {"group_id": "g", "generation_id": joined.generation_id, "member_id": joined.member_id}
        assert (joined.error_code, (await client.ask(SyncGroupRequest(**member), 2)).error_code) == (0, 0)
        machine.stop_process(NIGHT)
        assert (await client.ask(HeartbeatRequest(**member), 2)).error_code == 0


async def test_transaction_does_not_time_out_during_the_suspension(
    tmp_path: Path, machine: Machine, loop_clock: LoopClock
) -> None:
    checks = {"transaction_abort_timed_out_transaction_cleanup_interval_ms": "1"}
    async with running(tmp_path, transaction_state_log_num_partitions="1", **checks) as (_, client):
        await create(client, "__transaction_state")
        await create(client, "orders")
        begun = await client.ask(InitProducerIdRequest(transactional_id="tx", transaction_timeout_ms=10_000), 2)
        producer = {"producer_id": begun.producer_id, "producer_epoch": begun.producer_epoch}
        topics = [AddPartitionsToTxnTopic(name="orders", partitions=[0])]
        v3_and_below = {f"v3_and_below_{name}": value for name, value in (*producer.items(), ("topics", topics))}
        asked = AddPartitionsToTxnRequest(v3_and_below_transactional_id="tx", **v3_and_below)
        added = await client.ask(asked, 1)
        machine.stop_process(NIGHT)
        looks = trio.current_time() + 0.01
        while trio.current_time() < looks:  # meanwhile the coordinator checks for timed-out transactions
            await client.ask(ApiVersionsRequest(), 0)
        ended = await client.ask(EndTxnRequest(transactional_id="tx", committed=True, **producer), 1)
        rows = added.results_by_topic_v3_and_below[0].results_by_partition
        assert (begun.error_code, rows[0].partition_error_code, ended.error_code) == (0, 0, 0)
