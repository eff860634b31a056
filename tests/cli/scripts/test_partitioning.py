from itertools import groupby

from pykbroker.cli.scripts.partitioning import JavaPartitioner
from pykbroker.workbench.client import Client
from pykbroker.workbench.serde.record import NewRecord

ROUND_ROBIN = {"partitioner.class": "org.apache.kafka.clients.producer.RoundRobinPartitioner"}


def partitions(settings, key=None, with_leader=(0, 1, 2)):
    """Returns the partitions of six records with 100 bytes, in a topic with three partitions."""

    def next_available(after):
        return next((after + step) % 3 for step in (1, 2, 3) if (after + step) % 3 in with_leader)

    partitioner = JavaPartitioner(Client(["unused:1"], settings), next_available)
    return [partitioner.partition(NewRecord(bytes(100), key)) for _ in range(6)]


def test_records_without_keys_stay_on_a_partition_for_the_batch_size():
    assert partitions({}) in ([0] * 6, [1] * 6, [2] * 6)
    assert [len(list(run)) for _, run in groupby(partitions({"batch.size": "200"}))] == [2, 2, 2]


def test_a_key_decides_unless_keys_are_ignored():
    assert partitions({}, b"k") == [None] * 6
    assert None not in partitions({"partitioner.ignore.keys": "true"}, b"k")


def test_round_robin_ignores_keys():
    assert partitions(ROUND_ROBIN, b"k") == [0, 1, 2, 0, 1, 2]


def test_a_partition_without_a_leader_is_skipped():
    assert partitions(ROUND_ROBIN, with_leader=(0, 2)) == [0, 2, 0, 2, 0, 2]
    assert partitions({}, with_leader=(1,)) == [1] * 6


def test_another_class_gets_a_warning(capsys):
    assert partitions({"partitioner.class": "org.example.RoundRobinPartitioner"}, b"k") == [None] * 6
    assert "partitioner.class=org.example.RoundRobinPartitioner is ignored" in capsys.readouterr().err
