"""The input of produce and load: a file or standard input, read piece by piece."""

import codecs
import io
import os
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any, TypeAlias

from pykbroker.cli.daily.screen import Failure
from pykbroker.cli.progress import Progress
from pykbroker.testing import tables

File: TypeAlias = "io.BufferedReader[Any]"


class _Counted(io.FileIO):
    bar: Progress

    def readinto(self, buffer: Any) -> int:
        count = super().readinto(buffer) or 0
        self.bar.add(count)
        return count


def can_be_read_twice(path: str) -> bool:
    """Such a file is checked to its end before the first record is written."""
    return path != "-" and os.path.isfile(path) and not path.startswith("/dev/")


@contextmanager
def opened(path: str) -> Iterator[File]:
    """Shows a bar while it is read. A ValueError in the block becomes a Failure that names the file."""
    with _Counted(sys.stdin.fileno(), closefd=False) if path == "-" else _Counted(path) as raw:
        size = os.fstat(raw.fileno()).st_size if raw.seekable() else 0
        with Progress(size, sys.stderr, is_wanted=size >= 1 << 20) as raw.bar:
            try:
                yield io.BufferedReader(raw)
            except ValueError as error:
                raise Failure(f"{'standard input' if path == '-' else path}: {error}") from None


def plain_lines(file: File) -> Iterator[bytes]:
    """Without their ends. Bytes stay as they are, but UTF-16 as PowerShell writes it becomes UTF-8."""
    head = file.peek(3)
    if head.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE)):
        yield from (line.removesuffix("\n").encode() for line in tables.text_lines(file))
        return
    if head.startswith(codecs.BOM_UTF8):
        file.read(3)
    if head.startswith((b"PK\x03\x04", b"\x1f\x8b")):
        raise ValueError("it is a workbook or an archive: save it as CSV, or unpack it")
    while line := file.readline(tables.MAX_PIECE):
        if len(line) == tables.MAX_PIECE:
            raise ValueError(tables.LONG_LINE)
        yield line.removesuffix(b"\n").removesuffix(b"\r")
