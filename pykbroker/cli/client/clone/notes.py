"""Collects the differences between a clone and its source."""

from collections.abc import Iterable
from typing import Literal, NamedTuple, get_args

from pykbroker.text import words

Kind = Literal["uncertain", "not allowed", "left out", "changed"]


class Note(NamedTuple):
    """`names` are the topics, subjects or settings to which `text` applies.

    `is_omission` is true if something that was requested is missing or could not be checked. It is false for a
    difference that every clone has by design.
    """

    kind: Kind
    text: str
    names: list[str]
    is_omission: bool

    def line(self, *, is_complete: bool) -> str:
        names = ", ".join(self.names) if is_complete else words.names(self.names)
        return ": ".join(filter(None, (self.kind.capitalize(), self.text, names)))


class Notes:
    """Joins notes with the same text, so that a thousand similar topics take one line."""

    def __init__(self) -> None:
        self._names: dict[tuple[Kind, str, bool], set[str]] = {}

    def add(self, kind: Kind, text: str, *names: str, by_design: bool = False) -> None:
        """Adds an omission, unless the difference is `by_design`."""
        self._names.setdefault((kind, text, not by_design), set()).update(names)

    def add_each(self, kind: Kind, text: str, names: Iterable[str], *, by_design: bool = False) -> None:
        """Like add(), but adds no note if there are no names."""
        for name in names:
            self.add(kind, text, name, by_design=by_design)

    def all(self) -> list[Note]:
        notes = [Note(kind, text, sorted(names), omits) for (kind, text, omits), names in self._names.items()]
        return sorted(notes, key=lambda note: get_args(Kind).index(note.kind))
