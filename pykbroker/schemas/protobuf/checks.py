"""Rejects the declarations that Protobuf's runtimes reject, so that every client can load a registered schema."""

from bisect import bisect_right
from collections.abc import Iterable
from itertools import pairwise
from typing import Final

from pykbroker.schemas.protobuf import options, wire
from pykbroker.schemas.protobuf.tree import (
    EDITIONS,
    MAX_FIELD_NUMBER,
    TRUE,
    Enum,
    Field,
    File,
    Message,
    Node,
    SourceError,
    Span,
    camel_case,
)

_INTERNAL_NUMBERS: Final = range(19000, 20000)
_FIELD_NUMBERS: Final = range(1, MAX_FIELD_NUMBER + 1)
_KEY_TYPES: Final = {*wire.INTEGER_RANGES, "bool", "string"}


class Spans:
    """A set of numbers that is made of ranges which do not overlap."""

    def __init__(self, spans: Iterable[Span | str]) -> None:
        self.spans = sorted(span for span in spans if isinstance(span, Span))

    def __contains__(self, number: int) -> bool:
        index = bisect_right(self.spans, number, key=lambda span: span.first)
        return index > 0 and number <= self.spans[index - 1].last


def reserved_numbers(node: Message | Enum) -> Spans:
    """Returns the numbers in the node's `reserved` statements."""
    return Spans(item for statement in node.reserved for item in statement)


def check_usable(file: File) -> None:
    """Raises SourceError for the faults that make even a stored schema unusable."""
    for node, _ in file.nodes():
        if isinstance(node, Field) and node.number not in _FIELD_NUMBERS:
            raise _fault(node, f"has the number {node.number}: use one from 1 to {MAX_FIELD_NUMBER}")
        if isinstance(node, Enum) and not node.values:
            raise _fault(node, "has no values: add one")
        if isinstance(node, Message):
            for field in node.fields:
                if (other := node.by_number[field.number]) is not field:
                    raise _fault(other, f"has the number {field.number}, which {field.name} has too: use another")
            if node.is_entry and (node.by_number[1].type_name not in _KEY_TYPES or node.by_number[1].target):
                raise _fault(node, "has an invalid key type: use an integer type, bool or string")
            if node.is_entry and any(field.is_repeated or field.oneof or field.group for field in node.fields):
                raise _fault(node, "is a map entry, so its key and its value must be plain fields")


def check_new(file: File, imported: Iterable[File]) -> None:
    """Raises SourceError for the faults that are tolerated in a stored schema."""
    for other in imported:
        if shared := file.symbols.keys() & other.symbols.keys():
            raise _fault(file.symbols[min(shared)], "is declared in an imported file too: rename it")
    extension_numbers: dict[Message, Spans] = {}
    for node, scope in file.nodes():
        if isinstance(node, Message):
            _check_message(file, node)
        elif isinstance(node, Enum):
            _check_enum(node)
        elif isinstance(node, Field):
            _check_field(file, node, scope)
            if node.extendee:
                if node.extendee not in extension_numbers:
                    extension_numbers[node.extendee] = Spans(_extension_spans(node.extendee))
                _check_extension(file, node, node.extendee, extension_numbers[node.extendee])
        if node.options and (misfits := options.encode(file, node, scope)[1]):
            raise SourceError(f"Invalid value for the option {misfits[0]}", node.at)


def _fault(node: Node, problem: str) -> SourceError:
    return SourceError(f"{node.full_name} {problem}", node.at)


def _extension_spans(message: Message) -> list[Span]:
    return [span for statement in message.extensions for span in statement.spans]


def _check_reserved(node: Message | Enum, members: Iterable[tuple[Node, int]], extra: list[Span], valid: range) -> None:
    items = [item for statement in node.reserved for item in statement]
    taken, names = Spans([*items, *extra]), {item for item in items if isinstance(item, str)}
    for span in taken.spans:
        if span.first > span.last or span.first not in valid or span.last not in valid:
            raise _fault(node, f"has the invalid range {span.first} to {span.last}")
    for earlier, later in pairwise(taken.spans):
        if later.first <= earlier.last:
            raise _fault(node, f"has the number {later.first} in two ranges: remove it from one")
    for member, number in members:
        if number not in valid:
            raise _fault(member, f"has the number {number}: use one from {valid[0]} to {valid[-1]}")
        if number in taken:
            raise _fault(member, f"has the number {number}, which is reserved: use another")
        if member.name in names:
            raise _fault(member, "has a reserved name: use another")


def _check_message(file: File, message: Message) -> None:
    members = ((field, field.number) for field in message.fields)
    _check_reserved(message, members, _extension_spans(message), _FIELD_NUMBERS)
    if message.extensions and file.syntax == "proto3":
        raise _fault(message, "has an extension range, which proto3 does not allow")
    if message.is_entry and (message.messages or message.enums or message.extends or "." not in message.local_name):
        raise _fault(message, "is not a valid map entry: write map<KEY, VALUE> instead")
    for oneof in message.oneofs:
        if not oneof.fields:
            raise _fault(oneof, "has no fields: add one")
    json_names: dict[str, Field] = {}
    for field in message.fields if file.syntax not in ("", "proto2") else ():
        other = json_names.setdefault(field.json_name or camel_case(field.name), field)
        if other is not field and message.option("deprecated_legacy_json_field_conflicts") != TRUE:
            raise _fault(field, f"has the same JSON name as {other.name}: rename one of them")


def _check_enum(enum: Enum) -> None:
    _check_reserved(enum, ((value, value.number) for value in enum.values), [], wire.INTEGER_RANGES["int32"])
    if not enum.is_closed and enum.values[0].number:
        raise _fault(enum, "must start with a value whose number is 0")
    if len(enum.names) < len(enum.values) and enum.option("allow_alias") != TRUE:
        alias = next(value for value in enum.values if enum.names[value.number] != value.name)
        raise _fault(alias, f"has the same number as {enum.names[alias.number]}: use another, or set allow_alias")


def _check_field(file: File, field: Field, scope: str) -> None:
    owner, is_proto2 = file.symbols.get(scope), file.syntax in ("", "proto2")
    if field.number in _INTERNAL_NUMBERS:
        raise _fault(field, f"has the number {field.number}, but Protobuf reserves 19000 to 19999: use another")
    if field.label and (field.oneof or field.key_type):
        raise _fault(field, f"is {'in a oneof' if field.oneof else 'a map'}: remove '{field.label}'")
    if field.entry and (field.oneof or field.extendee or not (field.key_type or field.label == "repeated")):
        raise _fault(field, "cannot be a map here: wrap the map in a message")
    is_in_entry = isinstance(owner, Message) and owner.is_entry
    if is_proto2 and not (field.label or field.oneof or field.key_type or is_in_entry):
        raise _fault(field, 'needs optional, required or repeated, or the file needs syntax = "proto3";')
    if not is_proto2 and (field.label == "required" or (field.label == "optional" and file.syntax in EDITIONS)):
        raise _fault(field, f"is {field.label}, which this syntax does not allow: remove the word")
    if field.group and not is_proto2:
        raise _fault(field, "is a group, which only proto2 allows: use a message")
    if field.option("packed") == TRUE and not field.is_packed:
        raise _fault(field, "cannot be packed, because it is not a repeated number, bool or enum")
    if file.syntax == "proto3" and isinstance(field.target, Enum) and field.target.is_closed and not field.extendee:
        raise _fault(field, f"uses the closed enum {field.target.full_name}, which proto3 does not allow")
    if field.default and (file.syntax == "proto3" or not field.has_presence):
        raise _fault(field, "cannot have a default: remove it")
    if field.default and options.scalar(field, field.default) is None:
        raise _fault(field, f"has a default that does not fit its type {field.describe_type()}")


def _check_extension(file: File, field: Field, extendee: Message, allowed: Spans) -> None:
    if field.number not in allowed:
        raise _fault(field, f"has the number {field.number}, which is in no extension range of {extendee.full_name}")
    if (other := file.extension_fields[extendee.full_name, field.number]) is not field:
        raise _fault(other, f"has the number {field.number}, which {field.name} has too: use another")
    if field.is_required:
        raise _fault(field, "is an extension, so it cannot be required")
