"""A topic in a file: one JSON line about the topic, then one for each record."""

import json
from base64 import b64decode, b64encode
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import Any, NamedTuple

from pykbroker.testing.record import NewRecord
from pykbroker.testing.tables import Row, json_lines, lines_in

FORMAT = "pykbroker topic 1"
_FIELDS = ("value", "key", "headers", "partition", "timestamp")


class SavedTopic(NamedTuple):
    name: str
    partitions: int
    settings: dict[str, str]
    records: list[NewRecord]


def write(path: Path, topic: SavedTopic) -> None:
    """Raises OSError."""
    with path.open("w", encoding="utf-8", newline="\n") as file:
        file.write(head_line(topic.name, topic.partitions, topic.settings))
        file.writelines(map(record_line, topic.records))


def head_line(name: str, partitions: int, settings: dict[str, str]) -> str:
    return json_line({"format": FORMAT, "topic": name, "partitions": partitions, "settings": settings})


def record_line(record: NewRecord) -> str:
    return json_line({name: getattr(record, name) for name in _FIELDS})


def json_line(fields: dict[str, Any]) -> str:
    """With its end. Bytes become text, or {"base64": ...} where they are not UTF-8."""
    # A raw DEL would make the file look binary.
    return _encode(fields).replace("\x7f", r"\u007f") + "\n"


def read(path: Path) -> SavedTopic:
    """Raises OSError, ValueError."""
    try:
        return parse(path.read_bytes())
    except ValueError as error:
        raise ValueError(f"{path} is not as save() writes it: {error}. fill() reads JSON lines and CSV") from None


def parse(data: bytes) -> SavedTopic:
    """Raises ValueError."""
    topic, records = stream(lines_in(data))
    return topic._replace(records=list(records))


def stream(lines: Iterable[str]) -> tuple[SavedTopic, Iterator[NewRecord]]:
    """The topic without records, and its records as they are read. Both steps raise ValueError."""
    rows = json_lines(lines)
    match next((row.value for row in rows), None):
        case {"format": kind, "topic": str(name), "partitions": int(count), "settings": dict(own)} if kind == FORMAT:
            return SavedTopic(name, count, own, []), map(_record, rows)
    raise ValueError(f"its first line does not name the format {FORMAT!r}")


def _record(row: Row) -> NewRecord:
    try:
        value, key, headers, partition, timestamp, _ = NewRecord(**row.value)
        pairs = [(name.encode().decode(), _bytes(text)) for name, text in headers or ()]
        return NewRecord(_bytes(value), _bytes(key), pairs, _number(partition), _number(timestamp))
    except (TypeError, KeyError, ValueError, AttributeError):
        raise ValueError(f"{row.place} is no record") from None


def _number(value: Any) -> int | None:
    if value is None or (isinstance(value, int) and abs(value) < 2**63):
        return value
    raise ValueError(value)


def _text(data: bytes) -> str | dict[str, str]:
    try:
        return data.decode()
    except UnicodeDecodeError:
        return {"base64": b64encode(data).decode()}


_encode = json.JSONEncoder(ensure_ascii=False, default=_text).encode


def _bytes(text: Any) -> bytes | None:
    if text is None:
        return None
    return text.encode() if isinstance(text, str) else b64decode(text["base64"], validate=True)
