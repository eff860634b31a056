"""TLS connections behave like plaintext ones, and each handshake failure is logged with its reason."""

import contextlib
import logging
import os
import socket
import ssl
import struct
from contextlib import asynccontextmanager
from functools import partial

import pytest
import trio
import trio.testing

from pykbroker.broker.config.broker_config import BrokerConfig
from pykbroker.broker.config.errors import ConfigError
from pykbroker.broker.config.listener_config import ListenerConfig
from pykbroker.broker.network.tls_transport import TlsTransport, TlsWork
from pykbroker.broker.security.tls.ssl_factory import SslFactory
from tests.broker.network.conftest import Client, Server, framed, serving
from tests.support.certificates import authority, name, server, sign
from tests.support.waiting import run_tasks_until

UNTRUSTED = sign(name("Nobody"))


def factory(**more):
    one = server()
    texts = {
        "ssl.keystore.type": "PEM",
        "ssl.keystore.key": one.key_pem,
        "ssl.keystore.certificate.chain": one.pem,
        "ssl.truststore.type": "PEM",
        "ssl.truststore.certificates": authority().pem,
    }
    texts |= {key.replace("_", "."): value for key, value in more.items()}
    return SslFactory(ListenerConfig(BrokerConfig(texts), "TEST"), "SSL")


@pytest.fixture(autouse=True, params=[True, False], ids=["in turns", "each in its own task"])
def with_and_without_turn_loop(request, monkeypatch):
    monkeypatch.setattr(Server, "has_turn_loop", request.param)


@asynccontextmanager
async def secured(**more):
    made, work = factory(**more), TlsWork()
    async with serving(open_transport=lambda one: TlsTransport(one, made.context, made.principal, work=work)) as one:
        one.tls = made
        yield one


def client_context(identity=None, trusted=None, folder=None):
    context = ssl.create_default_context(cadata=(trusted or authority()).pem)
    if identity is not None:
        path = folder / "client.pem"
        path.write_text(identity.key_pem + identity.pem)
        context.load_cert_chain(path)
    return context


async def connect(one, context):
    stream = await trio.open_tcp_stream(*one.listener.address)
    secure = trio.SSLStream(stream, context, server_hostname="localhost")
    client = Client(secure)
    one.clients.append(client)
    return client


async def test_frames_of_any_size_go_both_ways():
    async with secured() as one:
        client = await connect(one, client_context())
        bodies = [b"a", b"b" * 70_000, b"", b"c" * 300_000, b"d" * 16_384, b"large3000000", b"e"]
        async with trio.open_nursery() as nursery:
            nursery.start_soon(partial(client.send, *bodies))
            answers = [await client.receive() for _ in bodies]
    assert answers == [b"x" * 3_000_000 if body == b"large3000000" else body for body in bodies]


async def test_frames_are_reassembled_from_arbitrary_pieces():
    async with secured() as one:
        client = await connect(one, client_context())
        stream = b"".join(framed(b"%d" % number * 1000) for number in range(40))
        for start in range(0, len(stream), 4099):
            await client.stream.send_all(stream[start : start + 4099])
        assert [await client.receive() for _ in range(40)] == [b"%d" % number * 1000 for number in range(40)]


async def test_file_region_is_sent_over_tls(tmp_path):
    content = os.urandom(1_000_000)
    segment = (tmp_path / "segment").open("w+b", buffering=0)
    segment.write(content)
    async with secured() as one:
        one.file = segment
        client = await connect(one, client_context())
        await client.send(b"file", b"after")
        assert await client.receive() == content
        assert await client.receive() == b"after"
    segment.close()


async def test_connection_closes_with_its_client_after_a_delayed_response():
    async with secured() as one:
        client = await connect(one, client_context())
        await client.send(b"wait")
        await trio.testing.wait_all_tasks_blocked(0.01)
        one.release.set()
        assert await client.receive() == b"wait"
        await client.stream.aclose()
        await run_tasks_until(lambda: not one.connections)


async def test_client_certificate_sets_the_principal(tmp_path):
    alice = sign(name("alice"), authority())
    async with secured(ssl_client_auth="required") as one:
        client = await connect(one, client_context(alice, folder=tmp_path))
        await client.send(b"hello")
        assert await client.receive() == b"hello"
        assert one.principals == ["User:CN=alice"]


async def test_client_without_an_optional_certificate_is_anonymous():
    async with secured(ssl_client_auth="requested") as one:
        client = await connect(one, client_context())
        await client.send(b"hello")
        assert await client.receive() == b"hello"
        assert one.principals == ["User:ANONYMOUS"]


@pytest.mark.parametrize(
    ("settings", "client", "reason"),
    [
        ({}, {"trusted": UNTRUSTED}, "it does not trust the broker's certificate"),
        ({"ssl_client_auth": "required"}, {}, "it sends no certificate, and ssl.client.auth=required"),
        (
            {"ssl_client_auth": "required"},
            {"identity": UNTRUSTED},
            "its certificate is not accepted: self-signed certificate: to accept it, add the certificate that",
        ),
        (
            {"ssl_client_auth": "required"},
            {"identity": sign(name("late"), authority(), days=-1)},
            "its certificate is not accepted: certificate has expired",
        ),
        (
            {"ssl_client_auth": "required", "ssl_principal_mapping_rules": "RULE:^CN=bob$/bob/"},
            {"identity": sign(name("alice"), authority())},
            "no rule of ssl.principal.mapping.rules applies to CN=alice",
        ),
    ],
)
async def test_handshake_failure_is_logged_with_its_reason(settings, client, reason, tmp_path, caplog):
    async with secured(**settings) as one:
        await trio.to_thread.run_sync(
            attempt_handshake, one.listener.address, client_context(**client, folder=tmp_path)
        )
        await wait_until_closed(one)
    (record,) = caplog.records
    assert record.levelno == logging.WARNING
    assert record.getMessage().startswith(f"Refused connection from 127.0.0.1 on TEST: {reason}")


def attempt_handshake(address, context):
    """Uses a blocking socket, because Trio's client sends no alert when it rejects a certificate."""
    with (
        socket.create_connection(address, timeout=60) as plain,
        contextlib.suppress(ssl.SSLError, ConnectionError),
        context.wrap_socket(plain, server_hostname="localhost") as secure,
    ):
        assert not secure.recv(1)


async def wait_until_closed(one):
    await run_tasks_until(lambda: one.closed)


@pytest.mark.parametrize(
    ("start", "reason"),
    [
        (
            struct.pack(">ihhih", 20, 18, 3, 1, 4) + b"test\x00\x05kafk",
            "it speaks plaintext to a TLS listener",
        ),
        (b"GET / HTTP/1.1\r\n\r\n", "it speaks HTTP to a TLS listener"),
    ],
)
async def test_client_that_does_not_speak_tls_is_diagnosed(start, reason, caplog):
    async with secured() as one:
        client = await one.connect()
        await client.stream.send_all(start + bytes(1000))
        while await client.stream.receive_some():  # reads the alert; a reset would raise
            pass
        await wait_until_closed(one)
    (record,) = caplog.records
    assert reason in record.getMessage()


@pytest.mark.parametrize("version", [ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3])
async def test_tls_1_2_and_1_3_are_accepted(version):
    context = client_context()
    context.minimum_version = context.maximum_version = version
    async with secured() as one:
        client = await connect(one, context)
        await client.send(b"hello")
        assert await client.receive() == b"hello"


@pytest.mark.filterwarnings("ignore::DeprecationWarning")
async def test_older_tls_versions_are_rejected(caplog):
    """The minimum is TLS 1.2."""
    context = client_context()
    context.set_ciphers("ALL:@SECLEVEL=0")
    context.minimum_version, context.maximum_version = ssl.TLSVersion.TLSv1, ssl.TLSVersion.TLSv1_1
    async with secured() as one:
        with pytest.raises(trio.BrokenResourceError):
            await (await connect(one, context)).send(b"hello")
        await wait_until_closed(one)
    (record,) = caplog.records
    assert "it speaks an older TLS than ssl.enabled.protocols allows" in record.getMessage()


async def test_connection_closed_without_data_is_not_logged(caplog):
    async with secured() as one:
        client = await one.connect()
        await client.stream.aclose()
        await wait_until_closed(one)
    assert caplog.records == []


def test_changed_certificate_file_is_reloaded(tmp_path):
    """The settings are the same; the file has changed."""
    path = tmp_path / "broker.pem"
    path.write_text(server().key_pem + server().pem)
    config = ListenerConfig(BrokerConfig({"ssl.keystore.type": "PEM", "ssl.keystore.location": str(path)}), "TEST")
    made = SslFactory(config, "SSL")
    first = made.context
    made.reconfigure(config)
    assert made.context is first
    other = sign(name("localhost"), authority())
    path.write_text(other.key_pem + other.pem + "\n")
    made.reconfigure(config)
    assert made.context is not first


def with_key(folder, signed, **more):
    path = folder / f"{signed.certificate.serial_number}.pem"
    path.write_text(signed.key_pem + signed.pem)
    texts = {"ssl.keystore.type": "PEM", "ssl.keystore.location": str(path)}
    return ListenerConfig(BrokerConfig(texts | {name.replace("_", "."): value for name, value in more.items()}), "TEST")


def test_a_new_certificate_must_have_the_old_names(tmp_path):
    made = SslFactory(with_key(tmp_path, server()), "SSL")
    other = sign(name("broker"), authority())
    with pytest.raises(ConfigError, match=r"is for CN=broker, not for CN=localhost; ssl\.allow\.dn\.changes=true"):
        made.check(with_key(tmp_path, other))
    made.check(with_key(tmp_path, other, ssl_allow_dn_changes="true"))
    without_names = sign(name("localhost"))
    with pytest.raises(ConfigError, match=r"lacks the alternative names localhost; ssl\.allow\.san\.changes=true"):
        made.check(with_key(tmp_path, without_names))
    made.check(with_key(tmp_path, without_names, ssl_allow_san_changes="true"))


def test_corrupt_keystore_file_does_not_block_other_config_changes(tmp_path):
    config = with_key(tmp_path, server())
    made = SslFactory(config, "SSL")
    (tmp_path / f"{server().certificate.serial_number}.pem").write_text("damaged")
    made.check(config)
    with pytest.raises(ConfigError, match="no private key"):
        made.reconfigure(config)
    assert made.context is not None
