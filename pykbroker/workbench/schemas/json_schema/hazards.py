"""Finds changes that pass the compatibility check, but change the meaning of data or make validators reject it."""

from collections import Counter
from collections.abc import Iterator
from typing import Any, Final

from pykbroker.workbench.schemas.json_schema.nodes import Node, applicable
from pykbroker.workbench.schemas.json_schema.reasons import MAX_REASONS, field_name, shorten
from pykbroker.workbench.schemas.json_schema.values import identity, show
from pykbroker.workbench.schemas.json_schema.work import Budget, TooComplex

MAX_HAZARD_STEPS: Final = 2_000_000

_MEANINGS: Final = ("format", "contentEncoding", "contentMediaType", "connect.type")
_UNCHECKED: Final = ("patternProperties", "propertyNames", "contains", "if", "then", "else")
_CONNECT_TYPE: Final = "org.apache.kafka.connect.data."


def find_hazards(previous: Node, current: Node) -> list[str]:
    """Returns at most MAX_REASONS sentences about the subschemas that both schemas have in the same place."""
    budget = Budget(MAX_HAZARD_STEPS)
    hazards: dict[str, None] = {}
    todo = [(previous, current, "")]
    seen: set[tuple[Node, Node]] = set()
    try:
        for before, after, path in todo:
            for old, new in _counterparts(before, after, budget):
                if (old, new) not in seen and len(hazards) < MAX_REASONS:
                    seen.add((old, new))
                    hazards.update(dict.fromkeys(_changes(old, new, path, budget)))
                    todo += [(first, second, shorten(path + step)) for first, second, step in _members(old, new)]
    except TooComplex as error:
        return [*list(hazards)[: MAX_REASONS - 1], f"Not all changes were checked, because {error}."]
    return list(hazards)[:MAX_REASONS]


def _counterparts(before: Node, after: Node, budget: Budget) -> list[tuple[Node, Node]]:
    """Pairs the parts of two subschemas by their types. A type that several parts have gives no pair."""
    sides = []
    for node in (before, after):
        parts = [part for part in applicable([node], budget) if part.types() or "properties" in part.maps] or [node]
        keys = [frozenset(name.replace("integer", "number") for name in part.types()) - {"null"} for part in parts]
        counts = Counter(keys)
        sides.append({key: part for key, part in zip(keys, parts, strict=True) if counts[key] == 1})
    pairs = [(old, sides[1][key]) for key, old in sides[0].items() if key in sides[1]]
    return pairs if before.lists.keys() != after.lists.keys() else [(before, after), *pairs]


def _members(old: Node, new: Node) -> Iterator[tuple[Node, Node, str]]:
    properties = new.maps.get("properties", {})
    for name, child in old.maps.get("properties", {}).items():
        if name in properties:
            yield child, properties[name], f".{name}"
    tuples = zip(old.lists.get("prefixItems", ()), new.lists.get("prefixItems", ()), strict=False)
    for index, (first, second) in enumerate(tuples):
        yield first, second, f"[{index}]"
    for keyword, step in (("items", "[]"), ("additionalItems", "[]"), ("additionalProperties", ".*")):
        if keyword in old.child and keyword in new.child:
            yield old.child[keyword], new.child[keyword], step


def _changes(old: Node, new: Node, path: str, budget: Budget) -> Iterator[str]:
    budget.spend(20)
    field = field_name(path)
    was, now = _meanings(old), _meanings(new)
    for keyword_name, value in now.items():
        if keyword_name in was and identity(was[keyword_name], budget) != identity(value, budget):
            effect = "Records without a value" if keyword_name == "default" else "Old values"
            yield (
                f"The {keyword_name} of {field} changed from {show(was[keyword_name])} to {show(value)}. "
                f"{effect} now have another meaning."
            )
    for keyword in _UNCHECKED:
        if keyword in new.child or keyword in new.maps:
            before = old.source.get(keyword) if isinstance(old.source, dict) else None
            if identity(before, budget) != identity(new.source[keyword], budget):
                yield f'The "{keyword}" of {field} changed, which is not compared. Validators may reject old records.'
    for keyword in ("exclusiveMinimum", "exclusiveMaximum"):
        if new.facts.get(keyword) is True and not old.facts.get(keyword):
            yield f"The limit of {field} became exclusive, which is not compared. Validators may reject old records."
    yield from _property_changes(old, new, path, budget)


def _meanings(node: Node) -> dict[str, Any]:
    source = node.source if isinstance(node.source, dict) else {}
    meanings = {keyword: source[keyword] for keyword in (*_MEANINGS, "default") if keyword in source}
    if node.facts.get("title", "").startswith(_CONNECT_TYPE):
        meanings["Kafka Connect type"] = source["title"]
    if isinstance(parameters := source.get("connect.parameters"), dict) and "scale" in parameters:
        meanings["decimal scale"] = parameters["scale"]
    return meanings


def _property_changes(old: Node, new: Node, path: str, budget: Budget) -> Iterator[str]:
    before, after = old.maps.get("properties", {}), new.maps.get("properties", {})
    was_required, required = set(old.facts.get("required", ())), new.facts.get("required", ())
    budget.spend(len(before) + len(after) + len(was_required) + 3 * len(required))
    for name in required:
        has_default = name in after and "default" in after[name].facts
        is_unchecked = name not in after or (name not in before and after[name].source in (True, {}))
        if name not in was_required and (has_default or is_unchecked):
            yield (
                f"The {field_name(shorten(f'{path}.{name}'))} is now required, so old records without it fail "
                f"validation.{' Validators do not fill in its default.' * has_default}"
            )
    removed, added = list(before.keys() - after.keys()), list(after.keys() - before.keys())
    if len(removed) == len(added) == 1 and before[removed[0]].types() == after[added[0]].types():
        yield (
            f"The {field_name(shorten(f'{path}.{removed[0]}'))} was removed and {show(added[0])} was added. "
            "If it was renamed, consumers will not find the value in old records."
        )
