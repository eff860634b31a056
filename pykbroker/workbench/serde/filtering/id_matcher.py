"""Finds the places in a record whose whole value is an id, so that 4 is not 14, 4.5 or -4."""

import json
import re
from collections.abc import Callable, Collection
from typing import Any, Final, NamedTuple

from pykbroker.workbench.serde.decoding import BINARY, TEXT, Decoded
from pykbroker.workbench.serde.filtering.byte_search import ByteSearch
from pykbroker.workbench.serde.record import Record, name_bytes
from pykbroker.workbench.serde.shown import CONTROL, header_number
from pykbroker.workbench.serde.type_codecs.windows import LAYOUTS, is_window

KEY, VALUE, WORD = "key", "value", "text"  # the places that are no header and no field
_NUMBER_SIZES: Final = (4, 8)  # Java's Integer and Long
_UUID_BYTES: Final = 16
_TRACE_ID: Final = slice(3, 35)  # of the header traceparent
_STARTS_LIKE_JSON: Final = re.compile(r'\s*[{\["]')
_NO_SCHEMA: Final = (
    "The bytes are not UTF-8 text, and have no schema id. "
    "If they are Avro, Protobuf or a number, declare the topic's key_type or value_type."
)
_NESTED: Final = "A field or a header has binary data with the bytes of the id."

Decode = Callable[[Record, bool, bool], Decoded]  # gets `is_key` and `as_json`
_Path = tuple[str, ...]


class Match(NamedTuple):
    """`places` has KEY, VALUE, WORD, names of headers, and paths of fields.

    `problem` says why a key, a value or a header that has the id's bytes cannot be decoded.
    """

    places: list[str]
    problem: str | None


class IdMatcher:
    """With `names`, the id counts only in the key, the headers and the fields that have one of them."""

    def __init__(self, text: str, names: Collection[str] = ()) -> None:
        if not (text and isinstance(text, str)):
            raise ValueError(f"the id must be a string that is not empty, but is {text!r}")
        if isinstance(names, str):
            raise ValueError(f"the names must be a list, such as [{names!r}]")
        self.search = search = ByteSearch(text)
        self._text, self._names = text, frozenset(names)
        self._whole = {text.encode(), *filter(None, [search.uuid])}
        for size in _NUMBER_SIZES:
            if search.number is not None and -(256**size) <= 2 * search.number < 256**size:
                self._whole.add(search.number.to_bytes(size, signed=True))
        word = re.escape(text)
        self._word = re.compile(rf"{word}(?<![\w.-]{word})(?![\w-]|\.\w)")
        self._word_bytes = re.compile(self._word.pattern.encode())

    def match(self, record: Record, decode: Decode) -> Match:
        places, problem = [], None
        for part, data in ((KEY, record.key), (VALUE, record.value)):
            is_wanted = self._is_wanted((KEY,)) if part == KEY else self._names != {KEY}
            if data and self.may_be_in_part(data):
                paths, own_problem = self._in_part(record, data, part == KEY, decode)
                problem = problem or (own_problem if is_wanted else None)
                if part == KEY:
                    places += [KEY for path in paths if is_wanted or self._is_wanted(path)]
                else:
                    places += [".".join(path) for path in (path or (VALUE,) for path in paths) if self._is_wanted(path)]
        for stored_name, data in record.headers:
            if data and self.may_be_in_part(data):
                name = name_bytes(stored_name).decode(errors="replace")
                paths, own_problem = self._in_header(name, data)
                problem = problem or (own_problem if self._is_wanted((name,)) else None)
                places += [name for path in paths if self._is_wanted((name,), path)]
        # A name in JSON may have half a surrogate pair, which UTF-8 cannot encode.
        return Match([place.encode(errors="backslashreplace").decode() for place in dict.fromkeys(places)], problem)

    def may_be_in_part(self, data: bytes) -> bool:
        """Returns False only if this key, value or header does not have the id."""
        # Most JSON has the bytes of a small number somewhere, and this test is much faster than parsing.
        if data.startswith(b'{"') and data.endswith(b"}") and b"\\" not in data:
            return self._word_bytes.search(data) is not None
        return self.search.may_be_in(data)

    def _is_wanted(self, *paths: _Path) -> bool:
        return not self._names or any(path and {path[-1], ".".join(path)} & self._names for path in paths)

    def _in_header(self, name: str, data: bytes) -> tuple[list[_Path], str | None]:
        if header_number(name, data) is not None:  # Spring's offsets and counts of attempts
            return [], None
        if data in self._whole or (name == "traceparent" and data[_TRACE_ID] == self._text.encode()):
            return [()], None
        return self._paths(data)

    def _in_part(self, record: Record, data: bytes, is_key: bool, decode: Decode) -> tuple[list[_Path], str | None]:
        if data in self._whole:
            return [()], None
        decoded = decode(record, is_key, False)
        inner_keys = _inner_keys(data) if is_key else []
        if decoded.format not in (TEXT, BINARY):
            return self._paths(_without_window(decoded.value) if inner_keys else decoded.value)
        if not self._whole.isdisjoint(inner_keys):
            return [()], None
        if paths := [path for key in filter(_is_text, inner_keys) for path in self._paths(key)[0]]:
            return paths, None
        if decoded.format == TEXT:  # a dead letter is often broken JSON
            if not is_key and self._word.search(decoded.value):
                return [(WORD,)], None
            if not CONTROL.search(data):
                return [], None
        is_another_id = any(map(_is_bare_id, [data, *inner_keys])) or any(map(_is_text, inner_keys))
        return [], None if is_another_id and not decoded.type else decoded.problem or _NO_SCHEMA

    def _paths(self, root: Any) -> tuple[list[_Path], str | None]:
        paths, problem = [], None
        stack: list[tuple[_Path, Any]] = [((), root)]
        while stack:
            path, value = stack.pop()
            if isinstance(value, dict):
                stack += [((*path, str(name)), inner) for name, inner in reversed(value.items())]
            elif isinstance(value, list | tuple):
                stack += [(path, inner) for inner in reversed(value)]
            elif self._is_id(value):
                paths.append(path)
            elif isinstance(value, bytes):
                if self.search.is_likely_in(value) and not (_is_text(value) or _is_bare_id(value)):
                    problem = _NESTED
                stack.append((path, value.decode(errors="replace")))
            elif isinstance(value, str) and _STARTS_LIKE_JSON.match(value):  # an outbox or a dead letter wraps JSON
                try:
                    stack.append((path, json.loads(value)))
                except ValueError, RecursionError:
                    if value.lstrip().startswith("{") and self._word.search(value):
                        paths.append(path)
        return paths, problem

    def _is_id(self, value: Any) -> bool:
        if isinstance(value, str):
            return value == self._text
        if isinstance(value, int):
            return not isinstance(value, bool) and str(value) == self._text
        uuid = self.search.uuid
        return uuid is not None and getattr(value, "bytes", value) == uuid  # a UUID, or its bytes


def _inner_keys(data: bytes) -> list[bytes]:
    """Returns what is left of a key for each kind of window that it may end with."""
    ends = (len(data) - layout.numbers.size for layout in LAYOUTS.values())
    return [data[:end] for end in ends if end > 0 and is_window(data, end)]


def _without_window(key: Any) -> Any:
    is_windowed = isinstance(key, dict) and any(key.keys() == {KEY, *layout.fields} for layout in LAYOUTS.values())
    return key[KEY] if is_windowed else key


def _is_bare_id(data: bytes) -> bool:
    # A UUID rarely starts like a schema id.
    return len(data) in _NUMBER_SIZES or (len(data) == _UUID_BYTES and not data.startswith(b"\0\0"))


def _is_text(data: bytes) -> bool:
    return not CONTROL.search(data) and data == data.decode(errors="ignore").encode()
