"""Prepares the keywords that have no subschemas, as checks for the values of one type."""

import operator
from collections.abc import Callable, Hashable, Iterator
from decimal import Decimal
from typing import Any, Final, NamedTuple, TypeAlias

from pykbroker.workbench.schemas.json_schema.formats import CHECKED_FORMATS
from pykbroker.workbench.schemas.json_schema.nodes import Node
from pykbroker.workbench.schemas.json_schema.patterns import Pattern
from pykbroker.workbench.schemas.json_schema.values import (
    Path,
    exact,
    identity,
    is_integer,
    is_multiple,
    is_number,
    show,
    type_name,
)
from pykbroker.workbench.schemas.json_schema.work import Budget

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
_UNLIMITED: Final = 2**62  # the work for an enum's own values is limited by the length of the schema


class Failure(NamedTuple):
    """Why a value does not fit. If the value has the wrong type, `types` lists the allowed types.

    `problem` returns the text, which most failures of alternatives never need.
    """

    problem: Callable[[], str]
    path: Path = ()
    types: tuple[str, ...] = ()
    is_closest: bool = False  # several alternatives failed, and this one came closest


Check: TypeAlias = Callable[[Any, Budget], Failure | None]


def checks(node: Node, sample: Any, *, checks_format: bool) -> Iterator[Check]:
    """Yields the checks for all values that have the Python type of `sample`, in the order of their messages."""
    facts, kind = node.facts, type_name(sample)
    if node.source is False:
        yield lambda value, budget: Failure(lambda: "the schema does not allow a value here")
    if "type" in facts and kind not in (types := tuple(node.types())):
        may_be_integer = kind == "number" and "integer" in types
        if not may_be_integer or (node.draft == 4 and not isinstance(sample, int)):
            yield lambda value, budget: wrong_type(types, value)
            return
        if not isinstance(sample, int):
            yield lambda value, budget: None if is_integer(value) else wrong_type(types, value)
    if "enum" in facts:
        yield _one_of(facts["enum"], kind)
    if "const" in facts:
        yield _one_of([facts["const"]], kind)
    if kind == "number":
        yield from _number_checks(facts, is_int=isinstance(sample, int))
    if kind in _SIZES and not facts.keys().isdisjoint(_SIZES[kind][:2]):
        low, high, unit = _SIZES[kind]
        least, most = facts.get(low), facts.get(high)
        yield lambda value, budget: wrong_size(len(value), least, most, unit)
    if kind == "string" and "pattern" in facts:
        yield _matching(node.patterns[facts["pattern"]])
    if kind == "string" and checks_format and facts.get("format") in CHECKED_FORMATS:
        yield _in_format(facts["format"])
    if kind == "array" and facts.get("uniqueItems"):
        yield _unique
    if kind == "object" and "required" in facts:
        yield _required(facts["required"], None)
    if kind == "object":
        yield from (_required(names, cause) for cause, names in facts.get("dependentRequired", {}).items())


def wrong_type(types: tuple[str, ...], value: Any) -> Failure:
    return Failure(lambda: f"expected {' or '.join(types) or 'no value'}, got {show(value)}", (), types)


def wrong_size(size: int, least: float | None, most: float | None, unit: str) -> Failure | None:
    if least is not None and size < least:
        return Failure(lambda: f"expected at least {show(least)} {unit}, got {size}")
    if most is not None and size > most:
        return Failure(lambda: f"expected at most {show(most)} {unit}, got {size}")
    return None


def _unexpected(words: str, limit: Any, value: Any) -> Failure:
    return Failure(lambda: f"expected {words} {show(limit)}, got {show(value)}")


def _one_of(allowed: list[Any], kind: str) -> Check:
    unlimited = Budget(_UNLIMITED)
    keys = {identity(each, unlimited) for each in allowed if type_name(each) == kind}

    def check(value: Any, budget: Budget) -> Failure | None:
        if identity(value, budget) in keys:
            return None
        return Failure(lambda: f"expected {'one of ' * (len(allowed) != 1)}{show(allowed)[1:-1]}, got {show(value)}")

    return check


def _number_checks(facts: dict[str, Any], *, is_int: bool) -> Iterator[Check]:
    for keyword in _BOUNDS:
        if is_number(facts.get(keyword)):
            # In draft 4, exclusiveMinimum and exclusiveMaximum are booleans that modify `minimum` and `maximum`.
            flag = f"exclusive{keyword.capitalize()}"
            yield _bound(facts[keyword], *_BOUNDS[flag if facts.get(flag) is True else keyword], is_int=is_int)
    if "multipleOf" in facts:
        yield _multiple_of(facts["multipleOf"])


def _bound(limit: float, holds: Callable[[Any, Any], bool], words: str, *, is_int: bool) -> Check:
    precise: int | Decimal = limit if isinstance(limit, int) else exact(limit)
    rounded = float(exact(limit))

    def check_int(value: int, budget: Budget) -> Failure | None:
        return None if holds(value, precise) else _unexpected(words, limit, value)

    def check_float(value: float, budget: Budget) -> Failure | None:
        # Rounding never reverses the order of two numbers, so their digits matter only if the floats are equal.
        is_within = holds(exact(value), precise) if value == rounded else holds(value, rounded)
        return None if is_within else _unexpected(words, limit, value)

    return check_int if is_int else check_float


def _multiple_of(factor: float) -> Check:
    def check(value: float, budget: Budget) -> Failure | None:
        budget.spend(10)
        return None if is_multiple(value, factor) else _unexpected("a multiple of", factor, value)

    return check


def _matching(pattern: Pattern) -> Check:
    def check(value: str, budget: Budget) -> Failure | None:
        if pattern.is_in(value, budget):
            return None
        return Failure(lambda: f"{show(value)} does not match the pattern {show(pattern.source)}")

    return check


def _in_format(name: str) -> Check:
    is_valid, example = CHECKED_FORMATS[name]

    def check(value: str, budget: Budget) -> Failure | None:
        budget.spend(1 + len(value) // 100)
        if is_valid(value):
            return None
        return Failure(lambda: f"expected the format {name}, such as {show(example)}, got {show(value)}")

    return check


def _unique(items: list[Any], budget: Budget) -> Failure | None:
    first: dict[Hashable, int] = {}
    for index, item in enumerate(items):
        if (other := first.setdefault(identity(item, budget), index)) != index:
            break
    else:
        return None
    return Failure(lambda: f"the items must be unique, but this one equals item {other}", (index,))


def _required(names: list[str], cause: str | None) -> Check:
    """Returns the check that an object has the `names`. With a `cause`, they are needed only if that is present."""
    steps = 1 + len(names) // 10

    def problem() -> str:
        reason = "" if cause is None else f" if {show(cause)} is present"
        return f"the property is missing, but it is required{reason}"

    def check(value: dict[str, Any], budget: Budget) -> Failure | None:
        budget.spend(steps)
        if cause is None or cause in value:
            for name in names:
                if name not in value:
                    return Failure(problem, (name,))
        return None

    return check
