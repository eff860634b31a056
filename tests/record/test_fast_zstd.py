"""Large reads of zstd data give the same output and errors as reads of Java's size."""

import random

import pytest
import zstandard
from hypothesis import given, settings
from hypothesis import strategies as st

from pykbroker.record import compression
from pykbroker.record.compression import Codec, decompress
from pykbroker.record.damage import Undecompressable
from tests.record.streams import outcome, variants

DATA = random.Random(0).randbytes(150_000).hex().encode()


@pytest.mark.slow
@settings(max_examples=40, deadline=None)
@given(st.sampled_from([0, 99, 16_384, 16_385, 140_000, 300_000]), st.booleans(), st.booleans(), st.randoms())
def test_large_reads_agree_with_small_ones(size: int, has_size: bool, has_checksum: bool, rng: random.Random) -> None:
    compressor = zstandard.ZstdCompressor(write_content_size=has_size, write_checksum=has_checksum)
    for stream in variants(compressor.compress(DATA[:size]), compressor.compress(DATA[:500]), rng):
        limit = rng.choice([1 << 20, size, size // 2])
        expected = outcome(compression._unzstd_in_chunks, stream, limit, 16_384)
        assert outcome(decompress, Codec.ZSTD, stream, limit) == expected


def test_a_window_that_java_rejects_is_rejected_although_the_frame_fits_into_one_read() -> None:
    size = 20_000
    header = b"\x28\xb5\x2f\xfd\x80\x90" + size.to_bytes(4, "little")  # a window of 256 MiB
    with pytest.raises(Undecompressable, match="too much memory"):
        decompress(Codec.ZSTD, header + (size << 3 | 1).to_bytes(3, "little") + DATA[:size])
