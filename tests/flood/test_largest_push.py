"""The largest telemetry push that the broker accepts, filled with tiny metrics, does not block the event loop."""

from pathlib import Path

import pytest

from pykbroker.ids import ZERO_UUID
from pykbroker.protocol.messages.get_telemetry_subscriptions import GetTelemetrySubscriptionsRequest
from pykbroker.protocol.messages.push_telemetry import PushTelemetryRequest
from pykbroker.record.compression import Codec, compress
from tests.broker.node.test_broker import create, running
from tests.broker.telemetry.payloads import field, fixed64, payload
from tests.flood.frames import framed
from tests.flood.loop_meter import LoopMeter
from tests.flood.test_flood import longest_pass, too_long

pytestmark = [pytest.mark.full, pytest.mark.slow]

MAX_BYTES = 1 << 20  # telemetry.max.bytes by default


def gauge(number: int) -> list[bytes]:
    return [field(1, f"m{number}"), field(5, [field(1, [fixed64(6, number)])])]


@pytest.mark.timeout(900)
async def test_the_largest_push_does_not_block_the_loop(tmp_path: Path, meter: LoopMeter) -> None:
    passes = {}
    count = MAX_BYTES // 27
    full = payload(*(gauge(number) for number in range(count)))
    assert 0.8 * MAX_BYTES < len(full) <= MAX_BYTES
    payloads = {
        "plain": (Codec.NONE, full),
        "compressed": (Codec.ZSTD, compress(Codec.ZSTD, full)),
        "a bomb": (Codec.GZIP, compress(Codec.GZIP, bytes(100 * MAX_BYTES))),
    }
    async with running(tmp_path) as (broker, client):
        await create(client, "small")
        address = client.stream.socket.getpeername()
        for name, (codec, metrics) in payloads.items():
            instance = await client.ask(GetTelemetrySubscriptionsRequest(ZERO_UUID), 0)
            push = PushTelemetryRequest(instance.client_instance_id, instance.subscription_id, False, codec, metrics)
            passes[name] = await longest_pass(meter, address, framed(push, 0))
            assert bool(broker.client_metrics.values.of(instance.client_instance_id)) == (name != "a bomb")
    assert too_long(passes) == {}
