"""Describes why one Avro schema cannot read the data of another, and which changes alter the meaning of data."""

from collections.abc import Callable, Iterator
from itertools import islice
from typing import Final, NamedTuple

from pykbroker.workbench.schemas.avro.model import Enum, Fixed, Named, Node, Union, describe, shorten
from pykbroker.workbench.schemas.avro.resolution import MAX_STEPS, Link, Pair, ResolutionFault, TooComplex, resolve
from pykbroker.workbench.schemas.base import Incompatibility

MAX_FINDINGS: Final = 100
_MAX_PATH_STEPS = 300
_TOO_COMPLEX = f"The comparison needs more than {MAX_STEPS:,} steps."


class _Place(NamedTuple):
    """A pair of types, and the links that lead to it from the root.

    Its paths are built only if a problem is reported.
    """

    link: Link
    parent: _Place | None

    def links(self) -> list[Link]:
        links: list[Link] = []
        place: _Place | None = self
        while place is not None and len(links) < _MAX_PATH_STEPS:
            links.append(place.link)
            place = place.parent
        return links[::-1] if place is None else [Link(self.link.pair, "/...", "...."), *reversed(links)]

    def pointer(self, last: str = "") -> str:
        return "".join(link.pointer for link in self.links()) + last or "/"

    def subject(self, last: str = "") -> str:
        path = "".join(shorten(link.step) for link in self.links()) + last
        return f"field '{path.removeprefix('.')}'" if path else "top-level value"


def incompatibilities(reader: Node, writer: Node) -> list[Incompatibility]:
    """Returns at most MAX_FINDINGS reasons why `reader` cannot read data of `writer`."""
    try:
        root = resolve(reader, writer)
    except TooComplex:
        remedy = "Give the types in unions distinct names, or set the subject's compatibility level to NONE."
        return [Incompatibility("SCHEMA_TOO_COMPLEX", "/", _TOO_COMPLEX, remedy)]
    return [] if root.fits else list(islice(_failures(root), MAX_FINDINGS))


def hazards(new: Node, previous: Node) -> list[str]:
    """Returns at most MAX_FINDINGS sentences about logical types that differ."""
    try:
        root = resolve(new, previous)
    except TooComplex:
        return [f"Logical types were not compared. {_TOO_COMPLEX}"]
    changes = (
        f"The {place.subject()} {change}"
        for place in _walk(root, _used_links)
        if (change := _logical_change(place.link.pair))
    )
    return list(islice(changes, MAX_FINDINGS))


def _walk(root: Pair, links_of: Callable[[Pair], list[Link]]) -> Iterator[_Place]:
    """Yields the pairs of types in the order of the fields.

    A pair that has inner pairs is yielded once. Any other pair is yielded at each place where it occurs.
    """
    seen: set[Pair] = set()
    stack = [_Place(Link(root), None)]
    while stack:
        place = stack.pop()
        pair = place.link.pair
        if pair not in seen:
            if pair.links or pair.reader.kind == "record":
                seen.add(pair)
            yield place
            stack += (_Place(link, place) for link in reversed(links_of(pair)))


def _failed_links(pair: Pair) -> list[Link]:
    return pair.links[:1] if pair.is_choice else [link for link in pair.links if not link.pair.fits]


def _used_links(pair: Pair) -> list[Link]:
    return sorted(pair.links, key=lambda link: not link.pair.fits)[:1] if pair.is_choice else pair.links


def _failures(root: Pair) -> Iterator[Incompatibility]:
    for place in _walk(root, _failed_links):
        pair = place.link.pair
        if pair.is_choice:
            yield Incompatibility("MISSING_UNION_BRANCH", place.pointer(), *_missing_branch(place))
        for fault in pair.faults:
            yield Incompatibility(fault.code, place.pointer(fault.pointer), *_explain(fault, place))


def _missing_branch(place: _Place) -> tuple[str, str]:
    pair = place.link.pair
    written = describe(pair.writer)
    problem = (
        f"The {place.subject()} can be {written} in {{writer}}, "
        f"but no branch of {describe(pair.reader)} in {{reader}} can read that."
    )
    if pair.links:
        return problem, f"Make the two definitions of {written} compatible."
    return problem, f"The union in {{reader}} needs a branch for {written}: keep that branch, or use a new field."


def _explain(fault: ResolutionFault, place: _Place) -> tuple[str, str]:
    """Returns the problem and the remedy.

    The reader may be the old or the new schema, so the remedy suits both cases.
    """
    reader, writer = place.link.pair.reader, place.link.pair.writer
    if fault.field is not None:
        subject = place.subject(f".{shorten(fault.field.name)}")
        if fault.code == "AMBIGUOUS_FIELD_ALIAS":
            return (
                f"The {subject} of {{reader}} matches several fields of {{writer}} by its name and aliases.",
                "Keep only one of those fields, or remove the alias.",
            )
        return (
            f"The {subject} has no default in {{reader}} and is missing from {{writer}}.",
            "Give the field a default in {reader}. Without one, both schemas need the field. "
            'If it was renamed, {reader} needs the other name in the field\'s "aliases".',
        )
    subject = place.subject()
    if fault.code == "FIXED_SIZE_MISMATCH" and isinstance(reader, Fixed) and isinstance(writer, Fixed):
        return (
            f"The {subject} has {reader.size} bytes in {{reader}} but {writer.size} in {{writer}}.",
            "Keep the size, or add a new field with a default.",
        )
    if fault.code == "MISSING_ENUM_SYMBOLS" and isinstance(reader, Enum) and isinstance(writer, Enum):
        missing = shorten(", ".join(symbol for symbol in writer.symbols if symbol not in reader.positions))
        return (
            f"The {subject} can be {missing} in {{writer}}, which the {describe(reader)} of {{reader}} lacks.",
            'Keep the symbols in both schemas, or give the enum itself a "default" in {reader}.',
        )
    problem = (
        f"The {subject} is {describe(reader)} in {{reader}}, which cannot read the {describe(writer)} of {{writer}}."
    )
    if fault.code == "NAME_MISMATCH" and isinstance(writer, Named):
        if getattr(reader, "namespace", "") and not writer.namespace:
            # The alias would have to be ".Name", which Java's Avro 1.12 does not match with Name.
            return problem, "Keep the name. You may still add or remove the namespace."
        return problem, f'Keep the name, or give the type "aliases": ["{shorten(writer.full_name)}"] in {{reader}}.'
    return problem, "Keep the type, use a union of both types in {reader}, or add a new field with a default."


def _logical_change(pair: Pair) -> str | None:
    new, old = pair.reader.logical, pair.writer.logical
    if new == old or pair.faults or isinstance(pair.reader, Union) or isinstance(pair.writer, Union):
        return None
    way_out = "Add a new field instead."
    if old is None:
        return f"gains the logical type {new}, so existing values are read as {new} even if they meant something else."
    if new is None:
        return f"loses the logical type {old}, so existing values are read as plain {pair.reader.kind}."
    change = f"changes from {old} to {new}"
    if old.name == new.name == "decimal":
        if old.scale != new.scale:
            return f"{change}, so existing values are read {_factor(old.scale - new.scale)}. {way_out}"
        return (
            f"{change}, so a reader with the precision {min(old.precision, new.precision)} "
            "may round or reject longer values."
        )
    (old_family, _, old_unit), (new_family, _, new_unit) = old.name.rpartition("-"), new.name.rpartition("-")
    digits = {"millis": 3, "micros": 6, "nanos": 9}
    if old_family == new_family and old_unit in digits:
        return f"{change}, so existing values are read {_factor(digits[old_unit] - digits[new_unit])}. {way_out}"
    return f"{change}, but existing values are not converted. {way_out}"


def _factor(exponent: int) -> str:
    size = f"{10 ** abs(exponent):,}" if abs(exponent) <= 12 else f"10^{abs(exponent)}"
    return f"{size} times too {'large' if exponent > 0 else 'small'}"
