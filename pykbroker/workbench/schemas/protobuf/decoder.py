"""Decodes the bytes of a message into Python's types."""

from collections.abc import Callable, Sequence
from typing import Any, Final, TypeAlias

from pykbroker.workbench.schemas.base import MAX_VALUE_DEPTH, DataError
from pykbroker.workbench.schemas.protobuf import special_types, wire
from pykbroker.workbench.schemas.protobuf.catalog import Catalog
from pykbroker.workbench.schemas.protobuf.tree import Enum, Field, Message, Oneof, camel_case

_UNKNOWN_TYPES: Final = {wire.VARINT: "uint64", wire.FIXED32: "fixed32", wire.FIXED64: "fixed64"}

Converter: TypeAlias = Callable[[Any], Any]  # turns a payload into a scalar
# Takes all payloads of a field or a message, the budget, and the depth of the message around them.
_Reader: TypeAlias = Callable[[Sequence[Any], wire.Budget, int], Any]
# A field, its key, whether it is one scalar, its Converter if so and otherwise its _Reader, and its payloads if it is
# absent. They are None if it is then left out.
_Step: TypeAlias = tuple[Field, str, bool, Callable[..., Any], Sequence[Any] | None]


class Decoder:
    """Decodes a schema's values. An absent field is left out if it has presence, and otherwise has its zero value.

    A message is prepared when the first value needs it. A subclass returns other forms by overriding _converter() and
    _present().
    """

    SHOWS_UNKNOWN_FIELDS = True
    PRESENTS_ALL_MESSAGES = False  # otherwise _present() gets only those with a special form

    def __init__(self, catalog: Catalog) -> None:
        self._catalog = catalog
        self._forms = catalog.forms
        self._readers: dict[Message, _Reader] = {}
        self._extension_steps: dict[Field, _Step] = {}

    def decode(self, data: bytes) -> Any:
        """Decodes the message that the indexes at the start of `data` select. Raises DataError."""
        message, content = self._catalog.read_indexes(data)
        return self._reader(message)((content,), wire.Budget(), 0)

    def _reader(self, message: Message) -> _Reader:
        return self._readers.get(message) or self._readers.setdefault(message, self._message_reader(message))

    def _message_reader(self, message: Message) -> _Reader:
        """Returns the function that decodes a message. It merges several chunks, as Protobuf specifies."""
        form, by_tag, has_extensions = self._forms[message], _by_tag(message), bool(self._catalog.extensions)
        is_presented = bool(form) or self.PRESENTS_ALL_MESSAGES
        own_steps: list[_Step] | None = None  # made on first use, because a message can contain itself

        def read(chunks: Sequence[wire.Data], budget: wire.Budget, depth: int) -> Any:
            nonlocal own_steps
            depth += 1
            if depth > MAX_VALUE_DEPTH:
                raise wire.too_deep()
            if (steps := own_steps) is None:
                steps = own_steps = [self._step(field) for field in message.fields]
            payloads, unknown = self._split(message, by_tag, chunks, budget)
            absent = len(steps) - len(payloads)
            budget.spend(1 + absent if absent > 0 else 1)
            if has_extensions:
                steps = steps + [self._extension_step(field) for field in payloads if field.extendee]
            fields: dict[str, Any] = {}
            try:
                for field, key, is_scalar, convert, default in steps:
                    if (items := payloads.get(field, default)) is not None:
                        fields[key] = convert(items[-1]) if is_scalar else convert(items, budget, depth)
            except DataError as error:
                raise wire.within(key, error) from None
            if unknown and self.SHOWS_UNKNOWN_FIELDS:
                fields |= {str(number): items[0] if len(items) == 1 else items for number, items in unknown.items()}
                return self._present(message, "", fields, budget, depth)
            return self._present(message, form, fields, budget, depth) if is_presented else fields

        return read

    def _present(self, message: Message, form: str, fields: dict[str, Any], budget: wire.Budget, depth: int) -> Any:
        if not form:
            return fields
        return self._any(fields, budget, depth) if form == "Any" else special_types.simplify(form, fields)

    def _split(
        self, message: Message, by_tag: dict[int, Field], chunks: Sequence[wire.Data], budget: wire.Budget
    ) -> tuple[wire.Payloads, dict[int, list[Any]]]:
        """Returns the payloads of the known fields, and the values of the unknown ones."""
        payloads: wire.Payloads = {}
        unknown: dict[int, list[Any]] = {}
        chosen: dict[Oneof, Field] = {}
        for chunk in chunks:
            # These fields are packed, in a oneof, groups, extensions or unknown.
            for number, kind, payload in wire.read_fields(chunk, budget, by_tag, payloads):
                field = message.by_number.get(number) or self._catalog.extensions.get((message.full_name, number))
                try:
                    items = wire.read_items(field, kind, payload, budget) if field else None
                except DataError as error:
                    raise wire.within(field.key if field else "", error) from None
                if field is None or items is None:
                    unknown.setdefault(number, []).append(_unknown(kind, payload))
                    continue
                if field.oneof and chosen.setdefault(field.oneof, field) is not field:
                    del payloads[chosen[field.oneof]]  # the last field of a oneof wins
                    chosen[field.oneof] = field
                payloads.setdefault(field, []).extend(items)
        return payloads, unknown

    def _extension_step(self, field: Field) -> _Step:
        return self._extension_steps.get(field) or self._extension_steps.setdefault(field, self._step(field))

    def _step(self, field: Field) -> _Step:
        if field.entry:
            return field, field.key, False, self._map_reader(field.entry), ()
        is_scalar, convert = self._item_function(field)
        if field.is_repeated:
            return field, field.key, False, _list_reader(is_scalar, convert), ()
        return field, field.key, is_scalar, convert, None if field.has_presence else _zero(field)

    def _map_reader(self, entry: Message) -> _Reader:
        by_tag = _by_tag(entry)
        key_field, value_field = entry.by_number.values()
        convert_key, (is_scalar, convert) = self._converter(key_field), self._item_function(value_field)
        no_key, no_value = _zero(key_field), _zero(value_field)

        def read(chunks: Sequence[wire.Data], budget: wire.Budget, depth: int) -> dict[Any, Any]:
            members = {}
            for chunk in chunks:
                payloads, unknown = self._split(entry, by_tag, (chunk,), budget)
                if 1 in unknown or 2 in unknown:
                    raise DataError("a key or a value of the map has another type than in the schema")
                key, items = convert_key(payloads.get(key_field, no_key)[-1]), payloads.get(value_field, no_value)
                try:
                    members[key] = convert(items[-1]) if is_scalar else convert(items, budget, depth)
                except DataError as error:
                    raise wire.within(wire.key_step(key), error) from None
            return members

        return read

    def _item_function(self, field: Field) -> tuple[bool, Callable[..., Any]]:
        """Returns whether the field's type is a scalar, and its Converter if so, or else its message's _Reader."""
        if isinstance(field.target, Message):
            return False, self._reader(field.target)
        return True, self._converter(field)

    def _converter(self, field: Field) -> Converter:
        """Returns the function that converts the payloads of a field which is not a message."""
        if isinstance(field.target, Enum):
            return _enum_converter(field.target)
        if field.type_name == "string":
            return _text if field.needs_utf8 else _text_or_bytes
        return wire.UNPACKERS[field.type_name]

    def _any(self, fields: dict[str, Any], budget: wire.Budget, depth: int) -> dict[str, Any]:
        """Unpacks an Any. It keeps its two raw fields if its type is unknown or its content is broken."""
        if not any(fields.values()):
            return {}
        content = self._catalog.message_for_url(fields["type_url"])
        if content is None:
            return fields
        try:
            value = self._reader(content)([memoryview(fields["value"])], budget, depth)
        except DataError:
            budget.spend(0)  # if the error was the limit on the whole value's size, this raises it again
            return fields
        return {"@type": fields["type_url"], **({"value": value} if self._forms[content] else value)}


class StandardDecoder(Decoder):
    """Follows Protobuf's JSON mapping: 64-bit integers are strings, and names are camel case unless `keeps_names`.

    Like Java's printer, it leaves out unknown fields, and rejects a value for which the mapping has no form.
    """

    SHOWS_UNKNOWN_FIELDS = False
    PRESENTS_ALL_MESSAGES = True

    def __init__(self, catalog: Catalog, *, keeps_names: bool) -> None:
        super().__init__(catalog)
        self._forms = special_types.StandardForms()
        self._keeps_names = keeps_names

    def _converter(self, field: Field) -> Converter:
        convert = super()._converter(field)
        if field.target is None and field.type_name.endswith("64"):
            return lambda payload: str(convert(payload))
        return (lambda payload: str(payload, errors="replace")) if convert is _text_or_bytes else convert

    def _present(self, message: Message, form: str, fields: dict[str, Any], budget: wire.Budget, depth: int) -> Any:
        if form in ("Timestamp", "Duration"):
            fields["seconds"] = int(fields["seconds"])
        if form == "FieldMask":
            return ",".join(map(camel_case, fields["paths"]))
        if form:
            if (value := super()._present(message, form, fields, budget, depth)) is fields:
                problem = "its type is unknown or its content is invalid" if form == "Any" else "it is out of range"
                raise DataError(f"the {form} has no JSON form, because {problem}")
            return value
        known = {
            field.name if self._keeps_names else field.json_name or camel_case(field.name): fields.pop(field.key)
            for _, field in sorted(message.by_number.items())
            if field.key in fields
        }
        return known | fields


def _by_tag(message: Message) -> dict[int, Field]:
    """Returns the fields outside a oneof, by the tag of an unpacked value."""
    return {
        number << 3 | wire.wire_type(field): field for number, field in message.by_number.items() if not field.oneof
    }


def _zero(field: Field) -> Sequence[Any]:
    """Returns the payloads that stand for an absent single value."""
    if isinstance(field.target, Message):
        return ()
    if isinstance(field.target, Enum) and field.target.is_closed:
        return [field.target.values[0].number]
    return [wire.ZEROS[wire.wire_type(field)]]


def _list_reader(is_scalar: bool, convert: Callable[..., Any]) -> _Reader:
    def read(payloads: Sequence[Any], budget: wire.Budget, depth: int) -> list[Any]:
        items: list[Any] = []
        try:
            for payload in payloads:
                items.append(convert(payload) if is_scalar else convert((payload,), budget, depth))
        except DataError as error:
            raise wire.within(f"[{len(items)}]", error) from None
        return items

    return read


def _enum_converter(enum: Enum) -> Converter:
    names = {**enum.names, 0: None} if enum.full_name == "google.protobuf.NullValue" else enum.names
    unpack = wire.UNPACKERS["int32"]
    return lambda payload: names.get(number := unpack(payload), number)


def _text(payload: wire.Data) -> str:
    try:
        return str(payload, "utf-8")
    except UnicodeDecodeError:
        raise DataError("the string is not UTF-8, so Protobuf's libraries reject this message") from None


def _text_or_bytes(payload: wire.Data) -> str | bytes:
    try:
        return str(payload, "utf-8")
    except UnicodeDecodeError:
        return special_types.InvalidString(payload)


def _unknown(kind: int, payload: Any) -> dict[str, Any]:
    """Returns an unknown field's value as {type name: value}, with a type that encodes to the same bytes again."""
    if kind in _UNKNOWN_TYPES:
        return {_UNKNOWN_TYPES[kind]: wire.unpack(_UNKNOWN_TYPES[kind], payload)}
    data = bytes(payload)
    if kind == wire.GROUP:
        return {"group": data}
    text = data.decode(errors="surrogateescape")  # a surrogate is not printable
    return {"string": text} if text.isprintable() else {"bytes": data}
