"""Rejects the declarations that are invalid or would make data ambiguous.

Some faults that protoc rejects are accepted, because Confluent's registry accepts them and the data is still
unambiguous: a field with a reserved number, an enum that does not start with 0, an option of the wrong type.
"""

from bisect import bisect_right
from collections.abc import Iterable
from itertools import accumulate
from typing import Final

from pykbroker.workbench.schemas.protobuf import wire
from pykbroker.workbench.schemas.protobuf.tree import (
    EDITIONS,
    MAX_FIELD_NUMBER,
    Enum,
    EnumValue,
    Field,
    File,
    Message,
    Node,
    SourceError,
    Span,
)

_ENUM_NUMBERS: Final = wire.INTEGER_RANGES["int32"]
_FIELD_NUMBERS: Final = range(1, MAX_FIELD_NUMBER + 1)
_KEY_TYPES: Final = {*wire.INTEGER_RANGES, "bool", "string"}


class Spans:
    """A set of numbers that is made of ranges."""

    def __init__(self, spans: Iterable[Span | str]) -> None:
        self.spans = sorted(span for span in spans if isinstance(span, Span))
        self._reach = list(accumulate((span.last for span in self.spans), max))

    def __contains__(self, number: int) -> bool:
        index = bisect_right(self.spans, number, key=lambda span: span.first)
        return index > 0 and number <= self._reach[index - 1]


def reserved_numbers(node: Message | Enum) -> Spans:
    """Returns the numbers in the node's `reserved` statements."""
    return Spans(item for statement in node.reserved for item in statement)


def check_usable(file: File) -> None:
    """Raises SourceError for the faults that make even a stored schema unusable."""
    for node, _ in file.nodes():
        if isinstance(node, Field) and node.number not in _FIELD_NUMBERS:
            raise _fault(node, f"has the number {node.number}: use one from 1 to {MAX_FIELD_NUMBER}")
        if isinstance(node, EnumValue) and node.number not in _ENUM_NUMBERS:
            raise _fault(node, f"has the number {node.number}: use one that fits in an int32")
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


def check_new(file: File) -> None:
    """Raises SourceError for the faults that are tolerated in a stored schema."""
    for node, scope in file.nodes():
        if isinstance(node, Message):
            _check_message(node)
        elif isinstance(node, Field):
            _check_field(file, node, scope)
            if node.extendee:
                _check_extension(file, node, node.extendee)
        elif isinstance(node, Enum):
            _check_spans(node, reserved_numbers(node).spans, _ENUM_NUMBERS)


def _fault(node: Node, problem: str) -> SourceError:
    return SourceError(f"{node.full_name} {problem}", node.at)


def _check_spans(node: Node, spans: Iterable[Span], valid: range) -> None:
    for span in spans:
        if span.first > span.last or span.first not in valid or span.last not in valid:
            raise _fault(node, f"has the invalid range {span.first} to {span.last}")


def _check_message(message: Message) -> None:
    extensions = [span for statement in message.extensions for span in statement.spans]
    _check_spans(message, reserved_numbers(message).spans + extensions, _FIELD_NUMBERS)
    if message.is_entry and (message.messages or message.enums or message.extends):
        raise _fault(message, "is not a valid map entry: write map<KEY, VALUE> instead")


def _check_field(file: File, field: Field, scope: str) -> None:
    owner, is_proto2 = file.symbols.get(scope), file.syntax in ("", "proto2")
    if field.label and (field.oneof or field.key_type):
        raise _fault(field, f"is {'in a oneof' if field.oneof else 'a map'}: remove '{field.label}'")
    if field.key_type and (field.oneof or field.extendee):
        raise _fault(field, "cannot be a map here: wrap the map in a message")
    is_in_entry = isinstance(owner, Message) and owner.is_entry
    if is_proto2 and not (field.label or field.oneof or field.key_type or is_in_entry):
        raise _fault(field, 'needs optional, required or repeated, or the file needs syntax = "proto3";')
    if not is_proto2 and (field.label == "required" or (field.label == "optional" and file.syntax in EDITIONS)):
        raise _fault(field, f"is {field.label}, which this syntax does not allow: remove the word")
    if field.group and not is_proto2:
        raise _fault(field, "is a group, which only proto2 allows: use a message")


def _check_extension(file: File, field: Field, extendee: Message) -> None:
    if (other := file.extension_fields[extendee.full_name, field.number]) is not field:
        raise _fault(other, f"has the number {field.number}, which {field.name} has too: use another")
    if field.is_required:
        raise _fault(field, "is an extension, so it cannot be required")
