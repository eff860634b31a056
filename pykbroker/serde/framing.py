"""Confluent's framing of a key or value: a zero byte, a schema id of four bytes, then the data."""

FRAME_BYTES = 5


def schema_id(data: bytes) -> int | None:
    """Returns the schema id, or None if `data` is not framed. Other binary data can look framed by chance."""
    return int.from_bytes(data[1:FRAME_BYTES]) if len(data) >= FRAME_BYTES and data[0] == 0 else None
