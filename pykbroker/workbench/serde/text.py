"""Splits a file into lines of text, in the encoding in which it was saved.

CSV and JSON are UTF-8, UTF-16 or UTF-32, unless the user names the encoding. Plain lines are bytes, and are converted
only after a byte order mark or from a named encoding. Lines end with LF, CRLF or CR. A Markdown fence around plain
lines is removed. Binary data and doubtful lines are rejected. With `--input lines`, all of these are written unchanged.
"""

import codecs
import io
import re
from collections.abc import Iterable, Iterator
from typing import Any, NamedTuple, TypeAlias

from pykbroker.text import files
from pykbroker.text.files import UNDECODED
from pykbroker.workbench.serde import damage
from pykbroker.workbench.serde.options import ReadOptions

File: TypeAlias = "io.BufferedReader[Any]"
LineRun: TypeAlias = tuple[int, list[bytes]]  # consecutive lines, after the number of the first

MAX_PIECE = 100_000_000  # the most characters in a line, a CSV row or a JSON document; each is held in memory
_HEAD_BYTES = 4096
PEEK_BYTES = 1 << 20  # with a buffer of this size, peek() shows the first record of a dump, even a large one
_BLOCK_BYTES = 64 << 10
_CONTROL = re.compile(r"[\0-\x07\x0e-\x1a]")
_UNDECODED_END = re.compile(r"[^\udc00-\udcff]*+[\udc00-\udcff]{1,3}")
_CUT_CHARACTER = re.compile(r"[^\udc00-\udcff]*+[\udcc2-\udcf4][\udc80-\udcbf]{0,2}")
_LF_LINE = re.compile(r".*\n|.+")
_FENCE = re.compile(r"\s*`{3,}[ \t]*[\w+-]*")


def in_memory(data: bytes) -> File:
    return io.BufferedReader(io.BytesIO(data), min(len(data) + 1, PEEK_BYTES))


class RawText(NamedTuple):
    """Lines in which each byte that is not valid in the encoding is a surrogate, as with surrogateescape."""

    lines: Iterator[str]
    encoding: str
    has_byte_order_mark: bool


def raw_text(file: File, options: ReadOptions | None = None) -> RawText:
    """Finds the encoding. The lines have their ends, and close the file. Raises OSError, ValueError."""
    head = file.peek(_HEAD_BYTES)[:_HEAD_BYTES]
    encoding = _encoding(head, options)
    _reject_binary(head, encoding, options)
    return RawText(_lines(file, encoding), encoding, encoding in files.MARKED)


def text_lines(file: File, options: ReadOptions | None = None) -> Iterator[str]:
    """Yields the lines with their ends, and closes the file. Raises OSError, ValueError."""
    lines, encoding, _ = raw_text(file, options)
    yield from decoded_lines(lines, encoding, options)


def decoded_lines(lines: Iterable[str], encoding: str, options: ReadOptions | None) -> Iterator[str]:
    """Works like text_lines(), for the lines of raw_text()."""
    is_utf_16 = encoding.startswith("utf-16")
    for number, line in enumerate(lines, 1):
        if "\0" in line:
            _reject_zeros(line, number, encoding, options)
        if line.isascii():
            yield line
        elif is_utf_16 and files.NARROW_LINE_END.search(line):
            raise damage.Damaged(files.mixed(number))
        elif _is_decoded(line):
            yield line.removeprefix("\ufeff")  # each of several joined files may have a byte order mark
        # The file ends inside a character. The caller reports that the file is truncated.
        elif options is None and UNDECODED.match(line[-1]):
            yield UNDECODED.sub("\ufffd", line)
        else:
            raise _undecodable(line, number, encoding, options)


def line_runs(
    file: File, options: ReadOptions, *, is_literal: bool = False, keeps_empty: bool = False
) -> Iterator[LineRun]:
    """Yields the lines without their ends. Ordinary lines that arrive together stay together.

    Empty lines are left out, unless `keeps_empty` is true.
    If `is_literal` is true, binary data, a CR inside a line and Markdown fences are data. Raises OSError, ValueError.
    """
    head = file.peek(_HEAD_BYTES)[:_HEAD_BYTES]
    encoding = _encoding(head, options, "utf-8")  # a value may have zero bytes, so only a mark shows UTF-16
    advice = f" To write its lines unchanged, use {options.setting('input', 'lines')}"
    if not is_literal:
        whole = f", or {options.setting('input', 'binary')} to write the file as one record"
        _reject_binary(head, encoding, options, advice + whole)
    cr_ends_lines = _cr_ends_lines(head, encoding, is_literal=is_literal)
    numbered = enumerate(_lines(file, encoding), 1) if cr_ends_lines else _lf_lines(file, encoding)
    if is_literal:
        lines = _without_ends(numbered, keeps_empty)
    else:
        lines = _without_ends(_without_doubts(numbered, encoding, options, advice), keeps_empty)
        lines = _without_outer_fence(lines, advice)
    for number, line in lines:
        if encoding.startswith("utf-16") and (found := files.NARROW_LINE_END.search(line)):
            raise damage.Damaged(files.mixed(number + line.count("\n", 0, found.start())))
        if _is_decoded(line):
            yield number, line.encode().split(b"\n")
        elif encoding.startswith("utf-8") and not options.encoding:
            yield number, [line.encode(errors="surrogateescape")]
        else:
            raise _undecodable(line, number, encoding, options)


def is_fence(line: str) -> bool:
    """Returns whether the line opens or closes a Markdown code block."""
    return "```" in line and _FENCE.fullmatch(line.rstrip()) is not None


def _encoding(head: bytes, options: ReadOptions | None, default: str | None = None) -> str:
    """Returns the encoding of the byte order mark, or else the given one, the default, or that of the first bytes."""
    found, given = files.encoding_of(head), options.encoding if options else None
    if found in files.MARKED:
        return found
    if given in ("utf-16", "utf-32"):  # Python's decoders of these names need a byte order mark
        return found if found.startswith(given) else f"{given}-le"
    return "utf-8" if given == "utf-8-sig" else given or default or found


def _undecodable(line: str, number: int, encoding: str, options: ReadOptions | None) -> ValueError:
    problem = files.not_in(encoding, number)
    if encoding.startswith(("utf-16", "utf-32")) and _UNDECODED_END.fullmatch(line):
        return damage.Damaged(f"{problem}, because {damage.truncation(number)}")
    doubt = ". The file may also be truncated inside a character" if _CUT_CHARACTER.fullmatch(line) else ""
    if options is None or encoding in files.MARKED:  # a mark wins over the option
        return damage.Damaged(f"{problem}: correct that line, and save the file as UTF-8{doubt}")
    if options.encoding:
        return ValueError(f"{problem}: correct {options.name('encoding')}, or the file{doubt}")
    return damage.Damaged(
        f'{problem}: save the file as UTF-8 (in Excel, as "CSV UTF-8"), or name its encoding, such as '
        f"{options.setting('encoding', 'cp1252')} for Western Europe and the Americas{doubt}"
    )


def _decode_head(head: bytes, encoding: str) -> str:
    """Decodes the start of a file. Ignores an incomplete character at the end of `head`."""
    return codecs.getincrementaldecoder(encoding)(files.error_handler(encoding)).decode(head)


def _reject_binary(head: bytes, encoding: str, options: ReadOptions | None, advice: str = "") -> None:
    if (problem := binary_problem(head, encoding)) is None:
        return
    # UTF-16 without a mark has as many zero bytes as binary data.
    wide = files.encoding_of(head).replace("utf-8", "utf-16-le")
    is_wide = encoding == "utf-8" and files.WIDE_LINE_END.search(_decode_head(head, encoding)) and b"\0\0" not in head
    if options and is_wide and not binary_problem(head, wide):
        problem = f"it is UTF-16 without a byte order mark, or binary data: set {options.setting('encoding', wide)}"
    raise ValueError(f"{problem}.{advice}".removesuffix("."))


def binary_problem(head: bytes, encoding: str = "utf-8") -> str | None:
    """Returns why a file that starts with `head` is not text."""
    head = head[:_HEAD_BYTES]
    if problem := damage.binary_format(head):
        return problem
    if encoding.endswith(("-le", "-be")):  # binary data may start with zero bytes, like text without a mark
        return damage.binary_data(head) if _CONTROL.search(_decode_head(head, encoding).rstrip("\0\x1a")) else None
    if not encoding.startswith("utf-8"):
        return None
    # Text may have a few control characters. Short binary data without a newline is allowed, because it stays a
    # single value.
    text = _decode_head(head, encoding)
    controls = len(_CONTROL.findall(text))
    is_cut = b"\n" in head[:-1] or len(head) == _HEAD_BYTES
    if is_cut and controls > 1 and (controls > max(16, len(head) / 3) or not _is_decoded(text)):
        return damage.binary_data(head)
    return None


def _reject_zeros(line: str, number: int, encoding: str, options: ReadOptions | None, advice: str = "") -> None:
    """Raises Damaged if the zero bytes of a line are the rest of an interrupted copy, or are part of UTF-16."""
    if damage.ends_with_zeros(line) and "\0" not in line.rstrip("\0"):
        problem = damage.zeros_from(number)
    elif encoding.startswith(("utf-16", "utf-32")) or not files.WIDE_LINE_END.search(line):
        return
    else:
        problem = files.mixed(number)
        if options and encoding not in files.MARKED:
            problem += f". If the whole file is UTF-16, set {options.setting('encoding', 'utf-16')}"
    raise damage.Damaged(f"{problem}.{advice}".removesuffix("."))


def _lines(file: File, encoding: str) -> Iterator[str]:
    """Yields the lines with their ends, which may be CR, LF or both."""
    with io.TextIOWrapper(file, encoding, files.error_handler(encoding), newline="") as text:
        number = 0
        while line := text.readline(MAX_PIECE):
            number += 1
            if len(line) == MAX_PIECE:
                raise _too_long(number)
            yield line


def _lf_lines(file: File, encoding: str) -> Iterator[tuple[int, str]]:
    """Yields the lines with their numbers and ends. A block of ordinary lines is yielded as if it were one line."""
    number = 1
    for block in _blocks(file, encoding):
        if number > 1 and len(block) < MAX_PIECE and _is_ordinary(joined := block.replace("\r\n", "\n")):
            yield number, joined
            number += joined.count("\n")
            continue
        for line in _LF_LINE.findall(block):
            if len(line) >= MAX_PIECE:
                raise _too_long(number)
            yield number, line
            number += 1


def _is_ordinary(block: str) -> bool:
    """Returns whether none of the lines can be left out or rejected."""
    has_empty_line = block.startswith("\n") or "\n\n" in block
    return _is_decoded(block) and not (has_empty_line or "\r" in block or "\0" in block or "```" in block)


def _blocks(file: File, encoding: str) -> Iterator[str]:
    """Yields the text up to the last LF that has arrived, and finally the rest. Stops in a line that is too long."""
    decoder = codecs.getincrementaldecoder(encoding)(files.error_handler(encoding))
    unfinished: list[str] = []
    length = 0
    with file:
        while length < MAX_PIECE and (data := file.read1(_BLOCK_BYTES)):
            lines, line_feed, rest = decoder.decode(data).rpartition("\n")
            if line_feed:
                block, unfinished, length = "".join([*unfinished, lines, line_feed]), [], 0
                yield block
            unfinished.append(rest)
            length += len(rest)
    if block := "".join([*unfinished, decoder.decode(b"", final=True)]):
        yield block


def _too_long(number: int) -> ValueError:
    return ValueError(f"line {number} is too long: a line may have 100 MB at most")


def _is_decoded(line: str) -> bool:
    try:
        return line.isascii() or bool(line.encode())  # several times as fast as the search
    except UnicodeEncodeError:
        return not UNDECODED.search(line)


def _cr_ends_lines(head: bytes, encoding: str, *, is_literal: bool) -> bool:
    """Returns whether the lines end with CR. An editor may have added an LF after the last one."""
    text = _decode_head(head, encoding)
    if "\n" not in text:
        return not _CONTROL.search(text)
    body = text.rstrip("\r\n")
    return not is_literal and "\n" not in body and text.count("\r") - text.count("\r\n") > 1


def _without_doubts(
    lines: Iterable[tuple[int, str]], encoding: str, options: ReadOptions, advice: str
) -> Iterator[tuple[int, str]]:
    """Raises ValueError for a line whose zero bytes or CR may or may not be data."""
    for number, line in lines:
        if "\0" in line:
            _reject_zeros(line, number, encoding, options, advice)
        if "\r" not in line or _CONTROL.search(line):  # any byte is data in a binary value
            yield number, line
        elif "\r" in (content := line.rstrip("\r\n")):
            raise ValueError(f"line {number} has a CR inside it. If that ends a line, change it to LF.{advice}")
        else:
            yield number, content


def _without_ends(lines: Iterable[tuple[int, str]], keeps_empty: bool) -> Iterator[tuple[int, str]]:
    for number, line in lines:
        if (content := line.removesuffix("\n").removesuffix("\r")) or keeps_empty:
            yield number, content


def _without_outer_fence(lines: Iterator[tuple[int, str]], advice: str) -> Iterator[tuple[int, str]]:
    """Leaves out a Markdown code fence (```) around all lines. Keeps the fences of a text that starts without one."""
    if (first := next(lines, None)) is None:
        return
    if not is_fence(first[1]):
        yield first
        yield from lines
        return
    for number, line in lines:
        if is_fence(line):
            break
        yield number, line
    for number, line in lines:
        if line.strip():
            raise ValueError(
                f"line {number} follows the Markdown code block that starts in line {first[0]}: "
                f"remove the lines that are not records.{advice}"
            )
