"""Forwards published ports to containers, as docker-proxy does."""

import socket
import threading
from collections.abc import Iterator
from contextlib import contextmanager, suppress


@contextmanager
def published(port: int, target: tuple[str, int]) -> Iterator[None]:
    """Forwards `port` of the calling thread's network namespace. Each connection ends when one of its peers does."""
    with socket.create_server(("", port)) as listener:
        acceptor = threading.Thread(target=_accept, args=(listener, target))
        acceptor.start()
        try:
            yield
        finally:
            listener.shutdown(socket.SHUT_RDWR)
            acceptor.join()


def _accept(listener: socket.socket, target: tuple[str, int]) -> None:
    with suppress(OSError):  # the listener was shut down
        while True:
            threading.Thread(target=_forward, args=(listener.accept()[0], target), daemon=True).start()


def _forward(client: socket.socket, target: tuple[str, int]) -> None:
    # If the container does not listen, the client sees a closed connection.
    with client, suppress(OSError), socket.create_connection(target) as server:
        responses = threading.Thread(target=_copy, args=(server, client), daemon=True)
        responses.start()
        _copy(client, server)
        responses.join()


def _copy(source: socket.socket, target: socket.socket) -> None:
    with suppress(OSError):  # a reset ends the stream too
        target.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        while data := source.recv(65536):
            target.sendall(data)
    with suppress(OSError):  # the peer has gone
        target.shutdown(socket.SHUT_WR)
