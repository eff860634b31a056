"""Tells from the stored bytes that a text is not in a record's decoded JSON, so that a search need not decode it.

A piece of the text without JSON's punctuation is inside one string or number of that JSON. Unless the decoder can make
that piece up, from the schema's names or from a number, it comes from a stored string or from the base64 of stored
bytes. A clue is the longest such piece.
"""

import re
from binascii import b2a_base64
from collections.abc import Collection
from typing import Final

from pykbroker.workbench.serde.framing import AVRO_CONTAINER

CLUE_WORK: Final = 7  # the time of Clue.is_in() for a byte, as a multiple of that of a plain search
_MIN_LENGTH: Final = 3
# Stored JSON may escape a slash.
_PUNCTUATION: Final = re.compile(r'[\0- "{}\[\],:\\/\x7f]')
_END_OF_ESCAPE: Final = re.compile(r"[nrt]|[ux]?[0-9a-f]{0,4}")
_NUMBER_OR_TIME: Final = re.compile(r"(?=.*[0-9])[-+.0-9etzs]+")
_UUID: Final = re.compile(r"[-0-9a-f]+")
_BASE64: Final = re.compile(r"[a-z0-9+=]+")
# The words that the decoders add.
_OWN_WORDS: Final = (
    "true false null nan infinity base64 type value uint64 fixed32 fixed64 group string bytes key start end sequence"
)
_LOWER_CASE: Final = bytes(range(256)).lower()


def clue_of(text: str, schemas: Collection[str]) -> str:
    """Returns the clue for a text, or "" if it has none. `schemas` has the texts of all Avro and Protobuf schemas."""
    names = " ".join([_OWN_WORDS, *schemas]).casefold()
    if "fieldmask" in names or "\\u" in names:  # a FieldMask changes its paths, and an escape hides a name
        return ""
    if "google" in names or "confluent" in names:
        from pykbroker.workbench.schemas.protobuf.well_known_texts import TEXTS

        names += " ".join(TEXTS.values()).casefold()
    for piece in sorted(set(_PUNCTUATION.split(text.casefold())), key=lambda piece: (-len(piece), piece)):
        clue = _END_OF_ESCAPE.sub("", piece, count=1)
        # A text that is not ASCII is compared by case folding, which also turns some other letters into ASCII.
        is_usable = len(clue) >= _MIN_LENGTH if text.isascii() else not clue.isascii()
        if is_usable and not (schemas and _may_be_made_up(piece, names)):  # JSON stores its names and numbers
            return clue
    return ""


def _may_be_made_up(piece: str, names: str) -> bool:
    is_number = _NUMBER_OR_TIME.fullmatch(piece) or (_UUID.fullmatch(piece) and "uuid" in names)
    return bool(is_number) or all(word in names for word in re.findall(r"[^\W_]+", piece))


class Clue:
    """Looks for a result of clue_of() in stored bytes."""

    def __init__(self, clue: str) -> None:
        self._text, self._bytes = clue, clue.encode()
        # The last character of a field's base64 differs from that of the same bytes amid others.
        self._base64 = clue.rstrip("=")[:-1].encode() if _BASE64.fullmatch(clue) else None

    def is_in(self, data: bytes) -> bool:
        """Returns false only if no key or value that is stored in `data` has the clue in its decoded JSON."""
        letters = data.translate(_LOWER_CASE, b"\0")  # stored JSON may be UTF-16
        if self._bytes in letters or b"\\u" in letters or AVRO_CONTAINER in data:
            return True
        if not self._text.isascii():
            may_be_utf_16 = b'"\0' in data or b'\0"' in data
            texts = (data.decode(encoding, "replace") for encoding in ("utf-8", "latin-1"))  # Avro's bytes are Latin-1
            return may_be_utf_16 or any(self._text in text.casefold() for text in texts)
        if self._base64 is None:
            return False
        return self._base64 in b"".join([b2a_base64(data), b2a_base64(data[1:]), b2a_base64(data[2:])]).lower()
