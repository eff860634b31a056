"""Imitates the errors of macOS's sockets. An error of one connection must leave the listener serving."""

import errno
import os
import socket
from contextlib import suppress
from unittest.mock import Mock
from urllib.parse import urlsplit

import pytest
import trio
from trio.lowlevel import wait_readable, wait_writable

from pykbroker.broker.network import listener
from pykbroker.testing import KafkaBroker
from tests.broker.network.conftest import ScriptedSession, serving
from tests.broker.network.test_socket_server import ENDPOINT, running
from tests.support.waiting import run_tasks_until

API_VERSIONS = bytes.fromhex("0000000a 0012 0000 00000001 ffff")
GET_SUBJECTS = b"GET /subjects HTTP/1.1\r\nHost: localhost\r\n\r\n"
# What the calls on a socket report after its peer has reset the connection.
AFTER_RESET = {
    "no address": {},
    "accept": {"accept": errno.ECONNABORTED},
    "options": {"setsockopt": errno.EINVAL},
    "names": {"getpeername": errno.EINVAL, "getsockname": errno.EINVAL},
    "receive": {"recv": errno.ENOTCONN, "recv_into": errno.ENOTCONN},
    "send": {"send": errno.EPROTOTYPE},
    "close": {"send": errno.ENOBUFS, "close": errno.ENOTCONN},
}


def exchange(port, request):
    with socket.create_connection(("127.0.0.1", port), 60) as client:
        client.sendall(request)
        return client.recv(1)


def break_next_connection(patch, errors):
    """Makes the calls in `errors` fail for the next accepted connection. Without any, it has no address."""
    accept, broken = socket.socket.accept, []

    def accept_broken(listening):
        client, peer = accept(listening)
        if broken:
            return client, peer
        broken.append(client)
        if code := errors.get("accept"):
            client.close()
            raise OSError(code, os.strerror(code))
        return client, peer if errors else None

    def failing(name, real):
        def call(sock, *arguments):
            if sock not in broken:
                return real(sock, *arguments)
            if name == "close":
                real(sock)
            raise OSError(errors[name], os.strerror(errors[name]))

        return call

    for name in errors:
        patch.setattr(socket.socket, name, failing(name, getattr(socket.socket, name)))
    patch.setattr(socket.socket, "accept", accept_broken)
    return broken


def through_patched_socket(name, wait):
    """Returns a method for Trio's sockets, whose own methods keep references to the unpatched functions."""

    async def call(sock, *arguments):
        await wait(sock)
        return getattr(sock._sock, name)(*arguments)

    return call


@pytest.mark.parametrize("fault", AFTER_RESET)
@pytest.mark.parametrize("has_epoll", [False, True])
def test_a_reset_connection_does_not_stop_a_kafka_listener(fault, has_epoll, monkeypatch, caplog):
    if not has_epoll:
        monkeypatch.setattr("pykbroker.broker.network.turn_loop.open_epoll", lambda: None)
    with KafkaBroker() as broker:
        port = urlsplit(f"//{broker.bootstrap_servers}").port
        broken = break_next_connection(monkeypatch, AFTER_RESET[fault])
        with suppress(ConnectionError):
            exchange(port, API_VERSIONS)
        assert broken
        assert exchange(port, API_VERSIONS)
    assert "bug" not in caplog.text


@pytest.mark.parametrize("fault", AFTER_RESET)
def test_a_reset_connection_does_not_stop_an_http_listener(fault, monkeypatch, caplog):
    with KafkaBroker() as broker:
        port = urlsplit(broker.schema_registry_url).port
        broken = break_next_connection(monkeypatch, AFTER_RESET[fault])
        for name, wait in (("_accept", wait_readable), ("recv", wait_readable), ("send", wait_writable)):
            monkeypatch.setattr(trio._socket._SocketType, name, through_patched_socket(name.lstrip("_"), wait))
        with suppress(ConnectionError):
            exchange(port, GET_SUBJECTS)
        assert broken
        assert exchange(port, GET_SUBJECTS) == b"H"
    assert "cannot accept" not in caplog.text


@pytest.mark.parametrize("step", ["__init__", "closed"])
async def test_a_bug_in_opening_or_closing_a_connection_is_logged(step, monkeypatch, caplog):
    async with serving() as server:
        with monkeypatch.context() as patch:
            patch.setattr(ScriptedSession, step, lambda *_: 1 / 0)
            await (await server.connect()).stream.aclose()
            await run_tasks_until(lambda: "ZeroDivisionError" in caplog.text)
        client = await server.connect()
        await client.send(b"hello")
        assert await client.receive() == b"hello"


async def test_too_large_socket_buffers_are_reduced(monkeypatch):
    setsockopt, sizes, limit = socket.socket.setsockopt, [], 8 << 20

    def limited(sock, level, option, value):
        if level == socket.SOL_SOCKET and option in (socket.SO_SNDBUF, socket.SO_RCVBUF):
            if value > limit:
                raise OSError(errno.ENOBUFS, os.strerror(errno.ENOBUFS))
            sizes.append(value)
        setsockopt(sock, level, option, value)

    monkeypatch.setattr(socket.socket, "setsockopt", limited)
    async with running(ENDPOINT, socket_send_buffer_bytes="16777216", socket_receive_buffer_bytes="2147483647"):
        assert [size >= 7 << 20 for size in sizes] == [True, True]


def test_a_wildcard_listener_warns_if_another_program_has_the_ipv4_loopback(monkeypatch, caplog):
    monkeypatch.setattr("pykbroker.system.ports.ALLOWS_OVERLAPPING_BINDS", True)
    monkeypatch.setattr(listener, "_is_listening", lambda family, host, port: host == "127.0.0.1")
    with monkeypatch.context() as patch:
        patch.setattr(socket, "socket", Mock())  # macOS allows this bind
        patch.setattr(listener, "OPEN_SOCKETS", set())
        listener._listen(socket.AF_INET6, "::", 1234, 1)
    assert "127.0.0.1:1234 is in use by another program" in caplog.text
