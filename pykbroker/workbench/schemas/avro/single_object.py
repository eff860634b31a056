"""Avro's single-object encoding: two marker bytes, the fingerprint of the writer's schema, and the value."""

from functools import cache
from typing import Final

from pykbroker.workbench.schemas.avro.model import Node
from pykbroker.workbench.schemas.avro.printer import parsing_form

_MARKER: Final = b"\xc3\x01"
_HEADER_BYTES: Final = 10
_POLYNOMIAL: Final = 0xC15D213AA4D7A795  # of CRC-64-AVRO, and also its initial value


def split(data: bytes) -> tuple[bytes, bytes]:
    """Returns the header and the rest. The header is empty unless `data` starts like a single object."""
    size = _HEADER_BYTES if len(data) >= _HEADER_BYTES and data.startswith(_MARKER) else 0
    return data[:size], data[size:]


def header_of(root: Node) -> bytes:
    """Returns the marker and the CRC-64-AVRO of a schema."""
    table, checksum = _table(), _POLYNOMIAL
    for byte in parsing_form(root).encode():
        checksum = checksum >> 8 ^ table[(checksum ^ byte) & 0xFF]
    return _MARKER + checksum.to_bytes(8, "little")


@cache
def _table() -> list[int]:
    entries = list(range(256))
    for _ in range(8):
        entries = [entry >> 1 ^ _POLYNOMIAL * (entry & 1) for entry in entries]
    return entries
