"""Checks the keywords of a schema, and links its subschemas into a graph, which can have cycles.

Like Confluent, it checks the JSON types of keywords and not the whole meta-schema. Before draft 2019-09, a definition
is checked only if a `$ref` leads to it.
"""

from collections.abc import Callable
from typing import Any, Final, NoReturn

from pykbroker.workbench.schemas.base import SchemaError
from pykbroker.workbench.schemas.json_schema.document import DEFAULT_DRAFT, Document
from pykbroker.workbench.schemas.json_schema.patterns import Pattern
from pykbroker.workbench.schemas.json_schema.values import exact, is_integer, is_number, show
from pykbroker.workbench.schemas.json_schema.work import Budget

MAX_SUBSCHEMAS: Final = 200_000  # the limit for a schema and its references together
TYPES: Final = ("null", "boolean", "integer", "number", "string", "array", "object")


class Node:
    """A subschema. The keywords of all drafts are stored under the names that draft 2020-12 has for them.

    `facts` has the keywords with plain values. `child`, `lists` and `maps` have the keywords with subschemas. An
    array's `items` is for all items, and its `additionalItems` is for those after `prefixItems`. `source` is the JSON
    as written.
    """

    __slots__ = ("child", "draft", "facts", "lists", "maps", "patterns", "source")

    def __init__(self, source: Any, draft: int) -> None:
        self.source = source
        self.draft = draft
        self.facts: dict[str, Any] = {}
        self.child: dict[str, Node] = {}
        self.lists: dict[str, list[Node]] = {}
        self.maps: dict[str, dict[str, Node]] = {}
        self.patterns: dict[str, Pattern] = {}

    def types(self) -> list[str]:
        """Returns the names in `type`, which are none if the keyword is missing."""
        names = self.facts.get("type", [])
        return [names] if isinstance(names, str) else list(names)

    def for_property(self, name: str, budget: Budget) -> list[Node]:
        """Returns the subschemas that a property must fit. Raises TooComplex."""
        budget.spend(1)
        patterns = self.maps.get("patternProperties", {})
        matching = [child for source, child in patterns.items() if self.patterns[source].is_in(name, budget)]
        if declared := self.maps.get("properties", {}).get(name):
            return [declared, *matching]
        return matching or ([self.child["additionalProperties"]] if "additionalProperties" in self.child else [])

    def for_item(self, index: int) -> Node | None:
        """Returns the subschema that an array's item must fit."""
        prefix = self.lists.get("prefixItems")
        if prefix is None:
            return self.child.get("items")
        return prefix[index] if index < len(prefix) else self.child.get("additionalItems")


def applicable(nodes: list[Node], budget: Budget) -> list[Node]:
    """Returns the nodes, and all subschemas that can apply to the same value through references and combinations."""
    reachable = list(dict.fromkeys(nodes))
    seen = set(reachable)
    for node in reachable:
        parts = [part for keyword in ("$ref", "allOf", "anyOf", "oneOf") for part in node.lists.get(keyword, ())]
        parts += [node.child[keyword] for keyword in ("then", "else") if keyword in node.child]
        budget.spend(3 + len(parts))
        for part in parts:
            if part not in seen:
                seen.add(part)
                reachable.append(part)
    return reachable


def _is_names(value: Any) -> bool:
    return isinstance(value, list) and all(isinstance(name, str) for name in value)


def _is_type(value: Any) -> bool:
    return all(name in TYPES for name in value) if isinstance(value, list) else value in TYPES


_Check = tuple[Callable[[Any], bool], str]
_TEXT: Final[_Check] = (lambda value: isinstance(value, str), "a string")
_FLAG: Final[_Check] = (lambda value: isinstance(value, bool), "true or false")
_COUNT: Final[_Check] = (is_integer, "an integer")
_NUMBER: Final[_Check] = (is_number, "a number")
_ANY: Final[_Check] = (lambda _: True, "")
_FACTS: Final[dict[str, _Check]] = {
    "type": (_is_type, f"one of {', '.join(TYPES)}, or an array of them"),
    "enum": (lambda value: isinstance(value, list), "an array"),
    "required": (_is_names, "an array of property names"),
    "multipleOf": (lambda value: is_number(value) and exact(value) != 0, "a number other than 0"),
    "dependentRequired": (
        lambda value: isinstance(value, dict) and all(map(_is_names, value.values())),
        "an object with arrays of property names",
    ),
    **dict.fromkeys(("const", "default", "connect.type"), _ANY),
    **dict.fromkeys(("title", "description", "pattern", "format", "$id"), _TEXT),
    **dict.fromkeys(("uniqueItems", "readOnly", "writeOnly"), _FLAG),
    **dict.fromkeys(("minimum", "maximum", "exclusiveMinimum", "exclusiveMaximum"), _NUMBER),
    **{end + what: _COUNT for end in ("min", "max") for what in ("Length", "Items", "Properties", "Contains")},
}
_CHILDREN: Final = frozenset(
    {"additionalProperties", "additionalItems", "items", "contains", "propertyNames", "not", "if", "then", "else"}
    | {"unevaluatedProperties", "unevaluatedItems"}
)
_LISTS: Final = frozenset({"allOf", "anyOf", "oneOf", "prefixItems"})
_MAPS: Final = frozenset({"properties", "patternProperties", "dependentSchemas", "$defs", "definitions"})
_FIRST_DRAFT: Final = {
    **dict.fromkeys(("const", "contains", "propertyNames", "$id"), 6),
    **dict.fromkeys(("if", "then", "else", "readOnly", "writeOnly"), 7),
    **dict.fromkeys(("dependentRequired", "dependentSchemas", "minContains", "maxContains", "prefixItems"), 2019),
    **dict.fromkeys(("unevaluatedProperties", "unevaluatedItems", "$defs", "definitions"), 2019),
    **dict.fromkeys(("$recursiveRef", "$dynamicRef"), 2019),
}
_LAST_DRAFT: Final = {"dependencies": 7, "additionalItems": 2019}


def link(document: Document, *, is_new: bool) -> Node:
    """Returns the root of the document's graph. Raises SchemaError.

    Unless `is_new`, a keyword with a value of the wrong type is ignored.
    """
    return _Linker(document, is_new).run()


class _Linker:
    def __init__(self, document: Document, is_new: bool) -> None:
        self._main = self._document = document
        self._is_new = is_new
        self._path = "#"
        self._nodes: dict[tuple[int, int], Node] = {}
        self._patterns: dict[str, Pattern] = {}
        self._todo: list[tuple[Node, Document, str]] = []

    def run(self) -> Node:
        root = self._node(self._main.root, self._main.draft or DEFAULT_DRAFT, self._main, "#")
        while self._todo:
            node, self._document, self._path = self._todo.pop()
            self._fill(node)
        return root

    def _node(self, source: Any, draft: int, document: Document, path: str) -> Node:
        node = self._nodes.get((id(source), draft))
        if node is None:
            if len(self._nodes) >= MAX_SUBSCHEMAS:
                raise SchemaError(f"The schema and its references have over {MAX_SUBSCHEMAS} subschemas. Use fewer.")
            node = self._nodes[id(source), draft] = Node(source, draft)
            if isinstance(source, dict):
                self._todo.append((node, document, path[-300:]))
        return node

    def _child(self, parent: Node, source: Any, place: str) -> Node:
        if not isinstance(source, dict | bool):
            self._reject(place, "a schema, which is an object or a boolean", source)
        return self._node(source, parent.draft, self._document, f"{self._path}/{place}")

    def _reject(self, place: str, expected: str, value: Any) -> NoReturn:
        raise SchemaError(f"{self._path}/{place[:200]} must be {expected}, not {show(value)}.")

    def _fill(self, node: Node) -> None:
        keywords = node.source
        if "$ref" in keywords and node.draft < 2019:
            keywords = {name: keywords[name] for name in ("$ref", "default") if name in keywords}
        for keyword, value in keywords.items():
            if _FIRST_DRAFT.get(keyword, 0) <= node.draft <= _LAST_DRAFT.get(keyword, node.draft):
                self._add(node, keyword, value)
        if node.draft >= 2019 and "prefixItems" in node.lists and "items" in node.child:
            node.child["additionalItems"] = node.child.pop("items")
        for source in (node.facts.get("pattern"), *node.maps.get("patternProperties", ())):
            if source is not None:
                node.patterns[source] = self._pattern(source)

    def _add(self, node: Node, keyword: str, value: Any) -> None:
        if keyword in _FACTS:
            is_flag = node.draft == 4 and keyword.startswith("exclusive")
            is_valid, expected = _FLAG if is_flag else _FACTS[keyword]
            if is_valid(value):
                node.facts[keyword] = list(dict.fromkeys(value)) if keyword == "type" and _is_names(value) else value
            elif self._is_new:
                self._reject(keyword, expected, value)
        elif keyword in _LISTS or (keyword == "items" and isinstance(value, list) and node.draft < 2020):
            if not isinstance(value, list):
                self._reject(keyword, "an array of schemas", value)
            children = [self._child(node, item, f"{keyword}/{index}") for index, item in enumerate(value)]
            node.lists["prefixItems" if keyword == "items" else keyword] = children
        elif keyword in _CHILDREN:
            node.child[keyword] = self._child(node, value, keyword)
        elif keyword in _MAPS or keyword == "dependencies":
            self._add_map(node, keyword, value)
        elif keyword in ("$ref", "$dynamicRef", "$recursiveRef"):
            self._add_reference(node, keyword, value)

    def _add_map(self, node: Node, keyword: str, value: Any) -> None:
        if not isinstance(value, dict):
            self._reject(keyword, "an object", value)
        children = node.maps["dependentSchemas" if keyword == "dependencies" else keyword] = {}
        for name, member in value.items():
            if keyword == "dependencies" and _is_names(member):
                node.facts.setdefault("dependentRequired", {})[name] = member
            else:
                children[name] = self._child(node, member, f"{keyword}/{name}")

    def _add_reference(self, node: Node, keyword: str, ref: Any) -> None:
        if not isinstance(ref, str):
            self._reject(keyword, "a string", ref)
        document, target = self._document.resolve(node.source, ref)
        if not isinstance(target, dict | bool):
            self._reject(keyword, "a reference to a schema", target)
        # A dynamic reference leads to the outermost schema with the same anchor. Only the main document is searched.
        anchor = keyword.replace("Ref", "Anchor")
        if keyword != "$ref" and isinstance(target, dict) and target.get(anchor):
            outer = self._main.find(self._main.uri, ref.partition("#")[2])
            if isinstance(outer, dict) and outer.get(anchor) == target[anchor]:
                document, target = self._main, outer
        linked = self._node(target, document.draft or node.draft, document, ref)
        node.lists.setdefault("$ref", []).append(linked)

    def _pattern(self, source: str) -> Pattern:
        if source not in self._patterns:
            pattern = self._patterns[source] = Pattern(source)
            if self._is_new and (fault := pattern.fault()):
                raise SchemaError(f"The pattern {show(source)} in {self._path} is invalid: {fault}.")
        return self._patterns[source]
