"""The options test=NAME and broker=N in the text of a mishap, which select a kit. The kit never sees them."""

import re
import shlex

from pykbroker.workbench.shake.mishaps.text import parse


def with_broker(mishap: str, broker: int) -> str:
    """Adds the option for the broker at this index. The first broker needs none."""
    return f"{mishap} broker={broker + 1}" if broker else mishap


def split_broker(text: str) -> tuple[str, int]:
    """Returns the mishap without the option, and the index of its broker. Raises ValueError if either is invalid."""
    rest, value = _take_option(text, "broker")
    if value is None:
        parse(text)
        return text, 0
    if not re.fullmatch(r"[0-9]{1,9}", value) or not int(value):
        raise ValueError(f"broker must be a whole number, 1 for the first that the test starts, not {value!r}")
    return parse(rest).text, int(value) - 1


def with_test(mishap: str, test: str) -> str:
    """Adds the option. A name with a comma is quoted too, because --shake-except splits its value at commas."""
    if "'" in test and not set(test) & set('"\\'):
        return f'{mishap} test="{test}"'
    quoted = shlex.quote(test)
    return f"{mishap} test='{test}'" if quoted == test and "," in test else f"{mishap} test={quoted}"


def split_test(text: str) -> tuple[str, str | None]:
    """Returns the mishap without the option, and the name of the test. Raises ValueError."""
    rest, test = _take_option(text, "test")
    if test == "":
        raise ValueError("test has no value: write test=NAME, and put a name with spaces in quotes")
    return rest, test


def _take_option(text: str, option: str) -> tuple[str, str | None]:
    try:
        parts = shlex.split(text) if isinstance(text, str) else []
    except ValueError:
        parts = []  # parse() explains it
    given = [part for part in parts[1:] if part.partition("=")[0] == option]
    if len(given) > 1:
        raise ValueError(f"{option}= is given twice in {text!r}")
    if not given:
        return text, None
    return shlex.join(part for part in parts if part not in given), given[0].partition("=")[2]


def name_of(mishap: str) -> str:
    return mishap.split()[0]
