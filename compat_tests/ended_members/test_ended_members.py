"""Sessions last 45 s or more here. A member counts as kept if it outlasts another one that is killed later."""

import os
import signal
import socket
import sys
import threading

import psutil
import pytest

from compat_tests.ended_members.member import TOPIC
from compat_tests.ended_members.scene import DESCRIBE, SESSIONS
from pykbroker.broker.config.broker_config import BrokerConfig
from pykbroker.broker.coordinator.group.ended_members import processes_loop
from pykbroker.broker.network import sweep
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.describe_groups import DescribeGroupsRequest
from pykbroker.protocol.messages.heartbeat import HeartbeatRequest
from pykbroker.protocol.messages.list_transactions import ListTransactionsRequest
from pykbroker.system import socket_holders
from pykbroker.testing import KafkaBroker
from tests.support.brokers import Served
from tests.support.raw_client import RawClient
from tests.support.waiting import eventually

pytestmark = [pytest.mark.own_broker, pytest.mark.unix]


def cut(relay):
    print(file=relay.stdin, flush=True)
    assert relay.stdout.readline() == "cut\n"


@pytest.fixture
def member(scene):
    scene.kit()
    return scene.member().join().found()


@pytest.mark.parametrize("kind", ["classic", *DESCRIBE])
def test_killed_member_is_removed(scene, kind):
    scene.kit()
    member = scene.member().join(kind).found()
    assert member.is_listed()
    member.kill()
    member.await_removal()


@pytest.mark.parametrize("kind", ["classic", "consumer", "streams"])
def test_why_says_that_kafka_would_wait(scene, kind):
    kafka = scene.kit()
    kafka.events()
    scene.member().join(kind).found().kill()
    (text,) = eventually(lambda: [each.text for each in kafka.events() if each.rule == "dead_member"], seconds=30)
    assert "Kafka would keep its partitions for" in text
    assert "To avoid that wait" in text
    assert "group.instance.id" not in text  # with the newer protocols, the successor would be rejected


def test_why_has_one_note_for_several_restarts(scene):
    kafka = scene.kit()
    kafka.events()
    for group in ("billing", "billing", "witness"):
        member = scene.member(group).join().found()
        member.kill()
        member.await_removal()
    texts = eventually(
        lambda: [each.text for each in kafka.events() if each.rule == "dead_member"],
        lambda texts: any("group witness" in text for text in texts),
    )
    assert len(texts) == 2


def test_why_expects_no_wait_for_a_share_consumer(scene):
    kafka = scene.kit()
    kafka.events()
    member = scene.member().join("share").found()
    member.kill()
    member.await_removal()
    scene.member("witness").join().found().kill()
    (text,) = eventually(lambda: [each.text for each in kafka.events() if each.rule == "dead_member"], seconds=30)
    assert "group witness" in text


@pytest.mark.parametrize("options", [(), pytest.param(("--brokers", "2"), marks=pytest.mark.full)])
def test_serve_removes_a_killed_member(scene, tmp_path, options):
    broker = Served(tmp_path / "log")
    ready = broker._serve("--port", "0", "--data-dir", str(tmp_path / "data"), "--log-level", "debug", *options)
    scene.callback(broker.stop)
    scene.plain = scene.address = ready.split(",")[0]
    scene.has_searched = lambda port: f"Port {port} of a group member" in broker.errors.read_text(encoding="utf-8")
    member = scene.member().join().found()
    member.kill()
    member.await_removal()


def test_killed_member_is_removed_with_tls(scene):
    kafka = scene.kit(tls=True)
    scene.authority = (kafka.client_config()["ssl.ca.location"],)
    kafka.events()
    scene.member().join().found().kill()
    eventually(lambda: [each for each in kafka.events() if "Kafka would keep" in each.text], seconds=30)


@pytest.mark.full
def test_disconnected_member_is_kept_with_tls(scene):
    kafka = scene.kit(tls=True)
    scene.authority = (kafka.client_config()["ssl.ca.location"],)
    kafka.events()
    scene.member().join().found().do("close")
    scene.member("witness").join().found().kill()
    (text,) = eventually(lambda: [each.text for each in kafka.events() if "Kafka would keep" in each.text], seconds=30)
    assert "group witness" in text


@pytest.mark.parametrize(
    ("settings", "expected"),
    [
        ({}, False),
        ({SESSIONS: "true"}, True),
        ({"pykbroker.kafka.timing": "true"}, True),
        ({"pykbroker.kafka.timing": "true", SESSIONS: "false"}, False),
    ],
)
def test_setting_overrides_kafka_timing(settings, expected):
    assert BrokerConfig(settings).has_kafka_sessions is expected


@pytest.mark.parametrize("brokers", [1, 2])
def test_kit_keeps_kafkas_sessions(scene, brokers):
    kafka = scene.enter_context(KafkaBroker(brokers=brokers))
    scene.plain = scene.address = kafka.bootstrap_servers.split(",")[0]
    member = scene.member().join()
    member.kill()
    member.process.wait()
    kafka.clock.advance(seconds=5)
    assert member.is_listed()
    assert not scene.searched


@pytest.mark.parametrize("kind", ["classic", "consumer", "streams"])
def test_killed_static_member_is_kept(scene, kind):
    scene.kit()
    member = scene.member().join(kind, "one").found()
    member.kill()
    assert member.is_kept()


def test_suspended_member_is_kept(member):
    member.process.send_signal(signal.SIGSTOP)
    assert member.is_kept()


@pytest.mark.usefixtures("each_search")
def test_disconnected_member_is_kept_while_its_process_runs(member):
    """A client in a long backoff does this."""
    member.do("close")
    assert member.is_kept()
    member.kill()
    member.await_removal()


def test_member_with_short_lived_connections_is_kept(member):
    for _ in range(5):
        member.do("follow")
        member.do("heartbeat")
    member.do("close")
    assert member.is_kept()


def test_member_id_on_two_connections_is_kept_when_one_closes(scene, member):
    member.do("open_second", scene.address)
    member.found().do("close")
    assert member.is_kept()


@pytest.mark.full
def test_member_is_kept_after_the_idle_limit(scene):
    scene.kit({"connections.max.idle.ms": "5000"})
    member = scene.member().join().found()
    process = psutil.Process(member.process.pid)
    eventually(lambda: all(each.status != psutil.CONN_ESTABLISHED for each in process.net_connections()))
    assert member.is_kept()


def test_member_is_kept_after_reauthentication(scene):
    scene.kit({"connections.max.reauth.ms": "600000"}, users={"ada": "ada"})
    scene.user = "ada"
    member = scene.member().join().found()
    member.do("authenticate", scene.user)
    member.do("heartbeat")
    assert member.is_kept()


@pytest.mark.parametrize("fault", ["disconnect", "lose_answer"])
def test_member_is_kept_after_a_fault(scene, member, fault):
    injected = getattr(scene.kafka, fault)("Heartbeat")
    member.do("send_heartbeat")
    injected.wait_until_fired()
    assert member.is_kept()


def test_throttled_member_is_kept(scene, member):
    scene.kafka.throttle("Heartbeat", 60)
    member.do("heartbeat")
    assert member.is_kept()


def test_member_is_kept_when_its_coordinator_is_killed(scene):
    kafka = scene.kit(brokers=3)
    member = scene.member().join().found()
    old = kafka.coordinator(member.group)
    kafka.move_coordinator(member.group, 2 if old == 1 else old)  # broker 1 is the bootstrap server
    member.do("find")
    member.do("follow")
    member.do("heartbeat")
    kafka.kill(kafka.coordinator(member.group))
    eventually(member.is_listed, retry_on=(AssertionError, OSError))
    assert member.is_kept()


@pytest.mark.parametrize("kind", ["close", pytest.param("reset", marks=pytest.mark.full)])
def test_member_is_kept_while_a_proxy_cuts_its_connection_and_a_twin_joins(scene, kind):
    kafka = scene.kit({"group.consumer.session.timeout.ms": "60000"})
    proxy, address = scene.relay(kind)
    member = scene.member().join("consumer", through=address)
    eventually(lambda: scene.searched)
    cut(proxy)
    scene.member().join("consumer").found()
    kafka.clock.advance(seconds=20)
    assert member.is_kept()
    assert len(member.listed()) == 2


@pytest.mark.parametrize("forks", [False, True], ids=["killed", "forks"])
def test_member_is_kept_when_a_process_of_its_advertised_proxy_ends(scene, forks):
    port = scene.enter_context(socket.create_server(("127.0.0.1", 0))).getsockname()[1]
    kafka = scene.kit({"advertised.listeners": f"PLAINTEXT://127.0.0.1:{port}"})
    proxy, address = scene.relay("fork") if forks else scene.relay()
    member = scene.member().join(through=address)
    member.do("heartbeat")
    if forks:
        cut(proxy)
    else:
        proxy.kill()
        proxy.wait()
    kafka.clock.advance(seconds=5)
    with RawClient(scene.address) as client:
        assert client.ask(DescribeGroupsRequest(groups=[member.group]), 5).groups[0].members
    assert not scene.searched


@pytest.mark.linux
@pytest.mark.parametrize(
    ("name", "kind", "is_kept"),
    [
        ("unknown", "socks", True),
        pytest.param("unknown", "plain", True, marks=pytest.mark.full),
        ("ssh", "opaque", True),
        ("unknown", "opaque", False),
    ],
)
def test_end_of_a_relay_removes_its_member_only_if_name_and_traffic_are_unknown(scene, tmp_path, name, kind, is_kept):
    scene.kit()
    (tmp_path / name).symlink_to(os.path.realpath(sys.executable))
    relay, address = scene.relay(kind, program=tmp_path / name)
    member = scene.member()
    member.do("connect", address)
    if kind != "plain":
        member.do(f"greet_{kind}", scene.address.rsplit(":", 1)[1])
    member.do("find")
    member.do("classic")
    eventually(lambda: scene.searched)
    relay.kill()
    relay.wait()
    assert member.is_kept() is is_kept


def test_killed_web_application_is_removed_although_its_browser_runs(scene):
    scene.kit()
    member = scene.member()
    member.do("listen")
    browser = scene.enter_context(socket.create_connection(("127.0.0.1", member.port)))
    browser.sendall(b"GET / HTTP/1.1\r\n\r\n")
    member.do("serve_page")
    member.join().found().kill()
    member.await_removal()


@pytest.mark.usefixtures("each_search")
def test_member_is_kept_when_it_forks_and_the_parent_ends(scene, member):
    member.do("continue_in_child")
    eventually(lambda: scene.searched.count(member.port) > 1)
    member.do("close")
    assert member.is_kept()
    member.do("die")
    member.await_removal()


@pytest.mark.usefixtures("each_search")
def test_member_is_kept_when_a_child_with_its_connection_ends(scene):
    scene.kit()
    member = scene.member()
    for words in (["connect", scene.address], ["find"], ["start_child"], ["classic"]):
        member.do(*words)
    member.found().do("close")
    member.do("end_child")
    assert member.is_kept()


@pytest.mark.linux
@pytest.mark.usefixtures("each_search")
def test_member_is_kept_when_only_its_main_thread_ends(member):
    member.do("end_main_thread")
    eventually(lambda: psutil.Process(member.process.pid).status() == psutil.STATUS_ZOMBIE)
    member.do("close")
    assert member.is_kept()


def test_member_id_of_two_processes_is_kept_until_both_have_ended(scene, member):
    successor = scene.member()
    successor.do("connect", scene.address)
    successor.do("adopt", member.listed()[0].member_id)
    successor.found().kill()
    assert member.is_kept()  # its first process still runs
    member.kill()
    member.await_removal()


def test_member_id_cannot_be_continued_after_its_process_has_ended(scene, member):
    """Kafka would accept this heartbeat. The client has to join again."""
    heartbeat = HeartbeatRequest(group_id=member.group, generation_id=1, member_id=member.listed()[0].member_id)
    member.kill()
    member.await_removal()
    with RawClient(scene.address) as client:
        assert client.ask(heartbeat, 3).error_code == ErrorCode.UNKNOWN_MEMBER_ID


def test_last_commit_that_waits_for_a_fetch_is_stored(scene, member, monkeypatch):
    # A real fetch ends within the second for which the broker keeps such a connection. This one takes longer.
    monkeypatch.setattr(sweep, "_time_to_finish", lambda _: 600)
    member.do("commit_after_fetch")
    member.kill()
    assert member.is_kept()
    scene.kafka.produce(TOPIC, "ends the fetch")
    member.await_removal()
    assert scene.kafka.committed(member.group, TOPIC) == {0: 1}


def test_transaction_of_a_killed_member_stays_open(scene, member):
    member.do("transaction", scene.address)
    member.kill()
    member.await_removal()
    with RawClient(scene.address) as client:
        (transaction,) = client.ask(ListTransactionsRequest(), 0).transaction_states
    assert transaction.transaction_state == "Ongoing"


@pytest.mark.parametrize("error", [None, PermissionError(), RuntimeError()], ids=["invisible", "denied", "failed"])
def test_member_with_an_unknown_process_is_kept(scene, monkeypatch, error):
    scene.kit()

    def held_by(*_):
        if error:
            raise error
        return set()

    with monkeypatch.context() as patch:
        patch.setattr(socket_holders.Search, "held_by", held_by)
        member = scene.member().join().found()
    member.kill()
    assert member.is_kept()


def test_no_request_waits_for_the_search(scene, monkeypatch):
    scene.kit()
    has_begun, released = threading.Event(), threading.Event()
    scene.callback(released.set)
    monkeypatch.setattr(processes_loop, "find_holders", lambda *_: has_begun.set() or (released.wait() and {}))
    member = scene.member().join()
    assert has_begun.wait(60)
    member.do("heartbeat")
