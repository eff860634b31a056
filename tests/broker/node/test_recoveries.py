"""Follows each recovery that a node prints, or that the manual gives, and then reads all records.

message                                       printed by                  test_…
restore it from a broker                      raft/quorum/origin.py       only_controller, all_voters, copy_of_a_lagging
stop the nodes that started empty             raft/quorum/origin.py       voters_that_started_empty
restored from an old backup                   raft/quorum/origin.py       voter_from_an_old_backup
lose every topic that the leader lacks        raft/quorum/origin.py       broker_that_gives_up
If that is the wrong controller               raft/quorum/observer.py     broker_at_the_wrong_controller
give it an empty directory                    raft/, controller_link/     broker_at_the_wrong_controller
their metadata log is missing or empty        raft/opening.py             node_without_its_metadata_log
cannot lead with it alone                     raft/quorum/other_quorum.py node_with_wrong_settings
belongs to node                               node/checks/                node_with_wrong_settings
The directory id has changed                  node/replaced_voters.py     voters_with_new_directory_ids
restart it with auto.join.enable              node/replaced_voters.py     voter_with_a_new_directory_id
delete the file quorum-state                  node/quorum_member.py       added_voters
runs alone                                    node/first_start.py         node_that_ran_alone
waits for the other controllers               node/first_start.py         waiting_nodes, waiting_node
remove the line directory.id=                 controller_link/            copied_broker
lacks the metadata of the brokers' cluster    node/checks/                supervised_controller
Unpack the file                               node/saved_metadata.py      serving_broker, in test_saved_metadata.py

compat_tests/cluster follows the manual's steps for an emptied broker (test_replaced_disk.py) and for one emptied voter
(test_voters_disks.py). compat_tests/setups/changes follows the other texts of raft/quorum/other_quorum.py.
"""

import re
import shutil
from pathlib import Path

import pytest

from pykbroker.broker.config.sources import hosts
from pykbroker.broker.node import first_start, quorum_member
from pykbroker.broker.node.broker import Broker, StartError
from pykbroker.broker.node.checks.cluster import describe_lost_controller
from pykbroker.broker.node.plan import CONTROLLER_ID, Plan
from pykbroker.broker.raft.quorum import quorum_state
from tests.broker.node.recovering_cluster import BROKER, OTHER_BROKER, Cluster, cluster_in, find, logged, new_cluster_in
from tests.broker.node.test_broker import config_of, create, fetched, produce, running
from tests.support.metadata_logs import PARTITION
from tests.support.waiting import run_tasks_until

pytestmark = pytest.mark.slow
VOTERS = (1, 2, 3)
SHORT_START = {"initial.broker.registration.timeout.ms": "200"}
STATIC_AND_DYNAMIC = pytest.mark.parametrize("is_dynamic", [False, True], ids=["static", "dynamic"])


@pytest.fixture(autouse=True)
def early_warnings(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(quorum_member, "WARN_AFTER", 0.3)


def skip_epochs(cluster: Cluster, *numbers: int) -> None:
    """Stands for many elections among stopped voters. Other nodes wait until their own epoch is reached."""
    for folder in (str(cluster.metadata(number)) for number in numbers):
        quorum_state.write(folder, quorum_state.read(folder)._replace(leader_id=-1, leader_epoch=50))


async def return_empty(cluster: Cluster, *numbers: int) -> None:
    for number in numbers:
        shutil.rmtree(cluster.data(number))
    await cluster.start(*numbers)


@pytest.mark.parametrize(
    ("case", "is_running", "is_dynamic"),
    [
        (case, *flags)
        for case in ("same epoch", "older epoch", "new cluster id")
        for flags in ((False, True), (True, False))
    ],
)
async def test_only_controller_is_restored_from_a_broker(
    tmp_path: Path, caplog: pytest.LogCaptureFixture, case: str, is_running: bool, is_dynamic: bool
) -> None:
    async with cluster_in(tmp_path, is_dynamic=is_dynamic) as cluster:
        if case == "older epoch":
            await cluster.stop(1)
            await cluster.start(1)
            await cluster.create("later")
        if case == "new cluster id":
            cluster.cluster_id = None
        await cluster.stop(*([1] if is_running else []))
        await return_empty(cluster, 1)
        if is_running and case != "same epoch":
            message = await logged(caplog, "restore it from a broker")
            assert cluster.runs[BROKER].node.controller.quorum_view().misconfigured == (message,)
        else:
            cluster.settings[BROKER] = SHORT_START
            message = await cluster.error_of(BROKER)
            cluster.settings.clear()
        assert "the emptied ones last" not in message
        await cluster.restore_controllers(message)
        await cluster.start(BROKER)
        await cluster.check_records()


@STATIC_AND_DYNAMIC
async def test_all_voters_are_restored_from_a_broker(tmp_path: Path, is_dynamic: bool) -> None:
    async with cluster_in(tmp_path, VOTERS, is_dynamic=is_dynamic) as cluster:
        await cluster.stop()
        cluster.cluster_id = None
        await return_empty(cluster, *VOTERS)
        await cluster.restore_controllers(await cluster.error_of(BROKER))
        await cluster.start(BROKER)
        await cluster.check_records()


async def test_only_controller_that_is_also_a_broker_gets_a_metadata_directory(tmp_path: Path) -> None:
    async with cluster_in(tmp_path, is_dynamic=True) as cluster:
        await cluster.stop()
        listeners = f"PLAINTEXT://127.0.0.1:0,CONTROLLER://127.0.0.1:{cluster.ports[1]}"
        cluster.settings[1] = {"process.roles": "broker,controller", "listeners": listeners}
        await cluster.start(1, BROKER)
        old_directories = cluster.runs[1].node.image.brokers[1].directories
        await cluster.stop()
        cluster.cluster_id = None
        await return_empty(cluster, 1)
        message = await cluster.error_of(BROKER)
        assert "A controller that is also a broker needs a metadata.log.dir of its own" in message
        cluster.settings[1]["metadata.log.dir"] = str(tmp_path / "metadata")
        await cluster.restore_controllers(message)
        await cluster.start(BROKER)
        assert set(cluster.runs[1].node.image.brokers[1].directories).isdisjoint(old_directories)
        await cluster.check_records()


async def test_copy_of_a_lagging_broker_is_replaced_by_a_better_one(tmp_path: Path) -> None:
    async with cluster_in(tmp_path) as cluster:
        await cluster.start(OTHER_BROKER)
        await cluster.stop(OTHER_BROKER)
        await cluster.create("later")
        await cluster.stop()
        await return_empty(cluster, 1)
        lagging = await cluster.error_of(OTHER_BROKER)
        await cluster.restore_controllers(lagging)
        message = await cluster.error_of(BROKER)
        assert "lost committed metadata" in message
        await cluster.restore_controllers(lagging, message)
        await cluster.start(BROKER, OTHER_BROKER)
        await cluster.check_records()


@pytest.mark.parametrize("has_started_empty", [False, True])
async def test_supervised_controller_is_restored_from_the_newest_broker(
    tmp_path: Path, has_started_empty: bool
) -> None:
    plan = Plan(str(tmp_path), OTHER_BROKER, "127.0.0.1", 0)
    async with cluster_in(tmp_path, [CONTROLLER_ID]) as cluster:
        await cluster.start(OTHER_BROKER)
        await cluster.stop(BROKER)
        await cluster.create("later", OTHER_BROKER)
        await cluster.stop()
        assert describe_lost_controller(plan) is None
        cluster.move_away(cluster.data(CONTROLLER_ID))
        if has_started_empty:
            cluster.cluster_id = None
            await cluster.start(CONTROLLER_ID)
            await cluster.stop()
        message = describe_lost_controller(plan)
        if has_started_empty:
            cluster.move_away(Path(find(r"directory, (\S+), lacks", message)))
        shutil.copytree(find(r"Copy (\S+) to", message), find(r" to (\S+), with all", message))
        file = tmp_path / find(r"Write (\S+) with", message)
        file.write_text(find(r"the lines (.+?)\. \(4\)", message).replace(", ", "\n"))
        assert describe_lost_controller(plan) is None
        await cluster.start(CONTROLLER_ID, BROKER, OTHER_BROKER)
        await cluster.check_records()


async def test_broker_that_gives_up_its_metadata_sets_its_records_aside(tmp_path: Path) -> None:
    async with cluster_in(tmp_path) as cluster:
        await cluster.stop()
        await return_empty(cluster, 1)
        cluster.move_away(Path(find(r"lose every topic .*, move (\S+) away", await cluster.error_of(BROKER))))
        await cluster.start(BROKER)
        [segment] = cluster.data(BROKER).glob("kept-0.*-stray/*.log")
        assert b"kept" in segment.read_bytes()


@STATIC_AND_DYNAMIC
async def test_voters_that_started_empty_are_started_last(tmp_path: Path, is_dynamic: bool) -> None:
    async with cluster_in(tmp_path, VOTERS, is_dynamic=is_dynamic) as cluster:
        await cluster.stop(BROKER, 3, 2, 1)
        cluster.settings = {1: SHORT_START}
        await return_empty(cluster, 1, 2)
        await cluster.stop()
        skip_epochs(cluster, 1, 2)
        await cluster.start(1, 2)
        message = await cluster.error_of(3)
        assert "stop the nodes that started empty" in message
        await cluster.stop()
        for number in (1, 2):
            cluster.move_away(cluster.data(number))
            if is_dynamic:
                cluster.format_as_voter(number, message)
        cluster.launch(3, BROKER)
        await cluster.start(1, 2)
        await cluster.ready(3, BROKER)
        await cluster.check_records()


async def test_voter_from_an_old_backup_is_started_empty(tmp_path: Path) -> None:
    async with cluster_in(tmp_path, VOTERS) as cluster:
        await cluster.stop(2)
        backup = shutil.copytree(cluster.data(2), tmp_path / "backup")
        await cluster.stop(3)
        await cluster.start(2)
        await cluster.create("later")
        await cluster.stop()
        shutil.rmtree(cluster.data(2))
        shutil.copytree(backup, cluster.data(2))
        skip_epochs(cluster, 2, 3)
        await cluster.start(2, 3)
        assert "If one node was restored from an old backup" in await cluster.error_of(BROKER)
        await cluster.stop()
        cluster.move_away(cluster.data(2))
        cluster.move_away(cluster.metadata(3))
        await cluster.start(1, 3, BROKER)
        await cluster.start(2)
        await cluster.check_records()


@pytest.mark.parametrize("lost", ["meta.properties", "data"])
async def test_voters_with_new_directory_ids_get_their_old_ones(
    tmp_path: Path, caplog: pytest.LogCaptureFixture, lost: str
) -> None:
    async with cluster_in(tmp_path, (1, 2), is_dynamic=True) as cluster:
        await cluster.stop()
        cluster.move_away(cluster.data(2) if lost == "data" else cluster.data(2) / lost)
        cluster.launch(1, 2)
        message = await logged(caplog, "The directory id of node 2 has changed")
        await cluster.stop(2)
        if lost == "data":
            cluster.move_away(cluster.data(2))
            cluster.format_as_voter(2, message)
        else:
            file = cluster.data(2) / lost
            file.write_text(re.sub("directory.id=.*", find(r"set (\S+) on node 2", message), file.read_text()))
        await cluster.start(2, BROKER)
        await cluster.check_records()


async def test_voter_with_a_new_directory_id_rejoins_with_auto_join(tmp_path: Path) -> None:
    async with cluster_in(tmp_path, VOTERS, is_dynamic=True) as cluster:
        await cluster.stop(3)
        cluster.settings[3] = {quorum_member.AUTO_JOIN: "false"}
        await return_empty(cluster, 3)
        advice = cluster.runs[3].node.server.link.quorum_view().advice
        await cluster.stop(3)
        cluster.settings[3] = {find(r"restart it with (\S+)=true", advice): "true"}
        await cluster.start(3)
        await run_tasks_until(lambda: cluster.runs[3].node.server.controller.voter.is_voter)
        await cluster.check_records()


async def test_added_voters_elect_a_leader_without_the_first_voter(
    tmp_path: Path, caplog: pytest.LogCaptureFixture
) -> None:
    """Node 2 has the log of the only voter, node 1, when the quorum gets three voters and node 1 is lost."""
    async with cluster_in(tmp_path) as cluster:
        await cluster.stop()
        cluster.set_voters(VOTERS)
        shutil.copytree(cluster.metadata(1), cluster.metadata(2))
        cluster.launch(2, 3)
        message = await logged(caplog, "Node 1 was the only controller")
        await cluster.stop()
        assert "delete the file quorum-state in" in message
        for number in (2, 3, BROKER):
            (cluster.metadata(number) / "quorum-state").unlink(missing_ok=True)
        await cluster.start(2, 3, BROKER)
        await cluster.check_records()


async def test_node_that_ran_alone_joins_the_others(tmp_path: Path, caplog: pytest.LogCaptureFixture) -> None:
    async with cluster_in(tmp_path, VOTERS, is_dynamic=True) as cluster:
        await cluster.stop()
        cluster.settings[1] = SHORT_START
        await return_empty(cluster, 1)
        assert "stop this node, empty its directory, and start it after them" in caplog.text
        await cluster.stop(1)
        await cluster.start(2, 3, BROKER)
        await return_empty(cluster, 1)
        await cluster.check_records()


@pytest.mark.parametrize("early", [(2,), (2, 3)])
async def test_waiting_nodes_join_the_first_one(
    tmp_path: Path, caplog: pytest.LogCaptureFixture, monkeypatch: pytest.MonkeyPatch, early: tuple[int, ...]
) -> None:
    monkeypatch.setattr(first_start, "LOG_AFTER", 0.5)  # after the timeout
    async with new_cluster_in(tmp_path, VOTERS, is_dynamic=True) as cluster:
        cluster.cluster_id = None
        for number in early:  # each node lists itself first
            servers = ",".join(f"127.0.0.1:{cluster.ports[each]}" for each in sorted(VOTERS, key=number.__ne__))
            cluster.settings[number] = SHORT_START | {"controller.quorum.bootstrap.servers": servers}
        cluster.launch(*early)
        await run_tasks_until(lambda: "runs alone" in caplog.text or caplog.text.count("Start them") == len(early))
        assert not any(cluster.data(number).exists() for number in early)
        await cluster.start(*(number for number in (*VOTERS, BROKER) if number not in early))
        await cluster.ready(*early)
        assert len({cluster.runs[number].node._shared.logs.known_cluster_id() for number in VOTERS}) == 1
        await cluster.check_records()


async def test_waiting_node_serves_without_the_other_addresses(
    tmp_path: Path, caplog: pytest.LogCaptureFixture, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(first_start, "LOG_AFTER", 0.5)
    async with new_cluster_in(tmp_path, VOTERS, is_dynamic=True) as cluster:
        cluster.settings[2] = SHORT_START
        cluster.launch(2)
        message = await logged(caplog, "waits for the other controllers")
        await cluster.stop(2)
        cluster.settings[2] = {find(r"remove them from (\S+)", message): f"127.0.0.1:{cluster.ports[2]}"}
        await cluster.start(2, BROKER)
        await cluster.check_records()


async def test_single_node_serves_with_the_address_of_a_container(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(hosts, "is_container", lambda: False)
    monkeypatch.setattr(hosts, "resolves", lambda _host: False)
    async with new_cluster_in(tmp_path, (1, 2), is_dynamic=True) as cluster:
        cluster.settings[2] = {"controller.quorum.bootstrap.servers": f"127.0.0.1:{cluster.ports[1]}"}
        await cluster.start(2, BROKER)
        await cluster.check_records()


async def test_broker_at_the_wrong_controller_works_with_its_own(tmp_path: Path) -> None:
    async with cluster_in(tmp_path) as cluster:
        await cluster.stop()
        own, cluster.cluster_id = cluster.move_away(cluster.data(1)), None
        await cluster.start(1)
        message = await cluster.error_of(BROKER)
        assert "If that is the wrong controller" in message
        assert "give it an empty directory" in message
        own_data = cluster.move_away(cluster.data(BROKER))
        await cluster.start(BROKER)
        await cluster.stop()
        cluster.move_away(cluster.data(BROKER))
        own_data.rename(cluster.data(BROKER))
        cluster.move_away(cluster.data(1))
        own.rename(cluster.data(1))
        await cluster.start(1, BROKER)
        await cluster.check_records()


async def test_copied_broker_gets_a_new_directory_id(tmp_path: Path) -> None:
    async with cluster_in(tmp_path) as cluster:
        shutil.copytree(cluster.data(BROKER), cluster.data(OTHER_BROKER))
        file = cluster.data(OTHER_BROKER) / "meta.properties"
        file.write_text(file.read_text().replace(f"node.id={BROKER}", f"node.id={OTHER_BROKER}"))
        cluster.settings[OTHER_BROKER] = SHORT_START
        assert "remove the line directory.id=" in await cluster.error_of(OTHER_BROKER)
        cluster.settings.clear()
        file.write_text(re.sub("directory.id=.*", "", file.read_text()))
        await cluster.start(OTHER_BROKER)
        await cluster.stop(OTHER_BROKER)
        await cluster.check_records()


async def test_node_with_wrong_settings_starts_with_the_printed_ones(tmp_path: Path) -> None:
    async with cluster_in(tmp_path, (1, 2)) as cluster:
        await cluster.stop()
        cluster.settings[1] = {"controller.quorum.voters": f"1@127.0.0.1:{cluster.ports[1]}"}
        assert "Start it with the node.id and the quorum that wrote it" in await cluster.error_of(1)
        cluster.settings = {BROKER: {"node.id": "13"}}
        cluster.settings[BROKER]["node.id"] = find(r"set node\.id=(\d+)", await cluster.error_of(BROKER))
        await cluster.start(1, 2, BROKER)
        await cluster.check_records()


@pytest.mark.parametrize("remedy", ["Restore it", "correct metadata.log.dir", "move the partitions' directories away"])
async def test_node_without_its_metadata_log_starts_after_each_remedy(tmp_path: Path, remedy: str) -> None:
    data, elsewhere = tmp_path / "data", tmp_path / "elsewhere"
    async with running(tmp_path, metadata_log_dir=str(elsewhere)) as (_, client):
        await create(client, "kept")
        await produce(client, "kept", b"value")
    with pytest.raises(StartError, match=remedy):
        await Broker(config_of(tmp_path)).run(lambda *_: None)
    if remedy == "Restore it":
        shutil.copytree(elsewhere / PARTITION, data / PARTITION)
    elif remedy.startswith("move"):
        (data / "kept-0").rename(tmp_path / "kept-0")
    settings = {"metadata_log_dir": str(elsewhere)} if remedy.startswith("correct") else {}
    async with running(tmp_path, **settings) as (broker, client):
        if remedy.startswith("move"):
            assert "kept" not in broker.image.topics
        else:
            assert b"value" in await fetched(client, "kept")
