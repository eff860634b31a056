"""Members in containers, with a mock of Docker's name server. compat_tests/image has such tests on a real engine.

A container is an address in the test's network namespace. Sessions last 10 minutes. A member counts as kept if it
outlasts another one whose container stops later.
"""

import itertools
import socket
import subprocess
import sys
from contextlib import ExitStack, closing
from itertools import pairwise

import pytest

from compat_tests.ended_members.docker_name_server import NameServer
from compat_tests.ended_members.member import TIMEOUT_MS, TOPIC, Member
from pykbroker.protocol.messages.consumer_group_describe import ConsumerGroupDescribeRequest
from pykbroker.protocol.messages.describe_groups import DescribeGroupsRequest
from pykbroker.protocol.messages.fetch import FetchPartition, FetchRequest, FetchTopic
from pykbroker.protocol.messages.metadata import MetadataRequest, MetadataRequestTopic
from tests.support.brokers import ROOT, Served
from tests.support.raw_client import RawClient
from tests.support.waiting import eventually
from tools.namespaces import Namespace

pytestmark = [pytest.mark.own_broker, pytest.mark.root]

BROKER, BROKER_6 = "10.91.0.2", "fd91::2"
# The port of each listener, and its advertised address.
LISTENERS = {
    "PLAINTEXT": (9092, f"{BROKER}:9092"),
    "SIX": (9096, f"[{BROKER_6}]:9096"),
    "PUBLISHED": (9097, "localhost:9097"),
    "MAPPED": (9098, f"{BROKER}:19098"),
    "RELAYED": (9099, "10.92.0.1:9099"),
}
SETTINGS = {
    "listeners": ",".join(f"{name}://:{port}" for name, (port, _) in LISTENERS.items()),
    "advertised.listeners": ",".join(f"{name}://{address}" for name, (_, address) in LISTENERS.items()),
    "listener.security.protocol.map": ",".join(f"{name}:PLAINTEXT" for name in [*LISTENERS, "CONTROLLER"]),
    "group.consumer.session.timeout.ms": TIMEOUT_MS,
    "group.consumer.max.session.timeout.ms": TIMEOUT_MS,
}


class Network:
    def __init__(self, namespace, names, broker):
        self.namespace, self.names, self.broker = namespace, names, broker
        self.numbers = itertools.count(10)
        self.sockets = ExitStack()

    def new_address(self, is_ipv6=False):
        number = next(self.numbers)
        address = f"fd91::{number}" if is_ipv6 else f"10.91.0.{number}"
        self.namespace.ip(f"address add {address} dev lo{' nodad' if is_ipv6 else ''}")
        return address


class Container(Member):
    """A running container with a member of a group of its own."""

    def __init__(self, network, listener="PLAINTEXT"):
        self.network, self.names, self.listener = network, network.names, listener
        self.address = network.new_address(listener == "SIX")
        self.name = self.names.containers[self.address] = f"app-{next(network.numbers)}.shop_default."
        super().__init__(self.name)

    def open(self):
        self.client = self.network.sockets.enter_context(RawClient(f"{BROKER}:9092"))
        self.client.socket.close()
        target = BROKER_6 if self.listener == "SIX" else BROKER, LISTENERS[self.listener][0]
        self.client.socket = socket.create_connection(target, 60, (self.address, 0))
        self.port = self.client.socket.getsockname()[1]

    def join(self, kind="classic", *instance_id):
        self.kind = kind
        self.open()
        self.find()
        getattr(self, kind)(*instance_id)
        return self

    def identified(self):
        line = f"Port {self.port} of a group member belongs to the container {self.name}"
        eventually(lambda: line in self.network.broker.errors.read_text(encoding="utf-8"))
        return self

    def stop(self):
        self.close()
        del self.names.containers[self.address]

    @property
    def queries(self):
        return self.names.queries[self.address]

    def await_queries(self):
        """Returns when the broker has drawn its conclusion from a query that it has sent after this call."""
        count = len(self.queries)
        eventually(lambda: len(self.queries) >= count + 2)

    def count_members(self):
        with RawClient(f"{BROKER}:9092") as client:
            if self.kind == "classic":
                return len(client.ask(DescribeGroupsRequest(groups=[self.group]), 5).groups[0].members)
            return len(client.ask(ConsumerGroupDescribeRequest(group_ids=[self.group]), 0).groups[0].members)

    def await_removal(self):
        eventually(lambda: not self.count_members(), seconds=30)

    def is_kept(self, count=1):
        witness = Container(self.network).join().identified()
        witness.stop()
        witness.await_removal()
        return self.count_members() == count


def with_name_server(folder, server):
    """Returns a command prefix that runs a program with its own /etc/resolv.conf."""
    (folder / "resolv.conf").write_text(f"nameserver {server}\noptions ndots:0\n", encoding="utf-8")
    mount = 'mount --bind "$0" /etc/resolv.conf && exec "$@"'
    return "unshare", "--mount", "--propagation=private", "sh", "-c", mount, str(folder / "resolv.conf")


@pytest.fixture(scope="module")
def shared_network(tmp_path_factory):
    folder = tmp_path_factory.mktemp("broker")
    broker = Served(folder / "log")
    broker.launcher = with_name_server(folder, "127.0.0.11")
    with ExitStack() as stack:
        namespace = stack.enter_context(closing(Namespace()))
        namespace.ip(f"address add {BROKER} dev lo", f"address add {BROKER_6} dev lo nodad")
        with namespace.entered():
            network = Network(namespace, stack.enter_context(closing(NameServer())), broker)
            settings = [f"--set={name}={value}" for name, value in SETTINGS.items()]
            broker._serve(f"--data-dir={folder / 'data'}", "--log-level=debug", *settings)
        stack.callback(broker.kill)
        stack.enter_context(network.sockets)
        yield network
    assert "Traceback" not in broker.errors.read_text(encoding="utf-8")


@pytest.fixture
def network(shared_network):
    with shared_network.namespace.entered():
        yield shared_network


@pytest.fixture
def app(network):
    return Container(network).join().identified()


@pytest.mark.parametrize(
    ("kind", "listener"), [("classic", "PLAINTEXT"), ("consumer", "PLAINTEXT"), ("classic", "SIX")]
)
def test_the_member_of_a_stopped_container_is_removed(network, kind, listener):
    app = Container(network, listener).join(kind).identified()
    app.stop()
    app.await_removal()


def test_a_removal_sends_one_query_to_the_hosts_name_server(app):
    del app.names.containers[app.address]
    app.close()
    app.await_removal()
    assert app.is_kept(0)
    assert len(app.queries) == 2  # Docker itself has answered the first


def test_a_member_is_removed_if_its_container_stops_during_a_long_fetch(app):
    app.client.ask(MetadataRequest(topics=[MetadataRequestTopic(name=TOPIC)], allow_auto_topic_creation=True), 9)
    wanted = [FetchTopic(topic=TOPIC, partitions=[FetchPartition(partition_max_bytes=1000)])]
    eventually(lambda: not app.client.ask(FetchRequest(topics=wanted), 11).responses[0].partitions[0].error_code)
    app.client.send(FetchRequest(max_wait_ms=TIMEOUT_MS, min_bytes=1, topics=wanted), 11)
    app.stop()
    app.await_removal()


def test_a_member_is_removed_if_only_the_hosts_name_server_has_a_name_for_the_address(app):
    app.names.host_names[app.address] = "office-printer.example."
    app.stop()
    app.await_removal()


@pytest.mark.parametrize("listener", ["PLAINTEXT", "SIX"])
def test_a_member_is_removed_if_its_address_is_reused_and_its_container_is_back_at_another(network, listener):
    app = Container(network, listener).join().identified()
    app.names.containers[app.address] = "database.shop_default."
    app.close()
    app.await_queries()
    assert app.is_kept()  # so far, it may only have been renamed
    app.names.containers[network.new_address(listener == "SIX")] = app.name
    app.await_removal()


def test_a_member_is_kept_if_its_container_is_back_under_its_name_before_the_first_query(app):
    app.close()
    app.await_queries()
    assert app.is_kept()


def test_the_queries_become_rare_and_still_find_a_late_stop(app):
    app.close()
    eventually(lambda: [later - earlier > 0.8 for earlier, later in pairwise(app.queries[-3:])] == [True, True])
    assert len(app.queries) > 6
    app.stop()
    app.await_removal()


def test_a_member_with_an_open_connection_is_kept_after_a_network_disconnect(app):
    del app.names.containers[app.address]
    assert app.is_kept()
    assert len(app.queries) == 1


def test_a_member_with_closed_connections_is_kept_while_a_twin_joins(network):
    app = Container(network).join("consumer").identified()
    app.close()
    twin = Container(network)
    twin.group = app.group
    twin.join("consumer").identified()
    app.await_queries()
    assert app.is_kept(2)


def test_a_member_that_has_reconnected_is_not_judged_by_its_earlier_connection(app):
    app.close()
    app.await_queries()
    app.open()
    app.heartbeat()
    app.identified()
    del app.names.containers[app.address]
    assert app.is_kept()


@pytest.mark.parametrize("reply", [pytest.param(None, marks=pytest.mark.full), "SERVFAIL", "REFUSED", "GARBAGE"])
def test_a_member_is_kept_until_the_hosts_name_server_gives_a_result(app, reply):
    app.names.host_replies[app.address] = reply
    app.stop()
    app.await_queries()
    assert app.is_kept()
    app.names.host_replies[app.address] = "NOERROR"
    app.await_removal()


@pytest.mark.parametrize("host_name", [None, "laptop.example."])
def test_a_member_on_the_host_is_kept(network, host_name):
    """Through a published port, it has the address of the network's gateway, which is no container's."""
    app = Container(network)
    del app.names.containers[app.address]
    app.names.host_names[app.address] = host_name
    app.join()
    eventually(lambda: app.queries)
    del app.names.host_names[app.address]
    app.close()
    assert app.is_kept()
    assert len(app.queries) == 1


def test_a_member_is_kept_if_the_hosts_name_server_first_gave_its_name_with_dockers_ttl(app):
    app.names.host_names[app.address] = app.names.containers.pop(app.address)
    app.close()
    app.await_queries()
    assert app.is_kept()


@pytest.mark.parametrize("listener", ["PUBLISHED", "MAPPED", "RELAYED"])
def test_a_member_is_kept_if_an_advertised_relay_stops(network, listener):
    relay = Container(network, listener).join()
    assert relay.is_kept()
    relay.stop()
    assert relay.is_kept()
    assert relay.queries == []


def test_a_static_member_is_kept(network):
    app = Container(network).join("classic", "instance").identified()
    app.stop()
    assert app.is_kept()
    assert len(app.queries) == 1


@pytest.mark.parametrize(("server", "is_docker"), [("127.0.0.11", True), ("127.0.0.53", False), ("127.0.0.110", False)])
def test_only_dockers_name_server_is_queried(tmp_path, server, is_docker):
    code = "from pykbroker.system import docker_names; print(docker_names.is_available())"
    command = [*with_name_server(tmp_path, server), sys.executable, "-c", code]
    assert subprocess.check_output(command, cwd=ROOT, encoding="utf-8") == f"{is_docker}\n"
