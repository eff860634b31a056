"""No large request holds the event loop for long: every API gets large requests while a neighbour sends small ones.

The tests count executed lines, not time: see loop_meter.py. `tools/dev.py bench flood` measures the wait in seconds.

PYKBROKER_FLOOD=full sends requests of the largest size that the broker accepts; -s prints each count.
PYKBROKER_FLOOD_APIS=Fetch,Produce leaves out the other APIs.
"""

import gc
import os
import socket
import struct
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path

import pytest
import trio

from pykbroker.protocol.messages.api_versions import ApiVersionsRequest
from pykbroker.protocol.messages.heartbeat import HeartbeatRequest
from tests.broker.node.test_broker import Client, produce, running
from tests.flood import frames
from tests.flood.loop_meter import LoopMeter

pytestmark = pytest.mark.slow

IS_FULL = os.environ.get("PYKBROKER_FLOOD") == "full"
ONLY = os.environ.get("PYKBROKER_FLOOD_APIS", "")
TOPICS = frames.FULL_TOPICS if IS_FULL else frames.TOPICS
# In one pass of the loop. A line takes about 0.07 µs, so these limits are about 50 ms and 17 ms.
MAX_LINES = 750_000 if IS_FULL else 250_000
# The one exception: an OffsetCommit that fits into one batch is atomic, so it is stored in one pass. Each offset takes
# about 175 lines. The measured stall is 45 to 95 ms for 5,000 offsets, and 0.25 s for a full batch of about 15,000.
MAX_COMMIT_LINES = 200 * (16_000 if IS_FULL else frames.ROWS)
# Objects in reference cycles that all requests together may leave. The garbage collector blocks the loop for about
# a microsecond for each.
MAX_GARBAGE = 20_000
NEIGHBOURS_INTERVAL = 0.1  # seconds by the meter's clock


async def send_small_requests(client: Client) -> None:
    await client.ask(ApiVersionsRequest(), 0)
    await produce(client, frames.NEIGHBOURS_TOPIC, b"small")
    await client.ask(HeartbeatRequest(group_id="g", member_id="m"), 4)


@asynccontextmanager
async def neighbour_of(address: tuple[str, int]) -> AsyncIterator[None]:
    """Sends small requests during the block, and once after it, which includes the work that follows a response."""
    ended = trio.Event()

    async def run(client: Client) -> None:
        while not ended.is_set():
            with trio.move_on_after(NEIGHBOURS_INTERVAL):
                await ended.wait()
            await send_small_requests(client)

    async with await trio.open_tcp_stream(*address) as stream, trio.open_nursery() as nursery:
        nursery.start_soon(run, Client(stream))
        yield
        ended.set()


def response_size(address: tuple[str, int], data: bytes) -> int:
    """Sends a request and returns the size of the response. Runs in a thread, so its lines are not counted."""
    with socket.create_connection(address, 3600 if IS_FULL else 120) as connection, connection.makefile("rb") as stream:
        connection.sendall(data)
        (size,) = struct.unpack(">i", stream.read(4))
        assert len(stream.read(size)) == size
        return int(size)


async def longest_pass(meter: LoopMeter, address: tuple[str, int], data: bytes) -> int:
    """Returns the most lines that one pass of the loop executes while the broker serves the request `data`."""
    with meter.measuring():
        async with neighbour_of(address):
            assert await trio.to_thread.run_sync(response_size, address, data) > 0
    return meter.longest_pass


def too_long(passes: dict[str, int], limit: int = MAX_LINES) -> dict[str, int]:
    """Prints all counts, and returns those over the limit."""
    assert passes
    print(*(f"{name}: {lines:,} lines" for name, lines in passes.items()), sep="\n")
    return {name: lines for name, lines in passes.items() if lines > limit}


def collected_objects() -> int:
    """Runs the garbage collector, and returns the number of objects that it has freed in this process so far."""
    gc.collect()
    return sum(generation["collected"] for generation in gc.get_stats())


@pytest.mark.timeout(36_000 if IS_FULL else 1800)
async def test_no_large_request_holds_the_loop(tmp_path: Path, meter: LoopMeter) -> None:
    passes = {}
    async with running(tmp_path, offsets_topic_num_partitions="4") as (_, client):
        address = client.stream.socket.getpeername()
        contents = frames.contents_of(await client.ask(frames.topics_request(TOPICS), 7))
        for request in frames.coordinator_requests():
            await client.ask(request, 6)
        collected_before = collected_objects()
        for api, version in frames.apis().items():
            if not ONLY or api in ONLY.split(","):
                for index, data in enumerate(frames.frames(api, version, contents, IS_FULL)):
                    passes[f"{api} {index}"] = await longest_pass(meter, address, data)
        garbage = collected_objects() - collected_before
    excessive = too_long(passes)
    allowed = {name for name in excessive if name.startswith("OffsetCommit ") and passes[name] <= MAX_COMMIT_LINES}
    assert excessive.keys() == allowed
    assert garbage <= MAX_GARBAGE
