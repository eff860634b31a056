"""Draws the values of a JSON Schema. It proposes draws, and keeps those whose values the validator accepts.

A part for which none is kept, such as a string with a pattern, is always the schema's example.
"""

import math
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from decimal import Decimal
from itertools import islice, takewhile
from typing import Any, Final

from pykbroker.workbench.generating.draws import (
    DAY_MS,
    MAX_DEPTH,
    MAX_PARTS,
    SMALL,
    Draw,
    Draws,
    Ruled,
    constant,
    converted,
    for_items,
    moment_text,
    objects,
)
from pykbroker.workbench.schemas.base import DataError
from pykbroker.workbench.schemas.example import NoExample
from pykbroker.workbench.schemas.json_schema.example import FORMATS, Maker, types_of
from pykbroker.workbench.schemas.json_schema.nodes import Node
from pykbroker.workbench.schemas.json_schema.schema import MIN_VALIDATION_STEPS, JsonSchema
from pykbroker.workbench.schemas.json_schema.validate import Plans, Validator
from pykbroker.workbench.schemas.json_schema.values import convert, exact, is_number
from pykbroker.workbench.schemas.json_schema.work import Budget, TooComplex

_SAMPLES: Final = [1] * 8  # the record's number for each value that tests a draw
_RULED_SAMPLES: Final = [1] * 40  # meanwhile a rule gives its choices in turn, so that a rare one finds its alternative
_MAX_ALTERNATIVES: Final = 20
_MAX_EXPONENT: Final = 30

_Path = tuple[frozenset[Node], ...]  # the subschemas of each enclosing value


def draw_of(schema: JsonSchema, _: str | None, ruled: Ruled, draws: Draws) -> Draw | None:
    """Returns None if no value was found. Raises DataError if the schema is too complex."""
    try:
        return _Walk(draws).draw([schema.root], "", ruled, ())
    except TooComplex as error:
        raise DataError(f"no value can be made, because {error}") from None


class _Walk:
    def __init__(self, draws: Draws) -> None:
        self._draws, self._parts = draws, 0
        self._plans: Plans = {}

    def draw(self, nodes: list[Node], name: str, ruled: Ruled, outer: _Path) -> Draw | None:
        if callable(ruled):
            return ruled
        if not ruled and frozenset(nodes) in outer:
            return None
        self._parts += 1
        kept: list[Draw] = []
        doubtful: list[Draw] = []
        may_be_null = False
        for merged in islice(Maker().combinations(nodes), _MAX_ALTERNATIVES) if ruled or self._has_room(outer) else ():
            declared = {kind for node in merged for kind in node.types()}
            for kind in types_of(merged)[: None if declared else 1] if declared or not ruled else ["object"]:
                if kind == "null":
                    may_be_null |= ruled is None and self._fits(nodes, None)
                    continue
                for draw in self._proposals(kind, merged, name, ruled or {}, (*outer, frozenset(nodes))):
                    if fitting := [
                        value for value in draw(_RULED_SAMPLES if ruled else _SAMPLES) if self._fits(nodes, value)
                    ]:
                        is_safe = ruled or len(fitting) == len(_SAMPLES)
                        kept.append(draw if is_safe else self._checked(draw, nodes, fitting[0]))
                        break
                    doubtful.append(draw)
        if kept:
            draw = self._draws.one_of(kept)
            return self._draws.sometimes_null(draw) if may_be_null and outer else draw
        if ruled:  # the check of the rules says why their values do not fit
            return next(iter(doubtful), None)
        with suppress(NoExample, TooComplex):
            return next(map(constant, Maker().values(nodes, outer)), None)
        return None

    def _has_room(self, outer: _Path) -> bool:
        return len(outer) < MAX_DEPTH and self._parts < MAX_PARTS

    def _fits(self, nodes: list[Node], value: Any) -> bool:
        validator, plain = Validator(self._plans, Budget(MIN_VALIDATION_STEPS)), convert(value)
        return all(validator.accepts(node, plain) for node in nodes)

    def _checked(self, draw: Draw, nodes: list[Node], substitute: Any) -> Draw:
        return converted(draw, lambda value: value if self._fits(nodes, value) else substitute)

    def _proposals(
        self, kind: str, nodes: list[Node], name: str, ruled: Mapping[str, Ruled], outer: _Path
    ) -> Iterator[Draw]:
        """Yields draws of one type, the fullest first."""
        draws, facts = self._draws, {key: value for node in reversed(nodes) for key, value in node.facts.items()}
        if ruled and kind not in ("object", "array"):
            return
        if not ruled and ("const" in facts or "enum" in facts):
            listed = map(convert, [facts["const"]] if "const" in facts else facts["enum"])
            if values := [value for value in listed if self._fits(nodes, value)]:
                yield draws.choice(values)
        elif kind == "object":
            yield from self._objects(nodes, ruled, outer)
        elif kind == "array":
            yield from self._arrays(nodes, facts, name, ruled, outer)
        elif kind == "string":
            yield from self._strings(facts, name)
        elif kind == "boolean":
            yield draws.choice([True, False])
        else:
            yield from self._numbers(facts, is_integer=kind == "integer")

    def _objects(self, nodes: list[Node], ruled: Mapping[str, Ruled], outer: _Path) -> Iterator[Draw]:
        declared = dict.fromkeys(name for node in nodes for name in node.maps.get("properties", ()))
        required = dict.fromkeys(name for node in nodes for name in node.facts.get("required", ())) | dict(ruled)
        if declared and not declared.keys() >= ruled.keys():  # another alternative has the field
            return
        members = {}
        for name in declared | required if self._has_room(outer) else required:
            children = [child for node in nodes for child in node.for_property(name, Budget(MIN_VALIDATION_STEPS))]
            with self._draws.within(name):
                if draw := self.draw(children, name, ruled.get(name), outer):
                    members[name] = draw
        yield objects(members)
        yield objects({name: draw for name, draw in members.items() if name in required})

    def _arrays(
        self, nodes: list[Node], facts: dict[str, Any], name: str, ruled: Mapping[str, Ruled], outer: _Path
    ) -> Iterator[Draw]:
        def item(index: int) -> Draw | None:
            children = [child for node in nodes if (child := node.for_item(index))]
            return self.draw(children, name, for_items(ruled) or None, outer)

        if length := max((len(node.lists.get("prefixItems", ())) for node in nodes), default=0):  # a tuple
            if items := list(takewhile(bool, map(item, range(length)))):
                yield lambda numbers: list(map(list, zip(*(draw(numbers) for draw in items if draw), strict=True)))
        elif each := item(0):
            shortest = min(int(facts.get("minItems", 0)), SMALL)
            yield self._draws.lists(each, len(outer), shortest, facts.get("maxItems", SMALL))

    def _strings(self, facts: dict[str, Any], name: str) -> Iterator[Draw]:
        draws, form = self._draws, facts.get("format")
        if form == "date-time":
            yield draws.moments(moment_text)
        elif form == "date":
            yield converted(draws.days(), lambda days: moment_text(days * DAY_MS).partition("T")[0])
        elif form == "uuid":
            yield draws.uuids()
        elif form == "email":
            yield converted(draws.texts("user"), "{}@example.com".format)
        elif form not in FORMATS and (shortest := int(facts.get("minLength", 0))) <= SMALL:
            longest = int(min(facts.get("maxLength", SMALL), SMALL))
            yield converted(draws.texts(name), lambda text: text.rjust(shortest, "x")[-longest:])

    def _numbers(self, facts: dict[str, Any], *, is_integer: bool) -> Iterator[Draw]:
        """Draws the multiples of a step that are within the bounds and nearest to 1."""
        given = {name: exact(value) for name, value in facts.items() if is_number(value)}
        given = {name: number for name, number in given.items() if abs(number.adjusted()) < _MAX_EXPONENT}
        step = abs(given.get("multipleOf", Decimal())) or Decimal(1 if is_integer else "0.01")
        lows = _steps(given, step, "minimum", "exclusiveMinimum", 1)
        highs = [-steps for steps in _steps(given, step, "maximum", "exclusiveMaximum", -1)]
        span = SMALL if is_integer else 10 * SMALL
        high = min([max([1, *lows]) + span - 1, *highs])
        low = max([1 if high > span // 2 else high - span, *lows])
        if low <= high:
            yield converted(self._draws.integers(low, high), (int if is_integer else Decimal)(step).__mul__)


def _steps(given: dict[str, Decimal], step: Decimal, inclusive: str, exclusive: str, sign: int) -> Sequence[int]:
    """Returns the first number of steps that each lower bound allows. With the sign -1, it mirrors upper bounds."""
    bounds = ((name, sign * given[name] / step) for name in (inclusive, exclusive) if name in given)
    return [math.ceil(bound) if name == inclusive else math.floor(bound) + 1 for name, bound in bounds]
