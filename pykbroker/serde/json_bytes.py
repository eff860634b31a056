"""Bytes as JSON: a string if they are UTF-8, otherwise {"base64": "..."}."""

from base64 import b64decode, b64encode


def bytes_to_json(data: bytes | bytearray | memoryview) -> str | dict[str, str]:
    try:
        return str(data, "utf-8")
    except UnicodeDecodeError:
        return {"base64": b64encode(data).decode()}


def bytes_from_json(value: object) -> bytes:
    """Reverses bytes_to_json(). Ignores white space in base64. Raises ValueError."""
    match value:
        case str():
            return value.encode()
        case {"base64": str(text)}:
            return b64decode("".join(text.split()), validate=True)
    raise ValueError('expected a string or {"base64": "..."}')
