"""Compares two files by the rules of Confluent's registry, with its error types and paths."""

from typing import Final

from pykbroker.workbench.schemas.base import Incompatibility
from pykbroker.workbench.schemas.protobuf import wire
from pykbroker.workbench.schemas.protobuf.tree import Field, File, Message, Scope

_FAMILIES: Final = (
    ("int32", "int64", "uint32", "uint64", "bool"),
    ("sint32", "sint64"),
    ("fixed32", "sfixed32"),
    ("fixed64", "sfixed64"),
    ("string", "bytes"),
    ("float",),
    ("double",),
)
_FAMILY_OF: Final = {name: family for family in _FAMILIES for name in family}
MAX_PROBLEMS: Final = 1000

Pair = tuple[Message, Message]  # the reader's message and the writer's


class Comparison:
    """The `problems` that a reader has with a writer's data, and the `pairs` of messages that were compared."""

    def __init__(self, reader: File, writer: File) -> None:
        self._reader, self._writer = reader, writer
        self.problems: list[Incompatibility] = []
        self._count = 0  # counts all problems, including those beyond MAX_PROBLEMS
        self.pairs: list[Pair] = []
        # Maps each pair of messages to the pairs that depend on it. Pairs are processed with a queue instead of
        # recursion, because chains of messages can be long or circular.
        self._users: dict[Pair, list[Pair]] = {}
        self._imported_fields: list[tuple[Pair, Message, Field]] = []
        self._compare()

    def _compare(self) -> None:
        reader, writer = self._reader, self._writer
        if reader.full_name != writer.full_name:
            new, old = reader.full_name or "missing", writer.full_name or "missing"
            problem = f"The package is {new} in {{reader}}, but {old} in {{writer}}."
            self._report(
                "PACKAGE_CHANGED", "", problem, "Keep the package, or register the schema under a new subject."
            )
        self._compare_nested(reader, writer, None)
        broken = []
        for pair in self.pairs:
            count = self._count
            self._compare_messages(pair)
            if self._count > count:
                broken.append(pair)
        seen = set(broken)
        for pair in broken:
            users = set(self._users[pair]) - seen
            seen |= users
            broken += users
        for targets, message, field in self._imported_fields:
            if targets in seen:
                self._report(
                    "FIELD_NAMED_TYPE_CHANGED",
                    _path(message, field),
                    f"The field {_name(message, field)} has the imported type {targets[0].full_name}, "
                    "whose version in {reader} cannot read the one in {writer}.",
                    "Refer to a compatible version of the imported file.",
                )

    def _report(self, code: str, path: str, problem: str, remedy: str) -> None:
        self._count += 1
        if self._count <= MAX_PROBLEMS:
            self.problems.append(Incompatibility(code, f"#/{path}", problem, remedy))

    def _enqueue(self, pair: Pair, user: Pair | None) -> None:
        if pair not in self._users:
            self._users[pair] = []
            self.pairs.append(pair)
        if user:
            self._users[pair].append(user)

    def _compare_nested(self, reader: Scope, writer: Scope, user: Pair | None) -> None:
        messages = {message.name: message for message in reader.messages}
        for old in writer.messages:
            if old.is_entry:
                continue
            if old.name in messages:
                self._enqueue((messages[old.name], old), user)
            else:
                problem = f"The message {old.local_name} of {{writer}} is missing in {{reader}}."
                self._report("MESSAGE_REMOVED", _path(old), problem, "Keep it under its name, even if it is unused.")

    def _compare_messages(self, pair: Pair) -> None:
        reader, writer = pair
        self._compare_oneofs(reader, writer)
        for number in sorted(reader.by_number.keys() | writer.by_number.keys()):
            new, old = reader.by_number.get(number), writer.by_number.get(number)
            if new and old:
                self._compare_fields(pair, new, old)
            elif new and new.is_required:
                problem = f"The field {_name(reader, new)} is required in {{reader}}, but missing in {{writer}}."
                self._report(
                    "REQUIRED_FIELD_ADDED", _path(reader, new), problem, "Add and remove only optional fields."
                )
            elif old and old.is_required:
                problem = f"The field {_name(writer, old)} is required in {{writer}}, but missing in {{reader}}."
                self._report(
                    "REQUIRED_FIELD_REMOVED", _path(writer, old), problem, "Add and remove only optional fields."
                )
        self._compare_nested(reader, writer, pair)

    def _compare_oneofs(self, reader: Message, writer: Message) -> None:
        for oneof in reader.oneofs:
            old_fields = [writer.by_number[field.number] for field in oneof.fields if field.number in writer.by_number]
            origins = list({old.oneof or old: old.name for old in old_fields}.values())
            if len(origins) > 1:
                is_multiple = sum(old.oneof is None for old in old_fields) > 1
                self._report(
                    "MULTIPLE_FIELDS_MOVED_TO_ONEOF" if is_multiple else "FIELD_MOVED_TO_EXISTING_ONEOF",
                    f"{_path(reader)}/{oneof.name}",
                    f"The fields {origins[0]} and {origins[1]} of {reader.local_name} can both be set in {{writer}}, "
                    f"but are in the oneof {oneof.name} in {{reader}}.",
                    "Leave existing fields where they are, and give the oneof new fields.",
                )
        names = {oneof.name for oneof in reader.oneofs}
        for oneof in writer.oneofs:
            removed = [field for field in oneof.fields if field.number not in reader.by_number]
            # Removed fields are reported unless the whole oneof was removed, which is allowed.
            if oneof.name in names or len(removed) < len(oneof.fields):
                for old in removed:
                    problem = (
                        f"The field {_name(writer, old)} of the oneof {oneof.name} in {{writer}} "
                        "is missing in {reader}."
                    )
                    self._report(
                        "ONEOF_FIELD_REMOVED", _path(writer, old), problem, "Keep it, and mark it [deprecated = true]."
                    )

    def _compare_fields(self, pair: Pair, new: Field, old: Field) -> None:
        parts = [(new, old)]
        if new.entry and old.entry:
            parts = list(zip(new.entry.by_number.values(), old.entry.by_number.values(), strict=True))
        for new_part, old_part in parts:
            code = _type_change(new_part, old_part)
            if not code and not new.entry and _is_numeric_label_change(new, old):
                code = "FIELD_NUMERIC_LABEL_CHANGED"
            if code:
                self._report(
                    code,
                    _path(pair[0], new),
                    f"The field {_name(pair[0], new)} is {_declaration(new)} in {{reader}}, "
                    f"but {_declaration(old)} in {{writer}}.",
                    "Leave it as it is, or add a field with a new number and reserve the old one.",
                )
            elif isinstance(new_part.target, Message) and isinstance(old_part.target, Message):
                self._follow(pair, new, (new_part.target, old_part.target))

    def _follow(self, pair: Pair, field: Field, targets: Pair) -> None:
        """Compares the messages of a field, unless they are compared anyway as declarations of the two files."""
        is_local = targets[0].full_name in self._reader.symbols and targets[1].full_name in self._writer.symbols
        if field.group:
            self._enqueue(targets, pair)
        elif not is_local and targets[0] is not targets[1]:
            self._enqueue(targets, pair)
            self._imported_fields.append((targets, pair[0], field))


def _type_change(new: Field, old: Field) -> str | None:
    if _kind(new) != _kind(old):
        return "FIELD_KIND_CHANGED"
    if isinstance(new.target, Message) and isinstance(old.target, Message):
        return None if new.target.local_name == old.target.local_name else "FIELD_NAMED_TYPE_CHANGED"
    return None if is_same_family(new, old) else "FIELD_SCALAR_KIND_CHANGED"


def _is_numeric_label_change(new: Field, old: Field) -> bool:
    """Returns whether a numeric field's label, such as `repeated`, has changed.

    Confluent compares the labels only if both fields have an explicit one.
    """
    is_number = wire.wire_type(new) not in (wire.LENGTH, wire.GROUP)
    return bool(is_number and new.label and old.label and new.label != old.label)


def is_same_family(new: Field, old: Field) -> bool:
    """Returns whether two scalar or enum fields share an encoding."""
    return wire.scalar_type(new) in _FAMILY_OF[wire.scalar_type(old)]


def _kind(field: Field) -> str:
    if not isinstance(field.target, Message):
        return "scalar"
    return "map" if field.entry else "group" if field.is_delimited else "message"


def _name(message: Message, field: Field) -> str:
    return f"{message.local_name}.{field.name} (number {field.number})"


def _declaration(field: Field) -> str:
    return field.describe_type() if field.entry else f"{field.label} {field.describe_type()}".lstrip()


def _path(message: Message, field: Field | None = None) -> str:
    path = message.local_name.replace(".", "/")
    if field is None:
        return path
    return f"{path}/{field.oneof.name}/{field.number}" if field.oneof else f"{path}/{field.number}"
