"""Reads a line as a record. Kafka: LineMessageReader."""

import re
from collections.abc import Mapping

from pykbroker.cli.client.screen import Failure, remark
from pykbroker.cli.scripts.command import is_true, java_split
from pykbroker.workbench.serde.record import NewRecord

READER_DEFAULTS = {
    "parse.key": "false",
    "key.separator": "\t",
    "parse.headers": "false",
    "headers.delimiter": "\t",
    "headers.separator": ",",
    "headers.key.separator": ":",
    "ignore.error": "false",
}


class LineParser:
    """Splits a line into headers, key and value."""

    def __init__(self, properties: Mapping[str, str]) -> None:
        for name in properties.keys() - {*READER_DEFAULTS, "null.marker"}:
            remark(f"Warning: --property {name} has no effect. For a producer setting, use --producer-property")
        self._properties = READER_DEFAULTS | dict(properties)
        self._has_headers, self._has_key, self._ignores_errors = (
            is_true(self._properties, name) for name in ("parse.headers", "parse.key", "ignore.error")
        )
        try:
            self._between_headers = re.compile(self._properties["headers.separator"])
        except re.error as error:
            raise Failure(f"headers.separator is an invalid regular expression: {error}") from None

    def parse(self, line: str, number: int) -> NewRecord:
        """Raises Failure if a separator is missing."""
        headers = key = None
        if self._has_headers:
            headers, line = self._split(line, "headers.delimiter", number)
        if self._has_key:
            key, line = self._split(line, "key.separator", number)
        pairs = []
        if headers is not None and headers != self._properties.get("null.marker"):
            for header in java_split(self._between_headers, headers):
                name, value = self._split(header, "headers.key.separator", number)
                pairs.append((value, None) if name is None else (name, self._bytes(value)))
        return NewRecord(self._bytes(line), self._bytes(key), pairs, line=number)

    def _split(self, text: str, setting: str, number: int) -> tuple[str | None, str]:
        separator = self._properties[setting]
        if (at := text.find(separator)) >= 0:
            return text[:at], text[at + len(separator) :]
        if not self._ignores_errors:
            raise Failure(f"No {setting.replace('.', ' ')} found on line number {number}: '{text}'")
        return None, text

    def _bytes(self, text: str | None) -> bytes | None:
        is_null = text is None or text == self._properties.get("null.marker")
        return None if is_null else str(text).encode(errors="surrogateescape")
