"""A new broker beside a real ZooKeeper runs alone, unless another broker uses the same chroot."""

import logging
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from threading import Thread
from threading import enumerate as all_threads

import pytest

from pykbroker.broker.config.errors import ConfigError
from pykbroker.broker.config.sources.environment import ALONE_REASON_VARIABLE
from pykbroker.broker.raft.snapshots import snapshot
from pykbroker.image.zookeeper import member, real_zookeeper
from tests.support.mock_zookeeper import MockZooKeeper, Node, mock_zookeeper
from tests.support.waiting import eventually

pytestmark = pytest.mark.slow
Start = Callable[..., str]


@pytest.fixture
def server(monkeypatch: pytest.MonkeyPatch) -> Iterator[MockZooKeeper]:
    monkeypatch.setattr(member, "configure", lambda: None)
    monkeypatch.setattr(member._Session, "_keep_open", lambda *_: None)
    for name in ("_POLL_SECONDS", "_HEAD_START_SECONDS", "RETRY_SECONDS"):
        monkeypatch.setattr(real_zookeeper, name, 0.01)
    with mock_zookeeper() as server:
        yield server
        server.is_read_only = server.has_ended = True  # each broker loses its session, and is denied a new node
        monkeypatch.setattr(real_zookeeper, "_status", lambda _address: "another program")
        for thread in filter(is_keeping_a_node, all_threads()):
            thread.join()


def is_keeping_a_node(thread: Thread) -> bool:
    return thread.name == "node in a real zookeeper"


@pytest.fixture
def start(server: MockZooKeeper, tmp_path: Path) -> Start:
    def start(broker_id: str, chroot: str = "/a/b", *, port: int = 1, has_data: bool = False) -> str:
        """Returns the reason why the broker runs alone."""
        (data := tmp_path / str(has_data)).mkdir(exist_ok=True)
        if has_data:
            (data / snapshot.BOOTSTRAP_FILE).touch()
        written = {"zookeeper.connect": server.address + chroot, "log.dirs": str(data), "broker.id": broker_id}
        environ: dict[str, str] = {}
        member.join(environ, written | {"listeners": f"PLAINTEXT://127.0.0.1:{port}"})
        assert list(environ) == [ALONE_REASON_VARIABLE]
        return environ[ALONE_REASON_VARIABLE]

    return start


def ephemeral(server: MockZooKeeper) -> list[str]:
    with server.lock:
        return [path for path, node in server.nodes.items() if node.session]


@pytest.mark.parametrize("chroot", ["", "/a/b"])
@pytest.mark.parametrize(("first", "second", "name"), [("1", "2", "1"), ("", "", "127.0.0.1:1")])
def test_a_second_broker_exits(
    server: MockZooKeeper, start: Start, chroot: str, first: str, second: str, name: str
) -> None:
    server.starting = 3
    assert start(first, chroot).startswith(f"{server.address} is a real ZooKeeper")
    with pytest.raises(ConfigError, match=f"a second cluster beside broker {name}, .* stand-in"):
        start(second, chroot, port=2)
    assert len(ephemeral(server)) == 1
    start(second, "/second", port=2)


@pytest.mark.parametrize("broker_id", ["1", ""])
def test_a_broker_starts_while_its_old_node_exists(server: MockZooKeeper, start: Start, broker_id: str) -> None:
    start(broker_id)
    start(broker_id)
    assert len(ephemeral(server)) == 2


def test_a_broker_with_data_starts_and_keeps_new_ones_out(server: MockZooKeeper, start: Start) -> None:
    start("1")
    start("2", has_data=True)
    eventually(lambda: len(ephemeral(server)) == 2)
    with pytest.raises(ConfigError, match="beside broker 2,"):
        start("1")


def test_a_broker_waits_for_the_node_of_a_killed_one(
    server: MockZooKeeper, start: Start, caplog: pytest.LogCaptureFixture
) -> None:
    caplog.set_level(logging.INFO, "pykbroker.zookeeper")
    server.nodes["/pykbroker-1-0000000000"] = Node(0, 0)
    with ThreadPoolExecutor() as threads:
        started = threads.submit(start, "2", "")
        eventually(lambda: "whether broker 1 still runs" in caplog.text)
        with server.lock:
            del server.nodes["/pykbroker-1-0000000000"]
        assert "is a real ZooKeeper" in started.result()


def test_a_broker_of_kafka_counts_too(server: MockZooKeeper, start: Start, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(real_zookeeper, "_EXPIRY_SECONDS", 0)
    server.nodes |= dict.fromkeys(["/brokers", "/brokers/ids", "/brokers/ids/1001"], Node(0, 0))
    with pytest.raises(ConfigError, match="beside broker 1001,"):
        start("2", "")


def test_a_broker_starts_if_zookeeper_denies_its_node(
    server: MockZooKeeper, start: Start, caplog: pytest.LogCaptureFixture
) -> None:
    server.is_read_only = True
    assert "is a real ZooKeeper" in start("1")
    assert "Cannot check whether another broker uses this ZooKeeper" in caplog.text
