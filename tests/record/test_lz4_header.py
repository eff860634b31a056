"""The checksum of an LZ4 frame header."""

import pytest

from pykbroker.record.compression import lz4_header_checksum


@pytest.mark.parametrize("size", [0, 1, 1000])
def test_the_checksum_equals_that_of_the_lz4_library(size: int, frame) -> None:
    compressed = frame.compress(b"x" * size, store_size=True)
    end = 14 if compressed[4] & 0x08 else 6
    assert lz4_header_checksum(compressed[4:end]) == compressed[end]
