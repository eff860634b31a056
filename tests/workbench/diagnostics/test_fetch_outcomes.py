"""The short reading of a Fetch response agrees with the generated codec."""

from random import Random

import pytest

from pykbroker.ids import ZERO_UUID, Uuid
from pykbroker.protocol.messages.fetch import (
    AbortedTransaction,
    FetchableTopicResponse,
    FetchResponse,
    LeaderIdAndEpoch,
    PartitionData,
)
from pykbroker.workbench.diagnostics.fetch_outcomes import read_outcomes


def random_partition(random: Random) -> PartitionData:
    if random.random() < 0.6:
        return PartitionData(random.randrange(1000), aborted_transactions=random.choice((None, [])), records=b"")
    aborted = random.choice((None, 0, 1, 130))
    return PartitionData(
        partition_index=random.randrange(1000),
        error_code=random.choice((0, 0, 1, -1)),
        aborted_transactions=None if aborted is None else [AbortedTransaction(5, 6)] * aborted,
        records=random.randbytes(random.choice((0, 1, 126, 127, 300))),
        current_leader=random.choice((LeaderIdAndEpoch(), LeaderIdAndEpoch(1, 2))),
    )


@pytest.mark.parametrize("version", [12, 13, 18])
def test_it_finds_each_partitions_error_and_size(version: int) -> None:
    random = Random(version)
    name, topic_id = ("orders", ZERO_UUID) if version == 12 else ("", Uuid(random.randbytes(16)))
    topics = [[random_partition(random) for _ in range(count)] for count in (3, 0, 130, 1)]
    response = FetchResponse(
        error_code=70, responses=[FetchableTopicResponse(name, topic_id, partitions) for partitions in topics]
    )
    news = [
        [(row.partition_index, row.error_code, len(row.records)) for row in rows if row.error_code or row.records]
        for rows in topics
    ]
    expected = [(name, topic_id, entries) for entries in news if entries]
    assert read_outcomes(b"head" + response.encode(version), version, 4) == (70, expected)
