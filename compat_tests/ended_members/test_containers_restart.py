"""A broker that restarts together with its members' containers, as after a bare `docker compose restart`.

Each container is a network namespace on a bridge, and each start of the broker has a new pid namespace.
"""

from contextlib import ExitStack, closing

import pytest

from compat_tests.ended_members.docker_name_server import NameServer
from compat_tests.ended_members.test_containers import BROKER, SETTINGS, Container, Network, with_name_server
from tests.support.brokers import Served
from tests.support.waiting import eventually
from tools.namespaces import Namespace

pytestmark = [pytest.mark.own_broker, pytest.mark.root]


class Broker(Served):
    def __init__(self, folder):
        super().__init__(folder / "log")
        self.folder = folder
        own_pids = "unshare", "--pid", "--mount-proc", "--kill-child=SIGTERM"
        self.launcher = (*with_name_server(folder, "127.0.0.11"), *own_pids)

    def start(self):
        settings = [f"--set={name}={value}" for name, value in SETTINGS.items()]
        arguments = f"--data-dir={self.folder / 'data'}", "--log-level=debug", *settings
        self._serve(*arguments, PYKBROKER_RUNTIME_DIR=str(self.folder / "runtime"))

    def stop(self):
        if self.process:
            self.process.kill()  # this is unshare, whose end sends SIGTERM to the broker
            self.process.stdout.read()
            self.kill()

    def remembers(self):
        return b"".join(file.read_bytes() for file in self.folder.glob("runtime/members/*")).decode()


class Bridged(Container):
    """One start of a container, with a member of `group`. The kernel draws the MAC address, as Docker does."""

    def __init__(self, network, name, host, group=None):
        super(Container, self).__init__(group or name)
        self.network, self.names, self.listener = network, network.names, "PLAINTEXT"
        self.address, self.link = f"10.91.0.{host}", f"port{next(network.numbers)}"
        self.name = self.names.containers[self.address] = f"{name}.shop_default."
        self.namespace = network.sockets.enter_context(closing(Namespace()))
        network.namespace.ip(
            f"link add {self.link} type veth peer name eth0 netns {self.namespace.path}",
            f"link set {self.link} master bridge up",
        )
        self.namespace.ip(f"address add {self.address}/24 dev eth0", "link set eth0 up")

    def open(self):
        with self.namespace.entered():
            super().open()

    def stop(self):
        super().stop()
        self.network.namespace.ip(f"link delete {self.link}")


@pytest.fixture
def network(tmp_path):
    broker = Broker(tmp_path)
    with closing(Namespace()) as namespace, namespace.entered(), ExitStack() as stack:
        namespace.ip(
            "link add bridge address 02:00:00:00:00:02 type bridge",
            f"address add {BROKER}/24 dev bridge",
            "link set bridge up",
            "route add 10.93.0.0/24 via 10.91.0.254",
        )
        network = Network(namespace, stack.enter_context(closing(NameServer())), broker)
        stack.enter_context(network.sockets)
        stack.callback(broker.stop)
        broker.start()
        yield network
    assert "Traceback" not in broker.errors.read_text(encoding="utf-8")


def test_only_the_members_of_restarted_containers_are_removed(network):
    def start(name, host, group=None, *join):
        return Bridged(network, name, host, group).join(*join).identified()

    def join_again(app):
        """Starts another member in a running container, in a group of its own."""
        group, app.group = app.group, f"other-{app.group}"
        app.join().identified()
        app.group = group

    # The gateways have names with Docker's TTL, which the host's name server may give them.
    gateways = [start("first-address", 1), start("router", 254)]
    running, reconnected = start("running", 10), start("reconnected", 11)
    displaced, static = start("displaced", 12), start("static", 13, None, "classic", "instance")
    classic, consumer = start("classic", 14), start("consumer", 15, None, "consumer")
    remembered = running, reconnected, displaced, static, classic, consumer
    eventually(
        lambda: all(f'"{app.name}"' in network.broker.remembers() for app in remembered), retry_on=(FileNotFoundError,)
    )

    network.broker.stop()
    for app in (*gateways, displaced, static, classic, consumer):
        app.stop()
    reconnected.namespace.ip("link set eth0 address 02:00:00:00:00:11")
    network.broker.start()

    start("first-address", 1, "other-1")
    start("router", 254, "other-2")
    start("stranger", 12)  # another name at a member's address proves nothing
    start("static", 13, "other-3")
    join_again(running)
    reconnected.open()
    reconnected.heartbeat()
    reconnected.identified().close()

    # These two swap their addresses. The classic join returns only when the earlier member has been removed.
    start("classic", 15)
    start("consumer", 14, "other-4")
    consumer.await_removal()
    kept = (*gateways, running, reconnected, displaced, static, classic)
    assert {app.name: app.count_members() for app in kept} == {app.name: 1 for app in kept}
