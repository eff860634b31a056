"""Compares the compiled loop over records with its reference in walk.py. test_c_file.py runs this with sanitizers.

To fuzz an install for longer, run `python -m compat_tests.install.walk_comparison SECONDS SEED`.
"""

import ctypes
import random
import sys
import time
from collections.abc import Iterator

from pykbroker.broker.log.records import walk
from pykbroker.record.batch import HEADER_SIZE
from pykbroker.record.builder import build_batch

NOTHING = (-(1 << 63), (1 << 63) - 1, False)
ODD_BYTES = (0, 1, 2, 3, 0x0F, 0x10, 0x7F, 0x80, 0x81, 0xFE, 0xFF)


def outcome(step, data, size: int, count: int, headers: int):
    """Returns None for a rejection. The reference may end a step after the data, which its callers then reject."""
    try:
        result = step(data, 0, 0, count, headers, NOTHING)
    except (IndexError, ValueError):
        return None
    return result if result[1] <= size else None


def compare(data: bytes, count: int, headers: int = walk.STEP_HEADERS) -> bool:
    """Asserts that both loops have the same result. Returns whether they accept the records."""
    # Unlike bytes, this array has no spare byte at its end, so AddressSanitizer notices any read past the data.
    exact = (ctypes.c_char * len(data)).from_buffer_copy(data)
    expected = outcome(walk._walk_step, data, len(data), count, headers)
    assert outcome(walk.walk_step, exact, len(data), count, headers) == expected, (data.hex(), count, headers)
    return expected is not None


def valid_records(rng: random.Random) -> tuple[bytes, int]:
    def field() -> bytes | None:
        return rng.choice((None, b"", rng.randbytes(rng.choice((1, 2, 63, 64, 70)))))

    def record():
        headers = [("k" * rng.choice((0, 1, 64)), field()) for _ in range(rng.choice((0, 0, 1, 3)))]
        return field(), field(), headers, rng.getrandbits(rng.choice((1, 7, 14, 41, 63)))

    count = rng.choice((1, 1, 2, 3, 70))
    return bytes(build_batch([record() for _ in range(count)])[HEADER_SIZE:]), count


def damaged(data: bytes, rng: random.Random) -> bytes:
    """Changes a few bytes. A padded varint needs a longer record, so the first record's length may follow."""
    changed = bytearray(data)
    for _ in range(rng.choice((1, 1, 2, 4))):
        at = rng.randrange(min(len(changed), rng.choice((16, 1 << 20))) + 1)
        padded = bytes([byte | 0x80 for byte in changed[at : at + 1]] + [0x80] * rng.randrange(10))
        new = rng.choice((b"", rng.randbytes(1), bytes([rng.choice(ODD_BYTES)]), padded + bytes([rng.randrange(17)])))
        size = len(changed)
        changed[at : at + rng.choice((0, 1, 1, 1, size))] = new
        if at and changed and rng.random() < 0.7:
            changed[0] = (changed[0] + 2 * (len(changed) - size)) % 256
    return bytes(changed)


def cases(seed: int) -> Iterator[tuple[bytes, int, int]]:
    """Yields the data, the record count and the limit of headers, without end."""
    rng = random.Random(seed)
    while True:
        data, count = valid_records(rng)
        yield data, count, walk.STEP_HEADERS
        for _ in range(50):
            yield damaged(data, rng), max(count + rng.choice((0, 0, 0, -1, 1)), 1), rng.choice((1, 4, 5000))


if __name__ == "__main__":
    assert walk.IS_COMPILED, "this install has no compiled loop"
    deadline, accepted = time.monotonic() + float(sys.argv[1]), 0
    for number, case in enumerate(cases(int(sys.argv[2])), 1):
        accepted += compare(*case)
        if time.monotonic() > deadline:
            sys.exit(print(f"The loops agree on {number} inputs, of which they accept {accepted}."))
