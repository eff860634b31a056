"""A minimal Python server that does the least possible work per request, as a lower bound for the benchmarks.

One epoll loop reads each frame and sends a fixed response. A Produce is checksummed and appended to a file, and a Fetch
returns the new bytes of that file. Run it with `python -m tools.bench.floor FILE`.
"""

import os
import select
import socket
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager

from pykbroker.protocol.apis import ApiKey
from pykbroker.record.crc32c import crc32c
from tools.bench.processes import ROOT, Broker

ANSWER = (50).to_bytes(4, "big") + bytes(50)


@contextmanager
def bare_server() -> Iterator[Broker]:
    with tempfile.TemporaryDirectory() as folder:
        command = [sys.executable, "-m", "tools.bench.floor", os.path.join(folder, "frames")]
        with subprocess.Popen(command, cwd=ROOT, stdout=subprocess.PIPE, text=True) as process:
            assert process.stdout is not None
            try:
                yield Broker(process.pid, process.stdout.readline().strip(), 0)
            finally:
                process.kill()


def serve(path: str) -> None:
    """Serves requests until the process is killed."""
    listener = socket.create_server(("127.0.0.1", 0))
    print(f"127.0.0.1:{listener.getsockname()[1]}", flush=True)
    file, position = os.open(path, os.O_CREAT | os.O_RDWR), 0
    fetched = 0  # the position up to which fetches have read
    waiting: list[socket.socket] = []
    buffer = memoryview(bytearray(1 << 16))
    clients: dict[int, socket.socket] = {}
    poller = select.epoll()
    poller.register(listener, select.EPOLLIN)
    while True:
        for fd, _ in poller.poll():
            if fd == listener.fileno():
                client, _ = listener.accept()
                client.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                clients[client.fileno()] = client
                poller.register(client, select.EPOLLIN)
                continue
            try:
                size = clients[fd].recv_into(buffer)
                key = int.from_bytes(buffer[4:6], "big")
                if size and key == ApiKey.FETCH:
                    waiting.append(clients[fd])
                elif size:
                    if key == ApiKey.PRODUCE:
                        crc32c(buffer[:size])
                        position += os.pwrite(file, buffer[:size], position)
                    clients[fd].send(ANSWER)
                if waiting and fetched < position:
                    fetched += waiting.pop().send(os.pread(file, position - fetched, fetched))
            except ConnectionError:
                size = 0  # the client disconnected with a response in flight
            if not size:
                clients.pop(fd).close()


if __name__ == "__main__":
    serve(sys.argv[1])
