"""Orders the branches of a union by how well they suit a value. The encoder tries them in that order."""

from collections.abc import Callable, Mapping
from datetime import date, datetime, time
from decimal import Decimal
from enum import Enum as PythonEnum
from typing import Any, Final
from uuid import UUID

from pykbroker.text.json_text import Number
from pykbroker.workbench.schemas.avro.logical import family
from pykbroker.workbench.schemas.avro.model import NO_DEFAULT, Field, Named, Node, RecordSchema, Union
from pykbroker.workbench.schemas.avro.scalars import Form

CHARACTERS_PER_STEP: Final = 1000
_TIMES = ("date", "time", "timestamp", "local-timestamp")
_BINARY = ("fixed", "bytes")
# For each of Python's types, the kinds and logical types that can take it, the best first.
_PREFERENCES: list[tuple[Any, tuple[str, ...]]] = [
    (type(None), ("null",)),
    (bool, ("boolean",)),
    (int, ("int", "long", "double", "float", "decimal", *_TIMES)),
    (float, ("double", "float", "decimal", "int", "long", *_TIMES)),
    (str, ("enum", "uuid", "string", *_TIMES, "decimal", *_BINARY, "double", "float")),
    (Mapping, ("record", "map", *_BINARY, "string", "decimal", "uuid")),
    (list | tuple, ("array",)),
    (bytes | bytearray | memoryview, (*_BINARY, "uuid", "decimal")),
    (Decimal, ("decimal", "double", "float", "int", "long")),
    (date | time, _TIMES),
    (UUID, ("uuid", "string")),
    (PythonEnum, ("enum",)),
]


class Branches:
    """Selects the union branches for the parts of one value. It reports its steps to `spend`, which limits the work."""

    def __init__(self, spend: Callable[[int], None]) -> None:
        self._spend = spend
        self._orders: dict[tuple[Any, ...], list[int]] = {}
        self._names: dict[Union, dict[str, int]] = {}

    def named(self, union: Union, value: Any) -> tuple[int, Any] | None:
        """Returns the branch and the inner value of `{"string": "x"}` or `("string", "x")`, or None."""
        if isinstance(value, Mapping) and len(value) == 1:
            (value,) = value.items()
        if not isinstance(value, tuple) or len(value) != 2 or not isinstance(value[0], str):
            return None
        if union not in self._names:
            short: dict[str, list[int]] = {}
            for position, branch in enumerate(union.branches):
                if isinstance(branch, Named):
                    short.setdefault(branch.name, []).append(position)
            self._names[union] = {
                name: candidates[0] for name, candidates in short.items() if len(candidates) == 1
            } | union.positions
        selected = self._names[union].get(value[0])
        return None if selected is None else (selected, value[1])

    def candidates(self, union: Union, value: Any, form: Form) -> list[int]:
        """Returns the positions of the branches that may take `value`. It looks only at the type and the keys."""
        if form is Form.DEFAULT:
            return list(range(len(union.branches)))
        keys = frozenset(value) if isinstance(value, Mapping) else None
        self._spend(reading_steps(value))
        cache_key = (union, type(value), keys, form)
        if cache_key not in self._orders:
            self._spend(len(union.branches))
            preferred = _preferred(value.__class__)
            ranks = [(self._rank(branch, preferred, keys), at) for at, branch in enumerate(union.branches)]
            self._orders[cache_key] = [at for _, at in sorted((rank, at) for rank, at in ranks if rank is not None)]
        return self._orders[cache_key]

    def _rank(self, branch: Node, preferred: tuple[str, ...], keys: frozenset[Any] | None) -> tuple[int, int] | None:
        kind = family(branch) or branch.kind
        if kind not in preferred:
            return None
        if keys is None or kind == "map":
            return preferred.index(kind), 0
        if not isinstance(branch, RecordSchema):
            return (preferred.index(kind), 0) if keys == {"base64"} else None
        self._spend(len(branch.fields))
        missing = [field for name, field in branch.fields.items() if name not in keys]
        if len(branch.fields) - len(missing) < len(keys) or not all(map(is_optional, missing)):
            return None
        return preferred.index(kind), len(missing)


def sole_branches(union: Union) -> dict[type, int]:
    """Returns the position of the branch for each of the usual types of value that only one branch may take."""
    kinds = [family(branch) or branch.kind for branch in union.branches]
    sole = {}
    for value_type in (type(None), bool, int, float, Number, str, list, Decimal, date, datetime):
        preferred = _preferred(value_type)
        if len(positions := [position for position, kind in enumerate(kinds) if kind in preferred]) == 1:
            sole[value_type] = positions[0]
    return sole


def _preferred(value_type: type) -> tuple[str, ...]:
    return next((kinds for types, kinds in _PREFERENCES if issubclass(value_type, types)), ())


def reading_steps(value: Any) -> int:
    """Returns how many steps of the work limit it costs to examine `value` again. A small value costs none."""
    if isinstance(value, str | bytes | bytearray):
        return len(value) // CHARACTERS_PER_STEP
    return len(value) // 20 if isinstance(value, Mapping) else 0


def is_optional(field: Field) -> bool:
    """Returns whether a value may omit the field. As in Python's stock serializer, a nullable field becomes null."""
    node = field.type
    return field.default is not NO_DEFAULT or "null" in (node.positions if isinstance(node, Union) else (node.kind,))
