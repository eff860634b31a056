"""Parses Java properties files, such as server.properties (java.util.Properties.load).

The functions import javaproperties when they need it, because it loads the standard library's XML and HTTP modules.
"""

import re
from collections.abc import Iterator
from typing import NamedTuple

_MALFORMED = "malformed \\uXXXX escape; write a backslash twice, or / in a path"


class Property(NamedTuple):
    """One entry of a properties file. `line` is the 1-based number of its first line."""

    name: str
    value: str
    line: int


def parse_properties(text: str) -> Iterator[Property]:
    """Yields every entry in order, including duplicates. Raises ValueError for a malformed Unicode escape."""
    import javaproperties

    line = 1
    try:
        for element in javaproperties.parse(text):
            if isinstance(element, javaproperties.KeyValue):
                yield Property(element.key, element.value, line)
            line += len(re.findall(r"\r\n?|\n", element.source))
    except javaproperties.InvalidUEscapeError:
        raise ValueError(f"line {line}: {_MALFORMED}") from None


def escape(value: str) -> str:
    """Returns a value as it is written after `name=`. The result is ASCII, so it reads the same in any encoding."""
    import javaproperties

    escaped = javaproperties.join_key_value("", value, separator="")
    # A value needs no backslash before these characters, and users copy addresses and JAAS lines out of the file.
    return re.sub(r"\\([:=#!])", r"\1", escaped)


def unescape(text: str) -> str:
    """Replaces the escapes in a name or a value. Raises ValueError for a malformed one."""
    import javaproperties

    try:
        return javaproperties.unescape(text)
    except javaproperties.InvalidUEscapeError:
        raise ValueError(_MALFORMED) from None
