"""Prints a free port, and forwards its first connection to the local port in the first argument.

A line on stdin cuts the connection. With the further argument `fork`, a child forwards it, and then ends.
With `socks`, a SOCKS5 handshake comes first. With `opaque`, it gets many more bytes than it forwards.
With `reset`, a cut is a TCP reset.
"""

import os
import select
import socket
import struct
import sys


def forward(client: socket.socket, port: int) -> None:
    with client, socket.create_connection(("127.0.0.1", port)) as broker:
        if "reset" in sys.argv[2:]:
            broker.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        while (source := select.select([client, broker, 0], [], [])[0][0]) and (data := source.recv(65536)):
            (broker if source is client else client).sendall(data)


if __name__ == "__main__":
    server = socket.create_server(("127.0.0.1", 0))
    print(server.getsockname()[1], flush=True)
    accepted, forks = server.accept()[0], "fork" in sys.argv[2:]
    if "socks" in sys.argv[2:]:
        for request_size, reply in ((3, b"\5\0"), (10, b"\5\0\0\1" + bytes(6))):
            accepted.recv(request_size, socket.MSG_WAITALL)
            accepted.sendall(reply)
    if "opaque" in sys.argv[2:]:
        accepted.recv(4096, socket.MSG_WAITALL)
    if not forks:
        forward(accepted, int(sys.argv[1]))
    elif os.fork():
        os.wait()
    else:
        forward(accepted, int(sys.argv[1]))
        os._exit(0)
    print("cut", flush=True)
    sys.stdin.read()
