"""Compares how two schemas read the same bytes, for data that does not say which of them wrote it."""

from collections.abc import Iterable
from typing import Any

from pykbroker.workbench.schemas.avro.model import Collection, Enum, Fixed, Node, RecordSchema, Union, shorten


def always_agree(first: Node, second: Node) -> bool:
    """Returns true only if all bytes that fit both schemas have the same values in their common fields."""
    pending, seen = [(first, second, True)], set()
    while pending:
        if (entry := pending.pop()) in seen:
            continue
        seen.add(entry)
        left, right, is_whole_value = entry
        if left.kind != right.kind or left.logical != right.logical:
            return False
        if isinstance(left, RecordSchema) and isinstance(right, RecordSchema):
            # A field that is added to an inner record takes its bytes from whatever follows that record.
            if _conflict(left.fields, right.fields) or not (is_whole_value or len(left.fields) == len(right.fields)):
                return False
            pending += [
                (left.fields[name].type, right.fields[name].type, False) for name in left.fields.keys() & right.fields
            ]
        elif isinstance(left, Union) and isinstance(right, Union):
            if _conflict(left.positions, right.positions):
                return False
            pending += [(one, other, False) for one, other in zip(left.branches, right.branches, strict=False)]
        elif isinstance(left, Collection) and isinstance(right, Collection):
            pending.append((left.item, right.item, False))
        elif isinstance(left, Enum) and isinstance(right, Enum):
            if _conflict(left.symbols, right.symbols):
                return False
        elif isinstance(left, Fixed) and isinstance(right, Fixed) and left.size != right.size:
            return False
    return True


def _conflict(first: Iterable[str], second: Iterable[str]) -> bool:
    """Returns whether any position that both have has two different names."""
    return any(one != other for one, other in zip(first, second, strict=False))


def differing_field(first: Any, second: Any) -> str | None:
    """Returns the path at which two JSON values differ, which is empty for the whole value, or None if they agree."""
    if isinstance(first, dict) and isinstance(second, dict):
        if unshared := [name for name in (*first, *second) if name not in first or name not in second]:
            return shorten(unshared[0])
        parts = [(shorten(name), first[name], second[name]) for name in first]
    elif isinstance(first, list) and isinstance(second, list) and len(first) == len(second):
        parts = [("", *items) for items in zip(first, second, strict=True)]
    else:
        return None if first == second and isinstance(first, bool) == isinstance(second, bool) else ""
    for name, one, other in parts:
        if (inner := differing_field(one, other)) is not None:
            return ".".join(filter(None, (name, inner)))
    return None
