"""Describes a subschema as Confluent's comparison sees it: as exactly one kind of schema.

A subschema with several kinds of keywords, such as `type` and `enum`, counts as an allOf with one part for each kind.
A list of types counts as an anyOf. Many verdicts follow from that, and not from the values that a schema accepts.
"""

from dataclasses import dataclass
from typing import Final

from pykbroker.workbench.schemas.json_schema.nodes import Node
from pykbroker.workbench.schemas.json_schema.values import identity
from pykbroker.workbench.schemas.json_schema.work import Budget

COMBINATIONS: Final = ("allOf", "anyOf", "oneOf")

_KEYWORDS: Final = {
    "array": {"items", "prefixItems", "additionalItems", "unevaluatedItems", "contains"}
    | {"minItems", "maxItems", "uniqueItems"},
    "object": {"properties", "patternProperties", "additionalProperties", "unevaluatedProperties", "propertyNames"}
    | {"required", "minProperties", "maxProperties", "dependentRequired", "dependentSchemas"},
    "number": {"minimum", "maximum", "exclusiveMinimum", "exclusiveMaximum", "multipleOf"},
    "string": {"minLength", "maxLength", "pattern", "format"},
    "if": {"if", "then", "else"},
}


@dataclass(frozen=True, eq=False)
class Shape:
    """`kind` is "any", "false", a type, a combination, "enum", "const", "not" or "if". `node` has its keywords."""

    kind: str
    node: Node
    parts: tuple[Node | Shape, ...] = ()
    is_integer: bool = False


class Shapes:
    """The shapes of one comparison. A node always gives the same object."""

    def __init__(self, budget: Budget) -> None:
        self._budget = budget
        self._known: dict[Node, Shape] = {}

    def of(self, part: Node | Shape) -> Shape:
        """Returns the shape of a node, or of its target if it is only a reference."""
        chain: set[Node] = set()
        while isinstance(part, Node):
            if part in self._known:
                part = self._known[part]
            elif part in chain:  # the references form a cycle, which is treated as accepting any value
                part = Shape("any", part)
            else:
                chain.add(part)
                part = self._build(part)
        self._known.update(dict.fromkeys(chain, part))
        return part

    def _build(self, node: Node) -> Node | Shape:
        self._budget.spend(10)
        parts: list[Node | Shape] = [*node.lists.get("$ref", ())]
        parts += [Shape(kind, node) for kind in ("enum", "const", "not") if kind in node.facts or kind in node.child]
        parts += [Shape(kind, node, self._distinct(node.lists[kind])) for kind in COMBINATIONS if kind in node.lists]
        typed = [Shape(name.replace("integer", "number"), node, (), name == "integer") for name in node.types()]
        parts += [Shape("anyOf", node, tuple(typed))] if isinstance(node.facts.get("type"), list) else typed
        present = {*node.facts, *node.child, *node.lists, *node.maps} - ({"format"} if node.draft >= 2019 else set())
        declared = {shape.kind for shape in typed}
        parts += [Shape(kind, node) for kind, names in _KEYWORDS.items() if kind not in declared and names & present]
        if not parts:
            return Shape("false" if node.source is False else "any", node)
        return parts[0] if len(parts) == 1 else Shape("allOf", node, tuple(parts))

    def _distinct(self, nodes: list[Node]) -> tuple[Node, ...]:
        return tuple({identity(node.source, self._budget): node for node in nodes}.values())
