"""Aligns rows of text in columns for a terminal."""

from collections.abc import Container, Iterable, Sequence
from itertools import zip_longest


def align(rows: Iterable[Sequence[str]], *, gap: int, numeric: Container[int] = ()) -> list[str]:
    """Returns one line per row, with `gap` spaces between columns.

    `numeric` has the indexes of the columns whose cells start with a number. Those numbers are right-aligned.
    """
    columns = [_pad(cells, index in numeric) for index, cells in enumerate(zip_longest(*rows, fillvalue=""))]
    return [(" " * gap).join(row).rstrip() for row in zip(*columns, strict=True)]


def display_width(text: str) -> int:
    """Returns the terminal columns that `text` fills: two for a wide character, none for a combining mark."""
    if text.isascii():
        return len(text)
    from unicodedata import category, east_asian_width

    visible = (character for character in text if category(character) not in ("Mn", "Me", "Cf"))
    return sum(2 if east_asian_width(character) in ("W", "F") else 1 for character in visible)


def _pad(cells: Sequence[str], is_numeric: bool) -> list[str]:
    if is_numeric:
        widths = [display_width(cell.partition(" ")[0]) for cell in cells]
        widest = max(widths)
        cells = [" " * (widest - width) + cell for width, cell in zip(widths, cells, strict=True)]
    widest = max(map(display_width, cells))
    return [cell + " " * (widest - display_width(cell)) for cell in cells]
