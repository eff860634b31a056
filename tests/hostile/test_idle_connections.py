"""A connection that stalls in the middle of a frame is closed after connections.max.idle.ms, on a mock clock."""

import struct
from pathlib import Path

import pytest
import trio
import trio.testing

from pykbroker.broker.config.broker_config import BrokerConfig
from pykbroker.broker.node.broker import Broker
from pykbroker.protocol.apis import ApiKey
from tests.hostile.broker_process import framed, header
from tests.support.waiting import advancing_while_idle

IDLE_SECONDS = 600.0
ASK = framed(header(ApiKey.API_VERSIONS, 0))


class VirtualClock:
    advancement = None

    def __init__(self, loop: trio.testing.MockClock) -> None:
        self._loop = loop

    def monotonic(self) -> float:
        return self._loop.current_time()

    def wall_ms(self) -> int:
        return 1_700_000_000_000 + round(self._loop.current_time() * 1000)


async def is_closed(stream: trio.SocketStream) -> bool:
    """Returns whether the broker closes the connection within 1.2 seconds of the mock clock."""
    with trio.move_on_after(1.2):
        return await stream.receive_some(1) == b""
    return False


@pytest.mark.slow
@pytest.mark.parametrize(
    "start", [b"", b"\0", b"\0\0", struct.pack(">i", 1000), struct.pack(">i", 1 << 20) + header(ApiKey.PRODUCE, 9)]
)
async def test_a_connection_with_an_incomplete_frame_is_closed_when_idle(
    start: bytes, tmp_path: Path, mock_clock: trio.testing.MockClock
) -> None:
    """An incomplete request does not keep an idle connection open (slowloris)."""
    settings = {"listeners": "PLAINTEXT://127.0.0.1:0", "log.dirs": str(tmp_path / "data")}
    broker = Broker(BrokerConfig(settings), VirtualClock(mock_clock))
    addresses: list[tuple[str, int]] = []
    ready = trio.Event()

    def on_ready(host: str, port: int) -> None:
        addresses.append((host, port))
        ready.set()

    with advancing_while_idle():
        async with trio.open_nursery() as nursery:
            nursery.start_soon(broker.run, on_ready)
            await ready.wait()
            silent, busy = [await trio.open_tcp_stream(*addresses[0]) for _ in range(2)]
            await silent.send_all(start)
            await trio.sleep(0.1)  # lets the broker read it
            mock_clock.jump(IDLE_SECONDS - 60)
            await busy.send_all(ASK)
            assert await busy.receive_some(10_000)
            mock_clock.jump(40)
            assert not await is_closed(silent)
            mock_clock.jump(20)
            assert await is_closed(silent)
            await busy.send_all(ASK)
            assert await busy.receive_some(10_000)
            for stream in (silent, busy):
                await stream.aclose()
            broker.stop()
