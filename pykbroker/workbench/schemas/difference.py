"""Lays out a schema's text for people, and compares two versions line by line. It loads none of the formats."""

from difflib import SequenceMatcher
from typing import Any, Final, NamedTuple

from pykbroker.text import json_text
from pykbroker.workbench.schemas.base import PROTOBUF

SAME, REMOVED, ADDED = " ", "-", "+"
# If more lines than this lie between the first and the last change, they are all shown as replaced.
MAX_MATCHED_LINES: Final = 2000
_WIDTH: Final = 100
# The members of these JSON keys are laid out one per line.
_MEMBER_LISTS: Final = ("fields", "properties", "definitions", "$defs")


class Line(NamedTuple):
    """A line of a difference. `sign` is SAME, REMOVED or ADDED."""

    sign: str
    text: str


def lines_of(schema_type: str, text: str) -> list[str]:
    """Returns the schema with a line for each field. Protobuf, and text that is not JSON, keep their lines."""
    if schema_type == PROTOBUF:
        return text.splitlines()
    try:
        return _layout(json_text.decoder().decode(text))
    except (ValueError, RecursionError):
        return text.splitlines()


def difference(old: list[str], new: list[str]) -> list[Line]:
    """Returns all lines of both versions. A line that only gains or loses its final comma counts as unchanged."""
    before, after = ([line.removesuffix(",") for line in lines] for lines in (old, new))
    start = _count_equal(before, after)
    tail = _count_equal(before[start:][::-1], after[start:][::-1])
    before, after = before[start : len(before) - tail], after[start : len(after) - tail]
    blocks = [(len(before), len(after), 0)]
    if max(len(before), len(after)) <= MAX_MATCHED_LINES:
        blocks = list(SequenceMatcher(None, before, after).get_matching_blocks())
    lines = [Line(SAME, line) for line in new[:start]]
    in_old = in_new = start
    for old_offset, new_offset, size in blocks:
        old_start, new_start = start + old_offset, start + new_offset
        lines += [Line(REMOVED, line) for line in old[in_old:old_start]]
        lines += [Line(ADDED, line) for line in new[in_new:new_start]]
        lines += [Line(SAME, line) for line in new[new_start : new_start + size]]
        in_old, in_new = old_start + size, new_start + size
    return lines + [Line(SAME, line) for line in new[in_new:]]


def _count_equal(first: list[str], second: list[str]) -> int:
    """Returns the length of the common prefix."""
    unequal = (number for number, (left, right) in enumerate(zip(first, second, strict=False)) if left != right)
    return next(unequal, min(len(first), len(second)))


def _layout(value: Any, *, is_spread: bool = False) -> list[str]:
    if isinstance(value, dict) and value:
        opening, closing, members = "{", "}", []
        for name, member in json_text.pairs_of(value):
            first, *rest = _layout(member, is_spread=name in _MEMBER_LISTS)
            members.append([f"{json_text.dumps(name).decode()}: {first}", *rest])
    elif isinstance(value, list) and value:
        opening, closing, members = "[", "]", [_layout(item) for item in value]
    else:
        return [json_text.dumps(value).decode()]
    if not is_spread and all(len(member) == 1 for member in members):
        joined = opening + ", ".join(member[0] for member in members) + closing
        if len(joined) <= _WIDTH:
            return [joined]
    for member in members[:-1]:
        member[-1] += ","
    return [opening, *(f"  {line}" for member in members for line in member), closing]
