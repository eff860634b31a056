"""Brokers that advertise other ports than they listen on, as they do in containers."""

import errno
import selectors
import socket
import socketserver
import threading
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress

from pykbroker.testing import KafkaBroker

HOST = "127.0.0.1"


@contextmanager
def with_mapped_ports(brokers: int, settings: dict[str, int], *, is_open: bool) -> Iterator[KafkaBroker]:
    """Yields brokers whose advertised ports forward to them if `is_open`, and otherwise refuse connections."""
    with ExitStack() as stack:
        servers = _bind_consecutive(brokers, stack)
        listeners = {
            "listeners": f"OUTSIDE://{HOST}:0,INSIDE://{HOST}:0",
            "advertised.listeners": f"OUTSIDE://{HOST}:{servers[0].server_address[1]},INSIDE://{HOST}:0",
            "listener.security.protocol.map": "OUTSIDE:PLAINTEXT,INSIDE:PLAINTEXT",
            "inter.broker.listener.name": "INSIDE",
        }
        kafka = stack.enter_context(KafkaBroker(brokers=brokers, settings=settings | listeners, process=True))
        if is_open:
            for server, address in zip(servers, kafka.bootstrap_servers.split(","), strict=True):
                server.target = HOST, int(address.rpartition(":")[2])
                server.server_activate()
                threading.Thread(target=server.serve_forever).start()
                stack.callback(server.shutdown)
        yield kafka


def _bind_consecutive(count: int, stack: ExitStack) -> list[socketserver.TCPServer]:
    """Binds consecutive ports without listening, because each of the kit's brokers advertises the next port."""
    servers = []
    while len(servers) < count:
        port = servers[-1].server_address[1] + 1 if servers else 0
        server = stack.enter_context(socketserver.ThreadingTCPServer((HOST, port), _Forward, bind_and_activate=False))
        try:
            server.server_bind()
            servers.append(server)
        except OSError as error:
            if error.errno != errno.EADDRINUSE or not port:
                raise
            servers.clear()
    return servers


class _Forward(socketserver.BaseRequestHandler):
    def handle(self) -> None:
        # A reset ends the connection like a close.
        with (
            suppress(ConnectionError),
            socket.create_connection(self.server.target) as broker,
            selectors.DefaultSelector() as selector,
        ):
            selector.register(self.request, selectors.EVENT_READ, broker)
            selector.register(broker, selectors.EVENT_READ, self.request)
            while True:
                for ready, _ in selector.select():
                    if not (data := ready.fileobj.recv(65536)):
                        return
                    ready.data.sendall(data)
