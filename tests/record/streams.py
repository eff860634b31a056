"""Helps to compare two decompressors on cut, damaged and concatenated streams."""

from collections.abc import Callable
from random import Random

from pykbroker.record.damage import TooLargeDecompressed, Undecompressable


def variants(stream: bytes, other: bytes, rng: Random) -> list[bytes]:
    cut = stream[: rng.randrange(len(stream))]
    result = [stream, cut, cut + stream[-8:], other + stream]
    result += [stream + tail for tail in (stream, other, cut, stream[-8:], stream[-4:], b"\0")]
    for position in (rng.randrange(len(stream)), rng.randrange(min(60, len(stream))), -rng.randint(1, 8)):
        damaged = bytearray(stream)
        damaged[position] ^= 1 << rng.randrange(8)
        result += [bytes(damaged), stream + damaged]
    return result


def outcome(function: Callable[..., object], *arguments: object) -> object:
    """Returns the output, or the error's message and the output before it."""
    try:
        return function(*arguments)
    except TooLargeDecompressed as error:
        return str(error)
    except Undecompressable as error:
        return str(error), error.partial
