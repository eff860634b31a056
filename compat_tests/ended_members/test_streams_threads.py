"""Kafka Streams restarts within its process. For raw requests, that is the process of the test."""

import sys

import pytest

from compat_tests.ended_members.stream_thread import StreamThread, subscription, user_data
from compat_tests.ended_members.streams_restarter import streams_restarter
from pykbroker.broker.coordinator.group.classic.member import ClassicMember
from pykbroker.broker.coordinator.group.ended_members.streams_threads import MAX_SUBSCRIPTION_BYTES, stream_thread
from pykbroker.cli.client import group_facts
from pykbroker.workbench.client import Client, admin
from tests.support.waiting import eventually

pytestmark = [pytest.mark.own_broker, pytest.mark.unix]

both_protocols = pytest.mark.parametrize("kind", ["classic", "streams"])


def member_ids(client, group):
    return {member.id for member in group_facts.find(client)[group].members}


class Threads:
    def __init__(self, scene, kind):
        self.scene, self.kind = scene, kind
        self.kafka = scene.kit()
        self.client = scene.enter_context(Client([scene.address], {}))
        for group in ("billing", "shipping", "witness"):
            admin.remove_members(self.client, group)  # waits for the coordinator

    def start(self, group="billing", **options):
        thread = StreamThread(self.scene.address, self.kind, group, **options)
        self.scene.callback(thread.client.close)
        self.await_search(thread.port)
        return thread

    def first(self, group="billing", **options):
        thread = self.start(group, **options)
        thread.finish_join()
        return thread

    def closed(self, group="billing", **options):
        thread = self.first(group, **options)
        thread.client.close()
        return thread

    def await_search(self, port):
        eventually(lambda: self.scene.has_searched(port))

    def is_listed(self, thread):
        return thread.id in member_ids(self.client, thread.group)

    def await_removal(self, thread):
        eventually(lambda: not self.is_listed(thread), seconds=30)

    def is_kept(self, thread):
        """Returns whether the thread outlasts one that is restarted later."""
        witness = self.closed("witness")
        self.start("witness")
        self.await_removal(witness)
        return self.is_listed(thread)


@pytest.fixture
def threads(scene, kind):
    return Threads(scene, kind)


@both_protocols
def test_restarted_thread_replaces_its_predecessor_and_why_notes_it(threads):
    threads.kafka.events()
    old = threads.closed()
    new = threads.start()
    threads.await_removal(old)
    new.finish_join()
    assert threads.is_listed(new)
    (note,) = eventually(lambda: [each for each in threads.kafka.events() if each.rule == "dead_member"], seconds=30)
    assert "ended without leaving group billing, and was removed early" in note.text
    assert "make Kafka Streams leave its group in close()" in note.text


@both_protocols
def test_predecessor_is_kept_until_its_connection_closes(threads):
    old = threads.first()
    threads.start()
    assert threads.is_kept(old)
    old.client.close()
    threads.await_removal(old)


@both_protocols
@pytest.mark.parametrize(
    "other",
    [
        pytest.param({"process_id": 2}, id="another instance with the same client id, or no store"),
        pytest.param({"client_id": "app-StreamThread-11-consumer"}, id="another thread"),
        pytest.param({"client_id": "app-StreamThread-1-consumer-StreamThread-2-consumer"}, id="misleading client.id"),
        pytest.param({"group": "shipping"}, id="another group"),
    ],
)
def test_disconnected_thread_is_kept_when_a_different_one_joins(threads, other):
    live = threads.closed()
    threads.start(**other)
    assert threads.is_kept(live)


@both_protocols
def test_disconnected_thread_is_kept_when_a_copy_joins_from_another_process(scene, threads, kind):
    live = threads.closed()
    copy = scene.start(sys.executable, "-m", "compat_tests.ended_members.stream_thread", scene.address, kind)
    threads.await_search(int(copy.stdout.readline()))
    assert threads.is_kept(live)


@pytest.mark.linux
@both_protocols
def test_disconnected_thread_is_kept_when_a_copy_joins_and_neither_process_is_visible(scene, threads, kind):
    """As in two containers, the connections are not from the broker's address."""
    live = StreamThread(scene.address, kind, own_host="127.0.0.2")
    live.finish_join()
    live.client.close()
    scene.callback(StreamThread(scene.address, kind, own_host="127.0.0.2").client.close)
    assert threads.is_kept(live)


@both_protocols
def test_disconnected_thread_is_kept_if_it_has_run_alongside_a_copy_in_its_process(threads):
    live = threads.first()
    threads.start()
    live.heartbeat()
    live.client.close()
    assert threads.is_kept(live)


@pytest.mark.parametrize("kind", ["streams"])
def test_newest_thread_is_kept_when_it_disconnects(threads):
    threads.first()
    assert threads.is_kept(threads.closed())


@both_protocols
def test_static_thread_is_kept(threads):
    old = threads.closed(instance_id="one")
    threads.start()
    assert threads.is_kept(old)


def thread_of(metadata, client_id="app-StreamThread-3-consumer", protocol="stream"):
    return stream_thread(ClassicMember("billing", "id", None, client_id, "/host", 1, 1, ((protocol, metadata),)))


@pytest.mark.parametrize("version", range(1, 12))
def test_process_id_is_read_from_each_version(version):
    assert thread_of(subscription(user_data(7, version))) == ((7).to_bytes(16), "3")


def test_other_subscriptions_are_no_evidence():
    valid = user_data(7)
    assert thread_of(subscription(valid), client_id="app") is None
    assert thread_of(subscription(valid), protocol="range") is None
    for data in (user_data(7, 0), user_data(7, 12), valid + bytes(MAX_SUBSCRIPTION_BYTES)):
        assert thread_of(subscription(data)) is None
    for length in range(len(valid)):
        assert thread_of(subscription(valid[:length])) is None
        assert thread_of(subscription(valid)[:length]) is None


@pytest.mark.full
@pytest.mark.java
@pytest.mark.parametrize("brokers", [1, 3])
def test_kafka_streams_reads_again_after_a_restart_in_its_jvm(scene, tmp_path, brokers):
    """The sessions outlast the program's timeout."""
    sessions = {f"group.streams.{name}session.timeout.ms": "600000" for name in ("", "max.")}
    kafka = scene.kit(sessions, brokers=brokers)
    client = scene.enter_context(Client(kafka.bootstrap_servers.split(","), {}))
    with streams_restarter(kafka.bootstrap_servers, tmp_path) as application:
        for protocol, count in [("classic", 1), ("classic", 2), ("streams", 1), ("streams", 2)]:
            topic = f"{protocol}-{count}"
            kafka.create_topic(topic, partitions=2)
            settings = [f"group.protocol={protocol}", f"num.stream.threads={count}"]
            settings += ["session.timeout.ms=600000"] if protocol == "classic" else []
            earlier = set()
            for _ in range(2):
                kafka.produce(topic, "one")
                application.read_one(topic, *settings)
                earlier = eventually(
                    lambda topic=topic: member_ids(client, topic),
                    lambda ids, count=count, earlier=earlier: len(ids) == count and not ids & earlier,
                )
                application.close()
