"""Finds the keys that `keys:TOPIC` draws from."""

import re
from collections.abc import Callable, Iterable
from typing import Any, Final

from pykbroker.text import words
from pykbroker.workbench.serde.decoding import BINARY, Decoded
from pykbroker.workbench.serde.framing import KEY_HEADER
from pykbroker.workbench.serde.record import Record

_INTEGER_FIELD: Final = re.compile(rb'"\s*:\s*(0|-?[1-9][0-9]{0,30})\s*[,}]')


def live_keys(records: Iterable[Record], decode: Callable[[Record], Decoded]) -> list[Any]:
    """Returns the keys that are not deleted, in an order that does not depend on partitions. Raises ValueError.

    `records` are a topic's committed records. `decode` returns a record's key with `as_json`. A key that has no schema
    or type is text. But if each key is also a number in its record's JSON, as `--key id` writes it, all are numbers.
    """
    last: dict[tuple[bytes, int], Record] = {}
    are_numbers = True
    for record in records:
        if record.key is not None and record.value is None:
            last.pop((record.key, record.partition), None)
        elif record.key is not None and record.value is not None:
            are_numbers = are_numbers and record.key in _INTEGER_FIELD.findall(record.value)
            headers = [header for header in record.headers if header[0] == KEY_HEADER]
            last[record.key, record.partition] = record._replace(value=None, headers=headers)
    keys = []
    for data, record in sorted({data: record for (data, _), record in last.items()}.items()):
        decoded = decode(record)
        if not decoded.has_schema and (decoded.format == BINARY or b"\0" in data):
            problem = f"{decoded.problem or 'It is not text.'} If it has a type, declare the project's `key_type`."
            place = f"{record.topic}:{record.partition}:{record.offset}"
            raise ValueError(f"the key {words.key(data)} at {place} cannot be decoded. {problem}")
        keys.append(decoded.value if decoded.has_schema else int(data) if are_numbers else data.decode())
    return keys
