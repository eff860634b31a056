"""Parses the text of a mishap, such as "evict-before-commit group=mailer nth=1"."""

import re
import shlex
from collections.abc import Iterable
from importlib import import_module
from typing import Any

from pykbroker.text.near_names import most_similar
from pykbroker.workbench.shake import loss_check
from pykbroker.workbench.shake.mishaps import NAMES
from pykbroker.workbench.shake.mishaps.mishap import Mishap
from pykbroker.workbench.shake.mishaps.spec import Spec, position_in

MAX_SECONDS = 600


def check_names(names: Iterable[str]) -> None:
    """Raises ValueError unless each of `names` is the name of a mishap."""
    for name in names:
        if name not in NAMES:
            similar = most_similar(str(name).lower().partition(" ")[0], NAMES)
            advice = f"did you mean {similar!r}?" if similar else f"use one of {', '.join(NAMES)}"
            raise ValueError(f"there is no mishap {name!r}: {advice}")


def check_selection(
    leave_out: Iterable[str] | None, also: Iterable[str] | None = None, only: Iterable[str] | None = None
) -> None:
    """Raises ValueError for an invalid entry of the mishaps to leave out, to add, or to try alone."""
    for entry in (*(leave_out or ()), *(only or ())):
        parse_exception(entry)
    check_names(name for name in also or () if name != "all")


def read_entries(values: Iterable[str]) -> list[str]:
    """Returns the entries in the values of --shake-except or --shake-only. Raises ValueError."""
    check_selection(entries := split_entries(values))
    return entries


def read_added(values: Iterable[str]) -> list[str]:
    """Returns the names in the values of --shake-also. Raises ValueError."""
    check_selection(None, names := split_entries(values))
    return names


def split_entries(values: Iterable[str]) -> list[str]:
    """Splits at the commas that are outside quotes."""
    return [entry.strip() for text in values for entry in re.split(r""",(?=(?:[^'"]|'[^']*'|"[^"]*")*$)""", text)]


def parse_exception(entry: str) -> Spec:
    """Parses an entry of the mishaps to leave out, such as "aborted-input topic=orders". Raises ValueError."""
    check_names([(spec := parse(entry)).name])
    if (spec.nth, spec.seconds, spec.order) != (None, None, None):
        kept = spec._replace(nth=None, seconds=None, order=None).text
        raise ValueError(
            f"a mishap is chosen or left out for a whole topic or group: write {kept!r} instead of {entry!r}"
        )
    return spec


def kind_of(name: str) -> type[Mishap]:
    """Returns the class of a mishap. Raises ValueError."""
    check_names({name} - {loss_check.NAME})
    path = "loss_check.rejection" if name == loss_check.NAME else f"mishaps.{name.replace('-', '_')}"
    module = import_module(f"pykbroker.workbench.shake.{path}")
    kind: type[Mishap] = getattr(module, name.title().replace("-", ""))
    return kind


def parse(text: str) -> Spec:
    """Raises ValueError, whose message names the invalid part."""
    try:
        parts = shlex.split(text) if isinstance(text, str) else []
    except ValueError:
        raise ValueError(f"the mishap {text!r} has a quote that is not closed, or ends with a backslash") from None
    if not parts:
        raise ValueError(f'a mishap is a text such as "evict-before-commit group=mailer nth=1", not {text!r}')
    name, *options = parts
    allowed = kind_of(name).OPTIONS
    values: dict[str, Any] = {}
    for part in options:
        option, _, value = part.partition("=")
        if option not in allowed:
            raise ValueError(f"{name} has no option {option!r}: it takes {', '.join(f'{each}=' for each in allowed)}")
        if option in values:
            raise ValueError(f"{option}= is given twice in {text!r}")
        values[option] = _value(option, value)
    return Spec(name, **values)


def _value(option: str, value: str) -> str | float:
    if not value:
        raise ValueError(f"{option} has no value: write {option}=VALUE, without spaces")
    if option == "nth":
        if not re.fullmatch(r"[0-9]{1,9}", value) or not int(value):
            raise ValueError(f"nth must be a whole number, 1 or more, not {value!r}")
        return int(value)
    if option == "seconds":
        if not re.fullmatch(r"[0-9]*\.?[0-9]+", value) or not 0.001 <= float(value) <= MAX_SECONDS:
            raise ValueError(f"seconds must be a number from 0.001 to {MAX_SECONDS}, not {value!r}")
        return float(value)
    if option == "order" and value != "kept":
        raise ValueError(f"order can only be kept, not {value!r}")
    if option == "pace" and value not in ("off", "batch"):
        raise ValueError(f"pace can only be off or batch, not {value!r}")
    if value.startswith("#") and position_in(value) is None:
        raise ValueError(f"{option}={value} is not a position: write #1 for the first one that is used")
    return value
