"""Finds the versions of a subject that have a schema, however its text is spelled. Metadata and rules do not count."""

import hashlib
import threading
from collections.abc import Callable, Iterable
from enum import Enum, auto

from pykbroker.workbench.registry.content import Content
from pykbroker.workbench.registry.format_rules import whole_text
from pykbroker.workbench.schemas.base import Schema


class Form(Enum):
    CANONICAL = auto()
    NORMALIZED = auto()
    WHOLE = auto()  # a digest of an Avro schema with the types of its references, as Java's generated classes have it


def spelled(content: Content, schema: Schema, form: Form) -> Content | None:
    """Returns `content` in a form, without metadata and rules, or None if its format lacks that form."""
    if form is Form.CANONICAL:
        return Content(content.schema_type, schema.text, content.references)
    if form is Form.NORMALIZED:
        return Content(content.schema_type, schema.normalized(), tuple(sorted(set(content.references))))
    if (text := whole_text(schema)) is None:
        return None
    return Content(content.schema_type, hashlib.sha256(text.encode()).hexdigest())


class SpellingIndex:
    """The version numbers of one subject by spelling. Several threads may call find() concurrently.

    Other registries store other spellings, so each version must be parsed. The first search for a form does that.
    """

    __slots__ = ("_lock", "_numbers", "_unindexed")

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._numbers: dict[Form, dict[Content, tuple[int, ...]]] = {}
        self._unindexed: dict[Form, list[int]] = {}

    def add(self, number: int) -> None:
        for waiting in self._unindexed.values():
            waiting.append(number)

    def find(
        self, content: Content, form: Form, numbers: list[int], spell: Callable[[int], Iterable[Content]]
    ) -> tuple[int, ...]:
        """Returns those of the subject's `numbers` for which `spell` yields `content`."""
        with self._lock:
            if form not in self._numbers:
                self._numbers[form], self._unindexed[form] = {}, list(numbers)
            index, waiting = self._numbers[form], self._unindexed[form]
            while waiting:
                for spelling in set(spell(waiting[-1])):
                    index[spelling] = (*index.get(spelling, ()), waiting[-1])
                waiting.pop()
            return index.get(content, ())

    def copy(self) -> SpellingIndex:
        """Returns a copy without waiting. It starts empty if a search is running."""
        other = SpellingIndex()
        if self._lock.acquire(blocking=False):
            try:
                other._numbers = {form: dict(index) for form, index in self._numbers.items()}
                other._unindexed = {form: list(waiting) for form, waiting in self._unindexed.items()}
            finally:
                self._lock.release()
        return other
