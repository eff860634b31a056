"""The whole loss check judges generated services and tests, on a real broker whose clock skips all waits."""

from contextlib import asynccontextmanager, closing, suppress
from random import Random
from typing import NamedTuple

import pytest
import trio
import trio.testing

from pykbroker.broker.node.advanceable_clock import MACHINE, AdvanceableClock
from pykbroker.protocol.messages.find_coordinator import FindCoordinatorRequest
from pykbroker.protocol.messages.list_offsets import ListOffsetsPartition, ListOffsetsRequest, ListOffsetsTopic
from pykbroker.protocol.messages.offset_commit import (
    OffsetCommitRequest,
    OffsetCommitRequestPartition,
    OffsetCommitRequestTopic,
)
from pykbroker.protocol.messages.offset_fetch import OffsetFetchRequest, OffsetFetchRequestTopic
from pykbroker.protocol.sentinels import EARLIEST, LATEST
from pykbroker.record.batch import iterate_frames
from pykbroker.record.reader import iterate_records
from pykbroker.workbench.admin.local.assembly import assemble
from pykbroker.workbench.admin.local.nodes import Nodes
from pykbroker.workbench.admin.local.options import Options
from pykbroker.workbench.admin.local_client import LocalClient
from pykbroker.workbench.admin.records.read import wait_for_records
from pykbroker.workbench.admin.records.write import produce
from pykbroker.workbench.admin.topics import create_topic
from pykbroker.workbench.admin.waits import wait_until_consumed
from pykbroker.workbench.project.service import Service
from pykbroker.workbench.shake.loss_check.judge import judge_loss
from pykbroker.workbench.shake.loss_check.plan import plan_loss_check
from pykbroker.workbench.shake.loss_check.report import conclude
from pykbroker.workbench.shake.runs.operations import mishap_state, watch_for_mishaps
from pykbroker.workbench.shake.runs.run import end_shaken_run, prepare_shaken_run
from pykbroker.workbench.shake.runs.service import declare_service
from pykbroker.workbench.shake.runs.tally import tally_of
from tests.support import kit_client
from tests.support.seeds import seeds
from tests.testing.test_shake_judge import Run
from tests.workbench.shake.generated_services import INVALID, Design, Rejected, can_lose, draw_design

pytestmark = pytest.mark.slow

SERVICE = Service(("billing",), ("bills",), ("dead",), wait_seconds=2)
# Each seed has a service of each family, because free choices rarely give these shapes.
FAMILIES = {
    "batch": {"try_around": "batch", "reaction": "dead letter"},
    "stop": {"reaction": "stop", "commit": "after"},
    "restart": {"reaction": "stop", "commit": "after", "reset": "latest", "has_offset": False},
    # The test also sends an invalid order. These services survive an outage of the dead letters too.
    "invalid": {"reaction": "dead letter", "commit": "after", "reset": "earliest", "batch_size": 100},
    "any": {},
}


class Feeding(NamedTuple):
    """A test that sends its orders in bursts. After each but the last, it waits for `between`."""

    bursts: tuple[int, ...]
    between: str
    invalid_at: str  # the test also sends an invalid order: "start", "end" or ""


class Client(LocalClient):
    """The service's connection. Unlike its base class, it is subject to faults."""

    def __init__(self, kit):
        [node], address = kit.nodes.serving(), ("127.0.0.1", 0)
        super().__init__(node.broker.dispatcher, address, kit.spread)
        self._session = node.broker.dispatcher.open_session("PLAINTEXT", "PLAINTEXT", address, address)
        self.is_closing, self.is_fetching = False, trio.Event()

    def close(self):
        self._session.closed()

    async def committed(self):
        await self.ask(FindCoordinatorRequest(key="billing"), 3)
        request = OffsetFetchRequest("billing", [OffsetFetchRequestTopic("orders", partition_indexes=[0])])
        while (response := await self.ask(request, 7)).error_code:  # The coordinator is loading.
            await self.back_off()
        offset = response.topics[0].partitions[0].committed_offset
        return offset if offset >= 0 else None

    async def look_up(self, reset):
        partition = ListOffsetsPartition(partition_index=0, timestamp=LATEST if reset == "latest" else EARLIEST)
        request = ListOffsetsRequest(replica_id=-1, topics=[ListOffsetsTopic("orders", partitions=[partition])])
        return (await self.ask(request, 7)).topics[0].partitions[0].offset

    async def fetch(self, offset):
        self.is_fetching.set()
        request = kit_client.fetch("orders", max_wait_ms=500, min_bytes=1)
        request.topics[0].partitions[0].fetch_offset = offset
        records = (await self.ask(request, 12)).responses[0].partitions[0].records
        batches = (records[at : at + size] for at, size in iterate_frames(records))
        return [bytes(each.value) for batch in batches for each in iterate_records(batch) if each.offset >= offset]

    async def write(self, topic, value):
        if any(kit_client.errors(await self.ask(kit_client.produce(topic, value=value), 12)).values()):
            raise Rejected

    async def commit(self, offset):
        partition = OffsetCommitRequestPartition(partition_index=0, committed_offset=offset)
        request = OffsetCommitRequest(
            group_id="billing", topics=[OffsetCommitRequestTopic("orders", partitions=[partition])]
        )
        assert not (await self.ask(request, 8)).topics[0].partitions[0].error_code

    async def back_off(self):
        await trio.sleep(0.2)


async def skip_waits(clock):
    """Unlike `autojump_clock`, this lets no time pass while a thread works."""
    while True:
        await trio.testing.wait_all_threads_completed()
        await trio.testing.wait_all_tasks_blocked()
        if not trio.testing.active_thread_count():
            seconds = trio.lowlevel.current_statistics().seconds_to_next_deadline
            clock.jump(min(max(seconds, 0), 1) + 0.001)  # A real timer is a little late too.


@asynccontextmanager
async def running_kit(design):
    nodes, clock = Nodes(options := Options()), AdvanceableClock()
    try:
        async with trio.open_nursery() as nursery:
            nursery.start_soon(skip_waits, trio.lowlevel.current_clock())
            kit = assemble(options, nodes, clock, nursery)
            await nodes.start(nursery, clock)
            for topic in ("orders", "bills", "dead"):
                await create_topic(kit, topic)
            if design.has_offset:
                with closing(Client(kit)) as client:
                    await client.committed()
                    await client.commit(0)
            await declare_service(kit, SERVICE)
            yield kit
            await end_shaken_run(kit)
            await nodes.stop()
            nursery.cancel_scope.cancel()
    finally:
        nodes.remove_data()


async def run_test(kit, design, feeding):
    async def serve():
        with closing(client):
            await design.serve(client)

    client, sent = Client(kit), 0
    async with trio.open_nursery() as nursery:
        nursery.start_soon(serve)
        await client.is_fetching.wait()
        with suppress(TimeoutError):  # The check ends the waits of a run with an outage.
            if feeding.invalid_at == "start":
                await produce(kit, "orders", INVALID)
            for burst in feeding.bursts:
                if sent and feeding.between == "output":
                    await wait_for_records(kit, "bills", sent, timeout=30)
                elif sent and feeding.between == "commit":
                    await wait_until_consumed(kit, "billing", "orders", timeout=30)
                elif sent:
                    await trio.sleep(float(feeding.between))
                for _ in range(burst):
                    await produce(kit, "orders", b"%d" % (sent := sent + 1))
            if feeding.invalid_at == "end":
                await wait_for_records(kit, "bills", sent, timeout=30)
                for _ in range(2):  # the dead letters are checked too, which needs a further record
                    await produce(kit, "orders", INVALID)
            await wait_until_consumed(kit, "billing", "orders", timeout=30)
        client.is_closing = True


async def check(design: Design, feeding: Feeding) -> str:
    """Returns the summary of the loss check."""
    async with running_kit(design) as kit:
        await watch_for_mishaps(kit)
        await run_test(kit, design, feeding)
        plan, baseline = await plan_loss_check(kit)
    steps, result = judge_loss([plan]), None
    while True:
        try:
            step = steps.send(result)
        except StopIteration as end:
            findings = [finding.text for finding in end.value.findings]
            return "\n".join([*findings, *conclude({"test": tally_of(end.value)})[0]])
        async with running_kit(design) as kit:
            await prepare_shaken_run(kit, step.mishap, baseline)
            await run_test(kit, design, feeding)
            result = Run(False, await mishap_state(kit))


@pytest.fixture
def clock(mock_clock, monkeypatch):
    mock_clock.jump(1000)
    monkeypatch.setattr(MACHINE, "monotonic", mock_clock.current_time)
    yield mock_clock
    monkeypatch.undo()
    MACHINE.synchronize()


@pytest.mark.parametrize("family", FAMILIES)
@pytest.mark.parametrize("seed", seeds(4))
async def test_a_faulty_service_never_holds_and_a_correct_one_holds_with_a_good_test(seed, family, clock):
    random = Random(f"{seed} {family}")
    design = draw_design(random, **FAMILIES[family])
    bursts = tuple(random.choice((1, 1, 2, 3)) for _ in range(random.randint(1, 3)))
    feeding = Feeding(
        bursts,
        random.choice(("output", "commit", "0.3", "1.5")),
        invalid_at=("end", "start")[seed % 2] * (family == "invalid"),
    )
    summary = await check(design, feeding)
    if await can_lose(design):
        assert " 0 held, 0 not applicable, 0 not checked" in summary, (design, feeding, summary)
    elif " 1 held" not in summary:
        assert " 0 lost, 1 not proven" in summary, (design, feeding, summary)
        assert bursts[0] == 1 or (feeding.invalid_at == "end" and "without dead letters" in summary), (
            design,
            feeding,
            summary,
        )
        assert "Send one more record" in summary or "Send two records" in summary, (design, feeding, summary)


class SlowService(NamedTuple):
    """Fetches ahead while it works on its first order, as Kafka Streams does, and stops at a rejection."""

    work_seconds: float
    has_offset: bool = True

    async def serve(self, client):
        await client.committed()  # This shows the broker its group.
        while not (orders := await client.fetch(0)):
            pass
        with trio.move_on_after(self.work_seconds):
            while True:
                orders += await client.fetch(len(orders))
        with pytest.raises(Rejected):
            await client.write("bills", orders[0])


@pytest.mark.parametrize("work_seconds", [0.1, 1, 3])
@pytest.mark.parametrize("count", [1, 2, 3])
async def test_a_replay_asks_for_another_record_only_if_the_test_has_none(count, work_seconds, clock):
    async with running_kit(service := SlowService(work_seconds)) as kit:
        await prepare_shaken_run(kit, "loss-check topic=bills")
        await run_test(kit, service, Feeding((count,), "output", ""))
        [line] = (await mishap_state(kit)).records
    assert ("Send one more record" if count == 1 else "had no loss") in line
