"""Decodes the bytes of a message into Python's types."""

from collections.abc import Callable, Sequence
from functools import partial
from typing import Any, Final, NamedTuple, TypeAlias

from pykbroker.workbench.schemas.base import DataError
from pykbroker.workbench.schemas.protobuf import special_types, wire
from pykbroker.workbench.schemas.protobuf.catalog import Catalog
from pykbroker.workbench.schemas.protobuf.tree import Enum, Field, Message, Oneof, camel_case

_UNKNOWN_TYPES: Final = {wire.VARINT: "uint64", wire.FIXED32: "fixed32", wire.FIXED64: "fixed64"}

Converter: TypeAlias = Callable[[Any], Any]  # turns a payload into a scalar
Payloads: TypeAlias = dict[Field, list[Any]]
# Takes all payloads of a field or a message, the budget, and the depth of the message around them.
_Reader: TypeAlias = Callable[[Sequence[Any], wire.Budget, int], Any]
# A field, its key, its reader, and its payloads if it is absent. They are None if it is then left out.
_Step: TypeAlias = tuple[Field, str, _Reader, Sequence[Any] | None]


class Layout(NamedTuple):
    """A prepared message. `by_tag` has the tag of an unpacked value of each field."""

    message: Message
    form: str
    steps: list[_Step]
    by_tag: dict[int, Field]


class Decoder:
    """Decodes a schema's values. An absent field is left out if it has presence, and otherwise has its zero value.

    A message is prepared when the first value needs it. A subclass returns other forms by overriding _converter() and
    _present().
    """

    SHOWS_UNKNOWN_FIELDS = True

    def __init__(self, catalog: Catalog) -> None:
        self._catalog = catalog
        self._forms = catalog.forms
        self._layouts: dict[Message, Layout] = {}
        self._extension_steps: dict[Field, _Step] = {}

    def decode(self, message: Message, data: memoryview) -> Any:
        """Raises DataError."""
        return self._message(message, [data], wire.Budget(), 0)

    def _message(self, message: Message, chunks: Sequence[memoryview], budget: wire.Budget, depth: int) -> Any:
        """Decodes a message. Several `chunks` are merged, as Protobuf specifies."""
        depth += 1
        wire.check_depth(depth)
        _, form, steps, _ = layout = self._layouts.get(message) or self._prepare(message)
        payloads, unknown = self._split(layout, chunks, budget)
        absent = len(steps) - len(payloads)
        budget.spend(1 + absent if absent > 0 else 1)
        if self._catalog.extensions:
            steps = steps + [self._extension_step(field) for field in payloads if field.extendee]
        fields: dict[str, Any] = {}
        try:
            for field, key, read, default in steps:
                if (items := payloads.get(field, default)) is not None:
                    fields[key] = read(items, budget, depth)
        except DataError as error:
            raise wire.within(key, error) from None
        if unknown and self.SHOWS_UNKNOWN_FIELDS:
            fields |= {str(number): items[0] if len(items) == 1 else items for number, items in unknown.items()}
            form = ""
        return self._present(message, form, fields, budget, depth)

    def _present(self, message: Message, form: str, fields: dict[str, Any], budget: wire.Budget, depth: int) -> Any:
        if not form:
            return fields
        return self._any(fields, budget, depth) if form == "Any" else special_types.simplify(form, fields)

    def _split(
        self, layout: Layout, chunks: Sequence[memoryview], budget: wire.Budget
    ) -> tuple[Payloads, dict[int, list[Any]]]:
        """Returns the payloads of the known fields, and the values of the unknown ones."""
        message, _, _, by_tag = layout
        payloads: Payloads = {}
        unknown: dict[int, list[Any]] = {}
        chosen: dict[Oneof, Field] = {}
        for chunk in chunks:
            for number, kind, payload in wire.read_fields(chunk, budget):
                items: list[Any] | None = [payload]
                if (field := by_tag.get(number << 3 | kind)) is None:  # it is packed, an extension or unknown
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
                if field in payloads:
                    payloads[field] += items
                else:
                    payloads[field] = items
        return payloads, unknown

    def _prepare(self, message: Message) -> Layout:
        by_tag = {number << 3 | wire.wire_type(field): field for number, field in message.by_number.items()}
        steps = [self._step(field) for field in message.fields]
        return self._layouts.setdefault(message, Layout(message, self._forms[message], steps, by_tag))

    def _extension_step(self, field: Field) -> _Step:
        return self._extension_steps.get(field) or self._extension_steps.setdefault(field, self._step(field))

    def _step(self, field: Field) -> _Step:
        if field.entry:
            return field, field.key, self._map_reader(field.entry), ()
        if field.is_repeated:
            return field, field.key, partial(_list, self._single_reader(field)), ()
        return field, field.key, self._single_reader(field), None if field.has_presence else _zero(field)

    def _map_reader(self, entry: Message) -> _Reader:
        layout = self._prepare(entry)
        key_field, value_field = entry.by_number.values()
        read_key, read_value = self._single_reader(key_field), self._single_reader(value_field)
        no_key, no_value = _zero(key_field), _zero(value_field)

        def read(chunks: Sequence[memoryview], budget: wire.Budget, depth: int) -> dict[Any, Any]:
            members = {}
            for chunk in chunks:
                payloads, unknown = self._split(layout, [chunk], budget)
                if 1 in unknown or 2 in unknown:
                    raise DataError("a key or a value of the map has another type than in the schema")
                key = read_key(payloads.get(key_field, no_key), budget, depth)
                try:
                    members[key] = read_value(payloads.get(value_field, no_value), budget, depth)
                except DataError as error:
                    raise wire.within(wire.key_step(key), error) from None
            return members

        return read

    def _single_reader(self, field: Field) -> _Reader:
        if isinstance(field.target, Message):
            return partial(self._message, field.target)
        convert = self._converter(field)
        return lambda payloads, budget, depth: convert(payloads[-1])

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
            value = self._message(content, [memoryview(fields["value"])], budget, depth)
        except DataError:
            budget.spend(0)  # if the error was the limit on the whole value's size, this raises it again
            return fields
        return {"@type": fields["type_url"], **({"value": value} if self._forms[content] else value)}


class StandardDecoder(Decoder):
    """Follows Protobuf's JSON mapping: 64-bit integers are strings, and names are camel case unless `keeps_names`.

    Like Java's printer, it leaves out unknown fields, and rejects a value for which the mapping has no form.
    """

    SHOWS_UNKNOWN_FIELDS = False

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


def _zero(field: Field) -> Sequence[Any]:
    """Returns the payloads that stand for an absent single value."""
    if isinstance(field.target, Message):
        return ()
    if isinstance(field.target, Enum) and field.target.is_closed:
        return [field.target.values[0].number]
    return [wire.ZEROS[wire.wire_type(field)]]


def _list(read_item: _Reader, payloads: Sequence[Any], budget: wire.Budget, depth: int) -> list[Any]:
    items: list[Any] = []
    try:
        for payload in payloads:
            items.append(read_item([payload], budget, depth))
    except DataError as error:
        raise wire.within(f"[{len(items)}]", error) from None
    return items


def _enum_converter(enum: Enum) -> Converter:
    names = {**enum.names, 0: None} if enum.full_name == "google.protobuf.NullValue" else enum.names
    unpack = wire.UNPACKERS["int32"]
    return lambda payload: names.get(number := unpack(payload), number)


def _text(payload: memoryview) -> str:
    try:
        return str(payload, "utf-8")
    except UnicodeDecodeError:
        raise DataError("the string is not UTF-8, so Protobuf's libraries reject this message") from None


def _text_or_bytes(payload: memoryview) -> str | bytes:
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
