"""All brokers of a cluster give a client the same address for each broker."""

import subprocess
import sys
from contextlib import ExitStack

import pytest

from pykbroker.protocol.messages.metadata import MetadataRequest
from tests.support.brokers import READY
from tests.support.raw_client import RawClient
from tests.support.waiting import eventually
from tools.oracle.cluster import free_ports


@pytest.mark.slow
def test_a_node_without_advertised_listeners_uses_the_name_that_its_peers_know(tmp_path):
    controller, *ports = free_ports(3)
    with ExitStack() as stack:
        for number, port in enumerate(ports):
            own_controller = "" if number else f",CONTROLLER://localhost:{controller}"
            settings = {
                "node.id": number,
                "process.roles": "broker" if number else "broker,controller",
                "listeners": f"PLAINTEXT://localhost:{port}{own_controller}",
                "controller.listener.names": "CONTROLLER",
                "controller.quorum.voters": f"0@localhost:{controller}",
                "log.dirs": tmp_path / str(number),
            }
            command = [sys.executable, "-m", "pykbroker", "serve", "--http-port", "off"]
            command += [f"--set={name}={value}" for name, value in settings.items()]
            process = stack.enter_context(subprocess.Popen(command, stdout=subprocess.PIPE, text=True))
            stack.callback(process.kill)
            assert READY in process.stdout.readline()
        clients = [stack.enter_context(RawClient(f"127.0.0.1:{port}")) for port in ports]

        def hosts():
            return [broker.host for client in clients for broker in client.ask(MetadataRequest(topics=[]), 12).brokers]

        eventually(lambda: len(hosts()) == 4)
        assert hosts() == ["localhost"] * 4
