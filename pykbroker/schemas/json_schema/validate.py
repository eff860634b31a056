"""Checks a JSON value against a schema. `format` is not checked, as in Python's and Node's usual validators.

The result for the target of a `$ref` is cached for each value, so many references to one target take linear time.
"""

import operator
from collections.abc import Hashable
from typing import Any, Final, NamedTuple, TypeAlias

from pykbroker.schemas.base import DataError
from pykbroker.schemas.json_schema.nodes import Node
from pykbroker.schemas.json_schema.values import (
    Path,
    exact,
    identity,
    is_integer,
    is_multiple,
    is_number,
    path_text,
    show,
    type_name,
)
from pykbroker.schemas.json_schema.work import Budget, Call, TooComplex, run

_BOUNDS: Final = {
    "minimum": (operator.ge, "at least"),
    "maximum": (operator.le, "at most"),
    "exclusiveMinimum": (operator.gt, "more than"),
    "exclusiveMaximum": (operator.lt, "less than"),
}
_SIZES: Final = {
    "string": ("minLength", "maxLength", "characters"),
    "array": ("minItems", "maxItems", "items"),
    "object": ("minProperties", "maxProperties", "properties"),
}


class _Failure(NamedTuple):
    """Why a value does not fit. If the value has the wrong type, `types` lists the allowed types."""

    problem: str
    path: Path = ()
    types: tuple[str, ...] = ()


# For a value that fits, the result is the set of property names or item indexes that the schema has evaluated.
_Result: TypeAlias = _Failure | set[str | int]


class Validator:
    """Validates values with one budget. Its methods raise TooComplex."""

    def __init__(self, budget: Budget) -> None:
        self.budget = budget
        # Each entry keeps its value alive, so that the id is not reused. The result is None during the check.
        self._results: dict[tuple[Node, int], tuple[Any, _Result | None]] = {}
        self._allowed: dict[tuple[Node, str], set[Hashable]] = {}

    def check(self, node: Node, value: Any) -> None:
        """Raises DataError unless the value fits."""
        result = run(self._visit(node, value))
        if isinstance(result, _Failure):
            raise DataError(result.problem, path_text(result.path))

    def accepts(self, node: Node, value: Any) -> bool:
        return not isinstance(run(self._visit(node, value)), _Failure)

    def _visit(self, node: Node, value: Any) -> Call[_Result]:
        self.budget.spend(5)
        if node.source is False:
            return _Failure("the schema does not allow a value here")
        if failure := self._plain_failure(node, value):
            return failure
        evaluated: set[str | int] = set()
        if isinstance(value, dict):
            failure = yield from self._object(node, value, evaluated)
        elif isinstance(value, list):
            failure = yield from self._array(node, value, evaluated)
        if not failure and (node.lists or node.child or node.maps):
            failure = (
                (yield from self._all_of(node, value, evaluated))
                or (yield from self._alternatives(node, "anyOf", value, evaluated))
                or (yield from self._alternatives(node, "oneOf", value, evaluated))
                or (yield from self._unevaluated(node, value, evaluated))
            )
        return failure or evaluated

    def _referred(self, node: Node, value: Any) -> Call[_Result]:
        key = (node, id(value))
        if key not in self._results:
            self._results[key] = (value, None)
            self._results[key] = (value, (yield self._visit(node, value)))
        result = self._results[key][1]
        if result is None:
            raise TooComplex("a $ref leads back to itself without entering a property or an item")
        return result

    # -- keywords without subschemas

    def _plain_failure(self, node: Node, value: Any) -> _Failure | None:
        facts, kind = node.facts, type_name(value)
        if "type" in facts and kind not in (types := node.types()):
            is_whole = kind == "number" and (isinstance(value, int) if node.draft == 4 else is_integer(value))
            if not (is_whole and "integer" in types):
                return _wrong_type(tuple(types), value)
        for keyword in ("enum", "const"):
            if keyword in facts:
                allowed = facts["enum"] if keyword == "enum" else [facts["const"]]
                if (node, keyword) not in self._allowed:
                    self._allowed[node, keyword] = {identity(each, self.budget) for each in allowed}
                if identity(value, self.budget) not in self._allowed[node, keyword]:
                    return _Failure(
                        f"expected {'one of ' * (len(allowed) != 1)}{show(allowed)[1:-1]}, got {show(value)}"
                    )
        if kind == "number":
            return self._number_failure(facts, value)
        if kind in _SIZES and (failure := _size_failure(facts, len(value), *_SIZES[kind])):
            return failure
        if kind == "string" and "pattern" in facts and not node.patterns[facts["pattern"]].is_in(value, self.budget):
            return _Failure(f"{show(value)} does not match the pattern {show(facts['pattern'])}")
        if kind == "array" and facts.get("uniqueItems"):
            first: dict[Hashable, int] = {}
            for index, item in enumerate(value):
                if (other := first.setdefault(identity(item, self.budget), index)) != index:
                    return _Failure(f"the items must be unique, but this one equals item {other}", (index,))
        return None

    def _number_failure(self, facts: dict[str, Any], value: float) -> _Failure | None:
        for keyword in _BOUNDS:
            if is_number(limit := facts.get(keyword)):
                self.budget.spend(3)
                # In draft 4, exclusiveMinimum and exclusiveMaximum are booleans that modify `minimum` and `maximum`.
                flag = f"exclusive{keyword.capitalize()}"
                holds, words = _BOUNDS[flag if facts.get(flag) is True else keyword]
                if not holds(exact(value), exact(facts[keyword])):
                    return _Failure(f"expected {words} {show(limit)}, got {show(value)}")
        if "multipleOf" in facts:
            self.budget.spend(10)
            if not is_multiple(value, facts["multipleOf"]):
                return _Failure(f"expected a multiple of {show(facts['multipleOf'])}, got {show(value)}")
        return None

    # -- properties and items

    def _member(self, node: Node, value: Any, key: str | int, evaluated: set[str | int]) -> Call[_Failure | None]:
        if node.source is False:
            return _Failure(f"the schema does not allow this {'item' if isinstance(key, int) else 'property'}", (key,))
        result = yield self._visit(node, value[key])
        if isinstance(result, _Failure):
            return _Failure(result.problem, (key, *result.path))
        evaluated.add(key)
        return None

    def _object(self, node: Node, value: dict[str, Any], evaluated: set[str | int]) -> Call[_Failure | None]:
        if failure := self._missing(node, value):
            return failure
        for name in value:
            if "propertyNames" in node.child:
                result = yield self._visit(node.child["propertyNames"], name)
                if isinstance(result, _Failure):
                    return _Failure(f"the property's name is not allowed: {result.problem}", (name,))
            for child in node.for_property(name, self.budget):
                if failure := (yield from self._member(child, value, name, evaluated)):
                    return failure
        return None

    def _missing(self, node: Node, value: dict[str, Any]) -> _Failure | None:
        for cause, names in [(None, node.facts.get("required", ())), *node.facts.get("dependentRequired", {}).items()]:
            self.budget.spend(1 + len(names) // 10)
            if cause is None or cause in value:
                for name in names:
                    if name not in value:
                        reason = "" if cause is None else f" if {show(cause)} is present"
                        return _Failure(f"the property is missing, but it is required{reason}", (name,))
        return None

    def _array(self, node: Node, value: list[Any], evaluated: set[str | int]) -> Call[_Failure | None]:
        for index in range(len(value)):
            child = node.for_item(index)
            if child is None:
                break
            if failure := (yield from self._member(child, value, index, evaluated)):
                return failure
        if "contains" not in node.child:
            return None
        matches: set[str | int] = set()
        for index in range(len(value)):
            self.budget.spend(1)
            yield from self._member(node.child["contains"], value, index, matches)
        if node.draft >= 2020:
            evaluated |= matches
        limits = {"minContains": 1} | node.facts
        return _size_failure(limits, len(matches), "minContains", "maxContains", 'items that fit "contains"')

    def _unevaluated(self, node: Node, value: Any, evaluated: set[str | int]) -> Call[_Failure | None]:
        child = node.child.get("unevaluatedProperties" if isinstance(value, dict) else "unevaluatedItems")
        if child is not None and isinstance(value, dict | list):
            self.budget.spend(len(value) // 10)
            for key in value if isinstance(value, dict) else range(len(value)):
                if key not in evaluated and (failure := (yield from self._member(child, value, key, evaluated))):
                    return failure
        return None

    # -- subschemas for the same value

    def _merge(self, result: _Result, evaluated: set[str | int]) -> _Failure | None:
        if isinstance(result, _Failure):
            return result
        self.budget.spend(1 + len(result) // 2)
        evaluated |= result
        return None

    def _all_of(self, node: Node, value: Any, evaluated: set[str | int]) -> Call[_Failure | None]:
        for target in node.lists.get("$ref", ()):
            if failure := self._merge((yield from self._referred(target, value)), evaluated):
                return failure
        demands = list(node.lists.get("allOf", ()))
        dependent = node.maps.get("dependentSchemas", {})
        self.budget.spend((len(demands) + len(dependent)) // 10)
        if isinstance(value, dict):
            demands += [child for name, child in dependent.items() if name in value]
        if "if" in node.child:
            branch = "else" if self._merge((yield self._visit(node.child["if"], value)), evaluated) else "then"
            demands += [node.child[branch]] if branch in node.child else []
        for child in demands:
            if failure := self._merge((yield self._visit(child, value)), evaluated):
                return failure
        if "not" in node.child and not isinstance((yield self._visit(node.child["not"], value)), _Failure):
            return _Failure(f'the schema excludes {show(value)} with "not"')
        return None

    def _alternatives(self, node: Node, keyword: str, value: Any, evaluated: set[str | int]) -> Call[_Failure | None]:
        if keyword not in node.lists:
            return None
        failures: list[_Failure] = []
        for child in node.lists[keyword]:
            if failure := self._merge((yield self._visit(child, value)), evaluated):
                failures.append(failure)
            # One match is enough. Later drafts go on, because they need to know what every alternative evaluates.
            elif keyword == "anyOf" and node.draft < 2019:
                return None
        matches = len(node.lists[keyword]) - len(failures)
        if matches > 1 and keyword == "oneOf":
            return _Failure(f"the value fits {matches} alternatives of oneOf, but must fit exactly one")
        if matches:
            return None
        near = [failure for failure in failures if not failure.types]
        if not near:
            return _wrong_type(tuple(dict.fromkeys(name for failure in failures for name in failure.types)), value)
        closest = max(near, key=lambda failure: len(failure.path))
        note = " (in the closest of several alternatives)"
        return closest if len(near) == 1 else closest._replace(problem=closest.problem.removesuffix(note) + note)


def _wrong_type(types: tuple[str, ...], value: Any) -> _Failure:
    return _Failure(f"expected {' or '.join(types) or 'no value'}, got {show(value)}", (), types)


def _size_failure(facts: dict[str, Any], size: int, low: str, high: str, unit: str) -> _Failure | None:
    if low in facts and size < facts[low]:
        return _Failure(f"expected at least {show(facts[low])} {unit}, got {size}")
    if high in facts and size > facts[high]:
        return _Failure(f"expected at most {show(facts[high])} {unit}, got {size}")
    return None
