"""Encodes Python's types, or their JSON forms, as the bytes of a message."""

import re
from collections.abc import Callable, Mapping
from operator import attrgetter
from typing import Any, Final, TypeAlias

from pykbroker.workbench.schemas.base import MAX_VALUE_DEPTH, DataError
from pykbroker.workbench.schemas.protobuf import scalars, special_types, wire
from pykbroker.workbench.schemas.protobuf.catalog import Catalog
from pykbroker.workbench.schemas.protobuf.tree import MAX_FIELD_NUMBER, Enum, Field, Message, Oneof

_DATE_FIELDS = ("year", "month", "day")
_FIELD_NUMBER: Final = re.compile(r"[1-9][0-9]{0,8}")
_UNKNOWN_KINDS: Final = {
    "uint64": wire.VARINT,
    "fixed32": wire.FIXED32,
    "fixed64": wire.FIXED64,
    "string": wire.LENGTH,
    "bytes": wire.LENGTH,
    "group": wire.GROUP,
}
_NULLABLE: Final = ("google.protobuf.Value", "google.protobuf.NullValue")
_NUMBER: Final = attrgetter("number")
_AS_SECONDS, _AS_NANOS = wire.tagger(1, wire.VARINT), wire.tagger(2, wire.VARINT)

# Takes the value, the budget and the depth of the enclosing message. Raises DataError.
_Writer: TypeAlias = Callable[[Any, wire.Budget, int], bytes]


class Encoder:
    """Encodes the messages of a catalog. Each message and each field gets its writer when the first value needs it.

    With `is_standard`, it accepts Protobuf's JSON mapping as Java's parser reads it, and no other forms.
    """

    def __init__(self, catalog: Catalog, *, is_standard: bool = False) -> None:
        self._catalog, self._is_standard = catalog, is_standard
        self._forms = special_types.StandardForms() if is_standard else catalog.forms
        self._writers: dict[Message, _Writer] = {}

    def encode(self, message: Message, value: Any) -> bytes:
        """Encodes a message, with its fields in the order of their numbers. Raises DataError."""
        return self._writer(message)(value, wire.Budget(), 0)

    def _writer(self, message: Message) -> _Writer:
        return self._writers.get(message) or self._writers.setdefault(message, self._message_writer(message))

    def _message_writer(self, message: Message) -> _Writer:
        form, is_standard = self._forms[message], self._is_standard
        is_date = message.full_name == "google.type.Date" and not is_standard
        required = [field for field in message.fields if field.is_required]
        known: dict[str, tuple[Field, _Writer]] = {}  # by the keys that have named a field so far

        def write(value: Any, budget: wire.Budget, depth: int) -> bytes:
            depth += 1
            if depth > MAX_VALUE_DEPTH:
                raise wire.too_deep()
            if form and is_standard:
                special_types.check_standard(form, value)
            if form == "Timestamp" and type(value) is str:  # most tables have one, so it skips the loop below
                budget.spend(2)
                return _timestamp(*special_types.seconds_and_nanos(value))
            if form == "Any" and isinstance(value, Mapping) and "@type" in value:
                value = self._any(value, budget, depth)
            members = special_types.expand(form, value) if form else value
            if not isinstance(members, (dict, Mapping)):  # the test for dict is much faster
                raise scalars.mismatch(f"an object with the fields of {message.full_name}", value)
            encoded: dict[Field, bytes] = {}
            unknown = []
            chosen: dict[Oneof, Field] = {}
            for key, member in members.items():
                budget.spend()
                try:
                    if (entry := known.get(key)) is None:
                        if (found := self._find(message, key)) is None:
                            if is_standard or not _FIELD_NUMBER.fullmatch(key) or int(key) > MAX_FIELD_NUMBER:
                                raise _no_field(message)
                            unknown.append(_unknown(int(key), member, budget))
                            continue
                        entry = known[key] = found, self._field_writer(found)
                    field, write_field = entry
                    if member is None and members is value and not _takes_null(field):
                        continue
                    if field in encoded:
                        raise DataError(f"the field {field.name} is given twice")
                    if field.oneof and (other := chosen.setdefault(field.oneof, field)) is not field:
                        raise DataError(f"{other.name} is set too, but the oneof {field.oneof.name} allows one field")
                    encoded[field] = write_field(member, budget, depth)
                except DataError as error:
                    # If the value was given in a special form, such as a datetime, the error's path omits the message's
                    # fields, because the user did not write them.
                    step = "" if members is not value else key[:100] if isinstance(key, str) else wire.key_step(key)
                    raise wire.within(step, error) from None
            if form in ("Timestamp", "Duration") and members is value:
                seconds, nanos = (scalars.integer("int64", value.get(name) or 0) for name in ("seconds", "nanos"))
                special_types.check_range(form, seconds, nanos)
            if is_date:
                special_types.check_date(*(scalars.integer("int32", value.get(name) or 0) for name in _DATE_FIELDS))
            for field in required:
                if field not in encoded:
                    raise DataError("the field is required, but has no value", field.name)
            return b"".join([*map(encoded.__getitem__, sorted(encoded, key=_NUMBER)), *unknown])

        return write

    def _find(self, message: Message, key: Any) -> Field | None:
        if not isinstance(key, str):
            raise scalars.mismatch("a field's name", key)
        if key in message.by_name or not (key.startswith("[") and key.endswith("]")):
            return message.by_name.get(key)
        field = self._catalog.symbols.get(key[1:-1])
        is_extension = isinstance(field, Field) and field.extendee and field.extendee.full_name == message.full_name
        return field if is_extension and isinstance(field, Field) else None

    def _field_writer(self, field: Field) -> _Writer:
        if field.entry:
            return self._map_writer(field.number, field.entry)
        if field.is_repeated:
            return self._list_writer(field)
        kind = wire.wire_type(field)
        write_payload, tagged = self._payload_writer(field), wire.tagger(field.number, kind)
        # A field without presence is left out if it is zero.
        zero = None if field.has_presence else b"\0" if kind == wire.VARINT else wire.ZEROS.get(kind)
        encode = None if field.target else self._scalar_encoder(field)  # calling it directly is faster

        def write(value: Any, budget: wire.Budget, depth: int) -> bytes:
            payload = encode(value) if encode else write_payload(value, budget, depth)
            return b"" if payload == zero else tagged(payload)

        return write

    def _list_writer(self, field: Field) -> _Writer:
        write_payload = self._payload_writer(field)
        tagged = wire.tagger(field.number, wire.LENGTH if field.is_packed else wire.wire_type(field))

        def write(value: Any, budget: wire.Budget, depth: int) -> bytes:
            if not isinstance(value, list | tuple):
                raise scalars.mismatch("a list", value)
            budget.spend(len(value))
            payloads: list[bytes] = []
            try:
                for item in value:
                    payloads.append(write_payload(item, budget, depth))
            except DataError as error:
                raise wire.within(f"[{len(payloads)}]", error) from None
            return tagged(b"".join(payloads)) if field.is_packed and payloads else b"".join(map(tagged, payloads))

        return write

    def _map_writer(self, number: int, entry: Message) -> _Writer:
        key_field, value_field = entry.by_number.values()
        write_key, write_value = self._payload_writer(key_field), self._payload_writer(value_field)
        as_key, as_value = wire.tagger(1, wire.wire_type(key_field)), wire.tagger(2, wire.wire_type(value_field))
        as_entry = wire.tagger(number, wire.LENGTH)

        def write(members: Any, budget: wire.Budget, depth: int) -> bytes:
            if not isinstance(members, Mapping):
                raise scalars.mismatch("an object", members)
            budget.spend(3 * len(members))  # each map entry counts as three items (entry, key, value), as in decoding
            entries = []
            for key, value in members.items():
                try:
                    pair = as_key(write_key(key, budget, depth)) + as_value(write_value(value, budget, depth))
                except DataError as error:
                    raise wire.within(wire.key_step(key), error) from None
                entries.append(as_entry(pair))
            return b"".join(entries)

        return write

    def _payload_writer(self, field: Field) -> _Writer:
        target = field.target
        if isinstance(target, Message):
            return self._writer(target)
        if isinstance(target, Enum):
            return lambda value, budget, depth: wire.varint(scalars.enum_number(target, value))
        encode = self._scalar_encoder(field)
        return lambda value, budget, depth: encode(value)

    def _scalar_encoder(self, field: Field) -> Callable[[Any], bytes]:
        if self._is_standard:
            return scalars.STANDARD_ENCODERS[field.type_name]
        is_proto2_string = field.type_name == "string" and not field.needs_utf8
        return scalars.proto2_string if is_proto2_string else scalars.ENCODERS[field.type_name]

    def _any(self, value: Mapping[Any, Any], budget: wire.Budget, depth: int) -> dict[str, Any]:
        content = self._catalog.message_for_url(value["@type"])
        if content is None:
            raise wire.within(
                "@type", scalars.mismatch("a message that the schema declares or imports", value["@type"])
            )
        members = {key: member for key, member in value.items() if key != "@type"}
        if self._forms[content] and list(members) != ["value"]:
            raise DataError(f'an Any that holds a {content.full_name} must have the keys "@type" and "value"')
        payload = self._writer(content)(members["value"] if self._forms[content] else members, budget, depth)
        return {"type_url": value["@type"], "value": payload}


def _timestamp(seconds: int, nanos: int) -> bytes:
    start = _AS_SECONDS(wire.varint(seconds)) if seconds else b""
    return start + _AS_NANOS(wire.varint(nanos)) if nanos else start


def _takes_null(field: Field) -> bool:
    return not field.is_repeated and field.describe_type() in _NULLABLE


def _no_field(message: Message) -> DataError:
    names = ", ".join(field.name for field in message.fields[:20]) + (", ..." if len(message.fields) > 20 else "")
    advice = f": use one of {names}" if names else ""
    return DataError(f"{message.full_name} has no such field{advice}", is_unknown_field=True)


def _unknown(number: int, value: Any, budget: wire.Budget) -> bytes:
    """Encodes a field that decoding has shown under its number."""
    encoded = []
    for item in value if isinstance(value, list) else [value]:
        budget.spend()
        if not isinstance(item, Mapping) or len(item) != 1 or next(iter(item)) not in _UNKNOWN_KINDS:
            raise scalars.mismatch(f"an object with one of the keys {', '.join(_UNKNOWN_KINDS)}", item)
        ((type_name, given),) = item.items()
        payload = scalars.ENCODERS["bytes" if type_name == "group" else type_name](given)
        encoded.append(wire.tagged(number, _UNKNOWN_KINDS[type_name], payload))
    return b"".join(encoded)
