"""Finds the places where a record's key, headers or value have an id as a word.

Numbers, times and decimals match only as a whole, by their value.
"""

import re
from collections.abc import Callable, Collection, Iterator
from decimal import Decimal, InvalidOperation
from typing import Any, Final, NamedTuple

from pykbroker.text import json_text
from pykbroker.workbench.schemas.typed import Binary, Branch, ExactNumber, Scalar, Symbol, Time, TimeKind
from pykbroker.workbench.serde.decoding import BINARY, PLAIN_JSON, TEXT, Decoded, without_schema
from pykbroker.workbench.serde.filtering.id_search import IdSearch
from pykbroker.workbench.serde.filtering.traced_id import NUMBER_SIZES, TracedId
from pykbroker.workbench.serde.record import Record, name_bytes
from pykbroker.workbench.serde.shown import CONTROL, header_value, with_letters
from pykbroker.workbench.serde.type_codecs.windows import LAYOUTS, is_window

KEY, VALUE, WORD = "key", "value", "text"  # the places that are no header and no field
_UUID_BYTES: Final = 16
_DAY: Final = 86_400 * 10**9
_STARTS_LIKE_JSON: Final = re.compile(r'\s*[{\["]')
_JSON: Final = json_text.decoder()
_NO_SCHEMA: Final = (
    "The bytes are not UTF-8 text, and have no schema id. "
    "If they are Avro, Protobuf or a number, declare the topic's key_type or value_type."
)
_NESTED: Final = "A field or a header has binary data with the bytes of the id."

Decode = Callable[[Record, bool, bool], Decoded]  # gets `is_key` and `is_typed`
_Path = tuple[str, ...]


class Match(NamedTuple):
    """`places` has KEY, VALUE, WORD, names of headers, and paths of fields. `is_whole` is true if one is the id.

    `problem` says why a key, a value or a header that has the id's bytes cannot be decoded.
    """

    places: list[str]
    problem: str | None
    is_whole: bool = False


class _Hit(NamedTuple):
    """A place in one key, value or header. With a `problem`, it only may have the id."""

    path: _Path
    is_whole: bool
    problem: str | None = None


class IdMatcher:
    """With `names`, the id counts only in the key, the headers and the fields that have one of them, and below these.

    With `exact`, only whole values count. The constructor raises ValueError.
    """

    def __init__(self, text: str, names: Collection[str] = (), *, exact: bool = False) -> None:
        self.id = TracedId(text)
        if isinstance(names, str):
            raise ValueError(f"the names must be a list, such as [{names!r}]")
        self.search = IdSearch(self.id)
        self._names, self._is_exact = frozenset(map(str.casefold, names)), exact

    def match(self, record: Record, decode: Decode) -> Match:
        places: dict[str, None] = {}
        problem, is_whole = None, False
        for place, hit in self._wanted_hits(record, decode):
            problem = problem or hit.problem
            if not hit.problem and (hit.is_whole or not self._is_exact):
                # A name in JSON may have half a surrogate pair, which UTF-8 cannot encode.
                places[place.encode(errors="backslashreplace").decode()] = None
                is_whole |= hit.is_whole
        return Match(list(places), None if places else problem, is_whole)

    def _wanted_hits(self, record: Record, decode: Decode) -> Iterator[tuple[str, _Hit]]:
        for hit in self._in_part(record, True, decode):
            if self._is_wanted((KEY,)) or self._is_wanted(hit.path):
                yield KEY, hit
        for hit in self._in_part(record, False, decode):
            place = ".".join(hit.path) or (VALUE if hit.is_whole else WORD)
            if self._is_wanted(hit.path or (VALUE,)):
                yield place, hit
            elif not hit.path and self._names != {KEY}:
                # A value without fields, such as truncated JSON, may have the id under any name, or be a mere count.
                yield place, hit._replace(is_whole=False)
        for stored_name, data in record.headers:
            name = name_bytes(stored_name).decode(errors="replace")
            for hit in self._in_header(name, data):
                if self._is_wanted((name,)) or self._is_wanted(hit.path):
                    yield name, hit

    def _is_wanted(self, path: _Path) -> bool:
        if not self._names:
            return True
        names = list(map(str.casefold, path))  # services in different languages write orderId and OrderId
        starts = (".".join(names[: end + 1]) for end in range(len(names)))
        return not self._names.isdisjoint([*names, *starts])

    def _in_header(self, name: str, data: bytes | None) -> Iterator[_Hit]:
        if self.id.is_word_in(name):
            yield _Hit((), False)
        if data and self.search.may_be_in_part(data):
            yield from self._in_bytes(header_value(name, data))

    def _in_part(self, record: Record, is_key: bool, decode: Decode) -> Iterator[_Hit]:
        data = record.key if is_key else record.value
        if data is None or not self.search.may_be_in_part(data):
            return
        if self._is_id(data):
            yield _Hit((), True)
            return
        decoded = decode(record, is_key, True)
        if decoded.format not in (TEXT, BINARY):
            yield from (hits := list(self._in_tree(decoded.value)))
            if self.id.is_json and not hits:
                yield from self._in_json(_as_text(decode(record, is_key, False)) if decoded.has_schema else data)
            return
        inner_keys = _inner_keys(data) if is_key else []
        for inner in inner_keys:
            if inner in self.id.binaries or _is_text(inner):
                yield from self._in_bytes(inner)
        yield from self._in_tree(data.decode(errors="replace"))
        if (decoded.format == BINARY or CONTROL.search(data)) and self.search.may_be_hidden_in(data):
            is_another_id = any(map(_is_bare_id, [data, *inner_keys])) or any(map(_is_text, inner_keys))
            if decoded.type or not is_another_id:
                yield _Hit((), False, decoded.problem or _NO_SCHEMA)

    def _is_id(self, data: bytes) -> bool:
        return data in self.id.binaries or self.id.equals(data.decode(errors="replace"))

    def _in_bytes(self, data: bytes) -> Iterator[_Hit]:
        """Searches data that has no schema."""
        if self._is_id(data):
            yield _Hit((), True)
        elif (decoded := without_schema(data)).format == PLAIN_JSON:
            yield from (hits := list(self._in_tree(decoded.value)))
            if self.id.is_json and not hits:
                yield from self._in_json(data)
        else:
            yield from self._in_tree(data.decode(errors="replace"))
            if self.search.may_be_hidden_in(data, is_strict=True) and not (_is_text(data) or _is_bare_id(data)):
                yield _Hit((), False, _NESTED)

    def _in_json(self, data: bytes) -> Iterator[_Hit]:
        if self.id.is_piece_of_json(with_letters(data).decode(errors="replace")):
            yield _Hit((), False)

    def _in_tree(self, root: Any) -> Iterator[_Hit]:
        traced = self.id
        stack: list[tuple[_Path, Any]] = [((), root)]
        while stack:
            path, value = stack.pop()
            if isinstance(value, str):
                yield from self._in_text(path, value)
            elif isinstance(value, dict):
                members = [((*path, str(name)), inner) for name, inner in json_text.pairs_of(value)]
                yield from (_Hit(inner, False) for inner, _ in members if traced.is_word_in(inner[-1]))
                stack += reversed(members)
            elif isinstance(value, list | tuple):
                stack += [(path, inner) for inner in reversed(value)]
            elif isinstance(value, Branch):
                stack.append((path, value.value))
            elif isinstance(value, Symbol):
                stack.append((path, value.shown))
            elif isinstance(value, Binary):
                if value.data == traced.base64 or (isinstance(value.shown, str) and traced.equals(value.shown)):
                    yield _Hit(path, True)
                else:
                    yield from (hit._replace(path=path + hit.path) for hit in self._in_bytes(value.data))
            elif self._has_value(value):
                yield _Hit(path, True)

    def _in_text(self, path: _Path, text: str) -> Iterator[_Hit]:
        if self.id.equals(text):
            yield _Hit(path, True)
            return
        hits = []
        if _STARTS_LIKE_JSON.match(text):  # an outbox or a dead letter wraps JSON
            try:
                hits = list(self._in_tree(_JSON.decode(text)))
            except ValueError, RecursionError:
                hits = []  # it is only text
        yield from (hit._replace(path=path + hit.path) for hit in hits)
        if not hits and self.id.is_word_in(text):
            yield _Hit(path, False)

    def _has_value(self, value: Any) -> bool:
        """Compares a number, a time, a Boolean or null."""
        traced = self.id
        if type(value) is int:
            return value == traced.number
        if isinstance(value, Time) and (time := traced.time) and time.length <= _DAY:
            # A timestamp without a zone is in UTC, as it is shown.
            is_same_kind = value.kind == time.kind or (value.kind, time.kind) == (TimeKind.INSTANT, TimeKind.LOCAL)
            return is_same_kind and value.nanos == time.nanos
        if isinstance(value, ExactNumber) and value.number == traced.number:
            return True
        shown = value.shown if isinstance(value, Scalar) else value
        text = shown if isinstance(shown, str) else json_text.dumps(shown).decode()
        if traced.number is None or isinstance(shown, str | bool) or shown is None:
            return traced.equals(text)
        try:
            return Decimal(text) == traced.number
        except InvalidOperation:  # the exponent is out of range
            return False


def _as_text(decoded: Decoded) -> bytes:
    try:
        return decoded.as_text().encode()
    except ValueError:  # it is too large to be shown
        return b""


def _inner_keys(data: bytes) -> list[bytes]:
    """Returns what is left of a key for each kind of window that it may end with."""
    ends = (len(data) - layout.numbers.size for layout in LAYOUTS.values())
    return [data[:end] for end in ends if end > 0 and is_window(data, end)]


def _is_bare_id(data: bytes) -> bool:
    # A UUID rarely starts like a schema id.
    return len(data) in NUMBER_SIZES or (len(data) == _UUID_BYTES and not data.startswith(b"\0\0"))


def _is_text(data: bytes) -> bool:
    return not CONTROL.search(data) and data == data.decode(errors="ignore").encode()
