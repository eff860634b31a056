"""Exceptions for invalid batches, each with the error code that Kafka returns."""

from pykbroker.errors import KafkaError
from pykbroker.protocol.error_codes import ErrorCode


class CorruptBatch(KafkaError):
    """The batch has an invalid size, magic or checksum (CorruptRecordException)."""

    def __init__(self, message: str) -> None:
        super().__init__(ErrorCode.CORRUPT_MESSAGE, message)


class InvalidRecord(KafkaError):
    """A record is malformed or inconsistent with its batch (InvalidRecordException)."""

    def __init__(self, message: str) -> None:
        super().__init__(ErrorCode.INVALID_RECORD, message)


class Undecompressable(KafkaError):
    """The codec is unknown or the compressed data is corrupt (KafkaException, IllegalArgumentException).

    `partial` is the output decompressed before the error.
    """

    def __init__(self, message: str, partial: bytes = b"") -> None:
        super().__init__(ErrorCode.UNKNOWN_SERVER_ERROR, message)
        self.partial = partial


class TooLargeDecompressed(KafkaError):
    """The decompressed records would exceed the limit. No memory beyond the limit was allocated."""

    def __init__(self, limit: int) -> None:
        super().__init__(ErrorCode.MESSAGE_TOO_LARGE, f"The decompressed records exceed the limit of {limit} bytes")
