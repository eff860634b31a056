"""Compares what a user types with keys and values as they are shown, which may differ from their stored JSON.

Encoders escape only some ASCII characters. An escape for another one, such as a letter, is shown as it is stored, so
that a search can skip all data that lacks the plain parts of its text.
"""

import json
import re
import unicodedata
from functools import cached_property, lru_cache

from pykbroker.text import json_text

_ESCAPE = re.compile(r'\\(?:u(?i:d[89ab][0-9a-f]{2})\\u(?i:d[c-f][0-9a-f]{2})|u[0-9a-fA-F]{4}|["\\/bfnrt])')
_MAY_BE_VISIBLE = re.compile(rb"\\[u/]")  # the other escapes stand for quotes, backslashes and control characters
_CACHED_ESCAPES = 4096
_ESCAPABLE = re.compile(r"""[^ -~]|["\\/<>&'+=`]""")
_SEEMS_JSON = re.compile(r'":|[\[\]{}]|[,:](?:\s|$)|\s[,:]|^[,:]')
_PUNCTUATION = re.compile(r"(\s*+[\[\]{},:]\s*+)")
_NUMBER = re.compile(r"-?[0-9]+")
_MAX_PARTS = 2  # each part of a text that is looked for costs a pass over the data
_ESCAPE_TAIL = len("u2019")
_HEX = re.compile(rb"[0-9a-f]{2}(?: [0-9a-f]{2})+")
CONTROL = re.compile(rb"[\x00-\x08\x0e-\x1a]")  # the page shows data with such a byte as hex
_SPACE = rb"\s*+"
# Spring writes these headers as big-endian integers: Java's int or long, or the bytes of a BigInteger.
_NUMERIC_HEADERS = {
    *(
        f"{prefix}original-{field}"
        for prefix in ("kafka_dlt-", "kafka_", "x-")  # dead letters, retry topics and Spring Cloud Stream
        for field in ("partition", "offset", "timestamp")
    ),
    *("retry_topic-attempts", "retry_topic-backoff-timestamp", "retry_topic-original-timestamp"),
    "kafka_deliveryAttempt",
}
_NUMERIC_HEADER_SIGNS = b"original-", b"retry_topic-", b"kafka_deliveryAttempt"  # each name has one of them
_LONG_BYTES = 8


def header_number(name: str | bytes, value: bytes | None) -> int | None:
    """Returns the number in one of Spring's binary headers, or None. Other producers write text under these names."""
    if name not in _NUMERIC_HEADERS or value is None or len(value) > _LONG_BYTES or not _is_binary(value):
        return None
    return int.from_bytes(value, signed=True)


def header_value(name: str | bytes, value: bytes | None) -> bytes:
    """Returns a header's value, or the digits of its header_number()."""
    return value or b"" if (number := header_number(name, value)) is None else b"%d" % number


def with_letters(data: bytes) -> bytes:
    """Returns JSON with visible characters in place of their escapes, as the page shows it. Other data is unchanged."""
    if not _MAY_BE_VISIBLE.search(data) or not _is_json(data):
        return data
    text = _ESCAPE.sub(lambda escape: _shown(escape[0]), data.decode("utf-8", "surrogateescape"))
    return text.encode("utf-8", "surrogateescape")


@lru_cache(_CACHED_ESCAPES)
def _shown(escape: str) -> str:
    char = _character(escape)
    return char if len(char) == 1 and char not in '"\\' and unicodedata.category(char)[0] in "LMNPS" else escape


def from_hex(text: bytes) -> bytes | None:
    """Returns the binary data that the page shows as this text, or None if there is none."""
    data = bytes.fromhex(text.decode()) if _HEX.fullmatch(text) else b""
    return data if _is_binary(data) else None


def _is_binary(data: bytes) -> bool:
    return bool(CONTROL.search(data)) or data != data.decode(errors="ignore").encode()


class TypedKey:
    """A key as a user has typed it. As JSON, its white space and escapes do not matter. A string needs no quotes."""

    def __init__(self, text: bytes) -> None:
        self._text = text
        self._json = _normalized(text)
        self._string = json_text.dumps(text.decode(errors="replace"))
        self.is_container = self._json is not None and self._json.startswith((b"{", b"["))

    def is_stored_as(self, data: bytes | None) -> bool:
        return data == self._text or (self.is_container and data is not None and _normalized(data) == self._json)

    def is_decoded_as(self, decoded_json: bytes | None) -> bool:
        shown = decoded_json and _normalized(decoded_json)
        return shown is not None and shown in (self._json, self._string)


class TypedText:
    """Finds a text as the page shows it, ignoring case, JSON's escapes, and the white space between JSON's tokens."""

    def __init__(self, text: str) -> None:
        self._folded = text.casefold()
        self._lowered = text.encode().lower()
        self._is_ascii = text.isascii()
        # The page shows the escapes of quotes and line breaks.
        unescaped = _ESCAPE.sub(lambda escape: _character(escape[0]), text)
        self._texts = {text, unescaped}
        self._has_backslash = "\\" in text
        self._seems_json = bool(_SEEMS_JSON.search(text))
        pieces = _PUNCTUATION.split(unescaped)[::2] if self._seems_json else [unescaped]
        plain = [part for piece in pieces for part in _ESCAPABLE.split(piece)]
        self._plain_parts = sorted({part.encode().lower() for part in plain}, key=len, reverse=True)[:_MAX_PARTS]
        self._needed = self._plain_parts[0]
        self._is_plain = self._needed == self._lowered
        # Data without this sign has the text only as it was typed.
        self._sign = b"\\" if any(map(str.isascii, _ESCAPABLE.findall(text))) else b"\\u"
        if unescaped != text:
            self._sign = b""
        self._binary = bytes.fromhex(text) if _HEX.fullmatch(self._lowered) else None
        self._is_number = bool(_NUMBER.fullmatch(text))

    def may_be_in(self, data: bytes) -> bool:
        """Returns False if no key, value or header that is stored in `data` shows the text."""
        if self._is_number:
            return self._lowered in data or any(map(data.__contains__, _NUMERIC_HEADER_SIGNS))
        lowered = data.lower()
        if all(map(lowered.__contains__, self._plain_parts)):
            if self._is_plain or any(pattern.search(lowered) for pattern, _ in self._spaced_patterns):
                return True
            # The spaced patterns have tried all spellings, apart from those that only case folding finds.
            if not (self._seems_json and self._is_ascii) and self._position(data, lowered) >= 0:
                return True
        return self._binary is not None and self._binary in data

    def is_in(self, data: bytes) -> bool:
        """Returns whether one key, value or header shows the text."""
        if self._binary is not None and self._binary in data and _is_binary(data):
            return True
        start = self._start(data)
        if start < 0:
            return False
        may_split_escape = self._has_backslash or b"\\" in data[max(0, start - _ESCAPE_TAIL) : start]
        return not (may_split_escape and _is_container(data)) or self._start(with_letters(data)) >= 0

    def _start(self, data: bytes) -> int:
        """Returns where the text starts, or -1."""
        lowered = data.lower()
        if self._needed not in lowered:
            return -1
        start = self._position(data, lowered)
        if start < 0 and self._seems_json:
            start = self._spaced_position(lowered)
            # Most JSON starts like this, and parsing it would take longer than the search.
            return start if start >= 0 and (data.startswith(b'{"') or _is_container(data)) else -1
        return start

    def _position(self, data: bytes, lowered: bytes) -> int:
        """Finds the text with its white space as typed. Returns -1 if it is missing."""
        if not self._is_plain and self._sign in data:
            match = self._pattern.search(lowered)
            return match.start() if match else -1
        if self._is_ascii:
            return lowered.find(self._lowered)
        # This data has no \u escape, so the exact position does not matter.
        return 0 if self._folded in data.decode(errors="replace").casefold() else -1

    def _spaced_position(self, lowered: bytes) -> int:
        """Finds the text in JSON whose white space differs only outside of strings. Returns -1 if it is missing."""
        unescaped = lowered.replace(b"\\\\", b"..").replace(b'\\"', b"..") if b"\\" in lowered else lowered
        for pattern, separators in self._spaced_patterns:
            start, quotes, match = 0, 0, pattern.search(lowered)
            while match:
                start, quotes = match.start(), quotes + unescaped.count(b'"', start, match.start())
                for group, typed in enumerate(separators, 1):
                    if match[group] != typed and (quotes + unescaped.count(b'"', start, match.start(group))) % 2:
                        break
                else:
                    return start
                match = pattern.search(lowered, start + 1)
        return -1

    @cached_property
    def _pattern(self) -> re.Pattern[bytes]:
        return re.compile(b"|".join(b"".join(map(_spellings, text)) for text in self._texts))

    @cached_property
    def _spaced_patterns(self) -> list[tuple[re.Pattern[bytes], list[bytes]]]:
        return list(map(_spaced_pattern, self._texts)) if self._seems_json else []


def _spaced_pattern(text: str) -> tuple[re.Pattern[bytes], list[bytes]]:
    """Returns a pattern with a group for each punctuation mark and any white space around it, and these as typed."""
    pieces = _PUNCTUATION.split(text)
    sources = [b"".join(map(_spellings, piece)) for piece in pieces]
    for index in range(1, len(pieces), 2):
        mark = pieces[index].strip()
        before = b"" if index == 1 and text.startswith(mark) else _SPACE
        after = b"" if index == len(pieces) - 2 and text.endswith(mark) else _SPACE
        sources[index] = b"(%b%b%b)" % (before, re.escape(mark.encode()), after)
    return re.compile(b"".join(sources)), [piece.encode() for piece in pieces[1::2]]


def _is_container(data: bytes) -> bool:
    """Returns whether the data is a JSON object or array, which the page lays out and shows without most escapes."""
    return data.lstrip().startswith((b"{", b"[")) and _is_json(data)


def _is_json(data: bytes) -> bool:
    try:
        json_text.loads(data)
    except (ValueError, RecursionError):
        return False
    return b"\0" not in data


def _spellings(char: str) -> bytes:
    """Returns a pattern for the ways to store a character in JSON, after the ASCII letters were made lower case."""
    if not _ESCAPABLE.match(char):
        return re.escape(char.lower().encode())
    spellings = {rb"\/"} if char == "/" else set()
    # After a letter, a sigma becomes a final sigma.
    for case in {char, char.lower(), char.upper(), char.upper().lower(), f"a{char.upper()}".lower()[1:]}:
        spellings |= {case.encode("utf-8", "surrogatepass"), json.dumps(case)[1:-1].encode()}
    if char.isascii():
        spellings.add(b"\\u%04x" % ord(char))
    return b"(?:%b)" % b"|".join(sorted({re.escape(spelling.lower()) for spelling in spellings}))


def _character(escape: str) -> str:
    char: str = json.loads(f'"{escape}"')
    return char if _ESCAPABLE.match(char) else escape


def _normalized(data: bytes) -> bytes | None:
    """Returns JSON in one spelling, or None for other data."""
    try:
        return None if b"\0" in data else json_text.dumps(json_text.loads(data))
    except (ValueError, RecursionError):
        return None
