"""The whole loss check judges generated services and tests, on a real broker whose clock skips all waits.

A model says whether each service can lose a record. Such a service never holds, whatever its test does. Any other
service is never "lost", and holds when its author has followed the advice.
"""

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
from pykbroker.workbench.admin.faults.exchange import LoggedExchange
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
from tests.workbench.shake.generated_services import INVALID, Closed, Design, Rejected, can_lose, draw_design

pytestmark = pytest.mark.slow

SERVICE = Service(("billing",), ("bills",), ("dead",), wait_seconds=2)
# Each seed has a service of each family, because free choices rarely give these shapes.
FAMILIES = {
    "batch": {"try_around": "batch", "reaction": "dead letter"},
    "gives up late": {"reaction": "skip", "commit": "after"},
    "is stopped": {"reaction": "skip", "commit": "after", "reset": "earliest"},
    "never gives up": {"reaction": "retry"},
    "stop": {"reaction": "stop", "commit": "after"},
    "restart": {"reaction": "stop", "commit": "after", "reset": "latest", "has_offset": False},
    # The test also sends an invalid order. These services survive an outage of the dead letters too.
    "invalid": {"reaction": "dead letter", "commit": "after", "reset": "earliest", "batch_size": 100},
    "any": {},
}
ENDINGS = ("wait", "short wait", "sleep", "wait after the stop")
SLOW_RETRIES_IN_A_BATCH = 951664967  # a seed
MAX_ATTEMPTS = 6  # of an author, each of which follows one piece of advice


class Feeding(NamedTuple):
    """A test that sends its orders in bursts. After each but the last, it waits for `between`.

    `ending` is what it does before it stops the service. Only "wait" outlasts an outage.
    """

    bursts: tuple[int, ...]
    between: str
    invalid_at: str  # the test also sends an invalid order: "start", "end" or ""
    ending: str = "wait"


class Client(LocalClient):
    """The service's connection. Unlike its base class, it is subject to faults."""

    def __init__(self, kit):
        [node], address = kit.nodes.serving(), ("127.0.0.1", 0)
        super().__init__(node.broker.dispatcher, address, kit.spread)
        self._session = node.broker.dispatcher.open_session("PLAINTEXT", "PLAINTEXT", address, address)
        self.closing, self.is_fetching = trio.Event(), trio.Event()

    @property
    def is_closing(self):
        return self.closing.is_set()

    def close(self):
        self._session.closed()

    async def committed(self):
        await self.ask(FindCoordinatorRequest(key="billing"), 3)
        request = OffsetFetchRequest("billing", [OffsetFetchRequestTopic("orders", partition_indexes=[0])])
        while (response := await self.ask(request, 7)).error_code:  # The coordinator is loading.
            await self.back_off(0.2)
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

    async def back_off(self, seconds):
        with trio.move_on_after(seconds):
            await self.closing.wait()
            raise Closed


async def skip_waits(clock):
    """Unlike `autojump_clock`, this lets no time pass while a thread works."""
    while True:
        await trio.testing.wait_all_threads_completed()
        await trio.testing.wait_all_tasks_blocked()
        if not trio.testing.active_thread_count():
            seconds = trio.lowlevel.current_statistics().seconds_to_next_deadline
            clock.jump(min(max(seconds, 0), 1) + 0.001)  # A real timer is a little late too.


@asynccontextmanager
async def running_kit(design, service=SERVICE):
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
            await declare_service(kit, service)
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
            await trio.sleep(
                0.01
            )  # On this clock, the service could otherwise leave at the instant when a wait begins.

    client, sent = Client(kit), 0
    async with trio.open_nursery() as nursery:
        nursery.start_soon(serve)
        await client.is_fetching.wait()
        with suppress(TimeoutError):  # The check ends the waits of a run with an outage.
            if feeding.invalid_at == "start":
                await produce(kit, "orders", INVALID)
            for burst in feeding.bursts:
                if sent and feeding.between == "output":
                    await wait_for_records(kit, "bills", sent, timeout=300)
                elif sent and feeding.between == "commit":
                    await wait_until_consumed(kit, "billing", "orders", timeout=300)
                elif sent:
                    await trio.sleep(float(feeding.between))
                for _ in range(burst):
                    await produce(kit, "orders", b"%d" % (sent := sent + 1))
            if feeding.invalid_at == "end":
                await wait_for_records(kit, "bills", sent, timeout=300)
                for _ in range(2):  # the dead letters are checked too, which needs a further record
                    await produce(kit, "orders", INVALID)
            if feeding.ending.endswith("wait"):
                await wait_until_consumed(kit, "billing", "orders", timeout=300 if feeding.ending == "wait" else 1.5)
            else:
                await trio.sleep(1.5)
        client.closing.set()
    if feeding.ending == "wait after the stop":
        with suppress(TimeoutError):
            await wait_until_consumed(kit, "billing", "orders", timeout=300)


async def check(design: Design, feeding: Feeding, service: Service) -> str:
    """Returns the summary of the loss check."""
    async with running_kit(design, service) as kit:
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
        async with running_kit(design, service) as kit:
            await prepare_shaken_run(kit, step.mishap, baseline)
            await run_test(kit, design, feeding)
            result = Run(False, await mishap_state(kit))


@pytest.fixture
def clock(mock_clock, monkeypatch):
    mock_clock.jump(1000)
    monkeypatch.setattr(MACHINE, "monotonic", mock_clock.current_time)
    # Otherwise the deadline of a held fetch would depend on the machine's uptime.
    monkeypatch.setattr(LoggedExchange, "now", staticmethod(mock_clock.current_time))
    yield mock_clock
    monkeypatch.undo()
    MACHINE.synchronize()


def following(summary: str, design: Design, feeding: Feeding, service: Service) -> tuple[Design, Feeding, Service]:
    """Follows one piece of advice, as an author does who declares only what is true."""
    if "stay in one of the kit's waits" in summary:
        feeding = feeding._replace(bursts=(sum(feeding.bursts),), ending="wait")
    elif "Send one more record" in summary or "Send two records" in summary:
        invalid_at = "" if "without dead letters" in summary else feeding.invalid_at
        feeding = feeding._replace(bursts=(max(feeding.bursts[0], 2),), invalid_at=invalid_at)
    elif "Set auto.offset.reset=earliest" in summary:
        design = design._replace(reset="earliest")
    elif design.reaction == "retry" and 'after_failure = "waits"' in summary:
        service = service._replace(after_failure="waits")
    elif "aise wait_seconds" in summary:
        service = service._replace(wait_seconds=8)
    return design, feeding, service


def draw(seed: int, family: str) -> tuple[Design, Feeding]:
    random = Random(f"{seed} {family}")
    is_late = family in ("gives up late", "is stopped")
    design = draw_design(random, **FAMILIES[family], **({"retries": ("long", "slow")[seed % 2]} if is_late else {}))
    bursts = tuple(random.choice((1, 1, 2, 3)) for _ in range(random.randint(1, 3)))
    between = random.choice(("output", "commit", "0.3", "1.5"))
    if family == "is stopped":
        return design, Feeding((2,), between, "", ENDINGS[1 + seed % 3])
    invalid_at = ("end", "start")[seed % 2] * (family == "invalid")
    return design, Feeding(bursts, between, invalid_at, random.choice(("wait", "wait", *ENDINGS)))


@pytest.mark.parametrize("family", FAMILIES)
@pytest.mark.parametrize("seed", [*seeds(3), SLOW_RETRIES_IN_A_BATCH])
async def test_a_faulty_service_never_holds_and_a_correct_one_holds_after_the_advice(seed, family, clock):
    (design, feeding), service = draw(seed, family), SERVICE
    for _ in range(MAX_ATTEMPTS):
        is_faulty, summary = await can_lose(design), await check(design, feeding, service)
        case = f"{design}\n{feeding}\n{service}\n{summary}"
        assert (" 0 held" if is_faulty else " 0 lost") in summary, case
        assert " 0 not applicable, 0 not checked" in summary, case
        if (advised := following(summary, design, feeding, service)) == (design, feeding, service):
            break
        design, feeding, service = advised
    assert is_faulty or " 1 held" in summary, case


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
