"""The coordinator remembers the members' processes across its own restart, and passes them on to the next one."""

import shutil
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress

import psutil
import pytest

from compat_tests.ended_members.scene import SESSIONS
from pykbroker.broker.coordinator.group.ended_members.process_files import ProcessFiles
from pykbroker.system.socket_holders import Holder, has_ended
from pykbroker.testing import KafkaBroker
from tests.support.brokers import Served
from tests.support.waiting import eventually

pytestmark = [pytest.mark.own_broker, pytest.mark.unix]


def end(member):
    member.kill()
    member.process.wait()


def await_removal(member):
    eventually(lambda: not member.is_listed(), seconds=30, retry_on=(AssertionError, OSError))


def is_kept(member, witness):
    """Returns whether the member outlasts a witness that was remembered with it."""
    end(witness)
    await_removal(witness)
    return member.is_listed()


def remembered_pair(scene, *arguments):
    scene.kit()
    pair = scene.member().join(*arguments), scene.member("remembered").join()
    scene.await_files(2)
    return pair


@pytest.mark.parametrize(
    ("kind", "ending"),
    [
        ("classic", "stop"),
        ("consumer", "kill"),
        *(pytest.param(kind, "kill", marks=pytest.mark.full) for kind in ("classic", "share", "streams")),
    ],
)
def test_member_that_ends_while_the_broker_is_down_is_removed(scene, kind, ending):
    kafka = scene.kit()
    member = scene.member().join(kind)
    scene.await_files(1)
    getattr(kafka, ending)()
    end(member)
    kafka.start()
    await_removal(member)


def test_member_that_was_removed_before_the_outage_is_removed_again_if_its_group_was_stored_with_it(scene):
    kafka = scene.kit()
    first, second = scene.member().join().found(), scene.member()
    with ThreadPoolExecutor() as pool:
        joined = pool.submit(second.join)
        eventually(lambda: len(first.listed()) == 2)
        first.do("rejoin")
        joined.result()
    scene.await_files(2)
    end(first)
    eventually(lambda: len(second.listed()) == 1)
    kafka.stop()
    end(second)
    kafka.start()
    await_removal(second)
    assert not [event for event in kafka.events() if "removed early" in event.text and not event.ended]


@pytest.mark.usefixtures("each_search")
def test_absent_member_is_kept_until_its_process_ends(scene):
    member, witness = remembered_pair(scene)
    for _ in range(2):
        scene.kafka.kill()
        scene.kafka.start()
    assert is_kept(member, witness)
    end(member)
    await_removal(member)


@pytest.mark.full
def test_fork_during_the_outage_is_a_known_hole(scene):
    kafka = scene.kit()
    member = scene.member().join()
    scene.await_files(1)
    kafka.kill()
    member.do("continue_in_child")
    kafka.start()
    await_removal(member)


@pytest.mark.full
def test_static_member_that_ends_while_the_broker_is_down_is_kept(scene):
    member, witness = remembered_pair(scene, "classic", "one")
    scene.kafka.kill()
    end(member)
    scene.kafka.start()
    assert is_kept(member, witness)


def test_member_with_an_unknown_latest_connection_is_not_judged_by_its_earlier_one(scene):
    member, witness = remembered_pair(scene)
    successor = scene.member()
    with scene.invisible_processes():
        successor.do("connect", scene.address)
        successor.do("adopt", member.listed()[0].member_id)
        successor.found()
    scene.await_files(1)
    scene.kafka.kill()
    end(member)
    scene.kafka.start()
    assert is_kept(member, witness)


def test_remembered_process_proves_nothing_once_the_member_has_reconnected(scene):
    member, witness = remembered_pair(scene)
    scene.kafka.kill()
    scene.kafka.start()
    assert is_kept(member, witness)
    successor = scene.member()
    with scene.invisible_processes():
        successor.do("connect", scene.address)
        successor.do("adopt", member.listed()[0].member_id)
        successor.found().do("close")
    end(member)
    assert member.is_kept()
    scene.await_files(2)  # only those of the two witnesses


@pytest.mark.full
def test_member_is_kept_if_its_file_is_a_copy(scene, tmp_path):
    scene.kit()
    member = scene.member().join()
    (file,) = scene.await_files(1)
    witness = scene.member("remembered").join()
    scene.await_files(2)
    scene.kafka.kill()
    end(member)
    shutil.copy2(file, tmp_path / "backup")
    (tmp_path / "backup").replace(file)
    scene.kafka.start()
    assert is_kept(member, witness)


@pytest.mark.full
def test_next_coordinator_removes_the_member(scene):
    kafka = scene.kit(brokers=3)
    member = scene.member().join()
    kafka.move_coordinator(member.group, 2)  # broker 1 is the bootstrap server
    member.do("find")
    member.do("follow")
    member.do("heartbeat")
    member.found()
    scene.member("later").join()  # the member's file is not written after this one's
    scene.await_files(2)
    kafka.kill(2)
    end(member)
    await_removal(member)


@pytest.mark.full
@pytest.mark.parametrize(
    ("brokers", "ending"),
    [(1, "kill"), (1, "stop"), (3, "stop"), (3, "kill")],
)
def test_serve_remembers_the_process(scene, tmp_path, brokers, ending):
    broker = Served(tmp_path / "log")
    scene.callback(lambda: broker.process and broker.stop())

    def start():
        options = ("--brokers", str(brokers)) if brokers > 1 else ()
        ready = broker._serve("--port", "0", "--data-dir", str(tmp_path / "data"), *options)
        scene.plain = scene.address = ready.split(",")[0]

    start()
    member = scene.member().join()
    scene.await_files(1)
    children = psutil.Process(broker.process.pid).children(recursive=True) if ending == "kill" else []
    getattr(broker, ending)()
    for child in children:
        with suppress(psutil.NoSuchProcess):
            child.kill()
    eventually(lambda: all(has_ended(Holder(child.pid, "")) for child in children))
    end(member)
    start()
    await_removal(member)
    assert " has ended" in broker.errors.read_text(encoding="utf-8")


@pytest.mark.parametrize("settings", [{}, pytest.param({SESSIONS: "true"}, marks=pytest.mark.full)])
def test_broker_with_kafkas_sessions_uses_no_files(scene, monkeypatch, settings):
    created = []
    monkeypatch.setattr(ProcessFiles, "__init__", lambda *arguments: created.append(arguments))
    kafka = scene.enter_context(KafkaBroker(settings=settings))
    scene.plain = scene.address = kafka.bootstrap_servers
    member = scene.member().join()
    kafka.kill()
    kafka.start()
    kafka.clock.advance(seconds=5)
    assert member.is_listed()
    assert not created
