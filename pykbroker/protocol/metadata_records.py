"""Encodes and decodes the record values of the metadata log and the remote log metadata topic.

A value is three uvarints (frame version 1, record type, version) and a body. Kafka: AbstractApiMessageSerde.
"""

from functools import cache

from pykbroker.errors import KafkaError, MalformedFrame
from pykbroker.protocol.message import Message
from pykbroker.protocol.message_classes import persisted_class
from pykbroker.protocol.primitives import Buffer, read_uvarint, write_uvarint
from pykbroker.protocol.record_types import RECORD_TYPES

FRAME_VERSION = 1


def frame_record(message: Message, version: int) -> bytes:
    """Encodes the record as it is stored in the log. Raises the same errors as Message.encode."""
    out = bytearray((FRAME_VERSION,))
    write_uvarint(out, message.API_KEY)
    write_uvarint(out, version)
    message.encode_into(out, version)
    return bytes(out)


def parse_record(value: Buffer, folder: str = "metadata") -> tuple[Message, int]:
    """Returns (record, version). `folder` is "metadata" or "storage".

    Raises MalformedFrame for an unknown frame version, record type or record version, and for trailing bytes.
    """
    frame_version, pos = read_uvarint(value, 0)
    if frame_version != FRAME_VERSION:
        raise MalformedFrame(f"metadata record of frame version {frame_version}, only {FRAME_VERSION} is known", 0)
    record_type, pos = read_uvarint(value, pos)
    version, pos = read_uvarint(value, pos)
    record_class = _class_of(folder, record_type)
    try:
        message, pos = record_class.decode(value, version, pos)
    except KafkaError as error:
        raise MalformedFrame(error.message or str(error), pos) from None
    if pos != len(value):
        raise MalformedFrame(f"{len(value) - pos} bytes left over after {record_class.__name__} v{version}", pos)
    return message, version


@cache
def _class_of(folder: str, record_type: int) -> type[Message]:
    """Raises MalformedFrame."""
    names = RECORD_TYPES[folder].get(record_type)
    if names is None:
        raise MalformedFrame(f"unknown {folder} record type {record_type}", 1)
    return persisted_class(folder, names[1])
