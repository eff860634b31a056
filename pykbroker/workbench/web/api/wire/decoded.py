"""Formats a request and its response as indented text. JSON is not used, because browsers round 64-bit numbers."""

import json
from functools import cache
from typing import TYPE_CHECKING, Any, NamedTuple

from pykbroker.broker.config.redaction import HIDDEN, may_quote_secret, redact_field
from pykbroker.ids import Uuid
from pykbroker.protocol.message_classes import embedded_class, error_of
from pykbroker.protocol.schema import FieldSchema, schemas
from pykbroker.record.batch import BatchHeader
from pykbroker.record.compression import CODEC_NAMES
from pykbroker.text import words
from pykbroker.text.escaping import escape_json
from pykbroker.workbench.capture.abridged import records_of
from pykbroker.workbench.capture.exchange import Exchange
from pykbroker.workbench.web.api.wire.answers import embedded
from pykbroker.workbench.web.api.wire.summary import why_no_response

if TYPE_CHECKING:
    from pykbroker.broker.metadata.image import MetadataImage

Tree = str | list["Tree"] | dict[str, "Tree"]
_EMBEDDED = {"metadata": "ConsumerProtocolSubscription", "assignment": "ConsumerProtocolAssignment"}
_CODECS = {int(codec): name for name, codec in CODEC_NAMES.items()}
_as_json = json.JSONEncoder(ensure_ascii=False).encode
_MAX_HEX_BYTES = 256
_SHORT_ROW = 56  # a list item of up to this many characters is shown on one line


class WireMessages(NamedTuple):
    """Both messages as indented text, with the field names of `pykbroker wire`. Secrets read [hidden]."""

    request: str
    response: str


def decode(exchange: Exchange, image: MetadataImage) -> WireMessages:
    request, response = exchange.request, exchange.response
    is_consumer = getattr(request, "protocol_type", None) in (None, "consumer")

    def text(message: Any) -> str:
        hides_messages = may_quote_secret(exchange.api, request)
        reader = _Reader(type(message).__name__, exchange.version, image, is_consumer, hides_messages)
        return "\n".join(_lines(reader.struct(message))) or "no fields"

    return WireMessages(
        f"{words.size(exchange.request_bytes)}, malformed or too large to keep" if request is None else text(request),
        why_no_response(exchange) if response is None else text(response),
    )


@cache
def _fields(message: str, struct: str, version: int) -> list[tuple[str, FieldSchema, bool]]:
    """Returns each field with its name, and whether it is a plain integer. Most are, and need no further work."""
    return [
        (field.json_name, field, "int" in field.type and not (field.struct or field.array or _is_error_code(field)))
        for field in schemas()[message].structs[struct]
        if field.is_in(version)
    ]


def _is_error_code(field: FieldSchema) -> bool:
    return field.attribute.endswith("error_code")


class _Reader(NamedTuple):
    message: str
    version: int
    image: MetadataImage
    is_consumer: bool
    hides_error_messages: bool

    def struct(self, struct: Any) -> dict[str, Tree]:
        tree = {
            name: str(getattr(struct, field.attribute)) if is_integer else self._field(struct, field)
            for name, field, is_integer in _fields(self.message, type(struct).__name__, self.version)
        }
        for tag, data in struct.unknown_tags or ():
            tree[f"unknown tag {tag}"] = words.size(len(data))
        return tree

    def _field(self, struct: Any, field: FieldSchema) -> Tree:
        value = redact_field(field, getattr(struct, field.attribute), getattr(struct, "name", None))
        if value is None:
            return "null"
        if value is HIDDEN or (self.hides_error_messages and field.attribute == "error_message"):
            return HIDDEN
        if not field.array:
            return self._value(field, value)
        items = [self._value(field, item) for item in value]
        return items if field.struct and items else f"[{', '.join(map(str, items))}]"

    def _value(self, field: FieldSchema, value: Any) -> Tree:
        if field.struct:
            return self.struct(value)
        if field.type == "uuid":
            return self._uuid(Uuid(value))
        if field.type == "records":
            return _records(value)
        if field.type == "bytes":
            return self._bytes(field, bytes(value))
        if _is_error_code(field):
            return f"{value} ({error_of(value).name})"
        return escape_json(_as_json(value))

    def _uuid(self, value: Uuid) -> str:
        if topic := self.image.topics.by_id(value):
            return f"{value} ({topic.name})"
        return str(value) if any(value) else "none"

    def _bytes(self, field: FieldSchema, data: bytes) -> Tree:
        name = _EMBEDDED.get(field.attribute.removeprefix("member_"))
        if name and self.is_consumer and (decoded := embedded(embedded_class(name), data)):
            message, version = decoded
            return {"version": str(version), **self._replace(message=name, version=version).struct(message)}
        start, is_cut = data[:_MAX_HEX_BYTES], len(data) > _MAX_HEX_BYTES
        return f"{words.size(len(data))} {start.hex(' ', -4)}{' …' * is_cut}".rstrip()


def _records(data: bytes) -> Tree:
    records = records_of(data)
    if not records.batches:
        return words.count(records.size, "byte")
    name = "batches" if records.is_whole else "first batches"
    return {"bytes": str(records.size), name: [_batch(header) for header in records.batches]}


def _batch(header: BatchHeader) -> Tree:
    fields: dict[str, object] = {
        "count": header.record_count,
        "baseOffset": header.base_offset,
        "compression": _CODECS.get(header.codec, header.codec),
        "maxTimestamp": header.max_timestamp,
    }
    if header.has_producer_id:
        fields |= {
            "producerId": header.producer_id,
            "producerEpoch": header.producer_epoch,
            "baseSequence": header.base_sequence,
            "isTransactional": header.is_transactional,
            "isControl": header.is_control,
        }
    return {name: str(value).lower() for name, value in fields.items()}


def _lines(tree: Tree) -> list[str]:
    if isinstance(tree, str):
        return [tree]
    lines: list[str] = []
    if isinstance(tree, list):
        for item in tree:
            own = _lines(item)
            if len(row := ", ".join(own)) <= _SHORT_ROW and not any(line.endswith(":") for line in own):
                own = [row]
            lines.append(f"- {own[0]}")
            lines += [f"  {line}" for line in own[1:]]
        return lines
    for name, value in tree.items():
        if isinstance(value, str):
            lines.append(f"{name}: {value}")
        else:
            lines.append(f"{name}:")
            lines += _lines(value) if isinstance(value, list) else [f"  {line}" for line in _lines(value)]
    return lines
