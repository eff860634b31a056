"""False lengths and counts raise MalformedFrame or decode to some message, and never allocate for missing bytes."""

import tracemalloc
from typing import Any

import pytest

from pykbroker.errors import MalformedFrame
from pykbroker.protocol.message import Message
from tests.protocol.vectors import all_lines, class_of, label

pytestmark = pytest.mark.slow

# Replacements for a length: int32 and varint maxima, -1, a large int16, and a string length over Kafka's limit.
FALSE_LENGTHS = [bytes.fromhex(text) for text in ("7fffffff", "ffffffff07", "ffffffff", "7fff", "ffff7f")]
# Upper bound on the memory of a decoded message, per input byte and fixed, whatever its counts claim.
BYTES_PER_BYTE = 120
BYTES_FIXED = 16_000


def samples() -> list[dict[str, Any]]:
    """Returns the "full" golden line of every message in its lowest, highest and first flexible version."""
    chosen: dict[tuple[str, int], dict[str, Any]] = {}
    for line in all_lines():
        message = class_of(line)
        versions = (message.MIN_VERSION, message.MAX_VERSION, message.FLEXIBLE_FROM)
        if line["case"] == "full" and line["version"] in versions:
            chosen[message.__name__, line["version"]] = line
    return list(chosen.values())


def decode(message: type[Message], raw: bytes, version: int, what: str) -> None:
    try:
        _, position = message.decode(raw, version)
    except MalformedFrame as error:
        position = error.position
    assert 0 <= position <= len(raw), what


@pytest.mark.full
@pytest.mark.parametrize("false_length", FALSE_LENGTHS, ids=bytes.hex)
def test_false_length_at_any_position_raises_only_malformed_frame(false_length: bytes) -> None:
    for line in samples():
        message, version, raw = class_of(line), line["version"], bytes.fromhex(line["hex"])
        for at in range(len(raw)):
            decode(message, raw[:at] + false_length + raw[at + len(false_length) :], version, f"{label(line)} at {at}")


@pytest.mark.full
@pytest.mark.parametrize("false_length", FALSE_LENGTHS[:2], ids=bytes.hex)
def test_false_length_allocates_no_extra_memory(false_length: bytes) -> None:
    """Only every eighth position is tested, because tracing memory is slow."""
    tracemalloc.start()
    try:
        for index, line in enumerate(samples()):
            message, version, raw = class_of(line), line["version"], bytes.fromhex(line["hex"])
            for at in range(index % 8, len(raw), 8):
                damaged = raw[:at] + false_length + raw[at + len(false_length) :]
                tracemalloc.reset_peak()
                before, _ = tracemalloc.get_traced_memory()
                decode(message, damaged, version, f"{label(line)} at {at}")
                _, peak = tracemalloc.get_traced_memory()
                assert peak - before < BYTES_FIXED + BYTES_PER_BYTE * len(damaged), f"{label(line)} at {at}"
    finally:
        tracemalloc.stop()


@pytest.mark.full
def test_changed_byte_raises_only_malformed_frame() -> None:
    """Each byte of each sample is set to zero, and then has its highest bit flipped."""
    for line in samples():
        message, version, raw = class_of(line), line["version"], bytearray.fromhex(line["hex"])
        for at, byte in enumerate(raw):
            for changed in (0, byte ^ 128):
                raw[at] = changed
                decode(message, bytes(raw), version, f"{label(line)} at {at}")
            raw[at] = byte


def test_memory_for_an_array_of_tiny_elements_is_proportional_to_its_size() -> None:
    """A frame full of empty elements is the worst case among valid inputs."""
    from pykbroker.protocol.messages.metadata import MetadataRequest

    count = 50_000
    raw = count.to_bytes(4, "big") + bytes(2 * count)
    tracemalloc.start()
    try:
        request, _ = MetadataRequest.decode(raw, 1)
        _, peak = tracemalloc.get_traced_memory()
    finally:
        tracemalloc.stop()
    assert request.topics is not None
    assert len(request.topics) == count
    assert peak < BYTES_FIXED + BYTES_PER_BYTE * len(raw)
