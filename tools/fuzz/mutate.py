"""Seeded byte mutations that imitate broken clients, broken networks and attackers."""

import random
from collections.abc import Callable, Sequence

# Boundary values to write over a length or count, as int16, int32, int64 and varint.
BOUNDARY_VALUES = [
    bytes.fromhex(text)
    for text in (
        *("7fffffff", "80000000", "ffffffff", "fffffffe", "00000000", "00000001", "0fffffff", "06400000", "aaaaaaaa"),
        *("7fff", "8000", "ffff", "0000", "7fffffffffffffff", "8000000000000000", "ffffffffffffffff"),
        *("ffffffff07", "ffffffff0f", "ffffffffff7f", "ffff7f", "8080808080808080808001", "80", "00", "01", "02", "7f"),
    )
]
MAX_MUTATIONS = 4
MAX_PIECE_BYTES = 64


class Mutator:
    """Mutates bytes randomly. The same seed gives the same mutations."""

    def __init__(self, seed: int, corpus: Sequence[bytes]) -> None:
        self.random = random.Random(seed)
        self._corpus = corpus
        self._ways: list[Callable[[bytearray], None]] = [
            self._flip_bit,
            self._set_byte,
            self._lie,
            self._lie,
            self._neighbour,
            self._truncate,
            self._cut_out,
            self._duplicate,
            self._splice,
            self._insert,
            self._shuffle,
        ]

    def mutate(self, data: bytes, keep: int = 0) -> bytes:
        """Applies one to MAX_MUTATIONS mutations, leaving the first `keep` bytes unchanged."""
        changed = bytearray(data[keep:])
        for _ in range(self.random.randint(1, MAX_MUTATIONS)):
            self.random.choice(self._ways)(changed)
        return data[:keep] + bytes(changed)

    def _at(self, data: bytearray) -> int:
        return self.random.randrange(len(data) + 1)

    def _piece(self, data: bytes | bytearray) -> tuple[int, int]:
        start = self.random.randrange(len(data) + 1)
        return start, min(len(data), start + self.random.randint(1, MAX_PIECE_BYTES))

    def _flip_bit(self, data: bytearray) -> None:
        if data:
            data[self.random.randrange(len(data))] ^= 1 << self.random.randrange(8)

    def _set_byte(self, data: bytearray) -> None:
        if data:
            data[self.random.randrange(len(data))] = self.random.randrange(256)

    def _lie(self, data: bytearray) -> None:
        lie = self.random.choice(BOUNDARY_VALUES)
        at = self._at(data)
        data[at : at + len(lie)] = lie

    def _neighbour(self, data: bytearray) -> None:
        """Adds 1 or -1 to a random byte, to produce off-by-one counts and lengths."""
        if data:
            at = self.random.randrange(len(data))
            data[at] = (data[at] + self.random.choice((-1, 1))) % 256

    def _truncate(self, data: bytearray) -> None:
        del data[self._at(data) :]

    def _cut_out(self, data: bytearray) -> None:
        start, stop = self._piece(data)
        del data[start:stop]

    def _duplicate(self, data: bytearray) -> None:
        start, stop = self._piece(data)
        data[start:start] = data[start:stop] * self.random.choice((1, 1, 2, 50))

    def _splice(self, data: bytearray) -> None:
        """Replaces the end of the frame with the end of another frame."""
        other = self.random.choice(self._corpus)
        at = self._at(data)
        data[at:] = other[min(at, len(other)) :]

    def _insert(self, data: bytearray) -> None:
        other = self.random.choice(self._corpus)
        start, stop = self._piece(other)
        at = self._at(data)
        data[at:at] = other[start:stop]

    def _shuffle(self, data: bytearray) -> None:
        start, stop = self._piece(data)
        piece = list(data[start:stop])
        self.random.shuffle(piece)
        data[start:stop] = bytes(piece)
