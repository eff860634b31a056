"""Measures Produce requests with a single 100-byte record at full speed, sent by the C client in raw_client.c."""

import shutil
import subprocess
import tempfile
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from functools import partial
from operator import eq
from pathlib import Path
from typing import NamedTuple
from weakref import WeakKeyDictionary

from pykbroker.protocol.messages.produce import PartitionProduceResponse, ProduceResponse, TopicProduceResponse
from tools.bench import loads
from tools.bench.processes import Broker
from tools.bench.wire import FLEXIBLE_BODY, PRODUCE_VERSION, Address, batch_of, produce_frame

CONNECTIONS, PARTITIONS, RECORD_BYTES = 50, 12, 100
FLEXIBLE_FROM = 9  # the first version of Produce with tagged fields
RATE, CPU = "single: requests/s", "single: CPU us"
TARGETS = {RATE: "≥ 1.0", CPU: "≤ 0.7"}
# The JVM compiles a method fully only after many calls, and its compiler competes with the load for the cores. A broker
# is warm when it has served this many requests, and its CPU time per request has stopped falling: in the last two
# steps, it was at least STEADY times the best of the earlier steps.
WARM_UP_REQUESTS = 1_000_000
WARM_UP_STEP_SECONDS = 5.0
STEADY = 0.97
# Each warm broker keeps its topic, because a new one takes code paths that make the JVM discard compiled code.
_WARM_TOPICS: WeakKeyDictionary[Broker, str] = WeakKeyDictionary()
LEAD_IN_SECONDS = 2.0  # precedes each measurement, because the JVM was idle during the other broker's round


class Run(NamedTuple):
    """The result of one run of the client. All times are in seconds."""

    responses: int  # acknowledged records
    elapsed: float
    client_cpu: float
    broker_cpu: float

    @property
    def cpu_us(self) -> float:
        return self.broker_cpu / self.responses * 1e6


class Requests(NamedTuple):
    """The client's input. raw_client.c describes the fields."""

    frames: Sequence[bytes]
    errors_at: Sequence[int]
    batch_at: int = 0


def single(broker: Broker, seconds: float = 3) -> dict[str, float]:
    """Measures the rate and the broker's CPU time per request. The first call for a broker warms it up."""
    with compiled_client("single") as client:
        if client is None:
            return {}
        is_cold = broker not in _WARM_TOPICS
        if is_cold:
            _WARM_TOPICS[broker] = loads.new_topic(broker.address, PARTITIONS)
        load = partial(produce, client, broker, _WARM_TOPICS[broker], range(PARTITIONS))
        if is_cold:
            warm_up(broker, "single", partial(load, WARM_UP_STEP_SECONDS))
        if broker.has_jit:
            load(LEAD_IN_SECONDS)
        run = load(seconds)
    return {
        RATE: run.responses / run.elapsed,
        CPU: run.cpu_us,
        "single: load generator busy, %": run.client_cpu / run.elapsed * 100,
    }


@contextmanager
def compiled_client(suite: str) -> Iterator[Path | None]:
    """Yields the client's path. Without a compiler, prints that `suite` is left out and yields None."""
    compiler = shutil.which("cc")
    if compiler is None:
        print(f"  {suite}: left out, because its client needs a C compiler. Install one as `cc`.", flush=True)
    with tempfile.TemporaryDirectory(prefix="pykbroker-bench-") as folder:
        yield build_client(compiler, Path(folder)) if compiler else None


def build_client(compiler: str, folder: Path) -> Path:
    client = folder / "raw_client"
    subprocess.run([compiler, "-std=gnu23", "-O2", "-o", client, Path(__file__).with_name("raw_client.c")], check=True)
    return client


def produce(client: Path, broker: Broker, topic: str, partitions: Sequence[int], seconds: float) -> Run:
    """Runs the client for `seconds`. Raises RuntimeError if the broker rejects a record."""
    batch = batch_of(1, RECORD_BYTES)
    frames = [produce_frame(topic, partition, batch) for partition in partitions]
    return send(client, broker.address, broker.cpu_seconds, Requests(frames, error_positions(topic)), seconds)


def error_positions(topic: str, partitions: int = 1, version: int = PRODUCE_VERSION) -> list[int]:
    """Returns the position of each partition's error code in a response frame."""

    def encoded(failed: int | None) -> bytes:
        entries = [PartitionProduceResponse(error_code=-1 if index == failed else 0) for index in range(partitions)]
        out = bytearray(4 + (FLEXIBLE_BODY if version >= FLEXIBLE_FROM else 4))
        ProduceResponse(responses=[TopicProduceResponse(name=topic, partition_responses=entries)]).encode_into(
            out, version
        )
        return bytes(out)

    return [list(map(eq, encoded(None), encoded(failed))).index(False) for failed in range(partitions)]


def send(client: Path, address: Address, cpu_seconds: Callable[[], float], requests: Requests, seconds: float) -> Run:
    """Repeats the requests for `seconds`. Raises RuntimeError if the broker rejects a record."""
    arguments = (client, *address, CONNECTIONS, seconds, requests.batch_at, *requests.errors_at)
    command, frames = [str(argument) for argument in arguments], b"".join(requests.frames)
    cpu = cpu_seconds()
    done = subprocess.run(command, input=frames, capture_output=True, check=False)
    if done.returncode:
        raise RuntimeError(f"the C client failed: {done.stderr.decode().strip()}")
    responses, elapsed, client_cpu = done.stdout.split()
    return Run(int(responses), float(elapsed), float(client_cpu), cpu_seconds() - cpu)


def warm_up(broker: Broker, load: str, step: Callable[[], Run]) -> None:
    """Repeats `step` until the broker is warm. For a broker without a JIT compiler, the uncounted round is enough."""
    if not broker.has_jit:
        return
    runs: list[Run] = []
    while not is_warm(runs):
        runs.append(step())
    print(f"  {load}: CPU us in each step of warming up:", *(f"{run.cpu_us:.3g}" for run in runs), flush=True)


def is_warm(runs: Sequence[Run]) -> bool:
    if len(runs) < 3 or sum(run.responses for run in runs) < WARM_UP_REQUESTS:
        return False
    return min(run.cpu_us for run in runs[-2:]) >= STEADY * min(run.cpu_us for run in runs[:-2])
