"""Converters for argparse's `type`. Each raises ArgumentTypeError for an invalid value."""

import os
import re
import time
from argparse import ArgumentTypeError
from contextlib import suppress

from pykbroker.text.duration import milliseconds
from pykbroker.workbench.serde import position as moments

_MAX_NAME = 32_767  # the maximum bytes of a string in Kafka's protocol


def name(text: str) -> str:
    """Validates a topic or group name."""
    if not text or re.search(r"[\ud800-\udfff]", text) or len(text.encode()) > _MAX_NAME:
        raise ArgumentTypeError(f"{text[:40]!r} is not a name: give UTF-8 text of 1 to {_MAX_NAME:,} bytes")
    return text


def number(text: str, least: int = 0, most: int = 2**31 - 1) -> int:
    if not re.fullmatch(r"[0-9]{1,10}", text.strip()) or not least <= int(text) <= most:
        raise ArgumentTypeError(f"{text!r} is not a whole number from {least} to {most}")
    return int(text)


def count(text: str) -> int:
    return number(text, least=1)


def replicas(text: str) -> int:
    return number(text, least=1, most=2**15 - 1)


def numbers(text: str) -> list[int]:
    return [number(part) for part in text.split(",")]


def folders(text: str) -> list[str]:
    """Splits a list in the form of PATH, as protoc does, unless the whole text names a folder."""
    names = [text] if os.path.isdir(text) else text.split(os.pathsep)
    for folder in names:
        if not os.path.isdir(folder):
            raise ArgumentTypeError(f"{folder!r} is not a folder")
    return names


class GivenSeconds(float):
    """A duration that the user has given, unlike an option's default."""


def seconds(text: str) -> GivenSeconds:
    span = milliseconds(text) or milliseconds(f"{text}s")
    if not span or span > 3_600_000:
        raise ArgumentTypeError(f"{text!r} is not a duration of up to an hour, such as 5, 500ms or 2m")
    return GivenSeconds(span / 1000)


def position(text: str) -> moments.Position:
    try:
        return moments.parse(text, time.time(), None, warn=_warn)
    except ValueError as error:
        raise ArgumentTypeError(str(error)) from None


def last_position(text: str) -> moments.Position:
    """Works like position(), but warns if a time of day means yesterday, which is rarely intended for an end."""
    parsed = position(text)
    with suppress(ValueError):  # the text is not a time of day
        if moments.parse(f"today {text}", time.time(), None) != parsed:
            _warn(f"{text} is still to come, so it means yesterday. For today, write 'today {text}'.")
    return parsed


def rate(text: str) -> float:
    if not re.fullmatch(r"[0-9]{0,10}\.?[0-9]{1,6}", text.strip()) or not float(text):
        raise ArgumentTypeError(f"{text!r} is not a number of records a second above 0, such as 100 or 0.5")
    return float(text)


def _warn(warning: str) -> None:
    from pykbroker.cli.client.screen import remark

    remark(f"Warning: {warning}")


def field_filter(text: str) -> str:
    from pykbroker.workbench.serde.filtering.syntax import parse

    try:
        parse(text)
    except ValueError as error:
        raise ArgumentTypeError(str(error)) from None
    return text


def header(text: str) -> tuple[str, bytes]:
    """Parses a record header. Keeps spaces around its name and value, because they are part of the record."""
    from pykbroker.cli.client.screen import warn
    from pykbroker.text.joined_lists import likely_pairs

    key, value = _pair(text)
    if likely_pairs(text):
        warn(f"{text!r:.80} is read as one header. For several, repeat -H")
    return key, os.fsencode(value)


def separator(text: str) -> bytes:
    from pykbroker.workbench.serde.input_file import separator_of

    if not text:
        raise ArgumentTypeError("the separator is empty")
    return separator_of(text)


def config(text: str) -> tuple[str, str]:
    """Parses NAME=VALUE of a topic config. Converts units such as 1d for *.ms, and 10MB or 1GiB for *.bytes."""
    from pykbroker.broker.config.sources.units import unit_notice, without_unit
    from pykbroker.cli.client.screen import warn

    key, value = _pair(name(text))
    key, value = key.strip().lower(), value.strip()
    if notice := unit_notice(key, value):
        warn(f"{key}: {notice}")
    return key, without_unit(key, value)


def _pair(text: str) -> tuple[str, str]:
    key, sign, value = text.partition("=")
    if not (key.strip() and sign):
        raise ArgumentTypeError(f"{text!r} is not NAME=VALUE")
    return name(key), value
