"""A mishap with its options."""

import re
import shlex
from collections.abc import Sequence
from typing import NamedTuple

NAME_OPTIONS = ("topic", "group", "transactional_id")
_PLAIN = re.compile(r"[\w.:@/+-]{1,60}", re.ASCII)
# Four digits in a row, or six hexadecimal characters with a digit among them: a UUID, a timestamp or a process id.
RANDOM = re.compile(r"\d{4}|(?=[0-9a-f]{0,5}\d)[0-9a-f]{6}", re.IGNORECASE)


class Spec(NamedTuple):
    """A topic, group or transactional id is a name, or "#2" for the second one that is used. None stands for any."""

    name: str
    topic: str | None = None
    group: str | None = None
    transactional_id: str | None = None
    nth: int | None = None
    seconds: float | None = None
    order: str | None = None
    pace: str | None = None

    @property
    def text(self) -> str:
        _, *options = self._asdict().items()
        return " ".join([self.name, *(f"{option}={_shown(value)}" for option, value in options if value is not None)])


def _shown(value: str | float) -> str:
    if not isinstance(value, str):
        return f"{value:g}" if isinstance(value, float) else str(value)
    return value if position_in(value) else shlex.quote(value)


def position_in(address: str) -> int | None:
    """Returns 2 for "#2", and None for a name."""
    return int(address[1:]) if re.fullmatch(r"#[1-9][0-9]{0,8}", address) else None


def is_addressed(address: str | None, name: str, used: Sequence[str]) -> bool:
    """Returns whether `address` means `name`. A name that is not in `used` yet counts as the next one."""
    if address is None:
        return True
    if (position := position_in(address)) is None:
        return address == name
    return position - 1 == (used.index(name) if name in used else len(used))


def address_of(name: str, used: Sequence[str], *, by_position: bool) -> str:
    """Returns the name, or its position if it looks random or would need quotes."""
    if by_position or RANDOM.search(name) or not _PLAIN.fullmatch(name):
        return f"#{used.index(name) + 1}"
    return name
