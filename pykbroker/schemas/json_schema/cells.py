"""Converts the cells of a CSV row, which are all strings, to the types of their properties.

A cell stays a string if its schema allows strings or names no type. A cell that cannot be converted also stays, so
that validation reports it.
"""

import re
from typing import Any, Final

from pykbroker.schemas.base import DataError
from pykbroker.schemas.json_schema.nodes import Node, applicable
from pykbroker.schemas.json_schema.validate import Validator
from pykbroker.schemas.json_schema.values import parse, type_name

_ABSENT: Final = object()
# Spreadsheets also write +5, 007 and .5, which JSON does not allow.
_NUMBER: Final = re.compile(r"(?:\+|(-))?(?=\.?[0-9])0*+([0-9]*+)((?:\.[0-9]++)?(?:[eE][-+]?[0-9]++)?)")


def convert_cells(value: Any, root: Node, validator: Validator) -> Any:
    """Returns a copy of the value with converted strings. Raises TooComplex."""
    converted = _convert(value, [root], validator)
    return value if converted is _ABSENT else converted


def _convert(value: Any, direct: list[Node], validator: Validator) -> Any:
    budget = validator.budget
    nodes = applicable(direct, budget)
    if isinstance(value, dict):
        members = {}
        for name, member in value.items():
            children = [child for node in nodes for child in node.for_property(name, budget)]
            members[name] = _convert(member, children, validator)
        return {name: member for name, member in members.items() if member is not _ABSENT}
    if isinstance(value, list):
        items = []
        for index, item in enumerate(value):
            budget.spend(len(nodes))
            converted = _convert(item, [child for node in nodes if (child := node.for_item(index))], validator)
            items.append(item if converted is _ABSENT else converted)
        return items
    if not isinstance(value, str):
        return value
    types = {name.replace("integer", "number") for node in nodes for name in node.types()}
    for node in nodes:
        listed = [node.facts["const"]] if "const" in node.facts else node.facts.get("enum", [])
        budget.spend(len(listed) // 5)
        types.update(map(type_name, listed))
    if not types or ("string" in types and any(validator.accepts(node, value) for node in direct)):
        return value
    if not value:
        return None if "null" in types else _ABSENT
    return _parsed(value, types)


def _parsed(cell: str, types: set[str]) -> Any:
    text = cell.strip()
    if number := _NUMBER.fullmatch(text):
        text = f"{number[1] or ''}{number[2] or '0'}{number[3]}"
    elif text.lower() in ("true", "false"):
        text = text.lower()
    try:
        value = parse(text.encode(errors="replace"))
    except DataError:
        return cell
    return value if type_name(value) in types - {"string"} else cell
