"""Turns the findings of a comparison into sentences that name the property and the remedy.

The sentences do not say which schema is the new one, because FORWARD compatibility swaps the reader and the writer.
"""

from collections.abc import Iterator, Sequence
from typing import Final, NamedTuple

from pykbroker.workbench.schemas.base import MAX_SCHEMA_DEPTH, Incompatibility
from pykbroker.workbench.schemas.json_schema.work import Budget

MAX_REASONS: Final = 100


class SchemaFinding(NamedTuple):
    """An incompatible difference. `reader` and `writer` show what the two schemas have, and `name` is a keyword.

    `cause` has inner findings, if they explain the difference better than `code` does.
    """

    code: str
    pointer: str = ""
    field: str = ""
    name: str = ""
    reader: str = ""
    writer: str = ""
    cause: Sequence[SchemaFinding | Inside] = ()


class Inside(NamedTuple):
    """The findings for a pair of subschemas.

    `pointer` is the pair's path in the schema, and `field` its path in a value.
    """

    pointer: str
    field: str
    findings: Sequence[SchemaFinding | Inside]


_LENIENT: Final = 'set "compatibilityPolicy": "LENIENT" in the subject\'s config'
_OPEN: Final = "{writer} does not declare it and its object is open, so its data may hold any value under that name."
_CLOSE: Final = (
    f'To allow this, {_LENIENT}. Or use a new subject whose objects have "additionalProperties": false from the '
    "first version on: optional properties can then be added under BACKWARD."
)
_LIMIT: Final = (
    "The <name> of <field> is <reader> in {reader} but <writer> in {writer}, so some values are rejected.",
    "Use the same <name> in both, or a wider one in {reader}.",
)
_REQUIRED: Final = (
    "{reader} requires <field> and has no default for it, but data of {writer} may lack it.",
    'Give it a "default", or keep "required" the same in both.',
)
_OTHERS: Final = (
    "{reader} restricts <name> of <field> more than {writer} does.",
    "Use the same <name> in both.",
)
_NOT_COVERED: Final = (
    "Only one schema declares <field>, and the other has a rule for undeclared ones that does not agree with it.",
    "Declare it in both, or give it the type that the rule has.",
)
_VALUES: Final = (
    "{writer} allows <writer> for <field>, but {reader} does not.",
    "Keep these values in both schemas.",
)
_DEPENDENCY: Final = (
    "If <field> is present, {reader} demands <reader>, but {writer} does not.",
    "Use the same dependencies in both.",
)
_TYPE: Final = (
    "<field> is <reader> in {reader} but <writer> in {writer}.",
    'Keep the type, or let {reader} accept both with "anyOf", or use a property with another name.',
)
# A finding gets the sentences of the first entry whose key occurs in its code. A code without an entry is about a
# limit.
_MESSAGES: Final = {
    "OPTIONAL_PROPERTY_ADDED_TO_OPEN": ("{reader} has the optional <field>, but " + _OPEN, _CLOSE),
    "WITH_DEFAULT_ADDED_TO_OPEN": ("{reader} has <field>, but " + _OPEN, _CLOSE),
    "REQUIRED_PROPERTY_ADDED_TO_OPEN": (
        "{reader} requires <field>, but " + _OPEN,
        f'Make it optional or give it a "default", and {_LENIENT}.',
    ),
    "REQUIRED_": _REQUIRED,
    "PROPERTY_REMOVED_FROM_CLOSED": (
        "{writer} has <field>, but {reader} does not declare it and rejects undeclared properties.",
        f"Declare it in both as optional, or {_LENIENT}.",
    ),
    "NOT_COVERED": _NOT_COVERED,
    "ITEM_ADDED_TO_OPEN": (
        "{reader} restricts <field>, but the tuple of {writer} is shorter and allows any further items.",
        "Keep the tuple's length, or use a new subject whose tuples allow no further items.",
    ),
    "ITEM_REMOVED_FROM_CLOSED": (
        "{writer} has <field>, but the tuple of {reader} is shorter and allows no further items.",
        "Keep the item in both.",
    ),
    "ADDITIONAL_PROPERTIES": (_OTHERS[0], f"Use the same <name> in both, or {_LENIENT}."),
    "UNEVALUATED_PROPERTIES": (_OTHERS[0], f"Use the same <name> in both, or {_LENIENT}."),
    "ADDITIONAL_ITEMS": _OTHERS,
    "UNEVALUATED_ITEMS": _OTHERS,
    "ENUM_ARRAY": _VALUES,
    "DEPENDENCY": _DEPENDENCY,
    "SCHEMA_ADDED": _OTHERS,
    "PATTERN": (
        "The pattern of <field> is <reader> in {reader} but <writer> in {writer}. Patterns are compared as text.",
        "Use the same pattern in both, or none in {reader}.",
    ),
    "MULTIPLE_OF": (_LIMIT[0], "Use the same multipleOf in both, or a divisor of it in {reader}."),
    "UNIQUE_ITEMS": (_LIMIT[0], "Use the same uniqueItems in both."),
    "NOT_TYPE": (
        'The "not" of <field> excludes values in {reader} that {writer} allows.',
        'Use the same "not" in both.',
    ),
    "SUM_TYPE": (
        "<field> has fewer alternatives in {reader} than in {writer}: <reader>, instead of <writer>.",
        "Keep all alternatives in both.",
    ),
    "PRODUCT_TYPE": (
        "<field> must meet more conditions in {reader} than in {writer}: <reader>, instead of <writer>.",
        "Use the same conditions in both.",
    ),
    "SUBSCHEMAS": (
        "<field> has a part in {writer} (<writer>) that no part in {reader} accepts.",
        "Keep each part, and add new alternatives next to them.",
    ),
    "TYPE_": _TYPE,
}


def field_name(path: str) -> str:
    """Returns the words for a place in a value, such as `.customer.phones[]`."""
    if not path:
        return "the root value"
    return f"{'item' if path.endswith(']') else 'property'} '{path.removeprefix('.')}'"


def shorten(path: str) -> str:
    """Returns a path of bounded length, because a chain of references can make it very long."""
    return path if len(path) <= 1000 else f"{path[:400]}...{path[-400:]}"


def explain(findings: Sequence[SchemaFinding | Inside], budget: Budget) -> list[Incompatibility]:
    """Returns at most MAX_REASONS reasons. A definition that is used in several places is reported for the first."""
    reasons: list[Incompatibility] = []
    for finding in _flatten(findings, "", budget):
        cause = finding
        for _ in range(MAX_SCHEMA_DEPTH):
            if not cause.cause:
                break
            cause = next(_flatten(cause.cause, cause.field, budget))
        problem, remedy = next((texts for part, texts in _MESSAGES.items() if part in cause.code), _LIMIT)
        reasons.append(
            Incompatibility(finding.code, f"#{finding.pointer or '/'}", _fill(problem, cause), _fill(remedy, cause))
        )
        if len(reasons) == MAX_REASONS:
            break
    return reasons


def _flatten(findings: Sequence[SchemaFinding | Inside], field: str, budget: Budget) -> Iterator[SchemaFinding]:
    seen: set[int] = set()
    stack = [("", field, iter(findings))]
    while stack:
        budget.spend(2)
        pointer, field, entries = stack[-1]
        entry = next(entries, None)
        if entry is None:
            stack.pop()
            continue
        pointer, field = shorten(pointer + entry.pointer), shorten(field + entry.field)
        if isinstance(entry, SchemaFinding):
            yield entry._replace(pointer=pointer, field=field)
        elif id(entry.findings) not in seen:
            seen.add(id(entry.findings))
            stack.append((pointer, field, iter(entry.findings)))


def _fill(template: str, finding: SchemaFinding) -> str:
    words = {
        "field": field_name(finding.field),
        "name": finding.name,
        "reader": finding.reader,
        "writer": finding.writer,
    }
    first, *pieces = template.split("<")
    for piece in pieces:
        key, _, rest = piece.partition(">")
        # A user's text must not be taken for the placeholders of Incompatibility.
        first += words[key].replace("{reader}", "\\u007breader}").replace("{writer}", "\\u007bwriter}") + rest
    return first
