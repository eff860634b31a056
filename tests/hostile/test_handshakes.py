"""A thousand clients stall in the TLS handshake. Each takes little memory, and other clients can still connect."""

import contextlib
import socket
import ssl
from collections.abc import Iterator
from pathlib import Path

import pytest

from pykbroker.protocol.apis import ApiKey
from tests.hostile.broker_process import TIMEOUT, WatchedBroker, framed, header
from tests.support.certificates import authority, server
from tests.support.waiting import eventually
from tools.oracle.cluster import free_ports

CLIENTS = 500  # of each kind
# With OpenSSL 3.0, a silent client takes 17 KiB, and one of each kind take 81. With 3.6, they take 24 and 100.
MAX_SILENT_KIB, MAX_BOTH_KIB = (24, 96) if ssl.OPENSSL_VERSION_INFO < (3, 5) else (31, 115)


def free_port() -> int:
    return free_ports(1)[0]


@pytest.fixture(scope="module")
def secured(tmp_path_factory: pytest.TempPathFactory) -> Iterator[tuple[WatchedBroker, int]]:
    """Yields a broker with a plaintext listener for monitoring, and the port of its SASL_SSL listener."""
    folder: Path = tmp_path_factory.mktemp("secured")
    store, port = folder / "broker.pem", free_port()
    store.write_text(server().key_pem + server().pem)
    broker = WatchedBroker(
        folder,
        f"listeners=PLAINTEXT://127.0.0.1:{free_port()},SASL_SSL://127.0.0.1:{port}",
        "ssl.keystore.type=PEM",
        f"ssl.keystore.location={store}",
        "sasl.enabled.mechanisms=SCRAM-SHA-256",
    )
    yield broker, port
    assert broker.process.stop() == 0


def hello(context: ssl.SSLContext) -> bytes:
    outgoing = ssl.MemoryBIO()
    with contextlib.suppress(ssl.SSLWantReadError):
        context.wrap_bio(ssl.MemoryBIO(), outgoing, server_hostname="localhost").do_handshake()
    return outgoing.read()


@pytest.mark.slow
def test_stalled_handshakes_take_bounded_memory_and_block_no_client(secured: tuple[WatchedBroker, int]) -> None:
    broker, port = secured
    context = ssl.create_default_context(cadata=authority().pem)
    start = hello(context)
    with contextlib.ExitStack() as stack:

        def connect() -> socket.socket:
            return stack.enter_context(socket.create_connection(("127.0.0.1", port), TIMEOUT))

        with context.wrap_socket(connect(), server_hostname="localhost") as first:  # pays the one-time costs
            assert first.version() == "TLSv1.3"
        before, descriptors = broker.forget_peak(), broker.descriptors()
        for _ in range(CLIENTS):
            connect()
        eventually(lambda: broker.descriptors() >= descriptors + CLIENTS - 1)
        assert broker.peak() - before < CLIENTS * MAX_SILENT_KIB * 1024
        hanging = [connect() for _ in range(CLIENTS)]
        for client in hanging:
            client.sendall(start)
        assert broker.is_serving()
        for client in hanging:
            assert client.recv(1) == b"\x16"
        assert broker.peak() - before < CLIENTS * MAX_BOTH_KIB * 1024
        with context.wrap_socket(connect(), server_hostname="localhost") as late:
            late.sendall(framed(header(ApiKey.API_VERSIONS, 0)))
            assert late.recv(1)
    eventually(lambda: broker.descriptors() <= descriptors)
    assert broker.log() == []
