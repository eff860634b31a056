"""Decides by Confluent's rules whether a reader's schema accepts the data of a writer's schema.

Each pair of subschemas is compared once. A pair that is met again while it is being compared is assumed to be
compatible. If that proves wrong and could have hidden a finding, the comparison is repeated with what it has learned.
"""

from itertools import chain
from typing import Final, TypeAlias

from pykbroker.workbench.schemas.base import Incompatibility
from pykbroker.workbench.schemas.json_schema.limits import narrowed_limits
from pykbroker.workbench.schemas.json_schema.nodes import Node
from pykbroker.workbench.schemas.json_schema.reasons import Inside, SchemaFinding, explain
from pykbroker.workbench.schemas.json_schema.shapes import COMBINATIONS, Shape, Shapes
from pykbroker.workbench.schemas.json_schema.work import Budget, Call, TooComplex, run

MAX_COMPARISON_STEPS: Final = 3_000_000

_ALLOWED_IF_LENIENT: Final = frozenset(
    {
        "ADDITIONAL_PROPERTIES_NARROWED",
        "ADDITIONAL_PROPERTIES_REMOVED",
        "UNEVALUATED_PROPERTIES_NARROWED",
        "UNEVALUATED_PROPERTIES_REMOVED",
        "OPTIONAL_PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL",
        "REQUIRED_PROPERTY_WITH_DEFAULT_ADDED_TO_OPEN_CONTENT_MODEL",
        "PROPERTY_REMOVED_FROM_CLOSED_CONTENT_MODEL",
        "PROPERTY_ADDED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL",
        "PROPERTY_REMOVED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL",
    }
)
_KINDS: Final = {
    "any": "unrestricted",
    "false": "forbidden",
    "null": "null",
    "if": "a condition",
    "not": 'a "not"',
    **{kind: f"an {kind}" for kind in ("array", "object", "enum")},
}

_Findings: TypeAlias = list[SchemaFinding | Inside]
_Part: TypeAlias = Node | Shape


def compare(writer: Node, reader: Node, *, is_lenient: bool) -> list[Incompatibility]:
    """Returns why `reader` cannot read the data of `writer`."""
    budget = Budget(MAX_COMPARISON_STEPS)
    try:
        return explain(_Comparison(is_lenient, budget).findings(writer, reader), budget)
    except TooComplex as error:
        problem = f"{{reader}} cannot be compared with {{writer}}, because {error}."
        remedy = "Simplify the schema, or set the subject's compatibility to NONE."
        return [Incompatibility("SCHEMA_TOO_COMPLEX", "#/", problem, remedy)]


class _Comparison:
    def __init__(self, is_lenient: bool, budget: Budget) -> None:
        self._allowed = _ALLOWED_IF_LENIENT if is_lenient else frozenset()
        self._budget = budget
        self._shapes = Shapes(self._budget)
        self._results: dict[tuple[Shape, Shape], _Findings | None] = {}  # None while the pair is being compared
        self._assumed: set[tuple[Shape, Shape]] = set()

    def findings(self, writer: Node, reader: Node) -> _Findings:
        while True:
            findings = run(self._pair(writer, reader))
            if findings or not any(self._results[pair] for pair in self._assumed):
                return findings
            self._budget.spend(len(self._results))
            self._results = {pair: result for pair, result in self._results.items() if result}
            self._assumed.clear()

    def _pair(self, writer: _Part, reader: _Part) -> Call[_Findings]:
        self._budget.spend(2)
        pair = (self._shapes.of(writer), self._shapes.of(reader))
        if pair not in self._results:
            self._budget.spend(15)
            self._results[pair] = None
            findings = yield from self._differences(*pair)
            self._results[pair] = [
                each for each in findings if isinstance(each, Inside) or each.code not in self._allowed
            ]
        result = self._results[pair]
        if result is None:
            self._assumed.add(pair)
        return result or []

    def _inside(self, writer: _Part, reader: _Part, pointer: str, field: str) -> Call[_Findings]:
        findings = yield self._pair(writer, reader)
        return [Inside(pointer, field, findings)] if findings else []

    def _differences(self, writer: Shape, reader: Shape) -> Call[_Findings]:
        if writer.kind in COMBINATIONS and reader.kind in COMBINATIONS:
            return (yield from self._combinations(writer, reader))
        if writer.kind != reader.kind:
            return (yield from self._other_kind(writer, reader))
        findings: _Findings = []
        if reader.kind == "object":
            findings = yield from self._objects(writer.node, reader.node)
        elif reader.kind == "array":
            findings = yield from self._arrays(writer.node, reader.node)
        elif reader.kind == "not" and (yield self._pair(reader.node.child["not"], writer.node.child["not"])):
            findings = [SchemaFinding("NOT_TYPE_EXTENDED", "/not")]
        findings += narrowed_limits(writer, reader, self._budget)
        return findings

    def _other_kind(self, writer: Shape, reader: Shape) -> Call[_Findings]:
        # Kafka Connect once wrote decimals with another type, and Confluent lets users correct that.
        is_bytes = all(shape.node.facts.get("connect.type") == "bytes" for shape in (writer, reader))
        if writer.kind == "false" or reader.kind == "any" or is_bytes:
            return []
        self._budget.spend(len(writer.parts) + len(reader.parts))
        pairs: list[tuple[_Part, _Part]] = []
        if reader.kind != "allOf" or len(reader.parts) == 1:
            pairs += [(writer, part) for part in reader.parts]
        if writer.kind == "allOf" or len(writer.parts) == 1:
            pairs += [(part, reader) for part in writer.parts]
        cause: _Findings = []
        for old, new in pairs:
            findings = yield self._pair(old, new)
            if not findings:
                return []
            if self._shapes.of(old).kind == self._shapes.of(new).kind:
                cause = cause or findings
        return [
            SchemaFinding("TYPE_CHANGED", reader=self._describe(reader), writer=self._describe(writer), cause=cause)
        ]

    def _describe(self, shape: Shape) -> str:
        if shape.kind not in COMBINATIONS:
            return _kind_name(shape)
        names = [_kind_name(self._shapes.of(part)) for part in shape.parts[:5]] + ["more"] * (len(shape.parts) > 5)
        text = (" and " if shape.kind == "allOf" else " or ").join(names)
        return f"{text} ({shape.kind})" if shape.kind in shape.node.lists else text

    # -- allOf, anyOf and oneOf

    def _combinations(self, writer: Shape, reader: Shape) -> Call[_Findings]:
        old, new = len(writer.parts), len(reader.parts)
        shown = SchemaFinding("COMBINED_TYPE_CHANGED", reader=self._describe(reader), writer=self._describe(writer))
        if not (
            reader.kind in (writer.kind, "anyOf")
            or (old == 1 and (new == 1 or reader.kind == "oneOf"))
            or (new == 1 and writer.kind == "allOf")
        ):
            return [shown]
        findings: _Findings = []
        if old < new and reader.kind == "allOf":
            findings.append(shown._replace(code="PRODUCT_TYPE_EXTENDED"))
        elif old > new and writer.kind != "allOf":
            findings.append(shown._replace(code="SUM_TYPE_NARROWED"))
        partners: dict[int, int] = {}
        for index in range(old):
            yield from self._find_partner(index, writer, reader, partners)
        if len(partners) < min(old, new):
            lost = self._shapes.of(writer.parts[min(set(range(old)) - set(partners.values()))])
            spare = (self._shapes.of(part) for index, part in enumerate(reader.parts) if index not in partners)
            similar = next((shape for shape in spare if shape.kind == lost.kind), None)
            cause = (yield self._pair(lost, similar)) if similar else ()
            findings.append(SchemaFinding("COMBINED_TYPE_SUBSCHEMAS_CHANGED", writer=self._describe(lost), cause=cause))
        return findings

    def _find_partner(self, first: int, writer: Shape, reader: Shape, partners: dict[int, int]) -> Call[None]:
        """Matches the writer's part `first` with a compatible part of the reader, and reassigns earlier matches if
        needed.

        `partners` maps the reader's parts to the writer's. This is one augmenting path of a bipartite matching.
        """
        count = len(reader.parts)
        # Parts usually keep their order, so the search starts after the last match.
        start = next(reversed(partners), -1) + 1
        wanted_by: dict[int, tuple[int, int | None]] = {}
        # Each entry is a part of the writer, and the reader's part that it is matched with so far.
        queue: list[tuple[int, int | None]] = [(first, None)]
        for entry in queue:
            for index in chain(range(start, count), range(start)):
                self._budget.spend(1)
                if index in wanted_by or (yield self._pair(writer.parts[entry[0]], reader.parts[index])):
                    continue
                wanted_by[index] = entry
                if index not in partners:
                    free: int | None = index
                    while free is not None:
                        partners[free], free = wanted_by[free]
                    return
                queue.append((partners[index], index))

    # -- objects and arrays

    def _objects(self, writer: Node, reader: Node) -> Call[_Findings]:
        old, new = writer.maps.get("properties", {}), reader.maps.get("properties", {})
        was_required, required = set(writer.facts.get("required", ())), set(reader.facts.get("required", ()))
        self._budget.spend(2 * (len(old) + len(new)) + len(was_required) + len(required))
        findings: _Findings = []
        for name in old | new:
            pointer, field = f"/properties/{name[:1000]}", f".{name[:1000]}"
            if name not in new:
                rule = self._rule(reader, "Properties", name)
                findings += yield from self._removed("PROPERTY", old[name], rule, pointer, field)
            elif name not in old:
                findings += yield from self._added_property(writer, name, new[name], name in required)
            else:
                if name in required and name not in was_required and not _has_default(new[name]):
                    findings.append(SchemaFinding("REQUIRED_ATTRIBUTE_ADDED", f"/required/{name[:1000]}", field))
                findings += yield from self._inside(old[name], new[name], pointer, field)
        for name, demand in reader.maps.get("dependentSchemas", {}).items():
            pointer = f"/dependencies/{name[:1000]}"
            if before := writer.maps.get("dependentSchemas", {}).get(name):
                findings += yield from self._inside(before, demand, pointer, "")
            else:
                self._budget.spend(2)
                findings.append(
                    SchemaFinding("DEPENDENCY_SCHEMA_ADDED", pointer, f".{name[:1000]}", reader="a further schema")
                )
        return findings + (yield from self._undeclared(writer, reader, "Properties", ".*"))

    def _added_property(self, writer: Node, name: str, added: Node, is_required: bool) -> Call[_Findings]:
        pointer, field = f"/properties/{name[:1000]}", f".{name[:1000]}"
        rule = self._rule(writer, "Properties", name)
        is_missed = is_required and not _has_default(added)
        if rule is True:
            kind = "REQUIRED_PROPERTY_WITH_DEFAULT" if is_required else "OPTIONAL_PROPERTY"
            code = f"{'REQUIRED_PROPERTY' if is_missed else kind}_ADDED_TO_OPEN_CONTENT_MODEL"
            return [] if self._is_empty(added) else [SchemaFinding(code, pointer, field)]
        findings = (yield from self._covered("PROPERTY_ADDED", rule, added, pointer, field)) if rule else []
        if is_missed:
            findings.append(SchemaFinding("REQUIRED_PROPERTY_ADDED_TO_UNOPEN_CONTENT_MODEL", pointer, field))
        return findings

    def _arrays(self, writer: Node, reader: Node) -> Call[_Findings]:
        findings: _Findings = []
        before, after = _all_items(writer), _all_items(reader)
        if before and after:
            findings += yield from self._inside(before, after, "/items", "[]")
        elif after:
            findings.append(SchemaFinding("SCHEMA_ADDED", "/items", name="items"))
        old, new = writer.lists.get("prefixItems", []), reader.lists.get("prefixItems", [])
        for index in range(max(len(old), len(new))):
            self._budget.spend(2)
            pointer, field = f"/items/{index}", f"[{index}]"
            if index >= len(new):
                findings += yield from self._removed("ITEM", old[index], self._rule(reader, "Items"), pointer, field)
            elif index < len(old):
                findings += yield from self._inside(old[index], new[index], pointer, field)
            elif isinstance(rule := self._rule(writer, "Items"), Node):
                findings += yield from self._covered("ITEM_ADDED", rule, new[index], pointer, field)
            elif rule and not self._is_empty(new[index]):
                findings.append(SchemaFinding("ITEM_ADDED_TO_OPEN_CONTENT_MODEL", pointer, field))
        return findings + (yield from self._undeclared(writer, reader, "Items", "[]"))

    def _removed(self, kind: str, removed: Node, rule: Node | bool, pointer: str, field: str) -> Call[_Findings]:
        if isinstance(rule, Node):
            return (yield from self._covered(f"{kind}_REMOVED", removed, rule, pointer, field))
        if rule or removed.source is False:
            return []
        return [SchemaFinding(f"{kind}_REMOVED_FROM_CLOSED_CONTENT_MODEL", pointer, field)]

    def _covered(self, change: str, writer: Node, reader: Node, pointer: str, field: str) -> Call[_Findings]:
        findings = yield from self._inside(writer, reader, pointer, field)
        return findings and [
            *findings,
            SchemaFinding(f"{change}_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL", pointer, field),
        ]

    def _rule(self, node: Node, kind: str, name: str | None = None) -> Node | bool:
        """Returns the schema that applies to an undeclared property or item.

        If there is no such schema, returns whether undeclared properties or items are allowed.
        """
        patterns = node.maps.get("patternProperties", {}) if name is not None else {}
        for source, child in patterns.items():
            if node.patterns[source].is_in(name or "", self._budget):
                return child
        rule = _additional(node, kind)
        if rule is True:
            rule = self._unevaluated(node, kind)
        # Confluent treats an object with `patternProperties` as forbidding all names that match no pattern.
        return False if rule is True and patterns else rule

    def _unevaluated(self, node: Node, kind: str) -> Node | bool:
        child = node.child.get(f"unevaluated{kind}")
        return child is None or self._is_empty(child) or (child.source is not False and child)

    def _undeclared(self, writer: Node, reader: Node, kind: str, field: str) -> Call[_Findings]:
        """Compares the keywords for additional and for unevaluated properties or items."""
        findings: _Findings = []
        for prefix, rule in (("additional", _additional), ("unevaluated", self._unevaluated)):
            keyword, code = prefix + kind, f"{prefix}_{kind}".upper()
            before, after = rule(writer, kind), rule(reader, kind)
            is_new = keyword in reader.child and keyword not in writer.child and prefix == "unevaluated"
            if isinstance(before, Node) and isinstance(after, Node):
                findings += yield from self._inside(before, after, f"/{keyword}", field)
            elif before and (after is not True or is_new):
                findings.append(
                    SchemaFinding(f"{code}_{'NARROWED' if after else 'REMOVED'}", f"/{keyword}", name=keyword)
                )
        return findings

    def _is_empty(self, node: Node) -> bool:
        return "$ref" not in node.lists and self._shapes.of(node).kind == "any"


def _kind_name(shape: Shape) -> str:
    if shape.is_integer:
        return "an integer"
    return "a combination" if shape.kind in COMBINATIONS else _KINDS.get(shape.kind, f"a {shape.kind}")


def _has_default(node: Node) -> bool:
    """Returns whether the subschema has a default. From draft 2019-09 on, Confluent ignores a default of null."""
    return "default" in node.facts and (node.draft < 2019 or node.facts["default"] is not None)


def _all_items(node: Node) -> Node | None:
    items = node.child.get("items")
    return None if items is None or (node.draft >= 2019 and isinstance(items.source, bool)) else items


def _additional(node: Node, kind: str) -> Node | bool:
    child = node.child.get(f"additional{kind}")
    if child is None and kind == "Items" and _all_items(node) is None:
        child = node.child.get("items")
    if child is None:
        return True
    return child.source if isinstance(child.source, bool) else child
