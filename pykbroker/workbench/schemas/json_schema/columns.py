"""Describes a JSON Schema as the columns of a table. A cell stays a string if its schema allows that string."""

from collections.abc import Iterator
from contextlib import contextmanager
from functools import partial
from typing import Final

from pykbroker.workbench.schemas.base import DataError
from pykbroker.workbench.schemas.columns import ABSENT, CellType, Column, Columns, Kind
from pykbroker.workbench.schemas.json_schema.nodes import Node, applicable
from pykbroker.workbench.schemas.json_schema.validate import Plans, Validator
from pykbroker.workbench.schemas.json_schema.values import show, type_name
from pykbroker.workbench.schemas.json_schema.work import Budget, TooComplex

_MAX_STEPS: Final = 20_000_000
_CELL_STEPS: Final = 1_000_000
_KINDS: Final[tuple[Kind, ...]] = ("null", "number", "integer", "boolean", "array", "object")
_FORMATS: Final[dict[str, Kind]] = {"date": "date", "date-time": "timestamp"}


def columns(root: Node) -> Columns:
    """Returns the columns. This function and those in its result raise DataError if the schema is too complex."""
    budget = Budget(_MAX_STEPS)
    plans: Plans = {}
    with _within_budget():
        nodes = applicable([root], budget)
        whole = _column([root], plans, budget)

    def column(name: str) -> Column:
        with _within_budget():
            return _column([child for node in nodes for child in node.for_property(name, budget)], plans, budget)

    def other(name: str) -> Column | None:
        # Only the root and the targets of its references apply to every value.
        with _within_budget():
            certain = [root, *root.lists.get("$ref", ())]
            is_closed = any(child.source is False for node in certain for child in node.for_property(name, budget))
        return None if is_closed else column(name)

    names = dict.fromkeys(name for node in nodes for name in node.maps.get("properties", ()))
    return Columns(whole, {name: column(name) for name in names}, other)


@contextmanager
def _within_budget() -> Iterator[None]:
    try:
        yield
    except TooComplex as error:
        raise DataError(f"the cells cannot be converted, because {error}. Simplify the schema.") from error


def _column(direct: list[Node], plans: Plans, budget: Budget) -> Column:
    nodes = applicable(direct, budget)
    names = {name for node in nodes for name in node.types()}
    listed = [
        value
        for node in nodes
        for value in ([node.facts["const"]] if "const" in node.facts else node.facts.get("enum", []))
    ]
    budget.spend(len(listed) // 5)
    names.update(map(type_name, listed))
    if not names:
        return Column((), "")
    inner = {
        "object": direct,
        "array": [item for node in nodes if "prefixItems" not in node.lists and (item := node.for_item(0))],
    }
    types = [
        CellType(kind, inner=partial(columns, inner[kind][0]) if len(inner.get(kind, ())) == 1 else None)
        for kind in _KINDS
        if kind in names and not (kind == "integer" and "number" in names)
    ]
    if "string" not in names:
        return Column(tuple(types), None if "null" in names else ABSENT)
    symbols = dict.fromkeys(value for value in listed if isinstance(value, str))
    has_choice = bool(symbols or types)
    accepted = partial(_if_accepted, direct, plans)
    formats = {node.facts.get("format") for node in nodes}
    times = [CellType(kind, adapt=accepted) for name, kind in _FORMATS.items() if name in formats]
    types = [*times, CellType("text", adapt=accepted if has_choice else None), *types]
    if symbols:
        types.append(CellType("enum", symbols=symbols))
    has_empty_string = any(Validator(plans, budget).accepts(node, "") for node in direct)
    return Column(tuple(types), "" if has_empty_string else None if "null" in names else ABSENT)


def _if_accepted(nodes: list[Node], plans: Plans, text: str) -> str:
    validator = Validator(plans, Budget(_CELL_STEPS + 20 * len(text)))
    try:
        for node in nodes:
            if validator.accepts(node, text):
                return text
        validator.check(nodes[0], text)  # raises the error that says why
    except TooComplex as error:
        raise DataError(f"{show(text)} cannot be validated, because {error}") from error
    return text
