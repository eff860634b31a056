"""False counts and lengths in headers and in every served API: the broker allocates nothing for absent data."""

import random
import re
from typing import Any

import pytest

from pykbroker.broker.dispatch.served import SERVED, TELEMETRY
from pykbroker.protocol.apis import API_TABLE, ApiKey
from pykbroker.protocol.primitives import write_uvarint
from tests.hostile.broker_process import WatchedBroker, framed, header
from tests.support.golden_data import golden_lines
from tools.fuzz.corpus import header_of

FALSE_LENGTHS = [bytes.fromhex(text) for text in ("7fffffff", "ffffffff07", "80000000", "ffffffffffffffffff01")]
POSITIONS = 8  # per message; tests/protocol/test_hostile.py tries every position, without sockets


def fullest(name: str) -> dict[str, Any]:
    lines = [line for line in golden_lines(f"wire/{name}.jsonl.gz") if line["kind"] == "request"]
    return next(line for line in reversed(lines) if line["case"] == "full" and "unstable" not in line)


@pytest.mark.parametrize("key", [*SERVED, *TELEMETRY], ids=lambda key: key.name)
def test_false_lengths_in_request_bodies_do_not_harm_the_broker(key: ApiKey, broker: WatchedBroker) -> None:
    """Known cases: OOM from an array count of 2^31-1 (KAFKA-14063, apache/kafka#12399), 16 GB allocated for 4 KB
    (redpanda#8513, kafka-protocol-rs#200), a compact length beyond the buffer (IBM/sarama#2658).
    """
    name = API_TABLE[key].name
    line = fullest(name)
    start, body = header_of(key, line["version"]), bytes.fromhex(line["hex"])
    rng = random.Random(int(key))
    for length in FALSE_LENGTHS:
        for at in [0, *(rng.randrange(len(body) + 1) for _ in range(POSITIONS))]:
            frame = framed(start + body[:at] + length + body[at + len(length) :])
            with broker.connect() as connection:
                connection.sendall(frame)
                connection.settimeout(0)  # any outcome is acceptable if other clients are still served
    assert broker.is_serving()
    expected = re.compile(r"Closed connection .*: \w+ v\d+")
    others = [text for text in broker.log() if not expected.search(text)]
    assert not others


@pytest.mark.parametrize(
    ("start", "logged"),
    [
        (header(ApiKey.METADATA, 8, client_id=b"\x7f\xff"), "32767"),
        (header(ApiKey.METADATA, 12, tags=bytes.fromhex("ffffffff0f")), "tag"),
        (header(ApiKey.METADATA, 12, tags=bytes.fromhex("8080808080808080808001")), ""),
        (header(ApiKey.METADATA, 12, tags=bytes.fromhex("0100ffffffff07")), ""),
        (header(ApiKey.METADATA, 12, tags=bytes.fromhex("01ffffffff0fffffffff0f")), ""),
    ],
    ids=lambda value: value[-12:].hex() if isinstance(value, bytes) else None,
)
def test_false_lengths_in_headers_close_the_connection(start: bytes, logged: str, broker: WatchedBroker) -> None:
    """Known case: a huge varint as the length of a tagged field (redpanda#30160)."""
    assert broker.is_closed_by(framed(start + bytes(20)))
    assert [line for line in broker.log() if "Closed connection" in line and logged in line]


@pytest.mark.slow
@pytest.mark.parametrize("count", [10_001, 1_000_000])
def test_too_many_tagged_fields_close_the_connection(count: int, broker: WatchedBroker) -> None:
    """The fields are real, unknown and empty. Decoding one would take fifty times its wire size in memory."""
    bomb = bytearray()
    write_uvarint(bomb, count)
    for tag in range(count):
        write_uvarint(bomb, tag)
        bomb.append(0)
    assert broker.is_closed_by(framed(header(ApiKey.METADATA, 12, tags=bytes(bomb)) + b"\1\0\0\0"))
    lines = broker.log()
    assert [f"tagged fields: {count} elements" in line for line in lines] == [True], lines


def test_long_and_unprintable_client_ids_are_served_and_not_logged(broker: WatchedBroker) -> None:
    with broker.connect() as connection:
        for name in (b"x" * 32_767, b"\n2026 ERROR forged: line\n", b"\xff" * 100):
            client_id = len(name).to_bytes(2, "big") + name
            connection.sendall(framed(header(ApiKey.METADATA, 8, client_id=client_id) + b"\0\0\0\0\0\0\0"))
            assert connection.recv(65_536)
    assert broker.log() == []
