"""Adds features that kafka-python 3.0 lacks. Added requests use kafka-python's connections, with their TLS and SASL."""

import sys
from contextlib import suppress
from functools import cache
from types import SimpleNamespace
from typing import Any, Self

from kafka import codec, errors
from kafka.net.compat import KafkaNetClient
from kafka.protocol.api_header import RequestHeader, ResponseHeader
from kafka.protocol.metadata import MetadataRequest
from kafka.protocol.producer import ProduceRequest
from kafka.record import default_records, legacy_records

from pykbroker.record.builder import decode_header_name
from pykbroker.record.compression import Codec, compress, decompress
from pykbroker.serde.record import NewRecord


def add_snappy() -> None:
    """Gives kafka-python a Snappy codec based on cramjam if python-snappy is not installed."""
    if not codec.has_snappy():
        import cramjam

        codec.snappy = SimpleNamespace(
            compress=lambda data: bytes(cramjam.snappy.compress_raw(data)),
            decompress=lambda data: bytes(cramjam.snappy.decompress_raw(data)),
        )


def add_lz4() -> None:
    """Gives kafka-python the broker's LZ4 codec if the package lz4 is not installed."""
    if not codec.has_lz4():
        codec.lz4 = SimpleNamespace(
            compress=lambda data: compress(Codec.LZ4, data),
            decompress=lambda data: decompress(Codec.LZ4, data, sys.maxsize),
        )
        # each module copied these functions when it was imported
        for module in (codec, default_records, legacy_records):
            module.lz4_encode, module.lz4_decode = codec.lz4.compress, codec.lz4.decompress


@cache
def accept_binary_header_names() -> None:
    """Makes the consumer read header names that are not UTF-8. Kafka stores them, but kafka-python raises."""
    read = default_records.DefaultRecordBatch._read_msg

    def read_any(batch: Any) -> Any:
        try:
            return read(batch)
        except UnicodeDecodeError:  # the failed read has not moved the position, so the record can be read again
            batch._buffer = _LenientBuffer(batch._buffer)
            return read(batch)

    default_records.DefaultRecordBatch._read_msg = read_any


class _LenientBuffer(bytearray):
    """A batch buffer whose decode() accepts invalid UTF-8. kafka-python decodes only header names from it."""

    def __getitem__(self, index: Any) -> Any:
        part = super().__getitem__(index)
        return _LenientBuffer(part) if isinstance(index, slice) else part

    def decode(self, encoding: str = "utf-8", errors: str = "strict") -> str:
        return decode_header_name(bytes(self))


def network_client(**config: Any) -> Any:
    """Returns a `kafka_client` that raises as soon as the bootstrap connection fails, e.g. on a wrong password."""
    client = KafkaNetClient(**config)
    manager, connect = client._manager, client._manager.get_connection
    failures: list[Exception] = []

    def watched(node_id: Any, *arguments: Any, **keywords: Any) -> Any:
        if failures:  # raise the bootstrap error now, because kafka-python would retry until its timeout
            raise failures.pop()
        connection = connect(node_id, *arguments, **keywords)
        if manager.cluster.is_bootstrap(node_id):
            connection.close_future.add_errback(failures.append)
        return connection

    manager.get_connection = watched
    return client


def join(reader: Any, timeout_ms: int) -> bool:
    """Waits until a KafkaConsumer has joined its group.

    Calling poll() repeatedly would not do, because it drops an assignment that arrives between two calls.
    """
    return bool(reader._coordinator.poll(timeout_ms=timeout_ms))


def advertised(admin: Any) -> dict[int, str]:
    """Returns the advertised address of each broker, from cached metadata."""
    return {broker.node_id: f"{broker.host}:{broker.port}" for broker in admin._manager.cluster.brokers()}


def positions(reader: Any) -> dict[Any, int]:
    """Returns all positions of a KafkaConsumer in one pass, because position() scans all partitions on every call."""
    return {partition: one.offset for partition, one in reader._subscription.all_consumed_offsets().items()}


def auto_create(admin: Any, topic: str) -> int:
    """Requests auto-creation of the topic, as a producer does. Returns the error code, or 0 if it is retriable."""
    request = MetadataRequest(topics=[MetadataRequest.MetadataRequestTopic(name=topic)], allow_auto_topic_creation=True)
    code: int = send(admin, request, None).topics[0].error_code
    return 0 if errors.for_code(code).retriable else code


def supports(admin: Any, request: Any, version: int) -> bool:
    """Returns whether the cluster supports this version of `request`, which is one of pykbroker's message classes."""
    lowest, highest = admin._manager.broker_version_data.api_versions.get(request.API_KEY, (0, -1))
    return bool(lowest <= version <= highest)


def send_to_coordinator(admin: Any, request: Any, group: str) -> Any:
    return send(admin, request, admin._manager.run(admin._find_coordinator_id, group))


def flush(producer: Any, timeout: float) -> None:
    """Flushes the producer. KafkaProducer.flush() alone raises when a batch that was too large is split and resent."""
    while producer._accumulator._incomplete.all():
        with suppress(errors.UnknownError):
            producer.flush(timeout)


def is_refused(record: NewRecord) -> bool:
    """Returns whether KafkaProducer would reject this record although Kafka allows it."""
    if record.value is None and record.key is None:
        return True
    return any(value is None or isinstance(name, bytes) for name, value in record.headers or ())


def produce_batch(admin: Any, topic: str, partition: int, leader: int, batch: bytes) -> None:
    """Sends an encoded batch to the partition's leader with acks=all. Raises KafkaError."""
    data = [(topic, [(partition, batch)])]
    request = ProduceRequest(transactional_id=None, acks=-1, timeout_ms=30_000, topic_data=data, max_version=9)
    if code := send(admin, request, leader).responses[0].partition_responses[0].error_code:
        raise errors.for_code(code)()


def send(admin: Any, request: Any, broker: int | None, timeout: float | None = None) -> Any:
    async def exchange() -> Any:
        return await admin._manager.send(request, node_id=broker, request_timeout_ms=timeout and timeout * 1000)

    return admin._manager.run(exchange)


class OwnRequest:
    """Wraps one of pykbroker's messages so that kafka-python can send it.

    The object also acts as the request header and the response class. It supports only flexible versions.
    """

    def __init__(self, request: Any, version: int, response: Any, client_id_suffix: str = "") -> None:
        self.API_KEY, self.API_VERSION = int(request.API_KEY), version
        self._request, self._response, self._client_id_suffix = request, response, client_id_suffix
        self.header = self

    def with_header(self, correlation_id: int, client_id: str) -> None:
        self.correlation_id = correlation_id
        self._head = RequestHeader(
            request_api_key=self.API_KEY,
            request_api_version=self.API_VERSION,
            correlation_id=correlation_id,
            client_id=client_id + self._client_id_suffix,
        )

    def encode(self, **_: bool) -> bytes:
        out = bytearray(self._head.encode(flexible=True))
        self._request.encode_into(out, self.API_VERSION)
        return len(out).to_bytes(4) + out

    def expect_response(self) -> bool:
        return True

    def get_response_class(self) -> Self:
        return self

    def parse_header(self, data: Any) -> Any:
        return ResponseHeader.decode(data, flexible=True)

    def decode(self, data: Any) -> Any:
        return self._response.decode(bytes(data.read()), self.API_VERSION)[0]
