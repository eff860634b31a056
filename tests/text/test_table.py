"""Columns line up on a terminal."""

import pytest

from pykbroker.text.table import align, display_width


@pytest.mark.parametrize(
    ("text", "width"), [("", 0), ("orders", 6), ("größe", 5), ("注文", 4), ("Ａ", 2), ("e\u0301", 1), ("🚀", 2)]
)
def test_display_width(text: str, width: int) -> None:
    assert display_width(text) == width


def test_wide_and_combining_characters_do_not_shift_later_columns() -> None:
    rows = [("注文", "a"), ("cafe\u0301", "b"), ("orders", "c")]
    assert align(rows, gap=2) == ["注文    a", "cafe\u0301    b", "orders  c"]


def test_numbers_are_right_aligned_and_short_rows_are_allowed() -> None:
    rows = [("a", "1 record", "x"), ("b", "1,000 records", "y"), ("c",)]
    assert align(rows, gap=1, numeric=[1]) == ["a     1 record  x", "b 1,000 records y", "c"]


def test_no_rows_give_no_lines() -> None:
    assert align([], gap=2) == []
