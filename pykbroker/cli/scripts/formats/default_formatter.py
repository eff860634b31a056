"""Prints a record as a line. Kafka: DefaultMessageFormatter."""

from collections.abc import Callable, Mapping

from pykbroker.cli.client.screen import remark
from pykbroker.cli.scripts.command import is_true
from pykbroker.cli.scripts.formats.deserializers import WINDOW_PROPERTIES, deserializer_of
from pykbroker.workbench.serde.record import Record, name_bytes

_PARTS = ("key", "value", "headers")
_NESTED = {f"{part}.deserializer.{name}" for part in _PARTS for name in WINDOW_PROPERTIES}
FORMAT_DEFAULTS = {
    **dict.fromkeys(("print.timestamp", "print.partition", "print.offset", "print.headers", "print.key"), "false"),
    "print.value": "true",
    "key.separator": "\t",
    "line.separator": "\n",
    "headers.separator": ",",
    "null.literal": "null",
    **dict.fromkeys(("key.deserializer", "value.deserializer", "headers.deserializer"), "StringDeserializer"),
}


class Formatter:
    """`decoders` replace the deserializers of "key" and "value"."""

    def __init__(
        self, properties: Mapping[str, str], timestamp_type: Callable[[str], str], **decoders: Callable[[Record], bytes]
    ) -> None:
        for name in properties.keys() - FORMAT_DEFAULTS.keys() - _NESTED:
            remark(f"Warning: --property {name} is not supported, and is ignored")
        properties = FORMAT_DEFAULTS | dict(properties)
        self._bytes = {name: text.encode(errors="surrogateescape") for name, text in properties.items()}
        self._deserializers = {part: deserializer_of(part, properties) for part in _PARTS}
        fields: dict[str, Callable[[Record], bytes]] = {
            "timestamp": lambda record: f"{timestamp_type(record.topic)}:{record.timestamp}".encode(),
            "partition": lambda record: b"Partition:%d" % record.partition,
            "offset": lambda record: b"Offset:%d" % record.offset,
            "headers": self._headers,
            "key": lambda record: self._text("key", record.key),
            "value": lambda record: self._text("value", record.value),
            **decoders,
        }
        self._fields = [field for name, field in fields.items() if is_true(properties, f"print.{name}")]

    def format(self, record: Record) -> bytes:
        """Raises Failure if a deserializer does not fit the data."""
        line = self._bytes["key.separator"].join([field(record) for field in self._fields])
        return line + self._bytes["line.separator"] if self._fields else b""

    def _headers(self, record: Record) -> bytes:
        headers = [name_bytes(name) + b":" + self._text("headers", value) for name, value in record.headers]
        return self._bytes["headers.separator"].join(headers) or b"NO_HEADERS"

    def _text(self, part: str, data: bytes | None) -> bytes:
        return self._bytes["null.literal"] if data is None else self._deserializers[part](bytes(data))
