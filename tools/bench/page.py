"""Measures what an open dashboard costs a broker saturated with small requests. Needs Linux, two cores and Chromium.

A core's speed can vary by more than this cost. Two brokers therefore run under the same load, only one with its
dashboard open, and swap cores five times a second. The result overstates the cost if the browser and the load generator
share those cores.
"""

import os
import select
import tempfile
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor, wait
from contextlib import ExitStack, closing, contextmanager
from pathlib import Path
from typing import Any, NamedTuple

from pykbroker.protocol.apis import ApiKey
from pykbroker.protocol.messages.find_coordinator import FindCoordinatorRequest
from pykbroker.protocol.messages.offset_commit import (
    OffsetCommitRequest,
    OffsetCommitRequestPartition,
    OffsetCommitRequestTopic,
)
from tools.bench import loads
from tools.bench.processes import Pykbroker
from tools.bench.wire import Wire, batch_of, connect, frame, metadata_frame, produce_frame
from tools.testrun import programs

NAME = "page"
OPEN, CLOSED = "page open", "page closed"
GROUP = "bench"
# The URL fragment of each view, and a CSS selector that matches once the view shows data.
VIEWS = {
    "now": ("now", "main a[href^='#topic?']"),
    "topic": ("topic?name={topic}", ".records tbody tr"),
    "group": (f"group?name={GROUP}", "main tbody tr"),
    "wire": ("wire", ".wire tbody tr"),
}
RATE = "requests per CPU second"
TARGETS = {f"{view}: {RATE}": "≥ 0.9" for view in VIEWS}
PARTITIONS = 10
IN_FLIGHT = 8000  # requests in total; keeps the broker busy while the browser uses the load generator's core
BURSTS = 2  # bursts in flight per connection
MAX_BURST_REQUESTS = 500  # the most requests that fit into a socket's buffers
PAUSE = 0.005  # seconds between reads; letting responses accumulate saves system calls
WARM_UP = 1.0  # seconds
SECONDS = 18.0  # duration of a measurement, a multiple of the dashboard's polling intervals
SWAP = 0.2  # seconds between core swaps
FIND, COMMIT = 4, 8  # API versions


class Run(NamedTuple):
    requests: float
    seconds: float
    cpu_seconds: float


class Loaded:
    """A broker, and connections that send Produce, OffsetCommit and Metadata requests in the ratio 8:1:1."""

    def __init__(self, stack: ExitStack, connections: int) -> None:
        folder = stack.enter_context(tempfile.TemporaryDirectory(prefix="pykbroker-bench-"))
        self.broker = Pykbroker(Path(folder), "--http-port", "0")
        stack.callback(self.broker.stop)
        assert self.broker.process.stdout is not None
        self.url = self.broker.process.stdout.readline().split()[-1]
        self.topic = loads.new_topic(self.broker.address, PARTITIONS)
        self._poller = stack.enter_context(select.epoll())
        frames, answer_sizes = zip(*self._requests(), strict=True)
        times = max(1, min(IN_FLIGHT // BURSTS // connections, MAX_BURST_REQUESTS) // len(frames))
        self._burst, self._burst_length = b"".join(frames) * times, len(frames) * times
        self._answers_size: int = sum(answer_sizes) * times
        self._connections = {}
        for _ in range(connections):
            connection = stack.enter_context(connect(self.broker.address))
            self._connections[connection.fileno()] = connection
            self._poller.register(connection, select.EPOLLIN)

    def _requests(self) -> list[tuple[bytes, int]]:
        """Returns each request with the size of its response, so that responses can be counted without parsing."""
        rows = [OffsetCommitRequestPartition(partition_index=0, committed_offset=1)]
        commit = OffsetCommitRequest(
            group_id=GROUP, topics=[OffsetCommitRequestTopic(name=self.topic, partitions=rows)]
        )
        frames = [produce_frame(self.topic, partition, batch_of(1, 10)) for partition in range(8)]
        frames += [frame(ApiKey.OFFSET_COMMIT, COMMIT, commit), metadata_frame(self.topic)]
        with Wire(self.broker.address) as wire:
            wire.ask(frame(ApiKey.FIND_COORDINATOR, FIND, FindCoordinatorRequest(coordinator_keys=[GROUP])))
            return [(one, 4 + len(wire.ask(one))) for one in frames]

    def run(self, seconds: float) -> Run:
        """Runs the load and counts the responses within `seconds`, then waits for the outstanding ones."""
        cpu, began = self.broker.cpu_seconds(), time.monotonic()
        buffer, answered, run = bytearray(1 << 18), 0, None
        missing = dict.fromkeys(self._connections, BURSTS * self._answers_size)
        for connection in self._connections.values():
            connection.sendall(self._burst * BURSTS)
        while run is None or any(missing.values()):
            time.sleep(PAUSE)
            if not (ready := self._poller.poll(loads.LOAD_TIMEOUT)):
                raise TimeoutError("the broker does not respond")
            for number, _ in ready:
                if not (received := self._connections[number].recv_into(buffer)):
                    raise ConnectionError("the broker closed a connection")
                answered += received
                missing[number] -= received
                while run is None and missing[number] <= (BURSTS - 1) * self._answers_size:
                    self._connections[number].sendall(self._burst)
                    missing[number] += self._answers_size
            if run is None and (passed := time.monotonic() - began) >= seconds:
                run = Run(answered / self._answers_size * self._burst_length, passed, self.broker.cpu_seconds() - cpu)
        return run


def round_of(connections: int) -> Iterator[tuple[str, dict[str, float]]]:
    if len(os.sched_getaffinity(0)) < 2:
        raise RuntimeError(f"the suite {NAME} needs two cores")
    with ExitStack() as stack:
        browser = stack.enter_context(_chromium())
        watched, plain = Loaded(stack, connections), Loaded(stack, connections)
        _run_both(watched, plain, 2 * WARM_UP)
        for view in VIEWS:
            for state, run in zip((OPEN, CLOSED), _with_page(browser, watched, plain, view), strict=True):
                yield state, _figures(view, run)


def _figures(view: str, run: Run) -> dict[str, float]:
    return {
        f"{view}: {RATE}": run.requests / run.cpu_seconds,
        f"{view}: share of a core, %": run.cpu_seconds / run.seconds * 100,
    }


def _run_both(watched: Loaded, plain: Loaded, seconds: float) -> list[Run]:
    cores = sorted(os.sched_getaffinity(0))[:2]
    with ThreadPoolExecutor() as pool:
        runs = [pool.submit(one.run, seconds) for one in (watched, plain)]
        while wait(runs, SWAP).not_done:
            cores.reverse()
            for one, core in zip((watched, plain), cores, strict=True):
                os.sched_setaffinity(one.broker.process.pid, {core})
        return [one.result() for one in runs]


def _with_page(browser: Any, watched: Loaded, plain: Loaded, view: str) -> list[Run]:
    address, element = VIEWS[view]
    with closing(browser.new_page()) as page:
        page.goto(f"{watched.url}/#{address.format(topic=watched.topic)}")
        page.wait_for_selector("h1")
        watched.run(WARM_UP)
        page.wait_for_selector(element)
        shown = page.inner_text("main")
        runs = _run_both(watched, plain, SECONDS)
        if page.inner_text("main") == shown:
            raise RuntimeError(f"the view {view} did not update during the load")
        return runs


@contextmanager
def _chromium() -> Iterator[Any]:
    from playwright.sync_api import sync_playwright

    program = programs.browser()
    if program is None:
        raise RuntimeError("no chromium on PATH or in PYKBROKER_CHROMIUM")
    quiet = [f"--disable-{one}" for one in ("gpu", "quic", "background-networking", "component-update", "sync")]
    with sync_playwright() as playwright:
        yield playwright.chromium.launch(executable_path=program, args=quiet)
