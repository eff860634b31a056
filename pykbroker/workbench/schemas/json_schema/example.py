"""Makes an example value of a JSON Schema. It proposes likely values, and the validator picks those that fit."""

import math
import string
from collections.abc import Iterator
from decimal import Decimal
from itertools import chain, islice
from typing import Any, Final

from pykbroker.text.regex import syntax
from pykbroker.workbench.schemas.base import DataError
from pykbroker.workbench.schemas.example import FULL_DEPTH, FULL_PARTS, MAX_PARTS, TEXT, NoExample
from pykbroker.workbench.schemas.json_schema.formats import CHECKED_FORMATS
from pykbroker.workbench.schemas.json_schema.nodes import Node
from pykbroker.workbench.schemas.json_schema.schema import MIN_VALIDATION_STEPS, JsonSchema
from pykbroker.workbench.schemas.json_schema.validate import Validator
from pykbroker.workbench.schemas.json_schema.values import convert, exact, identity, is_number
from pykbroker.workbench.schemas.json_schema.work import Budget, TooComplex

_MAX_DEPTH: Final = 40  # keeps the nested generators within Python's stack
_MAX_EXPONENT: Final = 100
FORMATS: Final = {
    **{name: text for name, (_, text) in CHECKED_FORMATS.items()},
    "duration": "PT1H",
    **dict.fromkeys(("email", "idn-email"), "name@example.com"),
    **dict.fromkeys(("hostname", "idn-hostname"), "example.com"),
    **dict.fromkeys(("uri", "iri", "uri-reference", "iri-reference"), "https://example.com/"),
    "json-pointer": "/name",
}
# For a schema without `type`, these keywords show which type its author meant.
_KEYWORDS: Final = {
    "object": {"properties", "required", "additionalProperties", "patternProperties", "minProperties"},
    "array": {"items", "prefixItems", "contains", "minItems"},
    "string": {"pattern", "format", "minLength", "maxLength"},
    "number": {"minimum", "maximum", "exclusiveMinimum", "exclusiveMaximum", "multipleOf"},
}
_TYPE_ORDER: Final = ("string", "number", "integer", "boolean", "object", "array", "null")
_CHARACTERS: Final = string.ascii_letters + "1234567890" + string.punctuation + " äÄαЖж中あ\t\n"

_Path = tuple[frozenset[Node], ...]  # the subschemas of each enclosing value


def example(schema: JsonSchema, _: str | None) -> Any:
    """Returns a value that the schema accepts. Raises NoExample."""
    try:
        for value in Maker().values([schema.root], ()):
            return value
    except TooComplex:
        raise NoExample from None
    raise NoExample


class Maker:
    def __init__(self) -> None:
        self._parts = 0
        self._budget = Budget(MIN_VALIDATION_STEPS)
        self._validator = Validator({}, self._budget)

    def values(self, nodes: list[Node], outer: _Path) -> Iterator[Any]:
        """Yields values that fit all of `nodes`, the most instructive first."""
        if frozenset(nodes) in outer or len(outer) > _MAX_DEPTH:
            return
        for merged in self.combinations(nodes):
            for value in self._proposals(merged, (*outer, frozenset(nodes))):
                self._count(1)
                if all(self._validator.accepts(node, value) for node in nodes):
                    yield value

    def _count(self, parts: int) -> None:
        self._parts += parts
        if self._parts > MAX_PARTS:
            raise NoExample

    def combinations(self, nodes: list[Node]) -> Iterator[list[Node]]:
        """Yields the subschemas that apply to the value, for each way to choose among alternatives."""
        stack: list[tuple[list[Node], list[Node], list[list[list[Node]]]]] = [([], list(nodes), [])]
        while stack:
            merged, pending, choices = stack.pop()
            seen = set(merged)
            for node in pending:
                if node not in seen:
                    seen.add(node)
                    merged.append(node)
                    pending += node.lists.get("$ref", []) + node.lists.get("allOf", [])
                    choices += _choices(node)
            self._budget.spend(1 + len(pending))
            if choices:
                self._budget.spend(len(choices[0]) * (1 + (len(merged) + len(choices)) // 10))
                stack += [(list(merged), list(option), choices[1:]) for option in reversed(choices[0])]
            elif all(node.source is not False for node in merged):
                yield merged

    def _proposals(self, nodes: list[Node], outer: _Path) -> Iterator[Any]:
        facts = {name: value for node in reversed(nodes) for name, value in node.facts.items()}
        if "const" in facts or "enum" in facts:
            yield from _usable([facts["const"]] if "const" in facts else facts["enum"])
            return
        for node in nodes:
            if isinstance(node.source, dict) and isinstance(examples := node.source.get("examples"), list):
                yield from _usable(examples)
        for kind in types_of(nodes):
            if kind == "object":
                yield from self._objects(nodes, facts, outer)
            elif kind == "array":
                yield from self._arrays(nodes, facts, outer)
            elif kind == "string":
                yield from self._strings(facts)
            elif kind in ("number", "integer"):
                yield from _numbers(facts)
            else:
                yield from (True, False) if kind == "boolean" else (None,)
        yield from _usable([facts["default"]] if "default" in facts else [])

    def _is_full(self, outer: _Path) -> bool:
        return len(outer) <= FULL_DEPTH and self._parts < FULL_PARTS

    def _objects(self, nodes: list[Node], facts: dict[str, Any], outer: _Path) -> Iterator[dict[str, Any]]:
        members: dict[str, Any] = {}

        def add(name: str) -> bool:
            children = [child for node in nodes for child in node.for_property(name, self._budget)]
            for value in islice(self.values(children, outer), name not in members):
                members[name] = value
            return name in members

        declared = [name for node in nodes for name in node.maps.get("properties", ())]
        required = [name for node in nodes for name in node.facts.get("required", ())]
        needs = facts.get("dependentRequired", {})
        self._budget.spend(len(declared))
        if not all(map(add, chain(required, (other for name in required for other in needs.get(name, ()))))):
            return
        for name in chain(declared, self._property_names(nodes, outer)):
            if len(members) >= facts.get("minProperties", 0):
                break
            add(name)
        smallest = dict(members)
        for name in declared:
            if self._is_full(outer):
                add(name)
        yield {name: members[name] for name in chain(declared, members) if name in members}
        yield smallest

    def _property_names(self, nodes: list[Node], outer: _Path) -> Iterator[str]:
        for node in nodes:
            for pattern in node.maps.get("patternProperties", ()):
                yield from self._matches(pattern, 0)
        rules = [node.child["propertyNames"] for node in nodes if "propertyNames" in node.child]
        yield from (name for name in self.values(rules, outer) if isinstance(name, str))

    def _arrays(self, nodes: list[Node], facts: dict[str, Any], outer: _Path) -> Iterator[list[Any]]:
        contained = [node.child["contains"] for node in nodes if "contains" in node.child]
        matches = int(facts.get("minContains", 1)) if contained else 0
        shortest = max(int(facts.get("minItems", 0)), matches)
        prefix = max(len(node.lists.get("prefixItems", ())) for node in nodes) if nodes else 0
        items: list[Any] = []
        taken = set()
        for index in range(max(shortest, prefix, 1) if self._is_full(outer) else shortest):
            children = [child for node in nodes if (child := node.for_item(index))]
            for value in self.values(children + contained * (index < matches), outer):
                if not facts.get("uniqueItems") or identity(value, self._budget) not in taken:
                    taken.add(identity(value, self._budget))
                    items.append(value)
                    break
            else:
                break
        yield items
        yield items[:shortest]

    def _strings(self, facts: dict[str, Any]) -> Iterator[str]:
        shortest = int(facts.get("minLength", 0))
        self._count(max(0, shortest) // 10)
        if facts.get("format") in FORMATS:
            yield FORMATS[facts["format"]]
        yield TEXT.ljust(shortest, "x")[: int(facts.get("maxLength", shortest + len(TEXT)))]
        if "pattern" in facts:
            yield from self._matches(facts["pattern"], shortest)
        yield from (letter.ljust(shortest, "x") for letter in string.ascii_lowercase)

    def _matches(self, pattern: str, shortest: int) -> Iterator[str]:
        """Yields texts that probably match the pattern. It ignores lookahead and lookbehind."""
        try:
            tree = syntax.parse(pattern, is_extended=True)
        except syntax.InvalidPattern:
            return

        missing = 0  # the repetitions to add to the fewest that the pattern allows

        def text_of(node: syntax.Node) -> str:
            nonlocal missing
            self._budget.spend(20)
            if node.predicate:
                return next(filter(node.predicate, _CHARACTERS + pattern), "")
            if node.kind == "repeat":
                extra = missing if node.high is None else min(missing, node.high - node.low)
                missing -= extra
                return "".join(text_of(node.children[0]) for _ in range(node.low + extra))
            return "".join(map(text_of, {"concat": node.children, "branch": node.children[:1]}.get(node.kind, ())))

        text = text_of(tree)
        missing = max(shortest, 1) - len(text)
        if missing > 0:
            yield text_of(tree)
        yield text.ljust(shortest, "x")


def _choices(node: Node) -> list[list[list[Node]]]:
    """Returns the node's choices. Each lists its options, and an option lists the subschemas that then apply."""
    choices = [[[branch] for branch in node.lists[name]] for name in ("oneOf", "anyOf") if name in node.lists]
    if "if" in node.child:
        options = (("if", "then"), ("else",))
        choices.append([[node.child[name] for name in names if name in node.child] for names in options])
    return choices


def types_of(nodes: list[Node]) -> list[str]:
    """Returns the types to try, the likeliest first."""
    if declared := {kind for node in nodes for kind in node.types()}:
        return [kind for kind in _TYPE_ORDER if kind in declared]
    used = {keyword for node in nodes for keyword in chain(node.facts, node.child, node.lists, node.maps)}
    return sorted(_TYPE_ORDER, key=lambda kind: used.isdisjoint(_KEYWORDS.get(kind, ())))


def _numbers(facts: dict[str, Any]) -> Iterator[Any]:
    given = {name: exact(facts[name]) for name in sorted(_KEYWORDS["number"]) if is_number(facts.get(name))}
    given = {name: number for name, number in given.items() if abs(number.adjusted()) < _MAX_EXPONENT}
    step = abs(given.pop("multipleOf", Decimal(1)))
    bounds = list(given.values())
    numbers = [
        (math.floor(start / step) + shift) * step
        for start in (Decimal(0), *bounds)
        for shift in (1, 0, -1, *range(2, 9))
    ]
    numbers += [*bounds, sum(bounds, Decimal(0)) / 2]
    yield from _usable([int(number) if number == int(number) else number for number in numbers])


def _usable(values: list[Any]) -> Iterator[Any]:
    """Yields those of a schema's values that are within the limits of a record's value."""
    for value in values:
        try:
            yield convert(value)
        except DataError:
            continue
