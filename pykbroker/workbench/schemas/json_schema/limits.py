"""Compares the keywords that have no subschemas: limits, patterns, enums and dependencies."""

from collections.abc import Iterator
from typing import Any, Final

from pykbroker.workbench.schemas.json_schema.nodes import Node
from pykbroker.workbench.schemas.json_schema.reasons import SchemaFinding
from pykbroker.workbench.schemas.json_schema.shapes import Shape
from pykbroker.workbench.schemas.json_schema.values import exact, identity, is_multiple, is_number, show
from pykbroker.workbench.schemas.json_schema.work import Budget

_BOUNDS: Final = {
    "string": {"maxLength": "MAX_LENGTH", "minLength": "MIN_LENGTH"},
    "number": {
        "maximum": "MAXIMUM",
        "minimum": "MINIMUM",
        "exclusiveMaximum": "EXCLUSIVE_MAXIMUM",
        "exclusiveMinimum": "EXCLUSIVE_MINIMUM",
    },
    "object": {"maxProperties": "MAX_PROPERTIES", "minProperties": "MIN_PROPERTIES"},
    "array": {
        "maxItems": "MAX_ITEMS",
        "minItems": "MIN_ITEMS",
        "maxContains": "MAX_CONTAINS",
        "minContains": "MIN_CONTAINS",
    },
}


def narrowed_limits(writer: Shape, reader: Shape, budget: Budget) -> Iterator[SchemaFinding]:
    """Yields a finding for each keyword that accepts less in `reader`. Both shapes are of the same kind."""
    old, new = writer.node.facts, reader.node.facts
    for keyword, code in _BOUNDS.get(reader.kind, {}).items():
        before, after = _bound(writer.node, keyword), _bound(reader.node, keyword)
        if after is not None and before is None:
            yield _changed(f"{code}_ADDED", keyword, before, after)
        elif after is not None:
            # Confluent compares limits as doubles.
            low, high = (after, before) if "MAX" in code else (before, after)
            if float(exact(low)) < float(exact(high)):
                yield _changed(f"{code}_{'DECREASED' if 'MAX' in code else 'INCREASED'}", keyword, before, after)
    if reader.kind == "string" and "pattern" in new and new["pattern"] != old.get("pattern"):
        code = "PATTERN_CHANGED" if "pattern" in old else "PATTERN_ADDED"
        yield _changed(code, "pattern", old.get("pattern"), new["pattern"])
    elif reader.kind == "number":
        yield from _multiples(old.get("multipleOf"), new.get("multipleOf"))
        if reader.is_integer and not writer.is_integer:
            yield SchemaFinding("TYPE_NARROWED", reader="an integer", writer="a number")
    elif reader.kind == "array" and new.get("uniqueItems") and not old.get("uniqueItems"):
        yield _changed("UNIQUE_ITEMS_ADDED", "uniqueItems", old.get("uniqueItems"), True)
    elif reader.kind == "object":
        yield from _dependencies(old.get("dependentRequired", {}), new.get("dependentRequired", {}), budget)
    elif reader.kind == "enum":
        yield from _values(old["enum"], new["enum"], "enum", budget)
    elif reader.kind == "const":
        yield from _values([old["const"]], [new["const"]], "const", budget)


def _bound(node: Node, keyword: str) -> Any:
    if keyword.endswith("Contains") and ("contains" not in node.child or node.draft < 2019):
        return None
    value = node.facts.get(keyword, 1 if keyword == "minContains" else None)
    return value if is_number(value) else None  # Confluent ignores the exclusive flags of draft 4


def _changed(code: str, keyword: str, before: Any, after: Any) -> SchemaFinding:
    return SchemaFinding(code, f"/{keyword}", "", keyword, show(after), "not set" if before is None else show(before))


def _multiples(before: Any, after: Any) -> Iterator[SchemaFinding]:
    if after is not None and before is None:
        yield _changed("MULTIPLE_OF_ADDED", "multipleOf", before, after)
    elif after is not None and not is_multiple(before, after):
        code = "MULTIPLE_OF_EXPANDED" if is_multiple(after, before) else "MULTIPLE_OF_CHANGED"
        yield _changed(code, "multipleOf", before, after)


def _values(before: list[Any], after: list[Any], keyword: str, budget: Budget) -> Iterator[SchemaFinding]:
    old = {identity(value, budget): value for value in before}
    new = {identity(value, budget) for value in after}
    if lost := [value for key, value in old.items() if key not in new]:
        code = "ENUM_ARRAY_NARROWED" if new <= old.keys() else "ENUM_ARRAY_CHANGED"
        yield SchemaFinding(code, f"/{keyword}", writer=show(lost)[1:-1])


def _dependencies(before: dict[str, list[str]], after: dict[str, list[str]], budget: Budget) -> Iterator[SchemaFinding]:
    for name, needed in after.items():
        old = set(before.get(name, ()))
        budget.spend(1 + len(old) + len(needed))
        if added := [each for each in needed if each not in old]:
            change = "ADDED" if not old else "EXTENDED" if old <= set(needed) else "CHANGED"
            yield SchemaFinding(
                f"DEPENDENCY_ARRAY_{change}", f"/dependencies/{name}", f".{name}", reader=show(added)[1:-1]
            )
