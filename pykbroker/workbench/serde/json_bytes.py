"""Bytes as JSON: a string if they are UTF-8, otherwise {"base64": "..."}."""

from base64 import b64decode, b64encode
from collections.abc import Iterable
from json.encoder import encode_basestring as quoted

from pykbroker.workbench.serde.record import name_bytes


def bytes_to_json(data: bytes | bytearray | memoryview) -> str | dict[str, str]:
    try:
        return str(data, "utf-8")
    except UnicodeDecodeError:
        return {"base64": b64encode(data).decode()}


def bytes_text(data: bytes | None) -> str:
    """Returns the JSON text of bytes_to_json(), or null. Characters outside ASCII are not escaped."""
    if data is None:
        return "null"
    try:
        return quoted(data.decode())
    except UnicodeDecodeError:
        return f'{{"base64": "{b64encode(data).decode()}"}}'


def headers_text(headers: Iterable[tuple[str | bytes, bytes | None]] | None) -> str:
    """Returns the JSON text of a list of pairs. A name that is not UTF-8 keeps its bytes."""
    if headers is None:
        return "null"
    pairs = []
    for name, value in headers:
        pairs.append(f"[{quoted(name) if type(name) is str else bytes_text(name_bytes(name))}, {bytes_text(value)}]")
    return f"[{', '.join(pairs)}]"


def bytes_from_json(value: object) -> bytes:
    """Reverses bytes_to_json(). Ignores white space in base64. Raises ValueError."""
    match value:
        case str():
            return value.encode()
        case {"base64": str(text)}:
            return b64decode("".join(text.split()), validate=True)
    raise ValueError('expected a string or {"base64": "..."}')
