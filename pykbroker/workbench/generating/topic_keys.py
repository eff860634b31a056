"""Finds the keys that `keys:TOPIC` draws from."""

from collections.abc import Callable, Iterable
from typing import Any

from pykbroker.text import words
from pykbroker.workbench.serde.decoding import BINARY, Decoded
from pykbroker.workbench.serde.framing import KEY_HEADER
from pykbroker.workbench.serde.record import Record


def live_keys(records: Iterable[Record], decode: Callable[[Record], Decoded]) -> list[Any]:
    """Returns the keys that are not deleted, in an order that does not depend on partitions. Raises ValueError.

    `records` are a topic's committed records. `decode` returns a record's key with `as_json`. A key that has no schema
    or type is text, even if it looks like a number.
    """
    last: dict[tuple[bytes, int], Record] = {}
    for record in records:
        if record.key is not None and record.value is None:
            last.pop((record.key, record.partition), None)
        elif record.key is not None:
            headers = [header for header in record.headers if header[0] == KEY_HEADER]
            last[record.key, record.partition] = record._replace(value=None, headers=headers)
    keys = []
    for data, record in sorted({data: record for (data, _), record in last.items()}.items()):
        decoded = decode(record)
        if not decoded.has_schema and (decoded.format == BINARY or b"\0" in data):
            problem = decoded.problem or "It is not text. If it has a type, declare it as the project's `key_type`."
            place = f"{record.topic}:{record.partition}:{record.offset}"
            raise ValueError(f"the key {words.key(data)} at {place} cannot be decoded. {problem}")
        keys.append(decoded.value if decoded.has_schema else data.decode())
    return keys
