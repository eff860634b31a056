"""All nodes crash, and the last leader of a partition returns with an empty directory."""

import pytest
from confluent_kafka.admin import NewTopic

from compat_tests.cli.running import Commands
from compat_tests.cluster.quorum import VOTERS, ask, others, start
from compat_tests.diagnostics.voters import voters_with_pages
from pykbroker.protocol.messages.elect_leaders import ElectLeadersRequest
from tests.support.waiting import eventually

pytestmark = pytest.mark.own_broker
UNCLEAN = 1
# After the crash all sessions expire together, in the order of the brokers' registrations. The broker that is fenced
# last becomes the last known leader, so the partition's leader must be the node that has started last.
LEADER = 3


def leader_at(quorum, number):
    return quorum.metadata(number).topics[0].partitions[0].leader_id


def crash_and_erase_the_leader(quorum, run):
    """Writes two records, kills all nodes, and restarts all except the erased leader."""
    admin = quorum.admin(1)
    admin.create_topics([NewTopic("orders", 1, replica_assignment=[[LEADER, *others(LEADER)]])])["orders"].result(60)
    records = quorum.folder / "records.txt"
    records.write_text("first\nsecond\n")
    run(f"produce orders {records}")
    for node in quorum.ours:
        node.kill()
    quorum.erase(LEADER)
    start(*(quorum.ours[number - 1] for number in others(LEADER)))


def test_the_empty_last_leader_is_not_elected(tmp_path, capsys):
    with voters_with_pages(tmp_path, last=LEADER) as (quorum, _):
        run = Commands(quorum.bootstrap, capsys)
        crash_and_erase_the_leader(quorum, run)
        quorum.ours[LEADER - 1].start()
        quorum.await_brokers(*VOTERS)
        quorum.await_in_sync(LEADER)
        assert run.json("topics orders")["records"] == 2
        eventually(lambda: not quorum.metadata(LEADER).topics[0].partitions[0].offline_replicas, seconds=60)


def test_an_election_before_the_empty_node_returns_keeps_the_records(tmp_path, capsys):
    with voters_with_pages(tmp_path, last=LEADER) as (quorum, _):
        run = Commands(quorum.bootstrap, capsys)
        crash_and_erase_the_leader(quorum, run)
        survivor = others(LEADER)[0]
        eventually(lambda: leader_at(quorum, survivor), lambda number: number == -1, seconds=60)
        assert ask(quorum.clients[survivor], ElectLeadersRequest(UNCLEAN, None), 2).error_code == 0
        quorum.ours[LEADER - 1].start()
        quorum.await_brokers(*VOTERS)
        quorum.await_in_sync(LEADER)
        assert run.json("topics orders")["records"] == 2
