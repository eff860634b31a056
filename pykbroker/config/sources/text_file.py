"""Detects the encoding of a settings file and decodes it."""

import codecs
import re

# Byte order marks. UTF-32 must be tested first, because its mark starts with the bytes of the UTF-16 mark.
_MARKS = (
    (codecs.BOM_UTF8, "utf-8"),
    (codecs.BOM_UTF32_LE, "utf-32-le"),
    (codecs.BOM_UTF32_BE, "utf-32-be"),
    (codecs.BOM_UTF16_LE, "utf-16-le"),
    (codecs.BOM_UTF16_BE, "utf-16-be"),
)
# Control characters that indicate a binary file. Backspace and ESC are allowed, because pagers leave them in text.
_CONTROLS = frozenset(map(chr, (*range(8), *range(14, 27), *range(28, 32), 127)))


def decode(raw: bytes) -> tuple[str, set[int]]:
    """Returns the decoded text, and the numbers of the lines that fell back to Latin-1. Raises ValueError."""
    for mark, encoding in _MARKS:
        if raw.startswith(mark):
            return _checked(_decode(raw[len(mark) :], encoding)), set()
    if b"\0" in raw:
        return _checked(_decode(raw, _unmarked_utf16(raw))), set()
    try:
        return _checked(raw.decode("utf-8")), set()
    except UnicodeDecodeError:
        return _by_lines(raw)


def read_text(path: str) -> str:
    """Reads and decodes a file. Raises ValueError with a reason that does not name the path."""
    try:
        with open(path, "rb") as file:
            return decode(file.read())[0]
    except OSError as error:
        raise ValueError(error.strerror) from None


def _by_lines(raw: bytes) -> tuple[str, set[int]]:
    """Decodes each line as UTF-8, or else as Latin-1. Also returns the numbers of the Latin-1 lines."""
    lines, guessed = [], set()
    for number, line in enumerate(re.split(rb"\r\n|\r|\n", raw), 1):
        try:
            lines.append(line.decode("utf-8"))
        except UnicodeDecodeError:
            lines.append(line.decode("latin-1"))
            guessed.add(number)
    return _checked("\n".join(lines)), guessed


def _unmarked_utf16(raw: bytes) -> str:
    """Decodes UTF-16 that has no byte order mark. Zero bytes in ASCII characters show the order. Raises ValueError."""
    pairs = len(raw) // 2
    if raw[1::2].count(0) > pairs * 0.6 and raw[::2].count(0) == 0:
        return "utf-16-le"
    if raw[::2].count(0) > pairs * 0.6 and raw[1::2].count(0) == 0:
        return "utf-16-be"
    raise ValueError("it is not a text file")


def _decode(raw: bytes, encoding: str) -> str:
    try:
        return raw.decode(encoding)
    except UnicodeDecodeError as error:
        name = encoding.upper().removesuffix("-LE").removesuffix("-BE")
        raise ValueError(
            f"invalid {name} text at byte {error.start}: save the file again, preferably as UTF-8"
        ) from None


def _checked(text: str) -> str:
    if not _CONTROLS.isdisjoint(text):
        raise ValueError("it is not a text file")
    return text
