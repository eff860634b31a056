"""The option broker=N in the text of a mishap, which selects one of a test's brokers. A kit never sees it."""

import re
import shlex

from pykbroker.shake.mishaps.text import parse


def with_broker(mishap: str, broker: int) -> str:
    """Adds the option for the broker at this index. The first broker needs none."""
    return f"{mishap} broker={broker + 1}" if broker else mishap


def split_broker(text: str) -> tuple[str, int]:
    """Returns the mishap without the option, and the index of its broker. Raises ValueError if either is invalid."""
    try:
        parts = shlex.split(text) if isinstance(text, str) else []
    except ValueError:
        parts = []  # parse() explains it
    options = [part for part in parts[1:] if part.partition("=")[0] == "broker"]
    if not options:
        parse(text)
        return text, 0
    if len(options) > 1:
        raise ValueError(f"broker= is given twice in {text!r}")
    value = options[0].partition("=")[2]
    if not re.fullmatch(r"[0-9]{1,9}", value) or not int(value):
        raise ValueError(f"broker must be a whole number, 1 for the first that the test starts, not {value!r}")
    return parse(shlex.join(part for part in parts if part not in options)).text, int(value) - 1


def name_of(mishap: str) -> str:
    return mishap.split()[0]
