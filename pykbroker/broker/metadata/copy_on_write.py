"""A copy-on-write mapping, which lets successive metadata images share their unchanged parts."""

from collections.abc import Mapping


class CopyOnWrite[K, V]:
    __slots__ = ("_current", "_own")

    def __init__(self, base: Mapping[K, V]) -> None:
        self._current: Mapping[K, V] = base
        self._own: dict[K, V] | None = None

    def read(self) -> Mapping[K, V]:
        return self._current

    def write(self) -> dict[K, V]:
        """Returns the contents as a dict that the caller may modify until it calls freeze()."""
        if self._own is None:
            self._own = dict(self._current)
            self._current = self._own
        return self._own

    def freeze(self) -> Mapping[K, V]:
        """Returns the current contents. Later writes do not affect the result."""
        self._own = None
        return self._current

    def restore(self, frozen: Mapping[K, V]) -> None:
        """Resets the contents to a value that freeze() returned."""
        self._current = frozen
        self._own = None
