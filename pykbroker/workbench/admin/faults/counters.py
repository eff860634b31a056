"""The counters of one fault. All brokers share them, so that `times` and `skip` apply to the cluster as a whole."""

import os
from collections import Counter


class Counters:
    """Counts in memory, for brokers in one process."""

    def __init__(self) -> None:
        self._counts: Counter[str] = Counter()

    def add(self, name: str) -> int:
        """Adds one and returns the new count. No two callers get the same number."""
        self._counts[name] += 1
        return self._counts[name]

    def get(self, name: str) -> int:
        return self._counts[name]


class FileCounters(Counters):
    """Counts across processes. A count is the length of a file, so it needs no lock and survives a killed broker."""

    def __init__(self, prefix: str) -> None:
        self._prefix = prefix

    def add(self, name: str) -> int:
        with open(self._prefix + name, "ab", buffering=0) as file:
            file.write(b".")  # an append is atomic, except on Windows
            return file.tell()

    def get(self, name: str) -> int:
        try:
            return os.stat(self._prefix + name).st_size
        except FileNotFoundError:
            return 0
