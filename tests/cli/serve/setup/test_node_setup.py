"""A start that does not fit its data is rejected with a remedy, and changes no file."""

import os
import re
from pathlib import Path

import pytest

from pykbroker.broker.log.directory.log_dir import LAST_START, METADATA_DIRECTORY
from pykbroker.broker.node.setup.last_start import save, settings_of
from pykbroker.broker.node.shared_server import StartError
from pykbroker.broker.raft.quorum import quorum_state
from pykbroker.cli.main import main
from pykbroker.cli.serve.directories import is_broker_data
from pykbroker.cli.serve.node_setup import NodeSetup
from pykbroker.ids import STAND_IN_ID
from tests.broker.node.test_broker import create, produce
from tests.cli.serve.setup.starts import config_in, serving, start_and_stop

OF_BROKER = {"process.roles": "broker", "controller.quorum.voters": "100@localhost:1"}
VOTERS = {"controller.quorum.voters": "1@localhost:1,2@localhost:2,3@localhost:3"}


def rejection(folder: Path, settings: dict[str, str] | None = None, cluster_id: str | None = None) -> str:
    def files() -> dict[Path, bytes]:
        return {path: path.read_bytes() for path in folder.rglob("*") if path.is_file()}

    before = files()
    with pytest.raises(StartError) as error:
        NodeSetup(config_in(folder, settings), in_image=False).check(cluster_id)
    assert files() == before
    return str(error.value)


def set_voters(folder: Path, *voters: int) -> None:
    log = str(folder / METADATA_DIRECTORY)
    quorum_state.write(log, quorum_state.read(log)._replace(voters=voters))


async def test_another_node_id_gets_the_stored_one_and_the_way_back(tmp_path: Path) -> None:
    await start_and_stop(tmp_path, {"node.id": "1"})
    assert rejection(tmp_path, {"node.id": "2"}) == (
        f"{tmp_path} belongs to node 1, not 2. To keep its data, set node.id=1. To undo your change instead, restore "
        "the last start's settings: node.id=1"
    )
    assert "the partitions wait for broker 1" in rejection(tmp_path, {"node.id": "2", **OF_BROKER})
    with_zookeeper = {**OF_BROKER, "node.id": "2", "controller.quorum.voters": f"{STAND_IN_ID}@localhost:1"}
    assert "set broker.id=1" in rejection(tmp_path, with_zookeeper)


async def test_another_node_id_is_rejected_even_without_meta_properties(tmp_path: Path) -> None:
    await start_and_stop(tmp_path, {"node.id": "1"})
    (tmp_path / "meta.properties").unlink()
    assert rejection(tmp_path, {"node.id": "4"}).endswith("settings: node.id=1")


async def test_data_from_zookeeper_gets_all_steps_in_one_message(tmp_path: Path) -> None:
    await start_and_stop(tmp_path, {"node.id": "1001"})
    set_voters(tmp_path, STAND_IN_ID)
    message = rejection(tmp_path, {"node.id": "1"}, "from-the-compose-file")
    assert "was written with ZooKeeper" in message
    assert str(STAND_IN_ID) not in message
    assert "or remove that variable" in message
    os.unlink(re.search(r"delete (.+?) and start again", message)[1])
    await start_and_stop(tmp_path, {"node.id": re.search(r"set node.id=(\d+)", message)[1]})


async def test_a_broker_of_a_kraft_cluster_is_sent_back_from_zookeeper(tmp_path: Path) -> None:
    await start_and_stop(tmp_path)
    set_voters(tmp_path, 100)
    message = rejection(tmp_path, {"zookeeper.connect": "zookeeper:2181"})
    assert "start all nodes with their KRaft settings again" in message
    assert quorum_state.FILE_NAME not in message
    assert "process.roles=broker and this node as their only voter" in rejection(tmp_path)


async def test_several_voters_are_rejected_only_for_another_reason(tmp_path: Path) -> None:
    await start_and_stop(tmp_path)
    set_voters(tmp_path, STAND_IN_ID)
    NodeSetup(config_in(tmp_path, VOTERS), in_image=False).check(None)
    message = rejection(tmp_path, VOTERS, "other")
    assert "Start only 2 of the 3 controllers" in message
    assert re.search(r"set CLUSTER_ID=\S+ on all nodes", message)


async def test_voters_in_the_log_outrank_those_in_quorum_state(tmp_path: Path) -> None:
    dynamic = {
        "listeners": "PLAINTEXT://127.0.0.1:0,CONTROLLER://127.0.0.1:0",
        "controller.quorum.bootstrap.servers": "127.0.0.1:1",
    }
    await start_and_stop(tmp_path, dynamic)
    quorum_state.write(str(tmp_path / METADATA_DIRECTORY), quorum_state.QuorumState(1, 1, voters=(1, 2, 3)))
    await start_and_stop(tmp_path, dynamic)


async def test_a_new_first_directory_is_rejected_before_it_is_formatted(tmp_path: Path) -> None:
    old, new = tmp_path / "old", tmp_path / "new"
    await start_and_stop(old)
    (old / "orders-0").mkdir()
    (old / "orders-0" / "partition.metadata").touch()
    assert "the order of log.dirs" in rejection(tmp_path, {"log.dirs": f"{new},{old}"})
    assert not new.exists()


async def test_a_node_that_cannot_join_after_a_change_logs_the_way_back(tmp_path: Path, caplog, autojump_clock) -> None:
    save([str(tmp_path)], settings_of(config_in(tmp_path, VOTERS)))
    await NodeSetup(config_in(tmp_path, VOTERS), in_image=False).explain_long_wait()
    joined = NodeSetup(config_in(tmp_path, OF_BROKER), in_image=False)
    waiting = NodeSetup(config_in(tmp_path, OF_BROKER), in_image=False)
    joined.on_ready()
    await joined.explain_long_wait()
    assert not caplog.messages
    await waiting.explain_long_wait()
    [warning] = caplog.messages
    assert warning.endswith(f"no process.roles; controller.quorum.voters={VOTERS['controller.quorum.voters']}")


async def test_the_file_of_the_last_start_rejects_nothing_and_has_no_secret(tmp_path: Path) -> None:
    await start_and_stop(tmp_path, {"node.id": "1", "ssl.key.password": "very-secret"})
    text = (tmp_path / LAST_START).read_text()
    assert "very-secret" not in text
    assert '"node.id": "1"' in text
    (tmp_path / LAST_START).write_text(text.replace('"node.id": "1"', '"node.id": "5"'))
    await start_and_stop(tmp_path, {"node.id": "1"})


async def test_a_broker_without_its_metadata_log_may_lack_only_unused_directories(tmp_path: Path) -> None:
    first, second = tmp_path / "a", tmp_path / "b"
    both = {"node.id": "1", "log.dirs": f"{first},{second}"}
    only_second = {**both, **OF_BROKER, "log.dirs": str(second)}
    await start_and_stop(tmp_path, both)
    NodeSetup(config_in(tmp_path, only_second), in_image=False).check(None)
    async with serving(tmp_path, {**both, "log.retention.ms": "-1"}) as (_, client):
        for topic in "tu":
            await create(client, topic)
            await produce(client, topic, b"first")
    [(name, value)] = re.findall(r"(pykbroker\.lost\.directories)=([\w-]+)", rejection(tmp_path, only_second))
    NodeSetup(config_in(tmp_path, {**only_second, name: value}), in_image=False).check(None)


async def test_check_dir_and_reset_know_the_file(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    await start_and_stop(tmp_path)
    assert (tmp_path / LAST_START).exists()
    assert is_broker_data(str(tmp_path), LAST_START)
    assert main(["check-dir", str(tmp_path)]) == 0
    assert LAST_START not in capsys.readouterr().out


@pytest.mark.slow
@pytest.mark.parametrize(
    ("first", "second", "advised"),
    [
        ({}, {"min.insync.replicas": "2"}, "2"),
        ({}, {"min.insync.replicas": "2", "zookeeper.connect": "zookeeper"}, "2"),
        ({"min.insync.replicas": "2"}, {}, "1"),
        ({"min.insync.replicas": "2"}, {"min.insync.replicas": "2"}, None),
        ({"zookeeper.connect": "zookeeper"}, {"min.insync.replicas": "2", "zookeeper.connect": "zookeeper"}, None),
    ],
)
async def test_a_stored_minimum_isr_gets_a_warning(tmp_path: Path, caplog, first, second, advised: str | None) -> None:
    await start_and_stop(tmp_path, first)
    async with serving(tmp_path, second):
        assert re.findall(r"--add-config min.insync.replicas=(\d)", caplog.text) == ([advised] if advised else [])
