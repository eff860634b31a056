"""A dict with two views: the latest state, and the committed state below the high watermark (TimelineHashMap)."""

from collections import deque
from collections.abc import Callable, ItemsView, Iterator
from typing import Any, Final, cast

_ABSENT: Final = object()


class Timeline:
    """Tracks the offset being written and the committed offset for one shard's tables (SnapshotRegistry).

    A change made at offset o is committed once `committed` > o.
    """

    __slots__ = ("_journal", "committed", "offset")

    def __init__(self) -> None:
        self.offset = 0
        self.committed = 0
        self._journal: deque[tuple[int, TimelineDict[Any, Any], Any]] = deque()

    def note(self, table: TimelineDict[Any, Any], key: object) -> None:
        self._journal.append((self.offset, table, key))

    def commit(self, offset: int) -> None:
        """Marks all changes below `offset` as committed."""
        if offset <= self.committed:
            return
        self.committed = offset
        journal = self._journal
        while journal and journal[0][0] < offset:
            _, table, key = journal.popleft()
            table.forget(key)

    def revert(self, offset: int) -> None:
        """Undoes the changes at `offset` and later, which must not be committed yet."""
        journal = self._journal
        while journal and journal[-1][0] >= offset:
            _, table, key = journal.pop()
            table.restore(key)

    @property
    def uncommitted(self) -> int:
        """Returns the number of uncommitted changes."""
        return len(self._journal)


class TimelineDict[K, V]:
    """An ordered dict. `[]`, `get` and iteration include uncommitted changes, and `committed_*` exclude them."""

    __slots__ = ("_now", "_older", "_timeline", "get")

    # Bound directly to dict.get for speed, because every request calls it several times.
    get: Callable[[K], V | None]

    def __init__(self, timeline: Timeline) -> None:
        self._timeline = timeline
        self._now: dict[K, V] = {}
        self.get = self._now.get
        # key → values it had before each change that is not committed yet, oldest first
        self._older: dict[K, list[object]] = {}

    def __setitem__(self, key: K, value: V) -> None:
        if self._timeline.offset >= self._timeline.committed:
            self._note(key)
        self._now[key] = value

    def pop(self, key: K) -> V | None:
        """Removes a key and returns its value, or None if it is missing."""
        if key not in self._now:
            return None
        if self._timeline.offset >= self._timeline.committed:
            self._note(key)
        return self._now.pop(key)

    def _note(self, key: K) -> None:
        """Saves the current value of `key` before an uncommitted change, for reverts and committed reads."""
        self._older.setdefault(key, []).append(self._now.get(key, _ABSENT))
        self._timeline.note(self, key)

    def forget(self, key: K) -> None:
        older = self._older[key]
        del older[0]
        if not older:
            del self._older[key]

    def restore(self, key: K) -> None:
        older = self._older[key]
        value = older.pop()
        if not older:
            del self._older[key]
        if value is _ABSENT:
            self._now.pop(key, None)
        else:
            self._now[key] = cast(V, value)

    def __getitem__(self, key: K) -> V:
        return self._now[key]

    def __contains__(self, key: object) -> bool:
        return key in self._now

    def __iter__(self) -> Iterator[K]:
        return iter(self._now)

    def __len__(self) -> int:
        return len(self._now)

    def items(self) -> ItemsView[K, V]:
        return self._now.items()

    def committed_get(self, key: K) -> V | None:
        older = self._older.get(key)
        if older is None:
            return self._now.get(key)
        return None if older[0] is _ABSENT else cast(V, older[0])

    def committed_items(self) -> list[tuple[K, V]]:
        if not self._older:
            return list(self._now.items())
        keys = dict.fromkeys((*self._now, *self._older))
        return [(key, value) for key in keys if (value := self.committed_get(key)) is not None]
