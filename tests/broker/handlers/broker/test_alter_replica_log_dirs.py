"""AlterReplicaLogDirs on a broker with one log directory, with Apache Kafka's responses."""

from collections.abc import Sequence

import pytest

from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.alter_replica_log_dirs import (
    AlterReplicaLogDir,
    AlterReplicaLogDirsRequest,
    AlterReplicaLogDirTopic,
)
from pykbroker.protocol.messages.describe_log_dirs import DescribeLogDirsRequest
from tests.support.requests.asker import Asker

Answer = dict[tuple[str, int], int]


def alter(asker: Asker, *dirs: tuple[str, str, Sequence[int]], version: int = 2) -> Answer:
    """Sends (path, topic, partitions) entries and returns the error codes by (topic, partition)."""
    request = AlterReplicaLogDirsRequest(
        dirs=[
            AlterReplicaLogDir(path, [AlterReplicaLogDirTopic(name, list(partitions))])
            for path, name, partitions in dirs
        ]
    )
    response = asker.ask(request, version)
    return {
        (topic.topic_name, row.partition_index): row.error_code
        for topic in response.results
        for row in topic.partitions
    }


def directory_of(asker: Asker) -> str:
    (result,) = asker.ask(DescribeLogDirsRequest(topics=[]), 4).results
    path: str = result.log_dir
    return path


@pytest.mark.parametrize("version", [1, 2])
def test_moving_a_replica_to_its_current_directory_succeeds(asker: Asker, version: int) -> None:
    topic = asker.create(partitions=2)
    answer = alter(asker, (directory_of(asker), topic.name, [0, 1]), version=version)
    assert answer == {(topic.name, 0): 0, (topic.name, 1): 0}


def test_unknown_partitions_and_directories_are_rejected(asker: Asker) -> None:
    topic = asker.create()
    path = directory_of(asker)
    answer = alter(asker, (path, topic.name, [0, 7]), (path + "-2", "other", [0]), (path, "no-such-topic", [3]))
    assert answer == {
        (topic.name, 0): 0,
        (topic.name, 7): ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
        ("other", 0): ErrorCode.LOG_DIR_NOT_FOUND,
        ("no-such-topic", 3): ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
    }


@pytest.mark.parametrize(("length", "code"), [(213, 0), (214, ErrorCode.INVALID_TOPIC_EXCEPTION)])
def test_topic_name_too_long_for_the_future_directory_is_rejected(asker: Asker, length: int, code: int) -> None:
    name = asker.create().name
    topic = asker.create(name=(name + "-" + "n" * 255)[:length])
    assert alter(asker, (directory_of(asker), topic.name, [0])) == {(topic.name, 0): code}


def test_last_entry_wins_for_a_duplicate_partition(asker: Asker) -> None:
    topic = asker.create()
    path = directory_of(asker)
    assert alter(asker, ("/nowhere", topic.name, [0]), (path, topic.name, [0])) == {(topic.name, 0): 0}
