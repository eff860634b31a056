"""Drops the headers that a user names by globs, such as the stack trace of a dead letter."""

from collections.abc import Iterable, Iterator
from functools import lru_cache

from pykbroker.text.globs import matches_glob, select, split_globs
from pykbroker.workbench.serde.framing import KEY_HEADER, VALUE_HEADER
from pykbroker.workbench.serde.record import NewRecord, name_bytes, new_record


class HeaderFilter:
    """`globs` is a list with commas. The constructor raises UnsupportedGlob.

    A header that names a schema is never dropped, because the record cannot be decoded without it.
    `unmatched` has the globs that have matched no header so far.
    """

    def __init__(self, globs: str) -> None:
        select(globs, ())  # checks the syntax
        self._globs = list(filter(None, split_globs(globs)))
        self.unmatched = set(self._globs)
        self._is_dropped = lru_cache(1000)(self._matches)

    def applied(self, records: Iterable[NewRecord]) -> Iterator[NewRecord]:
        return map(self.apply, records) if self._globs else iter(records)

    def apply(self, record: NewRecord) -> NewRecord:
        value, key, headers, partition, timestamp, line = record
        kept = headers and [header for header in headers if not self._is_dropped(header[0])]
        return new_record((value, key, kept, partition, timestamp, line))

    def _matches(self, name: str | bytes) -> bool:
        text = name_bytes(name).decode(errors="replace")
        matching = [glob for glob in self._globs if matches_glob(text, glob)]
        self.unmatched.difference_update(matching)
        return bool(matching) and text not in (KEY_HEADER, VALUE_HEADER)
