"""Formats batches and records as kafka-dump-log does."""

import json
import re
from base64 import b64decode
from typing import Any

from pykbroker.broker.log.inspection.decoding import coordinator_json, decode_control, decode_metadata, without_secrets
from pykbroker.broker.log.inspection.dump_batches import codec_name
from pykbroker.errors import MalformedFrame
from pykbroker.protocol.enums import TRANSACTION_STATE_STATE_NAME
from pykbroker.protocol.json_form import to_json
from pykbroker.protocol.message_classes import embedded_class
from pykbroker.record.batch import BatchHeader
from pykbroker.record.reader import BatchRecord

_CONTROL_LABELS = {
    "LEADER_CHANGE": "LeaderChange:",
    "SNAPSHOT_HEADER": "SnapshotHeader",
    "SNAPSHOT_FOOTER": "SnapshotFooter",
    "KRAFT_VERSION": "KRaftVersion",
    "KRAFT_VOTERS": "KRaftVoters",
}


def optional_long(value: int) -> str:
    return "OptionalLong.empty" if value < 0 else f"OptionalLong[{value}]"


def batch_line(header: BatchHeader, position: int, *, is_valid: bool) -> str:
    return (
        f"baseOffset: {header.base_offset} lastOffset: {header.last_offset} count: {header.record_count} "
        f"baseSequence: {header.base_sequence} lastSequence: {header.last_sequence} producerId: {header.producer_id} "
        f"producerEpoch: {header.producer_epoch} partitionLeaderEpoch: {header.partition_leader_epoch} "
        f"isTransactional: {_json(header.is_transactional)} isControl: {_json(header.is_control)} "
        f"deleteHorizonMs: {optional_long(header.base_timestamp if header.has_delete_horizon else -1)} "
        f"position: {position} {_timestamp_type(header)}: {header.max_timestamp} size: {header.size_in_bytes} "
        f"magic: {header.magic} compresscodec: {codec_name(header.codec)} crc: {header.crc} isvalid: {_json(is_valid)}"
    )


def record_metadata(header: BatchHeader, record: BatchRecord) -> str:
    """Raises KafkaError or MalformedFrame for an invalid control record."""
    key_size, value_size = (-1 if data is None else len(data) for data in (record.key, record.value))
    text = (
        f"offset: {record.offset} {_timestamp_type(header)}: {record.timestamp} keySize: {key_size} "
        f"valueSize: {value_size} sequence: {record.sequence} "
        f"headerKeys: [{','.join(name for name, _ in record.headers)}]"
    )
    match decode_control(record) if header.is_control else None:
        case {"control": kind, "coordinator_epoch": epoch}:
            return f"{text} endTxnMarker: {kind} coordinatorEpoch: {epoch}"
        case {"control": kind, "data": data}:
            return f"{text} {_CONTROL_LABELS[kind]} {_json(data)}"
        case {"control": kind}:
            return f"{text} controlType: {kind}"
    return text


def record_content(record: BatchRecord, decoder: str | None) -> list[str]:
    """Returns the fields for the key and the value. `decoder` is a value of DECODED_TOPICS, or None for text."""
    if decoder is None:
        fields = {"key": record.key, "payload": without_secrets(record).value}
        return [f"{name}: {data.decode(errors='replace')}" for name, data in fields.items() if data is not None]
    try:
        if decoder == "metadata":
            decoded = decode_metadata(record)
            decoded["type"] = re.sub(r"(?<=[a-z])(?=[A-Z])", "_", decoded["type"]).upper()
            return [f"payload: {_json(decoded)}"]
        key, value = coordinator_json(decoder, record.key or b"", record.value)
    except MalformedFrame as error:
        return [f"payload: Error at offset {record.offset}, skipping. {error}"]
    key["type"] = str(key["type"])
    if value:
        value["version"] = str(value["version"])
        body = value["data"]
        if body.get("protocolType") == "consumer":
            _decode_members(body["members"])
        if state := TRANSACTION_STATE_STATE_NAME.get(body.get("transactionStatus")):
            body["transactionStatus"] = state
    return [f"key: {_json(key)}", f"payload: {_json(value) if value else '<DELETE>'}"]


def _decode_members(members: list[dict[str, Any]]) -> None:
    from pykbroker.workbench.web.api.wire.answers import embedded  # it loads Trio, which other records do not need

    for member in members:
        for field in ("subscription", "assignment"):
            if decoded := embedded(embedded_class(f"ConsumerProtocol{field.title()}"), b64decode(member[field])):
                member[field] = to_json(*decoded)


def _timestamp_type(header: BatchHeader) -> str:
    return "LogAppendTime" if header.is_log_append_time else "CreateTime"


def _json(value: object) -> str:
    return json.dumps(value, ensure_ascii=False, separators=(",", ":"))
