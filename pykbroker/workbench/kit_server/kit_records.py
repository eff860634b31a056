"""Adds the decoded keys and values to the records that the kit's operations return over HTTP."""

from collections.abc import Awaitable, Callable
from typing import Any

from pykbroker.broker.pending import compute, in_thread
from pykbroker.text import json_text
from pykbroker.workbench.admin.json_values import to_json
from pykbroker.workbench.admin.records.types import topic_types
from pykbroker.workbench.admin.schemas import schema_texts
from pykbroker.workbench.admin.sql.operations import SqlResult
from pykbroker.workbench.serde.data_types import TopicTypes
from pykbroker.workbench.serde.decoding import MAX_TEXT_BYTES, decode
from pykbroker.workbench.serde.framing import AVRO_CONTAINER, has_schema, schema_keys
from pykbroker.workbench.serde.record import Record
from pykbroker.workbench.serde.schema_cache import SchemaTexts
from pykbroker.workbench.web.messages import JSON, Response, json_response

Run = Callable[[Callable[..., Awaitable[Any]], dict[str, Any]], Awaitable[Any]]


async def response_with_decoded(result: Any, run: Run) -> Response:
    """Returns the response for an operation's result. `run` calls another operation of the same kit."""
    if isinstance(result, SqlResult):
        return await compute(lambda: json_response(to_json(result)), len(result.rows) * len(result.columns))
    records = result if isinstance(result, list) else [result]
    if not records or not isinstance(records[0], Record):
        return json_response(to_json(result))
    named = await compute(lambda: [r for r in records if has_schema(r.key, r.value, r.headers)], len(records))
    types = await run(topic_types, {"topic": records[0].topic})
    if not (named or any(types)):
        return json_response(to_json(result))
    keys = await compute(lambda: {key for r in named for key in schema_keys(r.key, r.value, r.headers)}, len(named))
    texts = await run(schema_texts, {"topic": records[0].topic, "keys": list(keys)}) if keys else None

    def body() -> bytes:
        writer = _Writer(texts, types)
        parts = b", ".join(map(writer.write, records))
        return (b"[%b]\n" if isinstance(result, list) else b"%b\n") % parts

    return Response(200, await in_thread(body), JSON)


class _Writer:
    """Writes records as JSON. MAX_TEXT_BYTES limits the decoded values of all of them together."""

    def __init__(self, texts: SchemaTexts | None, types: TopicTypes) -> None:
        self._types = types
        self._has_registry = texts is not None
        self._cache = (texts or SchemaTexts()).cache()
        self._room = MAX_TEXT_BYTES

    def write(self, record: Record) -> bytes:
        fields = to_json(record)
        if has_schema(None, record.value, record.headers) or (self._types.value and record.value is not None):
            fields |= self._decoded("decoded", record.value or b"", record, is_key=False)
        if has_schema(record.key, None, record.headers) or (self._types.key and record.key is not None):
            fields |= self._decoded("decoded_key", record.key or b"", record, is_key=True)
        return json_text.dumps(fields, is_spaced=True)

    def _decoded(self, name: str, data: bytes, record: Record, *, is_key: bool) -> dict[str, str | bytes]:
        declared = self._types.of(is_key=is_key)
        if not (declared or self._has_registry or data.startswith(AVRO_CONTAINER)):
            return {}  # without a registry, data that seems to start with a schema id is probably just binary
        too_large: dict[str, str | bytes] = {f"{name}_error": f"The decoded values exceed {MAX_TEXT_BYTES:,} bytes."}
        if self._room <= 0:
            return too_large
        decoded = decode(data, record.headers, self._cache.schema, is_key=is_key, declared=declared)
        if not decoded.has_schema:
            return {f"{name}_error": decoded.problem} if decoded.problem else {}
        try:
            text = json_text.dumps(decoded.value, is_spaced=True, max_bytes=self._room)
        except ValueError:
            self._room = 0
            return too_large
        self._room -= len(text)
        fields: dict[str, str | bytes] = {name: text}  # `text` is JSON, and json_text.dumps() inserts bytes unchanged
        return fields | {f"{name}_warning": decoded.doubt} if decoded.doubt else fields
