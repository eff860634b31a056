"""Test processes never get the same ports."""

import subprocess
import sys

import pytest

from compat_tests.cluster.namespaces import Network
from tools.environment import ROOT
from tools.oracle.cluster import PORT_BLOCK

pytestmark = [pytest.mark.root, pytest.mark.own_broker]
HOLD_A_PORT = "from tools.oracle.cluster import free_ports; print(free_ports(1)[0], flush=True); input()"


def holder():
    command = [sys.executable, "-c", HOLD_A_PORT]
    return subprocess.Popen(command, cwd=ROOT, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)


def test_a_block_reserved_in_a_network_namespace_is_reserved_everywhere():
    with Network(("one", "other")) as net:
        with net.inside("one"):
            first = holder()
        with net.inside("other"):
            second = holder()
        with first, second:
            blocks = [int(process.stdout.readline()) // PORT_BLOCK for process in (first, second)]
            for process in (first, second):
                process.communicate("\n")
    assert blocks[0] != blocks[1]
