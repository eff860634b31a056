"""Prints the commits in __consumer_offsets, and skips its other records. Kafka: OffsetsMessageFormatter."""

import json
from collections.abc import Callable
from typing import Any

from pykbroker.broker.log.inspection.decoding import coordinator_json
from pykbroker.cli.client.screen import Failure
from pykbroker.errors import MalformedFrame
from pykbroker.workbench.serde.record import Record

_KAFKA_3 = "kafka.coordinator.group.GroupMetadataManager$OffsetsMessageFormatter"
NAMES: tuple[str, ...] = (_KAFKA_3, "org.apache.kafka.tools.consumer.OffsetsMessageFormatter")
_COMMIT_TYPES = (b"\0\0", b"\0\1")  # the first bytes of a commit's key


def formatter(name: str) -> Callable[[Record], bytes]:
    """Returns the function that formats a record as the class in NAMES does. Its result includes any line break."""

    def format_record(record: Record) -> bytes:
        if record.key is None or not record.key.startswith(_COMMIT_TYPES):
            return b""
        try:
            key, value = coordinator_json("group", record.key, record.value)
        except MalformedFrame as error:
            raise Failure(f"the record at offset {record.offset} is not an offset commit: {error}") from None
        if name == _KAFKA_3:
            return _kafka_3_line(key["data"], value and value["data"]).encode()
        return json.dumps({"key": key, "value": value}, ensure_ascii=False, separators=(",", ":")).encode()

    return format_record


def _kafka_3_line(key: dict[str, Any], value: dict[str, Any] | None) -> str:
    start = f"[{key['group']},{key['topic']},{key['partition']}]::"
    if value is None:
        return f"{start}NULL\n"
    epoch, expiry = value.get("leaderEpoch", -1), value.get("expireTimestamp", -1)
    return (
        f"{start}OffsetAndMetadata(offset={value['offset']}, "
        f"leaderEpoch=Optional{'.empty' if epoch == -1 else [epoch]}, metadata={value['metadata']}, "
        f"commitTimestamp={value['commitTimestamp']}, "
        f"expireTimestamp={'None' if expiry == -1 else f'Some({expiry})'})\n"
    )
