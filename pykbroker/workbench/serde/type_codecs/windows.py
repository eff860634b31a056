"""Windowed keys of Kafka Streams and ksqlDB: an inner key, followed by the big-endian numbers of its window.

Kafka: WindowKeySchema and SessionKeySchema. A time window's end is not stored.
"""

import json
import struct
from collections.abc import Callable, Mapping
from functools import cache, cached_property, lru_cache
from typing import Any, Final, NamedTuple

from pykbroker.text import json_text, words
from pykbroker.workbench.schemas.base import AVRO, JSON, DataError, Schema
from pykbroker.workbench.schemas.formats import schema_class
from pykbroker.workbench.serde.type_codecs import Codec, NumberCodec, Reading

WINDOWED: Final = "Windowed"  # a format, like AVRO
STRING, PLAIN_JSON, SCHEMA_ID = "string", "json", "schema-id"  # the types that only an inner key has
_TIME_SCHEMA: Final = '{"type": "long", "logicalType": "timestamp-millis"}'
_MAX_TIME: Final = 253_402_300_799_999  # the end of the year 9999
_RANGES: Final = {"start": range(_MAX_TIME + 1), "end": range(_MAX_TIME + 1), "sequence": range(2**31)}

Window = dict[str, int]


class Layout(NamedTuple):
    """The numbers after an inner key, in their stored order. `name` is the start of a declared type."""

    name: str
    fields: tuple[str, ...]
    numbers: struct.Struct

    def split(self, data: bytes) -> tuple[bytes, Window]:
        """Returns the inner key and the window. Raises DataError."""
        size = self.numbers.size
        if len(data) < size:
            raise DataError(f"their length is {len(data)}, but the window alone has {size} bytes")
        window = dict(zip(self.fields, self.numbers.unpack(data[-size:]), strict=True))
        if problem := _problem(window):
            raise DataError(f"their last {size} bytes are not a window, because {problem}")
        return data[:-size], window

    def inner_key(self, data: bytes) -> bytes:
        """Returns the bytes that Kafka Streams hashes to choose a partition. A key without a window is unchanged."""
        try:
            return self.split(data)[0]
        except DataError:
            return data

    def window_of(self, value: Any) -> Window:
        """Returns the window of a key that a user has given as an object. Raises DataError."""
        if not isinstance(value, Mapping) or value.keys() != {"key", *self.fields}:
            fields = words.listed(["key", *self.fields])
            raise DataError(f"expected an object with the fields {fields}. To find all windows, filter by $key.key")
        window = {name: _number(name, value[name]) for name in self.fields}
        if problem := _problem(window):
            raise DataError(problem)
        return window


TIME: Final = Layout("window", ("start",), struct.Struct(">q"))
CHANGELOG: Final = Layout("window-changelog", ("start", "sequence"), struct.Struct(">qi"))
SESSION: Final = Layout("session", ("end", "start"), struct.Struct(">qq"))  # also in changelogs
LAYOUTS: Final = {layout.name: layout for layout in (TIME, CHANGELOG, SESSION)}
_BY_SIZE: Final = {layout.numbers.size: layout for layout in LAYOUTS.values()}


def is_window(data: bytes, offset: int) -> bool:
    """Returns whether the bytes from `offset` on are exactly one valid window."""
    if (layout := _BY_SIZE.get(len(data) - offset)) is None:
        return False
    try:
        layout.split(data)
    except DataError:
        return False
    return True


def layout_of(data: bytes, read: Callable[[bytes], object]) -> Layout | None:
    """Returns the layout that leaves an inner key which `read` accepts. `read` raises DataError for any other."""
    for layout in reversed(LAYOUTS.values()):  # a session's start alone is also a valid time window
        try:
            read(layout.split(data)[0])
        except DataError:
            continue
        return layout
    return None


def read_windowed[T](data: bytes, layout: Layout, inner_type: str, read: Callable[[bytes], T]) -> tuple[T, Window]:
    """Returns the result of `read` for the inner key, and the window. Raises DataError, naming a type that fits."""
    try:
        inner, window = layout.split(data)
        return read(inner), window
    except DataError as error:
        if other := layout_of(data, read):
            raise DataError(f"{error}. They fit the type {other.name}:{inner_type}") from None
        raise


def with_window(key: Any, window: Window, *, as_json: bool, is_typed: bool) -> dict[str, Any]:
    """Returns a decoded windowed key. Its times have the same form as Avro's timestamps."""
    result = {"key": key}
    for name in filter(window.__contains__, _RANGES):
        result[name] = window[name] if name == "sequence" else _time(window[name], as_json, is_typed)
    return result


def shown_key(layout: Layout, text: bytes) -> bytes:
    """Returns the JSON of a key that a user searches for, with its window spelt as it is decoded. Raises DataError."""
    try:
        value = json_text.loads(text)
    except ValueError, RecursionError:
        value = None
    try:
        window = layout.window_of(value)
    except DataError as error:
        raise DataError(f"the key does not fit the type {layout.name}:{SCHEMA_ID}: {error}") from None
    return json_text.dumps(with_window(value["key"], window, as_json=True, is_typed=False))


@lru_cache(maxsize=1024)  # many keys share a window
def _time(milliseconds: int, as_json: bool, is_typed: bool) -> Any:
    return _times().decode_bare(_times().encode_bare(milliseconds), as_json=as_json, is_typed=is_typed)


class WindowCodec(Codec):
    """A windowed key. `inner` is the codec of the inner key, or else STRING, PLAIN_JSON or SCHEMA_ID."""

    def __init__(self, layout: Layout, inner: Codec | str, inner_text: str) -> None:
        self._layout, self.inner, self._inner_text = layout, inner, inner_text
        self.format, self.message = WINDOWED, None

    @cached_property
    def schema(self) -> Schema:  # type: ignore[override]  # a plain attribute in Codec, but built only on demand
        """Describes the object that encode() takes, for the readers of files and for examples."""
        from pykbroker.workbench.schemas.example import example_of

        inner = self.inner
        kind = "string" if inner == STRING else "integer" if isinstance(inner, NumberCodec) else None
        members: dict[str, Any] = {"key": {"type": kind} if kind else {}}
        members |= {name: {"type": ["integer", "string"]} for name in self._layout.fields}
        key = example_of(inner.schema, inner.message) if isinstance(inner, Codec) else None
        example = {"key": json.loads(key or '"text"')}
        example |= {name: 0 if name == "sequence" else "2026-01-01T00:00:00Z" for name in self._layout.fields}
        # A string is allowed, so that encode() gets a key without a window, and can name the missing fields.
        text = json.dumps(
            {"type": ["object", "string"], "properties": members, "required": list(members), "examples": [example]}
        )
        return schema_class(JSON).parse(text, {})

    def encode(self, value: Any, like: bytes = b"") -> bytes:
        layout = self._layout
        if self.inner == SCHEMA_ID:
            raise DataError("that type is only for reading, so give the key as bytes")
        window = layout.window_of(value)
        return self._encode_inner(value["key"], like[: -layout.numbers.size]) + layout.numbers.pack(*window.values())

    def decode(self, data: bytes, *, as_json: bool, is_typed: bool) -> Reading:
        def read(inner: bytes) -> Reading:
            return self._decode_inner(inner, as_json, is_typed)

        (key, doubt), window = read_windowed(data, self._layout, self._inner_text, read)
        if self.inner == STRING and "\0" in key:  # every time starts with a zero byte
            other = layout_of(data, read)
            advice = f": use the type {other.name}:{STRING}" if other and other is not self._layout else ""
            doubt = f"The inner key has a zero byte, so it may be no text, or have another kind of window{advice}."
        elif self.inner == STRING and not key:
            doubt = "The inner key is empty, so the bytes may be a number without a window."
        return Reading(with_window(key, window, as_json=as_json, is_typed=is_typed), doubt)

    def _encode_inner(self, key: Any, like: bytes) -> bytes:
        if isinstance(self.inner, Codec):
            return self.inner.encode(key, like)
        if self.inner == STRING and not isinstance(key, str):
            raise DataError("the field key must be a string")
        try:
            return key.encode() if self.inner == STRING else json_text.dumps(key)
        except (TypeError, ValueError, RecursionError) as error:
            raise DataError(f"the field key cannot be encoded: {error}") from None

    def _decode_inner(self, data: bytes, as_json: bool, is_typed: bool) -> Reading:
        if isinstance(self.inner, Codec):
            try:
                return self.inner.decode(data, as_json=as_json, is_typed=is_typed)
            except DataError as error:
                raise DataError(f"without the window, {error}") from None
        try:
            text = data.decode()
            if self.inner == STRING:
                return Reading(text)
            if "\0" not in text:  # the parser would take it for UTF-16
                return Reading(json_text.loads(data) if as_json else json.loads(data))
        except ValueError, RecursionError:
            raise DataError(f"the inner key is not {'UTF-8' if self.inner == STRING else 'JSON'}") from None
        raise DataError("the inner key is not JSON")


@cache
def _times() -> Schema:
    return schema_class(AVRO).parse(_TIME_SCHEMA, {})


@cache
def _longs() -> Schema:
    return schema_class(AVRO).parse('"long"', {})


def _number(name: str, value: Any) -> int:
    try:
        stored = (_longs() if name == "sequence" else _times()).encode_bare(value)
    except DataError as error:
        raise DataError(f"the field {name}: {error}") from None
    return int(_longs().decode(stored))


def _problem(window: Window) -> str | None:
    """Returns why Kafka Streams cannot have written the window. The text has no numbers, so it is reported once."""
    for name, number in window.items():
        if number not in _RANGES[name]:
            return f"the {name} is out of range"
    return "the end is before the start" if window.get("end", _MAX_TIME) < window["start"] else None
