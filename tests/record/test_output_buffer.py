"""The codecs reuse memory, but the output of one batch never appears in another."""

from pykbroker.record.compression import MAX_SPARE_BYTES, Codec, OutputBuffer, compress, decompress
from pykbroker.record.damage import Undecompressable


def filled(content: bytes) -> OutputBuffer:
    out = OutputBuffer(len(content))
    out.reserve(len(content))[:] = content
    out.advance(len(content))
    return out


def test_concurrent_buffers_do_not_share_memory() -> None:
    earlier = filled(b"earlier").finish()
    first, second = filled(b"first"), filled(b"2nd")
    assert (earlier, first.finish(), second.finish()) == (b"earlier", b"first", b"2nd")


def test_memory_is_reused_unless_it_is_large() -> None:
    filled(b"x").finish()
    assert OutputBuffer(1).reserve(1) == b"x"
    filled(b"x" * (MAX_SPARE_BYTES + 1)).finish()
    assert OutputBuffer(1).reserve(1) == b"\0"


def test_an_lz4_match_at_distance_zero_does_not_reveal_an_earlier_batch() -> None:
    """Such a match copies the output onto itself, so a careless decoder keeps what the memory held."""
    header = compress(Codec.LZ4, b"")[:-4]
    for match in (b"\x10a\0\0", b"\x1ea\0\0", b"\x1fa\0\0\x80"):
        block = match + b"\xc0" + b"b" * 12
        filled(b"x" * 1000).finish()
        try:
            output = decompress(Codec.LZ4, header + len(block).to_bytes(4, "little") + block + bytes(4))
        except Undecompressable as error:
            output = error.partial
        assert b"x" not in output
