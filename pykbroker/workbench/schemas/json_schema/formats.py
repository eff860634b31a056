"""The values of `format` that name a type, which a consumer parses. Other formats are only annotations.

A time may lack its zone, because Pydantic and others give that `format` to local times too.
"""

import re
from collections.abc import Callable
from datetime import date
from ipaddress import IPv4Address, IPv6Address
from typing import Final

from pykbroker.workbench.schemas.base import UUID_TEXT

_DATE: Final = re.compile(r"\d{4}-\d\d-\d\d", re.ASCII)
_MINUTE: Final = r"(?:[01]\d|2[0-3]):?[0-5]\d"
_TIME: Final = re.compile(rf"(?=..:){_MINUTE}(?::(?:[0-5]\d|60)(?:\.\d++)?)?(?:[Zz]|[-+]{_MINUTE})?", re.ASCII)


def _is_parsed_by(parse: Callable[[str], object]) -> Callable[[str], bool]:
    def is_parsed(text: str) -> bool:
        try:
            parse(text)
        except ValueError:
            return False
        return True

    return is_parsed


_is_in_calendar: Final = _is_parsed_by(date.fromisoformat)


def _is_date(text: str) -> bool:
    return bool(_DATE.fullmatch(text)) and _is_in_calendar(text)


def _is_date_time(text: str) -> bool:
    return bool(_TIME.fullmatch(text[11:])) and text[10] in "Tt " and _is_date(text[:10])


# For each format, its test and an example.
CHECKED_FORMATS: Final[dict[str, tuple[Callable[[str], object], str]]] = {
    "date-time": (_is_date_time, "2026-01-31T12:00:00Z"),
    "date": (_is_date, "2026-01-31"),
    "time": (_TIME.fullmatch, "12:00:00Z"),
    "uuid": (UUID_TEXT.fullmatch, "00000000-0000-4000-8000-000000000001"),
    "ipv4": (_is_parsed_by(IPv4Address), "192.0.2.1"),
    "ipv6": (_is_parsed_by(IPv6Address), "2001:db8::1"),
}
