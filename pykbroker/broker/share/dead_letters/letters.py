"""Builds dead letters: one record for each failed record, with headers that describe the failure.

(KIP-1191; ShareGroupDLQStateManager.ProduceRequestHandler)
"""

from collections.abc import Callable
from typing import Final

from pykbroker.broker.share.share_partition import SharePartitionKey, StateEntry
from pykbroker.record.batch import HEADER_SIZE, pack_fields
from pykbroker.record.builder import append_record, encode_headers

REJECTED: Final = "Offset rejected by client."
DELIVERED_TOO_OFTEN: Final = "Offset delivery count exceeded the threshold."


def headers_of(key: SharePartitionKey, entry: StateEntry) -> Callable[[int], bytes]:
    """Returns a function that encodes the dead letter headers for an offset of `entry`.

    The constant headers are encoded only once, for speed. Clients may rely on the header order.
    """
    topic = key.partition
    before = [
        ("__dlq.errors.topic", topic.topic.encode()),
        ("__dlq.errors.partition", b"%d" % topic.partition),
        ("__dlq.errors.offset", b""),
    ]
    following = [
        ("__dlq.errors.group", key.group_id.encode()),
        ("__dlq.errors.delivery.count", b"%d" % entry.delivery_count),
        ("__dlq.errors.message", (REJECTED if entry.is_rejected else DELIVERED_TOO_OFTEN).encode()),
    ]
    # The header count and the length of the offset's text are below 64, so each is a one-byte varint.
    count = _number(len(before) + len(following))
    start, end = count + encode_headers(before)[1:-1], encode_headers(following)[1:]

    def headers(offset: int) -> bytes:
        text = b"%d" % offset
        return b"".join((start, _number(len(text)), text, end))

    return headers


def _number(value: int) -> bytes:
    return bytes((value << 1,))


class LetterBatch:
    """Builds one uncompressed batch of dead letters, of at most `max_bytes`."""

    def __init__(self, max_bytes: int, now_ms: int) -> None:
        self._max_bytes = max_bytes
        self._now_ms = now_ms
        self._out = bytearray(HEADER_SIZE)
        self._count = 0

    def add(self, headers: bytes, key: bytes | None, value: bytes | None) -> bool:
        """Adds a dead letter, or returns False if the batch is full.

        If the key and value would not fit even in an empty batch, the dead letter is added without them.
        """
        size = len(self._out)
        self._append(headers, key, value)
        if len(self._out) > self._max_bytes:
            del self._out[size:]
            if self._count:
                return False
            self._append(headers, None, None)
        self._count += 1
        return True

    def _append(self, headers: bytes, key: bytes | None, value: bytes | None) -> None:
        append_record(self._out, (key, value, headers, self._now_ms), self._count, 0)

    def finish(self) -> bytearray:
        """Returns the encoded batch, which must not be empty."""
        count, now_ms = self._count, self._now_ms
        pack_fields(self._out, 0, -1, 0, count - 1, now_ms, now_ms, -1, -1, -1, count)
        return self._out
