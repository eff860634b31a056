"""Names what has happened to an input file that cannot be read. All readers, and so all front ends, use these words."""

import json
import re
from typing import Final

_EXPORT: Final = "export it as CSV or JSON"
# Each kind of file that is not text, with its first bytes and the remedy.
_BINARY_FORMATS: Final = {
    "a workbook or an archive": (rb"PK\x03\x04|7z\xbc\xaf|.{257}ustar(\0|  \0)", "unpack it, or " + _EXPORT),
    "compressed with gzip": (rb"\x1f\x8b", "unpack it with `gzip -d`"),
    "compressed with zstd": (rb"\x28\xb5\x2f\xfd", "unpack it with `zstd -d`"),
    "compressed with xz": (rb"\xfd7zXZ", "unpack it with `xz -d`"),
    "compressed with bzip2": (rb"BZh\d1AY&SY", "unpack it with `bzip2 -d`"),
    "compressed with LZ4": (rb"\x04\x22\x4d\x18", "unpack it with `lz4 -d`"),
    "compressed with Snappy": (rb"\xff\x06\0\0sNaPpY|\x82SNAPPY\0", "unpack it"),
    "an Excel or Word file": (rb"\xd0\xcf\x11\xe0", _EXPORT),
    "a Parquet file": (rb"PAR1.{0,16}[\0-\x08\x0e-\x1a]", _EXPORT),
    "an Avro container": (rb"Obj\x01", "convert it with `avro-tools tojson`"),
    "an Arrow file": (rb"ARROW1\0", _EXPORT),
    "an ORC file": (rb"ORC.{0,2}[\0-\x08\x0e-\x1a]", _EXPORT),
    "an SQLite database": (rb"SQLite format 3\0", _EXPORT),
    "a PDF file": (rb"%PDF-\d", _EXPORT),
    "an image": (rb"\x89PNG|\xff\xd8\xff|GIF8[79]a.{0,8}\0", _EXPORT),
}
CONFLICT_MARKER: Final = "<<<<<<< "
# What tools leave in the place of a file, by its first bytes.
_SUBSTITUTES: Final = {
    "it is a Git LFS pointer, so run `git lfs pull`": rb"version https://git-lfs",
    "it has the markers of a merge conflict in line 1. Resolve the conflict": CONFLICT_MARKER.encode(),
    "it is a web page, as from a failed download": rb"(?i)\s*<(!doctype html|html)",
    "it is a server's error message, as from a failed download": (
        rb"\s*(<\?xml[^>]*>\s*)?<Error>\s*<Code>|[45]\d\d: [A-Z][A-Za-z ]+\s*\Z"
    ),
}
_ZEROS: Final = "\0" * 16
# What follows the position of a parser's error if the text stops inside a literal, a number or an escape.
_UNFINISHED: Final = re.compile(r"|t(ru?)?|f(a(ls?)?)?|n(ul?)?|[-.]|[eE][-+]?|\\?(u[0-9a-fA-F]{0,4})?")


class Damaged(ValueError):
    """The file's syntax is broken, whatever its content is."""


def truncation(line: int, noun: str = "file") -> str:
    return f"the {noun} is incomplete: it is truncated in line {line}"


def merge_conflict(line: int) -> str:
    return f"it has the markers of a merge conflict in line {line}. Resolve the conflict"


def truncated_json(line: int) -> str:
    return f"{truncation(line)}, which is not valid JSON. Add the missing end, or copy or export the file again"


def zeros_from(line: int, remedy: str = "Copy or export it again") -> str:
    cause = f"it ends with zero bytes in line {line}, as after a crash or an interrupted copy"
    return f"the file is incomplete: {cause}. {remedy}"


def ends_with_zeros(text: str) -> bool:
    return text.endswith(_ZEROS)


def binary_format(head: bytes) -> str | None:
    """Returns the message for a file whose first bytes show that it is not text."""
    for kind, (start, remedy) in _BINARY_FORMATS.items():
        if re.match(start, head, re.DOTALL):
            return f"it is {kind}, not text: {remedy}"
    return None


def binary_data(head: bytes) -> str:
    """Returns the message for binary data without a format that binary_format() knows."""
    text = head.rstrip(b"\0")
    if len(head) - len(text) >= len(_ZEROS) and not re.search(rb"[\0-\x08]", text):
        return zeros_from(text.count(b"\n") + 1)
    return substitute(head) or f"it is binary data, not text: {_EXPORT}"


def substitute(head: bytes) -> str | None:
    """Returns what a file is that may be read as text, but hardly has the records that the user expects."""
    return next((cause for cause, start in _SUBSTITUTES.items() if re.match(start, head)), None)


def ends_early(error: json.JSONDecodeError) -> bool:
    """Returns whether the JSON text is right as far as it goes."""
    rest = error.doc[error.pos :].rstrip("\0\r\n\t ").rstrip("\ufffd")
    return error.msg.startswith("Unterminated") or (error.msg != "Extra data" and bool(_UNFINISHED.fullmatch(rest)))
