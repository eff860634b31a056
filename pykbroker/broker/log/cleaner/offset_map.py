"""Maps each key to its latest offset in bounded memory. (SkimpyOffsetMap)

A hash table entry takes 24 bytes: the key's MD5 and the offset. MD5 collisions are ignored. Keys go into a dict first,
which may use a quarter of the memory. If all keys fit in the dict, no MD5 is computed and the table is never allocated.
"""

from collections.abc import Collection, Iterable, Sequence
from hashlib import md5
from struct import Struct

ENTRY_SIZE = 24
HASH_SIZE = 16
NOT_FOUND = -1
# Bytes of overhead per dict entry, excluding the key's content: two objects and a share of the dict's table.
DICT_ENTRY_SIZE = 130
DICT_SHARE = 4
_OFFSET = Struct(">q")
_OFFSETS = Struct(">16xq")
_FREE = bytes(ENTRY_SIZE)


class OffsetMap:
    """Maps keys to offsets. New keys go into a dict, which is moved into a compact hash table when it is full.

    `latest_offset` is the last offset that the map covers. `capacity` is the maximum number of keys. `slots` is the
    size of the table. It may exceed `capacity`, so that lookups probe few slots. `dict_bytes` limits the dict's memory.
    """

    def __init__(self, slots: int, capacity: int, dict_bytes: int) -> None:
        self.slots = slots
        self.capacity = capacity
        self.latest_offset = NOT_FOUND
        self._count = 0
        # The hash table is allocated when the dict first fills up. Its entries store offset + 1, so 0 marks a free
        # slot.
        self._table = bytearray()
        self._dict: dict[bytes, int] = {}
        self._dict_limit = dict_bytes
        self._dict_bytes = 0
        # Whether the dict has updates that are not in the table yet.
        self._is_ahead = True

    def __len__(self) -> int:
        if not self._table:
            return len(self._dict)
        self._flush_to_table()
        return self._count

    def put(self, key: bytes, offset: int) -> bool:
        """Stores the key's offset. Returns False and changes nothing if the map is full, even for a known key."""
        if len(self) >= self.capacity:
            return False
        self.put_all((key,), (offset,))
        self.latest_offset = offset
        return True

    def put_all(self, keys: Sequence[bytes], offsets: Iterable[int]) -> bool:
        """Stores keys with their ascending offsets. Returns False and changes nothing if they might not all fit."""
        if self._count + len(self._dict) + len(keys) > self.capacity and len(self) + len(keys) > self.capacity:
            return False
        if not self._is_ahead or self._dict_bytes > self._dict_limit:
            self._flush_to_table()
            self._empty_dict()
            self._is_ahead = True
        known = len(self._dict)
        self._dict.update(zip(keys, offsets, strict=True))
        if len(self._dict) > known:
            self._dict_bytes += (len(self._dict) - known) * (DICT_ENTRY_SIZE + max(map(len, keys)))
        return True

    def get(self, key: bytes) -> int:
        """Returns the latest offset of `key`, or -1 if it is not in the map."""
        offset = self._dict.get(key)
        if offset is None:
            offset = self._look_up(key) if self._table else NOT_FOUND
        return offset

    def has_none_of(self, keys: Collection[bytes]) -> bool:
        if not self._table:
            return self._dict.keys().isdisjoint(keys)
        return all(self.get(key) == NOT_FOUND for key in keys)

    def offsets(self) -> Iterable[int]:
        """Returns the latest offset of every key, unordered."""
        if not self._table:
            return self._dict.values()
        self._flush_to_table()
        return (after - 1 for (after,) in _OFFSETS.iter_unpack(self._table) if after)

    def _look_up(self, key: bytes) -> int:
        self._flush_to_table()
        # A free slot stores 0, which gives -1 (NOT_FOUND).
        offset: int = _OFFSET.unpack_from(self._table, self._find(md5(key).digest()) + HASH_SIZE)[0] - 1
        if self._dict_bytes > self._dict_limit:
            self._empty_dict()
        self._dict[key] = offset
        self._dict_bytes += DICT_ENTRY_SIZE + len(key)
        return offset

    def _empty_dict(self) -> None:
        self._dict = {}
        self._dict_bytes = 0

    def _flush_to_table(self) -> None:
        """Writes the dict into the table."""
        if not self._is_ahead:
            return
        self._is_ahead = False
        if not self._table:
            self._table = bytearray(self.slots * ENTRY_SIZE)
        table, find = self._table, self._find
        for key, offset in self._dict.items():
            digest = md5(key).digest()
            position = find(digest)
            if table.startswith(_FREE, position):
                table[position : position + HASH_SIZE] = digest
                self._count += 1
            _OFFSET.pack_into(table, position + HASH_SIZE, offset + 1)

    def _find(self, digest: bytes) -> int:
        """Returns the position of the entry for `digest`, or of the free slot for it. A free slot always exists."""
        table = self._table
        slot = int.from_bytes(digest[:4], "big") % self.slots
        position = slot * ENTRY_SIZE
        while not (table.startswith(digest, position) or table.startswith(_FREE, position)):
            slot = (slot + 1) % self.slots
            position = slot * ENTRY_SIZE
        return position


def map_for(memory: int, load_factor: float, max_keys: int) -> OffsetMap:
    """Returns a map that holds as many keys as Kafka's would with `memory` bytes and `load_factor`.

    The capacity is at most `max_keys`. Raises ValueError if not even one key fits.
    """
    allowed = int(memory // ENTRY_SIZE * load_factor)
    if allowed < 1:
        raise ValueError(
            "offset map is too small to fit in even a single message, so log cleaning will never make progress. "
            "You can increase log.cleaner.dedupe.buffer.size or decrease log.cleaner.threads"
        )
    capacity = min(allowed, max(max_keys, 1))
    slots = min(memory // ENTRY_SIZE, capacity * 2)
    return OffsetMap(max(slots, capacity + 1), capacity, memory // DICT_SHARE)
