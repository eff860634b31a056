"""The checks that need no assertion of the test."""

from typing import NamedTuple


class Damage(NamedTuple):
    """`kind` is a stable name, such as "written-twice". `text` says what happened, and `advice` what to do."""

    kind: str
    text: str
    advice: str
