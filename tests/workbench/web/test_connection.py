"""HTTP connections: streamed responses, limits, and clients that disconnect."""

import re
import socket
import threading
from functools import partial

import pytest
import trio
from trio.testing import wait_all_tasks_blocked

from pykbroker.workbench.kit_server.fresh_kits import FreshKits, KitOptions
from pykbroker.workbench.web import connection
from pykbroker.workbench.web.messages import STREAM, Response
from tests.support.waiting import advancing_while_idle

GET = b"GET / HTTP/1.1\r\nHost: localhost\r\n\r\n"
CHUNKED = b"POST / HTTP/1.1\r\nHost: localhost\r\nTransfer-Encoding: chunked\r\n\r\n"


async def talk(sent, answer, until=None, *, half_closes=False):
    """Sends `sent` and returns what the client read before it disconnected. Also waits for the server to finish."""

    async def serve(accepted):
        with trio.socket.from_stdlib_socket(accepted) as server:
            await connection.Connection(server, lambda _: None, answer, trio.CapacityLimiter(1)).serve()

    got = b""
    with socket.create_server(("127.0.0.1", 0)) as listener, advancing_while_idle():
        async with trio.open_nursery() as nursery, await trio.open_tcp_stream(*listener.getsockname()) as client:
            nursery.start_soon(serve, listener.accept()[0])
            await client.send_all(sent)
            if half_closes:
                await client.send_eof()
            while (until is None or until not in got) and (more := await client.receive_some()):
                got += more
    return got


@pytest.mark.slow
def test_stream_ends_when_the_client_disconnects():
    async def chunks():
        yield b"first"
        await trio.sleep_forever()

    async def answer(_):
        return Response(200, chunks(), STREAM)

    assert b"5\r\nfirst" in trio.run(talk, GET, answer, b"first")


@pytest.mark.slow
def test_pending_request_is_cancelled_when_the_client_disconnects(monkeypatch):
    monkeypatch.setattr(connection, "_PROBE_DELAY", 0)

    async def answer(_):
        await trio.sleep_forever()

    assert trio.run(talk, GET, answer, b"") == b""


@pytest.mark.parametrize(("sent", "count"), [(GET, 1), (GET * 3, 3), (b"GET / HTTP/1.0\r\n\r\n", 1)])
@pytest.mark.parametrize("probe_delay", [0, 1000])
def test_a_half_closed_client_gets_its_responses(monkeypatch, sent, count, probe_delay):
    monkeypatch.setattr(connection, "_PROBE_DELAY", probe_delay)

    async def answer(_):
        await wait_all_tasks_blocked()
        return Response(200, b"tea")

    received = trio.run(partial(talk, sent, answer, half_closes=True))
    assert re.fullmatch(rb"(HTTP/1.1 200 OK\r\n(.+\r\n)+\r\ntea){%d}" % count, received)


def test_a_half_closed_client_gets_the_events_of_a_stream():
    async def chunks():
        for chunk in b"data: 1\n\n", b"data: 2\n\n":
            await wait_all_tasks_blocked()
            yield chunk

    async def answer(_):
        return Response(200, chunks(), STREAM)

    received = trio.run(partial(talk, b"GET / HTTP/1.0\r\n\r\n", answer, half_closes=True))
    assert received.replace(b":\n\n", b"").endswith(b"\r\n\r\ndata: 1\n\ndata: 2\n\n")


def test_idle_connection_is_closed(monkeypatch):
    monkeypatch.setattr(connection, "TRANSFER_TIMEOUT", 0.01)
    assert trio.run(talk, b"", None) == b""


@pytest.mark.parametrize(("sent", "status"), [(b"\0\0\0\x10", b"400"), (CHUNKED + b"5\r\n12345\r\n", b"413")])
def test_malformed_or_oversized_request_is_rejected(monkeypatch, sent, status):
    monkeypatch.setattr(connection, "MAX_BODY_BYTES", 4)
    assert trio.run(talk, sent, None).split()[1] == status


def test_cancelling_reaches_the_thread_of_a_fresh_kit():
    began, ended = threading.Event(), threading.Event()

    async def endless(_):
        began.set()
        try:
            await trio.sleep_forever()
        finally:
            ended.set()

    async def main():
        kits = FreshKits()
        kit = await kits.make(KitOptions())
        async with trio.open_nursery() as nursery:
            nursery.start_soon(kits.call, kit.id, endless, {})
            await trio.to_thread.run_sync(began.wait, 30)
            nursery.cancel_scope.cancel()
        has_ended = await trio.to_thread.run_sync(ended.wait, 30)
        await kits.close()
        return has_ended

    assert trio.run(main)
