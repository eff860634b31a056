"""Encodes the keys and values that a tool has decoded, with the schemas or types that a project declares.

Some tools do not mark what they have decoded. Their JSON counts as decoded if the topic declares a schema or a type.
"""

import re
from collections.abc import Callable
from functools import cache
from typing import TYPE_CHECKING, Any, cast

from pykbroker.text import json_text, words
from pykbroker.workbench.schemas.base import AVRO, PROTOBUF, DataError
from pykbroker.workbench.serde.dumps import formats
from pykbroker.workbench.serde.dumps.envelopes import COPY_AGAIN, Envelope, Shown, doubt_error
from pykbroker.workbench.serde.dumps.formats import Format
from pykbroker.workbench.serde.framing import framed, part_has_schema, without_schema_header
from pykbroker.workbench.serde.record import NewRecord

if TYPE_CHECKING:
    from pykbroker.workbench.schemas.avro.schema import AvroSchema
    from pykbroker.workbench.serde.schema_records import Encoder

_AVRO_BRANCH = re.compile(
    rb'\{\s*"(?:string|int|long|float|double|boolean|bytes)"\s*:\s*(?:"(?:[^"\\]++|\\.)*+"|[^"{},]++)\s*\}'
)
_JSON_START = re.compile(rb'\s*[-0-9{\["tf]')


class Declared:
    """The encoders of a topic. They cost requests, so `look_up` is called only when a record needs them."""

    def __init__(self, look_up: Callable[[], tuple[Encoder | None, Encoder | None]], settling: str | None) -> None:
        """`settling` is as in reader.read()."""
        self._encoders, self._settling = cache(look_up), settling
        self.ids: set[int] = set()  # that it has written
        self.plain_roles: set[str] = set()  # whose data may be decoded, but has no encoder
        self._former_key_ids: set[int] = set()

    @property
    def former_key_id(self) -> int | None:
        """Returns the id that the changed keys had, 0 if they show no single one, or None if none has changed."""
        return 0 if len(self._former_key_ids) > 1 else min(self._former_key_ids, default=None)

    def record(self, form: Format, envelope: Envelope) -> NewRecord:
        """Returns the record as it was before the tool decoded it. Raises ValueError."""
        record = envelope.record
        if envelope.key and (key := self._encoded(form, envelope.key, record, is_key=True)) is not None:
            record = record._replace(key=key, headers=without_schema_header(record.headers or (), is_key=True))
        if envelope.value and (value := self._encoded(form, envelope.value, record, is_key=False)) is not None:
            record = record._replace(value=value, headers=without_schema_header(record.headers or ()))
        return record

    def _encoded(self, form: Format, shown: Shown, record: NewRecord, *, is_key: bool) -> bytes | None:
        """Returns None if the data stays as it is."""
        name, data = ("key", record.key) if is_key else ("value", record.value)
        if data is None:
            return None
        if not shown.remedy and (data.startswith(b"\0") or not (shown.is_string or _JSON_START.match(data))):
            return None
        if (encoder := self._encoders()[is_key]) is None:
            if shown.remedy:
                problem = f"the {name} was decoded, so the dump does not have its bytes"
                raise ValueError(f"{problem}: {_declare(name)}, or {shown.remedy}")
            if self._settling and data.startswith(b"{") and (branch := _AVRO_BRANCH.search(data)):
                doubt = f"the {name} seems to be decoded Avro, because it has {branch[0].decode():.60}"
                raise doubt_error(doubt, self._settling, f"{_declare(name)}, or {COPY_AGAIN}")
            if name not in self.plain_roles and not part_has_schema(data, record.headers or (), is_key=is_key):
                self.plain_roles.add(name)
            return None
        if not shown.remedy and part_has_schema(data, record.headers or (), is_key=is_key):
            return None
        try:
            value = json_text.loads(data) if shown.remedy else _unmarked_value(data, shown, encoder)
            if value is None and not shown.remedy:
                return None
            if not encoder.codec:
                self.ids.add(encoder.id)
                former = int(text) if re.fullmatch("[0-9]{1,9}", text := str(shown.schema_id)) else 0
                if is_key and former != encoder.id:
                    self._former_key_ids.add(former)
            return _encode(form, encoder, value, shown.size)
        except (ValueError, RecursionError) as error:
            problem = "it is nested too deeply" if isinstance(error, RecursionError) else str(error)
            advice = f"Declare the schema that it was written with, or {shown.remedy or COPY_AGAIN}"
            raise ValueError(f"the {name} does not fit {words.name(encoder.subject)}: {problem}. {advice}") from None


def _declare(name: str) -> str:
    return f"declare the topic, and add its schema to your project's `schemas` as the subject TOPIC-{name}"


def _unmarked_value(data: bytes, shown: Shown, encoder: Encoder) -> Any:
    """Returns the decoded value, or None if the data cannot be one."""
    if shown.is_string and not encoder.codec and encoder.fits(data.decode()):
        return data.decode()
    try:
        value = json_text.loads(data)
    except (ValueError, RecursionError):
        return None
    # A topic with a schema may also have text that no serializer wrote, such as a dead letter.
    return value if isinstance(value, dict | list) or encoder.fits(value) else None


def _encode(form: Format, encoder: Encoder, value: Any, size: int | None) -> bytes:
    """`size` is that of the original, if the dump has it."""
    schema = encoder.schema
    if form is formats.CONSUME:
        return encoder.encode(value)
    if schema.TYPE == AVRO:
        return _encode_avro(form, encoder, value, size)
    if schema.TYPE == PROTOBUF:
        data = schema.encode_standard(value, message=encoder.message)
        return encoder.encode(schema.decode(data, as_json=True)) if encoder.codec else framed(encoder.id, data)
    return encoder.encode(value)


def _encode_avro(form: Format, encoder: Encoder, value: Any, size: int | None) -> bytes:
    from pykbroker.workbench.serde.dumps.avro_json import Dialect

    root = cast("AvroSchema", encoder.schema).root
    if form is not formats.REDPANDA:
        return encoder.encode(Dialect(omits_nulls=form.tool == formats.UI_EXPORT.tool).value(root, value))
    # An export does not show the console's release, and so which library has printed it.
    readings, errors = set(), []
    for dialect in (Dialect(quotes_long_numbers=True), Dialect(quotes_long_numbers=True, has_go_types=True)):
        try:
            readings.add(encoder.encode(dialect.value(root, value)))
        except DataError as error:
            errors.append(error)
    if not readings:
        raise errors[0]
    if len(readings) > 1 and len(readings := {data for data in readings if len(data) == size}) != 1:
        raise DataError("its bytes or decimals can be read in two ways")
    return readings.pop()
