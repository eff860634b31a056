"""A minimal client that sends nothing by itself, not even heartbeats."""

import socket
import time

from pykbroker.protocol.headers import decode_response_header, encode_request_header
from pykbroker.protocol.message_classes import response_class
from pykbroker.protocol.messages.produce import PartitionProduceData, ProduceRequest, TopicProduceData
from pykbroker.record.builder import build_batch


def now_ms():
    return time.time_ns() // 1_000_000


class Client:
    def __init__(self, kafka, name="client"):
        host, port = kafka.bootstrap_servers.split(",")[0].split(":")
        self.name = name
        self._socket = socket.create_connection((host, int(port)), timeout=60)
        self._answers = self._socket.makefile("rb")

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self._answers.close()
        self._socket.close()

    def hang_up(self):
        """Closes the connection, and waits until the broker has closed its side."""
        self._socket.shutdown(socket.SHUT_WR)
        self._answers.read()

    def send(self, request, version):
        self._asked = request.API_KEY, version
        frame = bytearray()
        encode_request_header(frame, *self._asked, 1, self.name)
        request.encode_into(frame, version)
        self._socket.sendall(len(frame).to_bytes(4) + frame)

    def receive(self):
        key, version = self._asked
        frame = self._answers.read(int.from_bytes(self._answers.read(4)))
        assert frame, "the broker has closed the connection"
        _, position = decode_response_header(frame, key, version, 0)
        return response_class(key).decode(frame, version, position)[0]

    def ask(self, request, version):
        self.send(request, version)
        return self.receive()

    def write(self, topic, value, key=None, timestamp=None, **producer):
        """Produces one record. Its default timestamp is the machine's time, as with stock clients."""
        batch = build_batch([(key, value, [], timestamp or now_ms())], **producer)
        data = TopicProduceData(topic, partition_data=[PartitionProduceData(0, bytes(batch))])
        answer = self.ask(ProduceRequest(acks=-1, timeout_ms=20_000, topic_data=[data]), 9)
        assert answer.responses[0].partition_responses[0].error_code == 0
        return answer
