"""Strict parsers for Kafka's small text files. Errors include the byte position. (CheckpointFile, MetaProperties …)"""

import json
import re
from collections.abc import Callable
from typing import Any, NamedTuple

from pykbroker.broker.log.directory.log_dir import (
    META_PROPERTIES,
    ZOOKEEPER_DATA,
    is_from_zookeeper_mode,
    read_cluster_id,
)
from pykbroker.broker.log.inspection.report import Flaw
from pykbroker.ids import TopicPartition, Uuid

_NUMBER = re.compile(rb"-?[0-9]{1,19}")
_TOPIC = re.compile(rb"[a-zA-Z0-9._-]{1,249}")


class FlawedFile(Exception):
    """The file cannot be parsed. `flaw` has the byte position and the reason."""

    def __init__(self, position: int, message: str) -> None:
        super().__init__(message)
        self.flaw = Flaw(position, message)


class Line(NamedTuple):
    position: int
    text: bytes

    def fields(self, count: int) -> list[bytes]:
        """Raises FlawedFile."""
        parts = self.text.split(b" ")
        if len(parts) != count:
            raise FlawedFile(self.position, f"expected {count} fields, found {_for_display(self.text)}")
        return parts

    def number(self, field: bytes) -> int:
        """Raises FlawedFile."""
        if not _NUMBER.fullmatch(field):
            raise FlawedFile(self.position, f"{_for_display(field)} is not a number")
        return int(field)


def lines_of(data: bytes) -> list[Line]:
    lines, position = [], 0
    for text in data.split(b"\n"):
        lines.append(Line(position, text.removesuffix(b"\r")))
        position += len(text) + 1
    if lines and not lines[-1].text:
        lines.pop()  # the empty string after the final newline
    return lines


def read_checkpoint[Value](data: bytes, parse: Callable[[Line], Value]) -> list[Value]:
    """Parses a checkpoint file. As in Kafka, an empty file has no entries. Raises FlawedFile."""
    lines = lines_of(data)
    if not lines:
        return []
    if lines[0].number(lines[0].text) != 0:
        raise FlawedFile(0, f"unknown version {_for_display(lines[0].text)}, expected 0")
    if len(lines) < 2:
        raise FlawedFile(len(data), "the file ends before the number of entries")
    count = lines[1].number(lines[1].text)
    entries = [parse(line) for line in lines[2:]]
    if len(entries) != count:
        raise FlawedFile(lines[1].position, f"expected {count} entries, found {len(entries)}")
    if not data.endswith(b"\n"):
        raise FlawedFile(len(data), "the last line is incomplete")
    return entries


class OffsetLine(NamedTuple):
    position: int
    topic_partition: TopicPartition
    offset: int


def parse_offset_line(line: Line) -> OffsetLine:
    """Parses a "topic partition offset" line. Raises FlawedFile."""
    topic, partition, offset = line.fields(3)
    if not _TOPIC.fullmatch(topic):
        raise FlawedFile(line.position, f"{_for_display(topic)} is not a valid topic name")
    tp = TopicPartition(topic.decode(), line.number(partition))
    return OffsetLine(line.position, tp, line.number(offset))


class EpochLine(NamedTuple):
    position: int
    epoch: int
    start_offset: int


def parse_epoch_line(line: Line) -> EpochLine:
    """Parses an "epoch start-offset" line. Raises FlawedFile."""
    epoch, offset = line.fields(2)
    return EpochLine(line.position, line.number(epoch), line.number(offset))


def epoch_flaws(entries: list[EpochLine]) -> list[Flaw]:
    """Returns a flaw for each entry whose epoch or start offset does not increase."""
    flaws = []
    epoch, start = -1, -1
    for entry in entries:
        if entry.epoch <= epoch or entry.start_offset <= start:
            message = f"epoch {entry.epoch} from {entry.start_offset} does not ascend from epoch {epoch} from {start}"
            flaws.append(Flaw(entry.position, message))
        epoch, start = entry.epoch, entry.start_offset
    return flaws


def read_topic_id(data: bytes) -> Uuid:
    """Returns the topic id in the content of partition.metadata. Raises FlawedFile."""
    lines = lines_of(data)
    if not lines or lines[0].text != b"version: 0":
        raise FlawedFile(0, f"{_for_display(lines[0].text) if lines else 'nothing'} where version: 0 is expected")
    if len(lines) < 2 or not lines[1].text.startswith(b"topic_id: "):
        raise FlawedFile(lines[0].position + len(lines[0].text), "no topic_id")
    return parse_uuid(lines[1].position, lines[1].text.removeprefix(b"topic_id: "))


def parse_uuid(position: int, text: bytes) -> Uuid:
    """Raises FlawedFile."""
    try:
        uuid = Uuid.parse(text.decode("latin-1"))
    except ValueError as error:
        raise FlawedFile(position, str(error)) from None
    if str(uuid).encode() != text:
        raise FlawedFile(position, f"{_for_display(text)} is not a uuid in canonical form")
    return uuid


class Property(NamedTuple):
    position: int
    value: str


def read_meta_properties(data: bytes) -> dict[str, Property]:
    """Parses meta.properties. Raises FlawedFile unless it is complete and of version 1."""
    properties = {}
    for line in lines_of(data):
        if not line.text or line.text.startswith(b"#"):
            continue
        key, equals, value = line.text.decode("latin-1").partition("=")
        if not equals:
            raise FlawedFile(line.position, f"{_for_display(line.text)} is not a key=value property")
        try:
            value = read_cluster_id(value.removesuffix("\r")) if key.strip() == "cluster.id" else value.strip()
        except ValueError as error:
            raise FlawedFile(line.position, f"cluster.id: {error}") from None
        properties[key.strip()] = Property(line.position, value)
    if not data.endswith(b"\n"):
        raise FlawedFile(len(data), "the last line is incomplete")
    if is_from_zookeeper_mode({name: entry.value for name, entry in properties.items()}):
        raise FlawedFile(properties["version"].position, ZOOKEEPER_DATA)
    for name in ("version", "cluster.id", "node.id"):
        if name not in properties:
            raise FlawedFile(len(data), f"{META_PROPERTIES} has no {name}")
    version, node = properties["version"], properties["node.id"]
    if version.value != "1":
        raise FlawedFile(version.position, f"unknown version {version.value!r}, expected 1")
    if not node.value.isdigit():
        raise FlawedFile(node.position, f"node.id {node.value!r} is not a number")
    if "directory.id" in properties:
        parse_uuid(properties["directory.id"].position, properties["directory.id"].value.encode("latin-1"))
    unknown = properties.keys() - {"version", "cluster.id", "node.id", "directory.id"}
    for name in sorted(unknown):
        raise FlawedFile(properties[name].position, f"unknown property {name!r}")
    return properties


def read_clean_shutdown(data: bytes) -> int:
    """Returns the broker epoch, or -1 for the empty file that older Kafka versions write. Raises FlawedFile."""
    if not data:
        return -1
    fields = read_json(data)
    if fields.get("version") != 0 or type(fields.get("brokerEpoch")) is not int:
        raise FlawedFile(0, f"expected version 0 and a brokerEpoch, found {_for_display(data)}")
    return int(fields["brokerEpoch"])


def read_json(data: bytes) -> dict[str, Any]:
    """Raises FlawedFile."""
    try:
        fields = json.loads(data)
    except json.JSONDecodeError as error:
        raise FlawedFile(error.pos, f"not JSON: {error.msg}") from None
    except ValueError as error:
        raise FlawedFile(0, f"not JSON: {error}") from None
    if not isinstance(fields, dict):
        raise FlawedFile(0, "not a JSON object")
    return fields


def _for_display(text: bytes) -> str:
    shown = ascii(text[:60].decode("latin-1"))
    return shown + "…" if len(text) > 60 else shown
