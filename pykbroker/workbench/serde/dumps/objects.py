"""Splits a dump into its JSON objects. They may be lines, items of lists, indented, or server-sent events."""

import io
import json
import re
from collections.abc import Iterator
from itertools import islice
from typing import Any

from pykbroker.text import json_text
from pykbroker.workbench.serde.damage import Damaged, ends_early, ends_with_zeros, truncation, zeros_from
from pykbroker.workbench.serde.json_file import invalid_json
from pykbroker.workbench.serde.text import MAX_PIECE

_DECODER = json_text.decoder()
# kcat's notices are part of its output under `docker run -t`. Its errors are not skipped.
_BETWEEN = re.compile(r"(?:[\s,\ufeff]+|data:|```\w*|% (?:Reached end of topic|Auto-selecting Consumer) .*)*+")


class Truncated(Damaged):
    """The text ends inside an object or a list. `is_sound` says that it is valid JSON up to there."""

    def __init__(self, line: int, *, is_sound: bool = True) -> None:
        super().__init__(f"{truncation(line, 'dump')}. Dump the topic again")
        self.line, self.is_sound = line, is_sound


def objects_in(lines: Iterator[str]) -> Iterator[tuple[int, dict[str, Any]]]:
    """Yields each object after the number of its first line. Raises ValueError."""
    lines = (line.rstrip("\r\n") + "\n" for line in lines)
    text, position, number, open_lists = "", 0, 1, 0
    while True:
        between = _BETWEEN.match(text, position)
        assert between
        number, position = number + between[0].count("\n"), between.end()
        if position == len(text):
            text, position = next(lines, ""), 0
            if not text:
                break
        elif text[position] == "{":
            fields, text, start, position = _object(text, position, number, lines)
            yield number, fields
            number += text.count("\n", start, position)
        elif text[position] == "[" or (open_lists and text[position] == "]"):
            open_lists += 1 if text[position] == "[" else -1
            position += 1
        else:
            if ends_with_zeros(text.rstrip()):
                raise Damaged(zeros_from(number))
            raise Damaged(f"line {number} is not a record: {text[position : position + 80].splitlines()[0]!r}")
    if open_lists:
        raise Truncated(number - 1)


def _object(text: str, start: int, number: int, lines: Iterator[str]) -> tuple[dict[str, Any], str, int, int]:
    """Parses the object at `start`, with more lines if needed. Also returns the new text and its range in that."""
    while True:
        try:
            fields, end = _DECODER.raw_decode(text, start)
        except RecursionError as error:
            raise invalid_json(error, number) from None
        except json.JSONDecodeError as error:
            count = text.count("\n", start)
            room = MAX_PIECE - (len(text) - start)
            more = _joined(islice(lines, 4 * count), room)  # growth by a factor keeps the time of all attempts linear
            if not more and not any(bracket in text[error.pos :] for bracket in "}]"):
                raise Truncated(number + count - 1, is_sound=ends_early(error)) from None
            if error.pos < len(text):
                raise invalid_json(error, number - text.count("\n", 0, start)) from None
            if room < 0:
                raise ValueError(f"the object in line {number} has more than 100 MB") from None
            text, start = text[start:] + more, 0
        else:
            return fields, text, start, end


def _joined(lines: Iterator[str], room: int) -> str:
    """Joins the lines up to the first that exceeds `room` characters in total."""
    text = io.StringIO()
    for line in lines:
        room -= text.write(line)
        if room < 0:
            break
    return text.getvalue()
