"""A client that sends single requests and never retries."""

import socket

from pykbroker.protocol.headers import decode_response_header, encode_request_header
from pykbroker.protocol.message_classes import response_class
from pykbroker.protocol.messages.fetch import FetchPartition, FetchRequest, FetchTopic
from pykbroker.protocol.messages.produce import PartitionProduceData, ProduceRequest, TopicProduceData
from pykbroker.record.builder import build_batch


class Wire:
    def __init__(self, kafka, client_id="wire"):
        host, port = kafka.bootstrap_servers.split(",")[0].split(":")
        self._socket = socket.create_connection((host, int(port)), timeout=60)
        self._file = self._socket.makefile("rb")
        self._client_id = client_id

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self._file.close()
        self._socket.close()

    def send(self, request, version=12):
        self._asked = request.API_KEY, version
        frame = bytearray()
        encode_request_header(frame, request.API_KEY, version, 7, self._client_id)
        request.encode_into(frame, version)
        self._socket.sendall(len(frame).to_bytes(4) + frame)

    def receive(self):
        """Returns the response, or None if the broker has closed the connection."""
        frame = self._file.read(int.from_bytes(self._file.read(4)))
        if not frame:
            return None
        key, version = self._asked
        correlation_id, position = decode_response_header(frame, key, version)
        response, end = response_class(key).decode(frame, version, position)
        assert (correlation_id, end) == (7, len(frame))
        return response

    def ask(self, request, version=12):
        self.send(request, version)
        return self.receive()


def produce(*topics, partitions=(0,), acks=-1, value=b"v"):
    rows = [PartitionProduceData(index, bytes(build_batch([(None, value, [], -1)]))) for index in partitions]
    data = [TopicProduceData(topic, partition_data=rows) for topic in topics]
    return ProduceRequest(acks=acks, timeout_ms=30_000, topic_data=data)


def errors(response):
    return {(one.name, row.index): row.error_code for one in response.responses for row in one.partition_responses}


def fetch(*topics, **fields):
    rows = [FetchTopic(topic, partitions=[FetchPartition(0, partition_max_bytes=1 << 20)]) for topic in topics]
    return FetchRequest(topics=rows, **fields)
