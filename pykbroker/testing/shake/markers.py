"""Reads the arguments shake=, shake_except= and mishap= of a test's `kafka` markers."""

from typing import NamedTuple

import pytest

from pykbroker.shake.mishaps.text import check_selection
from pykbroker.shake.target import split_broker


class Marked(NamedTuple):
    shake: bool = True
    leave_out: tuple[str, ...] = ()
    mishap: str | None = None


def read_markers(item: pytest.Item) -> Marked:
    """Returns the arguments. The marker closest to the test wins, but `shake_except` adds up. Raises ValueError."""
    shake, mishap = True, None
    leave_out: list[str] = []
    for marker in reversed(list(item.iter_markers("kafka"))):
        shake = marker.kwargs.get("shake", shake)
        mishap = marker.kwargs.get("mishap", mishap)
        leave_out += _names(marker.kwargs.get("shake_except") or ())
    if not isinstance(shake, bool):
        raise ValueError(f"shake={shake!r} is invalid: write shake=False or shake=True")
    if mishap is not None:
        if not isinstance(mishap, str):
            raise ValueError(f"mishap={mishap!r} is invalid: write one text, as in the report of --kafka-shake")
        split_broker(mishap)
    check_selection(leave_out)
    return Marked(shake, tuple(leave_out), mishap)


def _names(value: object) -> list[str]:
    names = [value] if isinstance(value, str) else value
    if not isinstance(names, list | tuple | set | frozenset) or not all(isinstance(name, str) for name in names):
        raise ValueError(f'shake_except={value!r} is invalid: write a list of names, such as ["write-outage"]')
    return list(names)
