"""Pairs the types of a reader with those of a writer by Avro's resolution rules, and finds the pairs that do not fit.

Each pair is examined once. A pair fits unless a fault spreads to it, so recursive types need no special case.
"""

from collections import defaultdict
from dataclasses import dataclass, field
from typing import Final, NamedTuple

from pykbroker.workbench.schemas.avro.model import (
    NO_DEFAULT,
    Collection,
    Enum,
    Field,
    Fixed,
    Named,
    Node,
    RecordSchema,
    Union,
)

# This is enough to compare two schemas of the maximum size, unless many of their types share a name.
MAX_STEPS: Final = 500_000

_PROMOTED_FROM = {
    "long": ("int",),
    "float": ("int", "long"),
    "double": ("int", "long", "float"),
    "string": ("bytes",),
    "bytes": ("string",),
}


class TooComplex(Exception):
    """The comparison needs more than MAX_STEPS."""


class ResolutionFault(NamedTuple):
    """A violated resolution rule.

    `code` is Confluent's errorType. `pointer` is a JSON pointer from the compared type to the offending part of the
    reader's schema.
    """

    code: str
    pointer: str = ""
    field: Field | None = None


class Link(NamedTuple):
    """A link to an inner pair.

    `pointer` is appended to the path in the reader's schema, and `step` to the path in a value.
    """

    pair: Pair
    pointer: str = ""
    step: str = ""


@dataclass(eq=False, repr=False, slots=True)
class Pair:
    """A reader's type and a writer's type. All links must fit, or any link if `is_choice`."""

    reader: Node
    writer: Node
    faults: list[ResolutionFault] = field(default_factory=list)
    links: list[Link] = field(default_factory=list)
    parents: list[Pair] = field(default_factory=list)
    failed_links: int = 0
    fits: bool = True

    @property
    def is_choice(self) -> bool:
        return isinstance(self.reader, Union) and not isinstance(self.writer, Union)


def resolve(reader: Node, writer: Node) -> Pair:
    """Returns the pair of two schemas, with all inner pairs and their verdicts. Raises TooComplex."""
    return _Resolver().resolve(reader, writer)


class _Resolver:
    def __init__(self) -> None:
        self._pairs: dict[tuple[Node, Node], Pair] = {}
        self._pending: list[Pair] = []
        self._indexes: dict[Union, dict[tuple[str, ...], list[Node]]] = {}
        self._steps = 0

    def resolve(self, reader: Node, writer: Node) -> Pair:
        root = self._pair(reader, writer)
        while self._pending:
            self._examine(self._pending.pop())
        failed = [pair for pair in self._pairs.values() if pair.faults or (pair.is_choice and not pair.links)]
        for pair in failed:
            pair.fits = False
        while failed:
            for parent in failed.pop().parents:
                parent.failed_links += 1
                if parent.fits and (not parent.is_choice or parent.failed_links == len(parent.links)):
                    parent.fits = False
                    failed.append(parent)
        return root

    def _spend(self, steps: int) -> None:
        self._steps += steps
        if self._steps > MAX_STEPS:
            raise TooComplex

    def _pair(self, reader: Node, writer: Node) -> Pair:
        pair = self._pairs.get((reader, writer))
        if pair is None:
            self._spend(1)
            pair = self._pairs[reader, writer] = Pair(reader, writer)
            self._pending.append(pair)
        return pair

    def _link(self, parent: Pair, reader: Node, writer: Node, pointer: str = "", step: str = "") -> None:
        self._spend(1)
        pair = self._pair(reader, writer)
        pair.parents.append(parent)
        parent.links.append(Link(pair, pointer, step))

    def _examine(self, pair: Pair) -> None:
        reader, writer = pair.reader, pair.writer
        if reader is writer:
            return
        if isinstance(writer, Union):
            for position, branch in enumerate(writer.branches):
                self._link(pair, reader, branch, f"/{position}" if isinstance(reader, Union) else "")
        elif isinstance(reader, Union):
            for branch in self._candidates(reader, writer):
                self._link(pair, branch, writer)
        elif reader.kind != writer.kind:
            if writer.kind not in _PROMOTED_FROM.get(reader.kind, ()):
                pair.faults.append(ResolutionFault("TYPE_MISMATCH"))
        elif isinstance(reader, Collection) and isinstance(writer, Collection):
            self._link(pair, reader.item, writer.item, "/items" if reader.kind == "array" else "/values", "[]")
        elif isinstance(reader, Named) and isinstance(writer, Named):
            self._examine_named(pair, reader, writer)

    def _examine_named(self, pair: Pair, reader: Named, writer: Named) -> None:
        self._spend(len(reader.aliases))
        if reader.name != writer.name and writer.full_name not in reader.aliases:
            pair.faults.append(ResolutionFault("NAME_MISMATCH", "/name"))
        if isinstance(reader, Fixed) and isinstance(writer, Fixed) and reader.size != writer.size:
            pair.faults.append(ResolutionFault("FIXED_SIZE_MISMATCH", "/size"))
        elif isinstance(reader, Enum) and isinstance(writer, Enum) and reader.default not in reader.positions:
            self._spend(len(writer.symbols))
            if not writer.positions.keys() <= reader.positions.keys():
                pair.faults.append(ResolutionFault("MISSING_ENUM_SYMBOLS", "/symbols"))
        elif isinstance(reader, RecordSchema) and isinstance(writer, RecordSchema):
            for position, own in enumerate(reader.fields.values()):
                self._spend(1 + len(own.aliases))
                pointer = f"/fields/{position}"
                matches = {writer.fields[name] for name in (own.name, *own.aliases) if name in writer.fields}
                if len(matches) > 1:
                    pair.faults.append(ResolutionFault("AMBIGUOUS_FIELD_ALIAS", pointer, own))
                elif matches:
                    self._link(pair, own.type, matches.pop().type, f"{pointer}/type", f".{own.name}")
                elif own.default is NO_DEFAULT:
                    pair.faults.append(ResolutionFault("READER_FIELD_MISSING_DEFAULT_VALUE", pointer, own))

    def _candidates(self, union: Union, writer: Node) -> list[Node]:
        """Returns the branches whose kind and name allow them to read `writer`. An exact match comes first."""
        if union not in self._indexes:
            self._indexes[union] = defaultdict(list)
            for branch in union.branches:
                keys = _keys_of_reader(branch)
                self._spend(len(keys))
                for key in keys:
                    self._indexes[union][key].append(branch)
        keys = [(writer.kind,)]
        if isinstance(writer, Named):
            keys = [(writer.kind, "name", writer.name), (writer.kind, "alias", writer.full_name)]
        candidates = dict.fromkeys(branch for key in keys for branch in self._indexes[union].get(key, ()))
        return sorted(candidates, key=lambda branch: branch.label != writer.label)


def _keys_of_reader(node: Node) -> list[tuple[str, ...]]:
    if isinstance(node, Named):
        return [(node.kind, "name", node.name), *((node.kind, "alias", alias) for alias in node.aliases)]
    return [(kind,) for kind in (node.kind, *_PROMOTED_FROM.get(node.kind, ()))]
