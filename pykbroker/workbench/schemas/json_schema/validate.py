"""Checks a JSON value against a schema.

A subschema is prepared when it first meets a value of some type, so only the keywords for that type cost time. The
result for the target of a `$ref` is cached for each value, so many references to one target take linear time.
"""

from collections.abc import Callable, Iterable, Iterator, Set
from functools import partial
from itertools import chain, repeat
from typing import Any, Final, TypeAlias

from pykbroker.workbench.schemas.base import DataError
from pykbroker.workbench.schemas.json_schema import keywords
from pykbroker.workbench.schemas.json_schema.keywords import Check, Failure, wrong_size, wrong_type
from pykbroker.workbench.schemas.json_schema.nodes import Node
from pykbroker.workbench.schemas.json_schema.values import path_text, show
from pykbroker.workbench.schemas.json_schema.work import Budget, Call, TooComplex, run

# For a value that fits, the result is the set of property names or item indexes that the schema has evaluated.
_Result: TypeAlias = Failure | Set[str | int]
_Evaluated: TypeAlias = set[str | int]
# A step applies some of a node's subschemas to a value, and adds to what was evaluated.
_Step: TypeAlias = Callable[["Validator", Node, Any, _Evaluated], Call[Failure | None]]
# The prepared subschemas, for each Python type of value. The validators of one schema share them.
Plans: TypeAlias = dict[tuple[Node, type], tuple[tuple[Check, ...], tuple[_Step, ...]]]

_FITS: Final[Set[str | int]] = frozenset()


class Validator:
    """Validates values with one budget. Its methods raise TooComplex.

    Validators that share `plans` must agree on `checks_format`.
    """

    __slots__ = ("_checks_format", "_plans", "_results", "budget")

    def __init__(self, plans: Plans, budget: Budget, *, checks_format: bool = True) -> None:
        self.budget = budget
        self._checks_format = checks_format
        self._plans = plans
        # Each entry keeps its value alive, so that the id is not reused. The result is None during the check.
        self._results: dict[tuple[Node, int], tuple[Any, _Result | None]] = {}

    def check(self, node: Node, value: Any) -> None:
        """Raises DataError unless the value fits."""
        result = run(self._visit(node, value))
        if isinstance(result, Failure):
            note = " (in the closest of several alternatives)" * result.is_closest
            raise DataError(result.problem() + note, path_text(result.path))

    def accepts(self, node: Node, value: Any) -> bool:
        return not isinstance(run(self._visit(node, value)), Failure)

    def _visit(self, node: Node, value: Any) -> _Result | Call[_Result]:
        """Returns the result, or the call that computes it if subschemas apply."""
        budget = self.budget
        budget.spend(5)
        plan = self._plans.get((node, type(value)))
        if plan is None:
            checks = tuple(keywords.checks(node, value, checks_format=self._checks_format))
            plan = self._plans[node, type(value)] = checks, tuple(self._steps(node, value))
        checks, steps = plan
        for check in checks:
            if failure := check(value, budget):
                return failure
        return self._apply(steps, node, value) if steps else _FITS

    @classmethod
    def _steps(cls, node: Node, sample: Any) -> Iterator[_Step]:
        """Yields the steps for all values that have the Python type of `sample`, in the order of their messages."""
        used = {*node.child, *node.lists, *node.maps}
        is_object, is_array = isinstance(sample, dict), isinstance(sample, list)
        if is_object and used & {"properties", "patternProperties", "additionalProperties", "propertyNames"}:
            declared = {} if "patternProperties" in used else node.maps.get("properties", {})
            yield partial(cls._object, known={name: (child,) for name, child in declared.items()})
        if is_array and used & {"items", "prefixItems"}:
            yield cls._items
        if is_array and "contains" in used:
            yield cls._contains
        if "$ref" in used:
            yield cls._references
        if used & {"allOf", "dependentSchemas", "if", "not"}:
            yield cls._all_of
        yield from (partial(cls._alternatives, keyword=keyword) for keyword in ("anyOf", "oneOf") if keyword in used)
        if (is_object and "unevaluatedProperties" in used) or (is_array and "unevaluatedItems" in used):
            yield cls._unevaluated

    def _apply(self, steps: tuple[_Step, ...], node: Node, value: Any) -> Call[_Result]:
        evaluated: _Evaluated = set()
        for step in steps:
            if failure := (yield from step(self, node, value, evaluated)):
                return failure
        return evaluated

    # -- properties and items

    def _object(
        self, node: Node, value: dict[str, Any], evaluated: _Evaluated, known: dict[str, tuple[Node]]
    ) -> Call[Failure | None]:
        """Checks each property. `known` has the result of for_property() for the names that need no search."""
        names = node.child.get("propertyNames")
        for name, member in value.items():
            if names and isinstance(failure := (yield self._visit(names, name)), Failure):
                return _wrong_name(name, failure)
            for child in known.get(name) or node.for_property(name, self.budget):
                if child.source is False:
                    return _forbidden(name)
                result = self._visit(child, member)
                if result is not _FITS and isinstance(failure := (yield result), Failure):
                    return _inside(name, failure)
                evaluated.add(name)
        return None

    def _items(self, node: Node, value: list[Any], evaluated: _Evaluated) -> Call[Failure | None]:
        prefix = node.lists.get("prefixItems", [])
        rest = node.for_item(len(prefix))
        children = chain(prefix, repeat(rest)) if rest else prefix
        return self._members(value, zip(range(len(value)), children, strict=False), evaluated)

    def _unevaluated(self, node: Node, value: Any, evaluated: _Evaluated) -> Call[Failure | None]:
        child = node.child["unevaluatedProperties" if isinstance(value, dict) else "unevaluatedItems"]
        self.budget.spend(len(value) // 10)
        keys = value if isinstance(value, dict) else range(len(value))
        return self._members(value, ((key, child) for key in keys if key not in evaluated), evaluated)

    def _members(
        self, value: Any, members: Iterable[tuple[str | int, Node]], evaluated: _Evaluated
    ) -> Call[Failure | None]:
        """Checks the properties or items with these keys, each against its subschema, until one fails."""
        for key, child in members:
            if child.source is False:
                return _forbidden(key)
            result = self._visit(child, value[key])
            if result is not _FITS and isinstance(failure := (yield result), Failure):
                return _inside(key, failure)
            evaluated.add(key)
        return None

    def _contains(self, node: Node, value: list[Any], evaluated: _Evaluated) -> Call[Failure | None]:
        matches: _Evaluated = set()
        for index in range(len(value)):
            self.budget.spend(1)
            yield from self._members(value, [(index, node.child["contains"])], matches)
        if node.draft >= 2020:
            evaluated |= matches
        least, most = node.facts.get("minContains", 1), node.facts.get("maxContains")
        return wrong_size(len(matches), least, most, 'items that fit "contains"')

    # -- subschemas for the same value

    def _merge(self, result: _Result, evaluated: _Evaluated) -> Failure | None:
        if isinstance(result, Failure):
            return result
        self.budget.spend(1 + len(result) // 2)
        evaluated |= result
        return None

    def _references(self, node: Node, value: Any, evaluated: _Evaluated) -> Call[Failure | None]:
        for target in node.lists["$ref"]:
            key = (target, id(value))
            if key not in self._results:
                self._results[key] = (value, None)
                self._results[key] = (value, (yield self._visit(target, value)))
            result = self._results[key][1]
            if result is None:
                raise TooComplex("a $ref leads back to itself without entering a property or an item")
            if failure := self._merge(result, evaluated):
                return failure
        return None

    def _all_of(self, node: Node, value: Any, evaluated: _Evaluated) -> Call[Failure | None]:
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
        if "not" in node.child and not isinstance((yield self._visit(node.child["not"], value)), Failure):
            return Failure(lambda: f'the schema excludes {show(value)} with "not"')
        return None

    def _alternatives(self, node: Node, value: Any, evaluated: _Evaluated, keyword: str) -> Call[Failure | None]:
        failures: list[Failure] = []
        for child in node.lists[keyword]:
            if failure := self._merge((yield self._visit(child, value)), evaluated):
                failures.append(failure)
            # One match is enough. Later drafts go on, because they need to know what every alternative evaluates.
            elif keyword == "anyOf" and node.draft < 2019:
                return None
        matches = len(node.lists[keyword]) - len(failures)
        if matches > 1 and keyword == "oneOf":
            return Failure(lambda: f"the value fits {matches} alternatives of oneOf, but must fit exactly one")
        if matches:
            return None
        near = [failure for failure in failures if not failure.types]
        if not near:
            return wrong_type(tuple(dict.fromkeys(name for failure in failures for name in failure.types)), value)
        closest = max(near, key=lambda failure: len(failure.path))
        return closest if len(near) == 1 else closest._replace(is_closest=True)


def _forbidden(key: str | int) -> Failure:
    return Failure(lambda: f"the schema does not allow this {'item' if isinstance(key, int) else 'property'}", (key,))


def _inside(key: str | int, failure: Failure) -> Failure:
    return Failure(failure.problem, (key, *failure.path), (), failure.is_closest)


def _wrong_name(name: str, failure: Failure) -> Failure:
    return Failure(lambda: f"the property's name is not allowed: {failure.problem()}", (name,), (), failure.is_closest)
