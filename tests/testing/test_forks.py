"""A forked child keeps no descriptor of its parent's kit, and cannot affect the kit."""

import multiprocessing
import os
import socket
import subprocess
import sys
from contextlib import contextmanager, suppress

import pytest

from pykbroker.testing import KafkaBroker
from pykbroker.testing.remote import pool
from tools.bench.wire import Wire, fetch_frame

pytestmark = [pytest.mark.slow, pytest.mark.linux]
every_kind = pytest.mark.parametrize(
    "options", [{}, {"brokers": 2}, {"process": True}], ids=["thread", "cluster", "process"]
)


@contextmanager
def child_process(work=lambda: None):
    """Forks a child that lives until the end of the block. Yields a function that returns the result of `work`."""
    context = multiprocessing.get_context("fork")
    ours, theirs = context.Pipe()

    def run():
        try:
            theirs.send(work())
        except Exception as error:
            theirs.send(error)
        theirs.recv()

    with ours, theirs:
        child = context.Process(target=run)
        child.start()
        try:
            yield ours.recv
        finally:
            ours.send(None)
            child.join()


def addresses(kafka):
    return [("127.0.0.1", int(server.rpartition(":")[2])) for server in kafka.bootstrap_servers.split(",")]


def open_files():
    names = set()
    for number in os.listdir("/proc/self/fd"):
        with suppress(FileNotFoundError):
            names.add(os.readlink(f"/proc/self/fd/{number}"))
    return names


@every_kind
def test_a_stopped_broker_refuses_connections_and_starts_again(options):
    with KafkaBroker(**options) as kafka, child_process():
        kafka.kill()
        for address in addresses(kafka):
            with pytest.raises(ConnectionRefusedError):
                socket.create_connection(address)
        kafka.start()
        assert kafka.produce("orders", "tea").offset == 0


def test_a_child_does_not_keep_a_killed_brokers_connections_open():
    with KafkaBroker(topics=["orders"]) as kafka, Wire(addresses(kafka)[0]) as client:
        client.ask(fetch_frame("orders", 0, 0, 0))
        with child_process():
            kafka.kill()
            with pytest.raises((ConnectionError, EOFError)):
                client.ask(fetch_frame("orders", 0, 0, 0))


@every_kind
def test_the_child_has_no_file_pipe_or_tcp_socket_of_the_kit(options):
    pool.end_idle()  # the pipes of a reused child would not count as new
    before = open_files()
    with KafkaBroker(**options) as kafka:
        kafka.produce("orders", "tea")
        with open("/proc/net/unix", encoding="utf-8", errors="replace") as table:
            # Trio's own wake-up sockets and the epoll descriptors stay, and have no effect.
            inert = {f"socket:[{line.split()[6]}]" for line in table} | {"anon_inode:[eventpoll]"}
        of_kit = open_files() - before - inert
        assert of_kit
        with child_process(open_files) as result:
            assert of_kit & result() == set()


@every_kind
def test_the_child_reads_addresses_and_gets_a_clear_error_for_other_calls(options):
    with KafkaBroker(**options) as kafka:
        with child_process(lambda: (kafka.bootstrap_servers, kafka.listeners, kafka.close())) as result:
            assert result() == (kafka.bootstrap_servers, kafka.listeners, None)
        with child_process(kafka.topics) as result:
            assert "belongs to the parent process" in str(result())
        assert kafka.produce("orders", "tea").offset == 0


def test_the_child_can_start_a_kit_of_its_own_and_fork_again():
    def own_kit():
        with KafkaBroker() as own, child_process():
            own.stop()
            return own.start().produce("orders", "tea").offset

    with KafkaBroker() as kafka, child_process(own_kit) as result:
        assert result() == 0
        assert kafka.topics() == []


EXITING_CHILD = """
import logging, os, sys
from pykbroker.testing import KafkaBroker
from tools.bench.wire import Wire, fetch_frame
logging.getLogger("pykbroker.slow").disabled = True  # a busy machine causes these warnings
with KafkaBroker(**{options}) as kafka:
    kafka.produce("orders", "tea")
    host, port = kafka.bootstrap_servers.split(",")[0].split(":")
    with Wire((host, int(port))) as client:
        client.ask(fetch_frame("orders", 0, 0, 0))
        if not (child := os.fork()):
            sys.exit()
        assert os.waitpid(child, 0)[1] == 0
        client.ask(fetch_frame("orders", 0, 0, 0))
    kafka.stop()
    assert len(kafka.start().records("orders")) == 1
"""


@every_kind
def test_a_child_that_exits_normally_leaves_the_broker_and_its_data_alone(options):
    command = [sys.executable, "-W", "ignore::DeprecationWarning", "-c", EXITING_CHILD.format(options=options)]
    done = subprocess.run(command, capture_output=True, text=True, timeout=100, check=False)
    assert (done.returncode, done.stderr) == (0, "")
