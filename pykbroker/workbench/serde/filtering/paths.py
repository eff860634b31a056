"""Finds the values at a path in a typed value.

A Protobuf field is also found by its JSON name.
"""

import json
import re
from collections.abc import Iterable
from itertools import chain, islice
from typing import Any

from pykbroker.text import near_names, words
from pykbroker.workbench.schemas.typed import Branch, Fields, Scalar
from pykbroker.workbench.serde.filtering.notice import Findings
from pykbroker.workbench.serde.filtering.syntax import HEADERS, KEY, VALUE, Step, is_bare_name

_MAX_REMEMBERED_NAMES = 1000
_MAX_LISTED_NAMES = 10
_MAX_NAME_LENGTH = 100
_INDEX = re.compile(r"-?[0-9]{1,9}")
_ABSENT = object()


class Path:
    """Follows one path through many records. `is_found` is true after a record had a value at its end."""

    def __init__(self, steps: list[Step]) -> None:
        self.is_found = False
        self._steps = steps
        self.deepest = 0  # the last step at which a record lacked the field
        self.names: set[str] = set()  # the fields that records had there instead

    def values(self, root: Any) -> list[Any]:
        """Returns the values at the path, and None for a missing field. A name applies to each item of an array."""
        values: list[Any] = []
        pending, steps = [(root, 0)], self._steps
        while pending:
            value, at = pending.pop()
            if value is _ABSENT:
                values.append(None)
                continue
            for step in steps[at:]:
                if type(value) is not dict or type(step) is not str or step not in value:
                    pending += self._follow(value, at)
                    break
                value, at = value[step], at + 1  # the most common case of _follow()
            else:
                self.is_found = True
                values.append(value)
        return values

    def merge(self, other: Findings) -> None:
        self.is_found |= other.is_found
        self._remember(other.names, other.deepest)

    def advice(self) -> str:
        """Returns a sentence about the fields that the records have instead, or an empty string."""
        step = self._steps[self.deepest]
        parts = [KEY, VALUE, HEADERS] if self.deepest == 0 else []
        wanted = str(step).lower()
        near = [name for name in sorted(self.names) if name.lower() == wanted and name != step]
        near = near or [part for part in parts if wanted.strip("$s") == part.strip("$s")]
        if near := near or near_names.closest(str(step), self.names):
            return f" Did you mean {' or '.join(name if name in parts else _as_step(name) for name in near)}?"
        listed = ", ".join(map(_as_step, sorted(self.names)[:_MAX_LISTED_NAMES]))
        more = " and others" if len(self.names) > _MAX_LISTED_NAMES else ""
        return f" The names there are {listed}{more}." if listed else ""

    def _follow(self, value: Any, at: int) -> list[tuple[Any, int]]:
        step = self._steps[at]
        if isinstance(value, Branch):
            count = self._naming_steps(value, at)
            if not count and isinstance(value.value, dict):
                self._remember(value.names, at)
            return [(value.value, at + count)]
        if isinstance(value, Scalar):
            value = value.shown  # invalid text is shown as an object with the field base64
        if step is None:
            items = value.values() if isinstance(value, dict) else value if isinstance(value, list) else ()
            return [(item, at + 1) for item in items]
        if isinstance(value, list):
            if isinstance(step, str) and not _INDEX.fullmatch(step):
                return [(item, at) for item in value] or [(_ABSENT, at)]
            return [(value[int(step)] if -len(value) <= int(step) < len(value) else _ABSENT, at + 1)]
        child = _child(value, str(step))
        if child is _ABSENT:
            names = chain(value, value.implied) if isinstance(value, Fields) else value
            self._remember(names if isinstance(value, dict) else (), at)
        return [(child, at + 1)]

    def _naming_steps(self, branch: Branch, at: int) -> int:
        """Returns how many steps from `at` on name the branch, as Created or shop.Created does."""
        field = _child(branch.value, str(self._steps[at]))
        if field is not _ABSENT and (at + 1 == len(self._steps) or isinstance(field, dict | list | Branch)):
            return 0  # a field that is named like its record
        for name in branch.names:
            for steps in (name.split("."), [name]):
                if self._steps[at : at + len(steps)] == steps:
                    return len(steps)
        return 0

    def _remember(self, names: Iterable[str], at: int) -> None:
        if self.is_found or at < self.deepest:
            return
        if at > self.deepest:
            self.deepest, self.names = at, set()
        self.names.update(islice(names, _MAX_REMEMBERED_NAMES - len(self.names)))


def _as_step(name: str) -> str:
    """Returns a name as a filter needs it, which is in quotes if it has a dot, a space or an operator."""
    if is_bare_name(name) and words.name(name) == name:
        return name
    return json.dumps(name, ensure_ascii=not name.isprintable()) if len(name) <= _MAX_NAME_LENGTH else words.name(name)


def _child(value: Any, name: str) -> Any:
    if not isinstance(value, dict):
        return _ABSENT
    return value.get(name, value.implied.get(name, _ABSENT) if isinstance(value, Fields) else _ABSENT)
