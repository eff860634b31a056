"""Encodes and decodes the records of __consumer_offsets, __transaction_state and __share_group_state.

A key is an int16 record type and a body. A value is an int16 version and a body (Kafka: CoordinatorRecordSerde).
`folder` names the coordinator: "group", "transaction" or "share".
"""

from struct import Struct

from pykbroker.errors import KafkaError, MalformedFrame
from pykbroker.protocol.message import Message
from pykbroker.protocol.message_classes import persisted_class
from pykbroker.protocol.primitives import Buffer, read_int16
from pykbroker.protocol.record_types import RECORD_TYPES

# Each key has only one schema version. The int16 at the start of a key is the record type, not a version.
KEY_VERSION = 0
_int16 = Struct(">h")


class UnknownRecordType(MalformedFrame):
    """A record type from a newer Kafka. Loaders may skip it with a warning, as Kafka does."""

    def __init__(self, folder: str, record_type: int) -> None:
        super().__init__(f"unknown {folder} record type {record_type}", 0)
        self.record_type = record_type


def frame_key(key: Message) -> bytes:
    out = bytearray(_int16.pack(key.API_KEY))
    key.encode_into(out, KEY_VERSION)
    return bytes(out)


def frame_value(value: Message, version: int) -> bytes | bytearray:
    """Encodes a record value. Raises the same errors as Message.encode."""
    out = bytearray(_int16.pack(version))
    value.encode_into(out, version)
    return out


def frame_record(key: Message, value: Message | None, version: int) -> tuple[bytes, bytes | bytearray | None]:
    """Encodes a record's key and value. A value of None is a tombstone. Raises the same errors as Message.encode."""
    return frame_key(key), None if value is None else frame_value(value, version)


def parse_key(folder: str, key: Buffer) -> Message:
    """Raises UnknownRecordType, MalformedFrame."""
    record_type, pos = read_int16(key, 0)
    message, pos = persisted_class(folder, _names(folder, record_type)[0]).decode(key, KEY_VERSION, pos)
    return _whole(message, key, pos)


def parse_value(folder: str, key: Message, value: Buffer) -> tuple[Message, int]:
    """Returns (value, version) for the record with this key. Raises MalformedFrame, also for an unknown version."""
    version, pos = read_int16(value, 0)
    try:
        message, pos = persisted_class(folder, _names(folder, key.API_KEY)[1]).decode(value, version, pos)
    except KafkaError as error:
        raise MalformedFrame(error.message or str(error), 0) from None
    return _whole(message, value, pos), version


def _names(folder: str, record_type: int) -> tuple[str, str]:
    names = RECORD_TYPES[folder].get(record_type)
    if names is None:
        raise UnknownRecordType(folder, record_type)
    return names


def _whole(message: Message, data: Buffer, pos: int) -> Message:
    if pos != len(data):
        raise MalformedFrame(f"{len(data) - pos} bytes left over after {type(message).__name__}", pos)
    return message
