"""A member leaves its group early if its container has stopped, and no other member does.

Sessions last 10 minutes. A member counts as kept if it outlasts another one that is killed later.
"""

from contextlib import closing, contextmanager

import pytest

from compat_tests.ended_members.member import TIMEOUT_MS, Member
from compat_tests.image.application.stack import BOOTSTRAP, PORT, RELAYED_PORT, Stack, await_line
from compat_tests.image.containers import unique_name
from pykbroker.protocol.messages.consumer_group_describe import ConsumerGroupDescribeRequest
from tests.support.raw_client import RawClient
from tests.support.waiting import eventually
from tools.image.trial.project import log_of

pytestmark = [pytest.mark.own_broker, pytest.mark.docker, pytest.mark.timeout(600)]
full = pytest.mark.full
VARIABLES = {
    "KAFKA_GROUP_CONSUMER_SESSION_TIMEOUT_MS": str(TIMEOUT_MS),
    "KAFKA_GROUP_CONSUMER_MAX_SESSION_TIMEOUT_MS": str(TIMEOUT_MS),
    "KAFKA_LOG4J_ROOT_LOGLEVEL": "DEBUG",
}


class Application:
    """A service whose containers are the members of one group."""

    def __init__(self, stack, address=BOOTSTRAP, **entry):
        self.stack, self.name = stack, unique_name()
        stack.add(self.name, "member", self.name, address, **entry)
        self.compose("up", "--detach")

    def compose(self, *arguments):
        self.stack.compose(*arguments, self.name)

    @property
    def containers(self):
        return self.stack.containers(self.name)

    def identified(self):
        for container in self.containers:
            port = await_line(container, r"joined from port (\d+)")[1]
            self.await_broker(f"Port {port} of a group member belongs to the container {container.name}.")
        return self

    def await_broker(self, line):
        brokers = [self.stack.containers(name)[0] for name in self.stack.brokers]
        eventually(lambda: any(line in log_of(broker) for broker in brokers))

    def close_connection(self):
        (container,) = self.containers
        container.kill("SIGUSR1")
        await_line(container, "closed")

    def members(self):
        for name in self.stack.brokers:
            with RawClient(f"{self.stack.address(self.stack.containers(name)[0])}:{PORT}") as client:
                (group,) = client.ask(ConsumerGroupDescribeRequest(group_ids=[self.name]), 0).groups
            if not group.error_code:
                return {member.member_id for member in group.members}
        raise AssertionError("no broker has the group")

    @contextmanager
    def replaced(self):
        before = self.identified().members()
        yield
        after = eventually(self.identified().members, before.isdisjoint, seconds=30)
        assert len(after) == len(before)

    @contextmanager
    def kept(self):
        before = self.members()
        assert before
        yield
        witness = Application(self.stack).identified()
        witness.compose("kill")
        eventually(witness.members, set().__eq__, seconds=30)
        assert self.members() >= before


@pytest.fixture(scope="module")
def stacks(session_engine, tmp_path_factory):
    """Returns a function that starts the brokers, once for each number of them."""
    started = {}

    def stack_with(brokers):
        if brokers not in started:
            started[brokers] = Stack(session_engine, tmp_path_factory.mktemp("stack"), brokers, **VARIABLES)
            started[brokers].start()
        return started[brokers]

    yield stack_with
    for stack in started.values():
        stack.close()


@pytest.fixture
def stack(request, engine, stacks):
    made = stacks(getattr(request, "param", 1))
    yield made
    if services := [name for name in made.services if name not in made.brokers]:
        made.compose("down", "--timeout=0", *services)
        engine.client.images.prune({"label": made.name, "dangling": False})
    for name in services:
        del made.services[name]
    for name in made.brokers:
        assert "Traceback" not in log_of(made.containers(name)[0])


on_one_and_three = pytest.mark.parametrize("stack", [1, 3], indirect=True)


@full
@on_one_and_three
def test_restart(stack):
    app = Application(stack)
    with app.replaced():
        app.compose("restart")


@pytest.mark.parametrize("stack", [1, pytest.param(3, marks=full)], indirect=True)
def test_kill(stack):
    app = Application(stack).identified()
    assert app.members()
    app.compose("kill")
    eventually(app.members, set().__eq__, seconds=30)


@full
@on_one_and_three
def test_up_with_build(stack, tmp_path):
    def write(version):
        text = f"FROM {stack.engine.image}\nLABEL {stack.name}={version}\n"
        (tmp_path / "Dockerfile").write_text(text, encoding="utf-8")

    write(1)
    app = Application(stack, build=str(tmp_path))
    with app.replaced():
        write(2)
        app.compose("up", "--detach", "--build")


@full
@on_one_and_three
def test_replicas_that_restart_together_are_all_replaced(stack):
    app = Application(stack, scale=4)
    for _ in range(3):
        with app.replaced():
            app.compose("restart")


@full
@on_one_and_three
def test_only_the_killed_replica_is_removed(stack):
    app = Application(stack, scale=3).identified()
    app.containers[0].kill()
    eventually(app.members, lambda members: len(members) == 2, seconds=30)
    with app.kept():
        pass


@full
@on_one_and_three
def test_a_paused_member_is_kept_even_if_its_connection_has_closed(stack):
    app = Application(stack).identified()
    with app.kept():
        app.close_connection()
        app.compose("pause")


@full
@on_one_and_three
def test_a_member_is_kept_after_a_network_disconnect(stack):
    app = Application(stack).identified()
    with app.kept():
        stack.engine.client.networks.get(f"{stack.name}_default").disconnect(app.containers[0])


@full
@on_one_and_three
def test_a_member_with_a_closed_connection_is_kept_while_a_twin_joins(stack):
    app = Application(stack).identified()
    with app.kept():
        app.close_connection()
        app.compose("up", "--detach", f"--scale={app.name}=2")
        assert len(app.identified().members()) == 2


@full
def test_a_renamed_member_with_a_closed_connection_is_kept(stack):
    app = Application(stack).identified()
    with app.kept():
        app.containers[0].rename(unique_name())
        app.close_connection()


@full
def test_a_member_on_the_host_is_kept(stack):
    app = Application(stack).identified()
    with closing(Member(app.name)) as member:
        member.connect(f"{stack.address(stack.containers('kafka1')[0])}:{PORT}")
        member.consumer()
        with app.kept():
            member.close()


def relayed(stack, port):
    stack.add("relay", "relay", "kafka1", str(port))
    stack.compose("up", "--detach", "relay")
    await_line(stack.containers("relay")[0], "listening")
    app = Application(stack, f"relay:{port}")
    await_line(app.containers[0], "joined")
    return app


@full
def test_a_member_is_kept_if_an_advertised_relay_stops(stack):
    with relayed(stack, RELAYED_PORT).kept():
        stack.compose("stop", "relay")


@full
def test_a_member_behind_an_unknown_relay_is_kept_only_while_that_relay_runs(stack):
    app = relayed(stack, PORT)
    app.await_broker(f"belongs to the container {stack.name}-relay-1.")
    with app.kept():
        app.close_connection()
    stack.compose("stop", "relay")
    eventually(app.members, set().__eq__, seconds=30)  # the manual names this case


@full
def test_a_member_is_removed_on_each_network_of_its_broker(engine, tmp_path):
    with closing(Stack(engine, tmp_path, **VARIABLES)) as stack:
        stack.networks["second"] = {}
        stack.services["kafka1"]["networks"] = ["default", "second"]
        stack.start()
        for network in ("default", "second"):
            app = Application(stack, networks=[network]).identified()
            app.compose("kill")
            eventually(app.members, set().__eq__, seconds=30)
