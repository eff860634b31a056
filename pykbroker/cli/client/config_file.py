"""Splits the text of a --config file into names and values, by the rules of its format.

A file is JSON or Java properties. In a properties file, two kinds of line do not follow Java's rules: lines that set an
environment variable, and lines with librdkafka's credentials or paths, in which a backslash is not an escape.
"""

import json
import re
from collections.abc import Iterator
from typing import Any

from pykbroker.broker.config.properties import parse_properties

# The whitespace to trim. Java, librdkafka and the shell all keep other spaces, such as U+00A0, in the value.
BLANKS = " \t\f\v\r\n"
_VARIABLE = re.compile(r"(?:(?:export|set)[ \t]+|\$env:|(?=[A-Z0-9_]+[ \t]*=))(\w+)[ \t]*=(.*)")
_LIBRDKAFKA = re.compile(
    r"(sasl\.(?:username|password|oauthbearer\.client\.secret)|(?:ssl\.(?:ca|certificate|key)|https\.ca)\.location)"
    r"[ \t]*=(.*)"
)
# Java has this setting too, so it is parsed by librdkafka's rules only if the file has ssl.key.location.
_KEY_PASSWORD = re.compile(r"(ssl\.key\.password)[ \t]*=(.*)")
# A JAAS setting in quotes, which may have several lines. Other values, such as certificates, need their line ends.
_MULTILINE = re.compile(r"""^(?:export[ \t]+)?[A-Z0-9_]*JAAS_CONFIG=(?:'[^']*'|"(?:[^"\\]|\\(?s:.))*")""", re.MULTILINE)
_QUOTED = re.compile(r"""(?:'([^']*)'|"((?:[^"\\]|\\.)*)")(?:[ \t]+#.*)?""")


def parse(text: str) -> list[tuple[str, str]]:
    """Returns the entries in the order of the file. Raises ValueError."""
    if not text.lstrip().startswith("{"):
        lines = "\n".join(re.split(r"\r\n|\r|\n", text))
        entries = _parse_lines(_MULTILINE.sub(lambda match: re.sub(r"(\\)?\n", _joint, match[0]), lines).split("\n"))
        if {"{", "}"} <= {name for name, _ in entries} and any(name.startswith('"') for name, _ in entries):
            raise ValueError("this looks like JSON, which must begin with { and have no comments")
        return entries
    try:
        return list(_flatten("", json.loads(text, parse_int=str, parse_float=str)))
    except RecursionError:
        raise ValueError("the JSON is nested too deeply") from None


def _joint(line_end: re.Match[str]) -> str:
    """Returns what replaces a line end in a variable's value. A shell removes one that has a backslash."""
    return "" if line_end[1] else " "


def is_nested_yaml(text: str) -> bool:
    """Returns whether a line "name:" is followed by an indented line or a list item."""
    return re.search(r"^[\w.-]+:[ \t]*\r?\n(?:[ \t]+\S|- )", text, re.MULTILINE) is not None


def _flatten(name: str, value: Any) -> Iterator[tuple[str, str]]:
    if isinstance(value, dict):
        for key, inner in value.items():
            yield from _flatten(f"{name}.{key}" if name else key, inner)
    elif value is not None:
        yield name, ",".join(map(str, value if isinstance(value, list) else [value]))


def _parse_lines(lines: list[str]) -> list[tuple[str, str]]:
    has_key_file = any(line.lstrip(BLANKS).startswith("ssl.key.location") for line in lines)
    entries, properties, is_continuation = [], [], False
    for number, whole_line in enumerate(lines, 1):
        line = whole_line.lstrip(BLANKS)
        is_continued = (len(line) - len(line.rstrip("\\"))) % 2 == 1
        entry = None
        if not is_continuation:
            if match := _LIBRDKAFKA.match(line) or (has_key_file and _KEY_PASSWORD.match(line)):
                entry = match[1], match[2].strip(BLANKS)
            elif not is_continued and (match := _VARIABLE.match(line)):
                entry = match[1], _variable_value(match[2].strip(BLANKS))
        if entry:
            entries.append((number, *entry))
        is_continuation = is_continued and not entry and (is_continuation or not line.startswith(("#", "!")))
        properties.append("" if entry else whole_line)
    # Kafka's clients trim each value of a properties file.
    entries += [(line, name, value.strip(BLANKS)) for name, value, line in parse_properties("\n".join(properties))]
    return [(name, value) for _, name, value in sorted(entries)]


def _variable_value(text: str) -> str:
    """Removes quotes and a comment, as in a .env file. References to other variables are not expanded."""
    if match := _QUOTED.fullmatch(text):
        return match[1] if match[2] is None else re.sub(r'\\(["\\$`])', r"\1", match[2])
    if '"' in text:  # this is a JAAS setting, in whose password " #" does not start a comment
        return text
    return re.split(r"[ \t]#", text, maxsplit=1)[0].rstrip(BLANKS)
