"""What an open page costs a broker that is saturated with small requests. Needs Linux, two cores and Chromium.

A broker goes on sampling for minutes after its page was closed. So there are two brokers, of which one never has its
page opened. They take turns on one core, and the browser shares the other cores with the load.
"""

import os
import select
import shutil
import tempfile
import time
from collections.abc import Iterator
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

NAME = "page"
OPEN, CLOSED = "page open", "page closed"
GROUP = "bench"
# The address of each view, and an element that is there once it shows the load.
VIEWS = {
    "now": ("now", "main a[href^='#topic?']"),
    "topic": ("topic?name={topic}", ".records tbody tr"),
    "group": (f"group?name={GROUP}", "main tbody tr"),
    "wire": ("wire", ".wire tbody tr"),
}
TARGETS = {f"{view}: requests/s": "≥ 0.9" for view in VIEWS}
PARTITIONS = 10
IN_FLIGHT = 8000  # requests of all connections, so that the broker has work while the browser has the load's core
BURSTS = 2  # under way on each connection
LONGEST_BURST = 500  # requests that the buffers of a socket take at once
PAUSE = 0.005  # seconds in which answers gather, so that the load needs few system calls
WARM_UP = 1.0  # seconds
SECONDS = 6.0  # a multiple of the page's intervals
FIND, COMMIT = 4, 8  # versions


class Run(NamedTuple):
    requests: float
    seconds: float
    cpu_seconds: float


class Loaded:
    """A broker on `core`, and connections that send Produce, OffsetCommit and Metadata, 8 to 1 to 1."""

    def __init__(self, stack: ExitStack, core: int, connections: int) -> None:
        folder = stack.enter_context(tempfile.TemporaryDirectory(prefix="pykbroker-bench-"))
        with _on({core}):
            self.broker = Pykbroker(Path(folder), "--http-port", "0")
        stack.callback(self.broker.stop)
        assert self.broker.process.stdout is not None
        self.url = self.broker.process.stdout.readline().split()[-1]
        self.topic = loads.new_topic(self.broker.address, PARTITIONS)
        self._poller = stack.enter_context(select.epoll())
        frames, answer_sizes = zip(*self._requests(), strict=True)
        times = max(1, min(IN_FLIGHT // BURSTS // connections, LONGEST_BURST) // len(frames))
        self._burst, self._burst_length = b"".join(frames) * times, len(frames) * times
        self._answers_size: int = sum(answer_sizes) * times
        self._connections = {}
        for _ in range(connections):
            connection = stack.enter_context(connect(self.broker.address))
            self._connections[connection.fileno()] = connection
            self._poller.register(connection, select.EPOLLIN)

    def _requests(self) -> list[tuple[bytes, int]]:
        """Each frame with the size of its answer, by which the load counts answers without reading them."""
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
        cpu, began = self.broker.cpu_seconds(), time.monotonic()
        buffer, bursts = bytearray(1 << 18), BURSTS * len(self._connections)
        missing = dict.fromkeys(self._connections, BURSTS * self._answers_size)
        for connection in self._connections.values():
            connection.sendall(self._burst * BURSTS)
        while any(missing.values()):
            time.sleep(PAUSE)
            if not (ready := self._poller.poll(loads.PATIENCE)):
                raise TimeoutError("the broker does not answer")
            goes_on = time.monotonic() < began + seconds
            for number, _ in ready:
                if not (received := self._connections[number].recv_into(buffer)):
                    raise ConnectionError("the broker closed a connection")
                missing[number] -= received
                while goes_on and missing[number] <= (BURSTS - 1) * self._answers_size:
                    self._connections[number].sendall(self._burst)
                    missing[number] += self._answers_size
                    bursts += 1
        return Run(bursts * self._burst_length, time.monotonic() - began, self.broker.cpu_seconds() - cpu)


def round_of(connections: int) -> Iterator[tuple[str, dict[str, float]]]:
    """Each view is compared with the runs of the other broker just before and just after it."""
    *others, core = sorted(os.sched_getaffinity(0))
    if not others:
        raise RuntimeError(f"the suite {NAME} needs two cores")
    with _on(set(others)), ExitStack() as stack:
        browser = stack.enter_context(_chromium())
        watched, plain = Loaded(stack, core, connections), Loaded(stack, core, connections)
        plain.run(2 * WARM_UP)
        watched.run(WARM_UP)
        before = plain.run(SECONDS / 2)
        for view in VIEWS:
            yield OPEN, _figures(view, _with_page(browser, watched, view))
            after = plain.run(SECONDS / 2)
            yield CLOSED, _figures(view, before, after)
            before = after


def _with_page(browser: Any, loaded: Loaded, view: str) -> Run:
    address, element = VIEWS[view]
    with closing(browser.new_page()) as page:
        page.goto(f"{loaded.url}/#{address.format(topic=loaded.topic)}")
        page.wait_for_selector("h1")
        loaded.run(WARM_UP)
        page.wait_for_selector(element)
        shown = page.inner_text("main")
        run = loaded.run(SECONDS)
        if page.inner_text("main") == shown:
            raise RuntimeError(f"the view {view} has not followed the load")
        return run


def _figures(view: str, *runs: Run) -> dict[str, float]:
    requests, seconds, cpu_seconds = map(sum, zip(*runs, strict=True))
    return {
        f"{view}: requests/s": requests / seconds,
        f"{view}: CPU us per request": cpu_seconds / requests * 1e6,
        f"{view}: broker busy, %": cpu_seconds / seconds * 100,
    }


@contextmanager
def _on(cores: set[int]) -> Iterator[None]:
    """Processes that are started meanwhile stay on these cores."""
    before = os.sched_getaffinity(0)
    os.sched_setaffinity(0, cores)
    try:
        yield
    finally:
        os.sched_setaffinity(0, before)


@contextmanager
def _chromium() -> Iterator[Any]:
    from playwright.sync_api import sync_playwright

    program = shutil.which(os.environ.get("PYKBROKER_CHROMIUM", "chromium"))
    if program is None:
        raise RuntimeError("no chromium on PATH or in PYKBROKER_CHROMIUM")
    quiet = [f"--disable-{one}" for one in ("gpu", "quic", "background-networking", "component-update", "sync")]
    with sync_playwright() as playwright:
        yield playwright.chromium.launch(executable_path=program, args=quiet)
