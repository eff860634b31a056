"""Nodes with damaged files: what they report, and that each remedy which they print works."""

import shutil
from pathlib import Path

import pytest

from pykbroker.broker.log.directory.saved_copies import copies_in
from pykbroker.broker.log.files import Files
from pykbroker.broker.node.broker import Broker, StartError
from pykbroker.broker.raft.damage.lost_end import LostEnd
from pykbroker.broker.raft.quorum.voter import Role
from pykbroker.cli.offline import check_dir
from pykbroker.protocol.messages import vote
from pykbroker.protocol.messages.alter_partition_reassignments import (
    AlterPartitionReassignmentsRequest,
    ReassignablePartition,
    ReassignableTopic,
)
from pykbroker.protocol.messages.create_topics import CreatableReplicaAssignment, CreatableTopic, CreateTopicsRequest
from pykbroker.record.batch import iterate_frames
from tests.broker.log.inspection.checking import Inspected, flip
from tests.broker.node.recovering_cluster import BROKER, OTHER_BROKER, Cluster, cluster_in, find
from tests.broker.node.test_broker import config_of, create, fetched, produce, running
from tests.broker.node.test_failover import Member
from tests.broker.node.test_observer_server import client_of
from tests.broker.raft.damage.test_repair import content
from tests.support.metadata_logs import PARTITION
from tests.support.waiting import run_tasks_until

pytestmark = pytest.mark.slow
SEGMENT = f"{0:020}.log"
THIRD_BROKER = 13


def repair(message: str) -> None:
    assert check_dir.main(find(r"`pykbroker check-dir (--repair .+?)`", message).split()) == 0


async def test_the_only_controller_rejects_a_flipped_bit_until_it_is_repaired(tmp_path: Path) -> None:
    async with running(tmp_path) as (_, client):
        await create(client, "t")
        await produce(client, "t", b"kept")
    flip(tmp_path / "data" / PARTITION / SEGMENT, 200)
    before = content(tmp_path)
    for _ in range(2):
        with pytest.raises(StartError, match=f"{SEGMENT} is damaged at byte") as error:
            await Broker(config_of(tmp_path)).run(lambda *_: pytest.fail("the broker has started"))
        assert content(tmp_path) == before
    repair(str(error.value))
    async with running(tmp_path) as (_, client):
        assert b"kept" in await fetched(client, "t")


@pytest.mark.parametrize("is_dynamic", [False, True], ids=["static", "dynamic"])
async def test_a_voter_and_an_observer_fetch_their_damaged_logs_again(tmp_path: Path, is_dynamic: bool) -> None:
    async with cluster_in(tmp_path, (1, 2, 3), is_dynamic=is_dynamic) as cluster:
        await cluster.stop()
        for number in (1, BROKER):
            flip(cluster.metadata(number) / SEGMENT, 70)
        await cluster.start(1, 2, 3, BROKER)
        await cluster.check_records()
        assert [len(copies_in(str(cluster.metadata(number)))) for number in (1, BROKER)] == [1, 1]
        await run_tasks_until(lambda: not (cluster.metadata(1) / "lost-end").exists())
    assert not [str(each) for number in (1, 2, 3, BROKER) for each in Inspected(cluster.data(number)).check().defects]


async def await_isr(cluster: Cluster, *brokers: int) -> None:
    def isr() -> set[int]:
        topic = cluster.runs[brokers[0]].node.image.topics.get("t")
        return set(topic.partitions[0].isr) if topic else set()

    await run_tasks_until(lambda: isr() == set(brokers))


async def diagnosis(cluster: Cluster, caplog: pytest.LogCaptureFixture, number: int, text: str) -> str:
    while text not in caplog.text:
        await cluster.runs[number].node.why.sweep()
        await run_tasks_until(lambda: text in caplog.text or cluster.runs[number].node.why.journal.entries)
    return next(message for message in caplog.messages if text in message)


@pytest.mark.parametrize(("holders", "byte"), [([BROKER], 9), ([BROKER, THIRD_BROKER], 65)])
async def test_a_new_follower_reveals_its_leaders_damage(
    tmp_path: Path, caplog: pytest.LogCaptureFixture, holders: list[int], byte: int
) -> None:
    async with cluster_in(tmp_path) as cluster:
        await cluster.start(OTHER_BROKER, *holders[1:])
        path = cluster.data(BROKER) / "t-0" / SEGMENT
        async with client_of(cluster.runs[BROKER].address) as client:
            topic = CreatableTopic("t", -1, -1, [CreatableReplicaAssignment(0, holders)])
            await client.ask(CreateTopicsRequest(topics=[topic], timeout_ms=10_000), 7)
            await await_isr(cluster, *holders)
            for value in (b"a", b"b", b"c"):
                await produce(client, "t", value)
            sound = path.read_bytes()
            await run_tasks_until(lambda: (cluster.data(holders[-1]) / "t-0" / SEGMENT).read_bytes() == sound)
            position = list(iterate_frames(sound))[1][0]
            flip(path, position + byte)
            more = ReassignableTopic("t", [ReassignablePartition(0, [*holders, OTHER_BROKER])])
            await client.ask(AlterPartitionReassignmentsRequest(timeout_ms=10_000, topics=[more]), 0)
        message = await diagnosis(cluster, caplog, BROKER, f"Broker {BROKER} has a damaged batch")
        assert f"at offset 1, in {path} at byte {position}" in message
        await diagnosis(cluster, caplog, OTHER_BROKER, f"the leader, broker {BROKER}, has a damaged batch")
        await cluster.stop(BROKER)
        if len(holders) == 1:
            repair(message)
        else:
            shutil.move(find(r"move (\S+) out of the data directory", message), tmp_path / "damaged")
        await cluster.start(BROKER)
        await await_isr(cluster, *holders, OTHER_BROKER)
        assert path.read_bytes() == (cluster.data(OTHER_BROKER) / "t-0" / SEGMENT).read_bytes() == sound


def test_a_voter_that_has_lost_records_does_not_stand_and_rejects_a_shorter_log(tmp_path: Path) -> None:
    (tmp_path / PARTITION).mkdir()
    LostEnd(str(tmp_path / PARTITION), Files()).extend((1, 9))
    member = Member(tmp_path)
    member.campaign()
    assert member.voter.role is Role.UNATTACHED
    requests = [vote.PartitionData(0, 2, 2, last_offset_epoch=1, last_offset=end) for end in (8, 9)]
    assert [member.voter.on_vote(1, request, member.now) for request in requests] == [False, True]
    member.controller.close()
    # The way out if no leader can be elected.
    Path(find(r"delete (\S+) and start it again", member.log.lost_end.advice())).unlink()
    member = Member(tmp_path)
    member.campaign()
    assert member.voter.role is Role.LEADER
    member.controller.close()


@pytest.mark.parametrize("number", [1, BROKER])
async def test_a_running_node_stops_if_its_metadata_segment_is_deleted(tmp_path: Path, number: int) -> None:
    async with cluster_in(tmp_path) as cluster:
        (path := cluster.metadata(number) / SEGMENT).unlink()
        assert f"{path} was deleted while the broker was running" in await cluster.error_of(number)
        for run in cluster.runs.values():
            run.node.abandon()
