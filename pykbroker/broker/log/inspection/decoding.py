"""Decodes control records and the records of internal topics into named fields, for display and validation."""

from collections.abc import Callable

from pykbroker.broker.config.redaction import HIDDEN, redacted_json
from pykbroker.broker.log.inspection.output_line import Row
from pykbroker.errors import KafkaError, MalformedFrame
from pykbroker.protocol.coordinator_records import UnknownRecordType, parse_key, parse_value
from pykbroker.protocol.json_form import to_json
from pykbroker.protocol.metadata_records import parse_record
from pykbroker.protocol.schema import schemas
from pykbroker.record.control import ControlType, control_type_of, end_transaction_coordinator_epoch
from pykbroker.record.reader import BatchRecord

Decoder = Callable[[BatchRecord], Row]
# The record format of each internal topic. "metadata" also applies to metadata snapshots.
DECODED_TOPICS = {
    "__cluster_metadata": "metadata",
    "__consumer_offsets": "group",
    "__transaction_state": "transaction",
    "__share_group_state": "share",
}
_CONTROL_MESSAGES = {
    ControlType.LEADER_CHANGE: "LeaderChangeMessage",
    ControlType.SNAPSHOT_HEADER: "SnapshotHeaderRecord",
    ControlType.SNAPSHOT_FOOTER: "SnapshotFooterRecord",
    ControlType.KRAFT_VERSION: "KRaftVersionRecord",
    ControlType.KRAFT_VOTERS: "VotersRecord",
}


def decoder_of(kind: str) -> Decoder:
    """Returns the decoder for `kind`, a value of DECODED_TOPICS. Any other value gives a plain key/value decoder.

    Only "none" shows the secrets of a metadata record.
    """
    if kind == "metadata":
        return decode_metadata
    if kind in DECODED_TOPICS.values():
        return lambda record: decode_coordinator(kind, record)
    return decode_plain if kind == "none" else _decode_without_secrets


def _decode_without_secrets(record: BatchRecord) -> Row:
    return decode_plain(without_secrets(record))


def without_secrets(record: BatchRecord) -> BatchRecord:
    """Hides the value of a metadata record with a secret. It is based on the content, because files get copied."""
    if record.key is not None or not record.value:
        return record
    try:
        message, version = parse_record(record.value)
    except MalformedFrame:
        return record
    is_harmless = redacted_json(message, version) == to_json(message, version)
    return record if is_harmless else record._replace(value=HIDDEN.encode())


def decode_plain(record: BatchRecord) -> Row:
    row = {**_printable_field("key", record.key), **_printable_field("value", record.value)}
    if record.headers:
        row["headers"] = [{"name": name, **_printable_field("value", value)} for name, value in record.headers]
    return row


def _printable_field(name: str, data: bytes | None) -> Row:
    """Returns {name: text} if `data` is printable UTF-8, else {name_hex: hex digits}."""
    if data is None:
        return {name: None}
    try:
        text = data.decode()
    except UnicodeDecodeError:
        return {f"{name}_hex": data.hex()}
    return {name: text} if text.isprintable() else {f"{name}_hex": data.hex()}


def decode_metadata(record: BatchRecord) -> Row:
    """Raises MalformedFrame."""
    message, version = parse_record(record.value or b"")
    return {"type": type(message).__name__, "version": version, "data": redacted_json(message, version)}


def decode_coordinator(folder: str, record: BatchRecord) -> Row:
    """Decodes a coordinator record. An unknown record type is shown as raw key and value. Raises MalformedFrame."""
    if record.key is None:
        raise MalformedFrame("a coordinator record without key")
    try:
        key = parse_key(folder, record.key)
    except UnknownRecordType as error:
        return {"type": f"unknown record type {error.record_type}", **decode_plain(record)}
    row = {"type": type(key).__name__.removesuffix("Key"), "key": to_json(key, 0)}
    if record.value is None:
        return {**row, "value": None}
    value, version = parse_value(folder, key, record.value)
    return {**row, "version": version, "value": to_json(value, version)}


def coordinator_json(folder: str, raw_key: bytes, raw_value: bytes | None) -> tuple[Row, Row | None]:
    """Returns a coordinator record's key and value in the JSON of Kafka's tools. Raises MalformedFrame."""
    key = parse_key(folder, raw_key)
    shown_key = {"type": key.API_KEY, "data": to_json(key, 0)}
    if raw_value is None:
        return shown_key, None
    value, version = parse_value(folder, key, raw_value)
    return shown_key, {"version": version, "data": to_json(value, version)}


def decode_control(record: BatchRecord) -> Row:
    """Raises KafkaError, MalformedFrame."""
    kind = control_type_of(record.key)
    if kind in (ControlType.COMMIT, ControlType.ABORT):
        epoch = end_transaction_coordinator_epoch(record.value)
        return {"control": ControlType(kind).name, "coordinator_epoch": epoch}
    if kind not in set(ControlType):
        return {"control": f"unknown type {kind}", **decode_plain(record)}
    return {"control": ControlType(kind).name, **_control_message(ControlType(kind), record.value or b"")}


def _control_message(kind: ControlType, value: bytes) -> Row:
    version = int.from_bytes(value[:2], signed=True)
    message, end = schemas()[_CONTROL_MESSAGES[kind]].message_class().decode(value, version)
    if end != len(value):
        raise MalformedFrame(f"{len(value) - end} bytes left over after {_CONTROL_MESSAGES[kind]}", end)
    return {"version": version, "data": redacted_json(message, version)}


def error_message(error: Exception) -> str:
    """Returns the error's message without the Kafka error code."""
    return error.message or str(error) if isinstance(error, KafkaError) else str(error)
