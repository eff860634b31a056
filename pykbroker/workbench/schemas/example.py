"""Makes an example value for a schema of any format, which people can edit."""

from importlib import import_module
from typing import Final

from pykbroker.text import json_text
from pykbroker.workbench.schemas.base import DataError, Schema

# Optional parts are left out below this depth, or after this many parts, so that an example stays readable.
FULL_DEPTH: Final = 5
FULL_PARTS: Final = 300
MAX_PARTS: Final = 20_000  # includes the parts that were tried and discarded
MAX_EXAMPLE_BYTES: Final = 200_000
TEXT: Final = "text"


class NoExample(Exception):
    """No value was found within the limits."""


def example_of(schema: Schema, message: str | None = None) -> str | None:
    """Returns JSON text that the schema encodes, or None if none was found. `message` selects a Protobuf message."""
    package = type(schema).__module__.rpartition(".")[0]
    try:
        value = import_module(f"{package}.example").example(schema, message)
        # Decoding gives the JSON forms in which records are shown.
        shown = schema.decode(schema.encode(value, message=message), as_json=True)
        text = json_text.dumps(shown, is_spaced=True)
        schema.encode(json_text.loads(text), message=message)
    except (NoExample, DataError):
        return None
    return text.decode() if len(text) <= MAX_EXAMPLE_BYTES else None
