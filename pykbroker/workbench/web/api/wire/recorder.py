"""POST /api/wire/record: starts and ends the recording in a broker, and limits the time for decoding it."""

from collections.abc import Callable, Iterator
from time import monotonic, process_time

import trio

from pykbroker.broker.metadata.image import MetadataImage
from pykbroker.broker.pending import Turn, in_thread
from pykbroker.protocol.schema import schemas
from pykbroker.workbench.admin.cluster import Cluster
from pykbroker.workbench.admin.local_broker import LocalBroker
from pykbroker.workbench.admin.operation import broker_call
from pykbroker.workbench.capture.exchange import Exchange
from pykbroker.workbench.web.api.endpoint import endpoint
from pykbroker.workbench.web.api.wire.recording import Entry, Lane, Recording
from pykbroker.workbench.web.api.wire.summary import Summary, decoding, error_code, summarize

_MAX_SECONDS = 3600
_UNLIMITED_FOR = 10  # seconds for which all requests of the client `every_request_of` are recorded
_MAX_SHOWN_BYTES = 4 * 2**20


class CpuBudget:
    """Limits work to a share of one CPU core. Unused time accumulates, up to half a second."""

    _MAX_SAVED_SECONDS = 0.5

    def __init__(self, share: float, at_first: float) -> None:
        self._share = share
        self._left = at_first
        self._at = monotonic()

    def has_more(self) -> bool:
        now = monotonic()
        self._left, self._at = min(self._MAX_SAVED_SECONDS, self._left + (now - self._at) * self._share), now
        return self._left > 0

    def use(self, seconds: float) -> None:
        self._left -= seconds


class Recorder:
    """Runs and decodes the recording of one broker. `recording` is empty while recording is off."""

    def __init__(self, local: LocalBroker) -> None:
        self._local = local
        self._tap = local.broker.tap
        self._lease: trio.CancelScope | None = None
        self._reset()

    def _reset(self) -> None:
        self.recording = Recording(self._tap.sessions)
        self.for_rows = CpuBudget(0.015, at_first=0.5)
        self.for_searches = CpuBudget(0.015, at_first=0.5)
        self.for_counts = CpuBudget(0.005, at_first=0.02)
        self._shown: dict[int, tuple[Entry, int]] = {}
        self._shown_size = 0

    @property
    def is_recording(self) -> bool:
        return self._lease is not None

    def record_for(self, seconds: float) -> None:
        if self._lease is None:
            self._lease = trio.CancelScope()
            self._tap.add_watcher(self.recording)
            self._local.nursery.start_soon(self._run, self._lease, name="wire recording")
        self._lease.deadline = trio.current_time() + seconds

    async def _run(self, lease: trio.CancelScope) -> None:
        with lease:
            while True:
                await trio.sleep(1)
                self.recording.tick()
        self._tap.remove_watcher(self.recording)
        self._lease = None
        self._reset()

    async def summary(self, entry: Entry, budget: CpuBudget | None = None) -> Summary:
        if entry.summary is not None:
            return entry.summary
        took = entry.exchange.took
        summary = await self._decode(summarize, entry, budget)
        if took == entry.exchange.took:  # do not cache the summary if the response arrived during decoding
            entry.summary = summary
        return summary

    async def check(self, lanes: list[Lane], budget: CpuBudget) -> int:
        """Checks responses for errors while the budget lasts. Returns how many are still unchecked."""
        turn = Turn(monotonic)
        for lane, entry in _fairly({lane: lane.unchecked for lane in lanes}, budget):
            entry.has_error = bool(await self._decode(error_code, entry, budget))
            lane.errors += entry.has_error
            if turn.is_over:
                await turn.pass_on()
        return sum(len(lane.unchecked) for lane in lanes)

    async def read(self, lanes: list[Lane], budget: CpuBudget) -> int:
        """Summarizes requests while the budget lasts. Returns how many are still without a summary."""
        turn = Turn(monotonic)
        for _, entry in _fairly({lane: lane.unread for lane in lanes}, budget):
            await self.summary(entry, budget)
            if turn.is_over:
                await turn.pass_on()
        return sum(len(lane.unread) for lane in lanes)

    async def _decode[T](
        self, read: Callable[[Exchange, MetadataImage], T], entry: Entry, budget: CpuBudget | None
    ) -> T:
        if not schemas.cache_info().currsize:
            await in_thread(schemas)  # runs in a thread, because the first call reads a large file
        began = process_time()
        result = await decoding(read, entry.exchange, self._local.broker.image)
        if budget is not None:
            budget.use(process_time() - began)
        return result

    def hold(self, entry: Entry) -> None:
        """Keeps a request that the page has listed, so that the user can open it even after newer requests evict it."""
        _, size = self._shown.pop(entry.exchange.id, (None, 0))
        self._shown[entry.exchange.id] = entry, entry.size
        self._shown_size += entry.size - size
        while self._shown_size > _MAX_SHOWN_BYTES:
            self._shown_size -= self._shown.pop(next(iter(self._shown)))[1]

    def find(self, number: int) -> Entry:
        if number in self._shown:
            return self._shown[number][0]
        for _, lane in self.recording.lanes():
            for entry in lane.entries:
                if entry.exchange.id == number:
                    return entry
        raise LookupError("This request is no longer in the recording.")


def _fairly(backlogs: dict[Lane, list[Entry]], budget: CpuBudget) -> Iterator[tuple[Lane, Entry]]:
    """Takes the newest entry of each backlog in turn, so that a flood does not hide a quiet client."""
    lanes = sorted(backlogs, key=lambda lane: (lane.has_flooded, len(backlogs[lane])))
    while lanes := [lane for lane in lanes if backlogs[lane]]:
        for lane in lanes:
            if not budget.has_more():
                return
            if backlogs[lane]:
                yield lane, backlogs[lane].pop()


@broker_call
async def record_here(local: LocalBroker, seconds: float, every_request_of: str | None) -> None:
    recorder = local.part(Recorder)
    recorder.record_for(seconds)
    if every_request_of is not None:
        recorder.recording.keep_all_of(every_request_of, _UNLIMITED_FOR)


@endpoint("POST", "/api/wire/record")
async def record_wire(cluster: Cluster, seconds: float = 300, every_request_of: str | None = None) -> None:
    """Records the clients' requests for `seconds`, then discards them. An open page keeps calling this.

    A flood of requests is only sampled. The client id `every_request_of` is recorded completely for the next ten
    seconds, which slows the brokers down.
    """
    if not 0 <= seconds <= _MAX_SECONDS:
        raise ValueError(f"seconds must be between 0 and {_MAX_SECONDS}")
    await cluster.brokers.call_all(record_here, seconds, every_request_of)
