"""A broker is killed while records that a share group gave up are on their way to its dead letter queue: each rejection
that was answered gets its letter, if need be once more.
"""

import time
from collections import Counter
from pathlib import Path
from random import Random

import pytest

from compat_tests.brokers import PykbrokerProcess, pykbroker
from compat_tests.wire.conftest import SocketAsker
from pykbroker.protocol.messages.share_acknowledge import AcknowledgementBatch, AcknowledgePartition, AcknowledgeTopic
from pykbroker.share.in_flight import RecordState
from tests.handlers.broker.asker import batch, produce
from tests.handlers.cluster_asker import eventually
from tests.handlers.dead_letter_dialogue import DeadLetters
from tests.handlers.share_dialogue import REJECT, Member, acquired
from tests.handlers.share_state_dialogue import batches

PARTITIONS = range(12)
RECORDS = 50
KILLS = 3
LATEST_KILL = 0.02  # seconds after the answer


def reject_all(shared: DeadLetters, first: int) -> None:
    """Whatever is in the topic from `first` on, with one request."""
    for index in PARTITIONS:
        assert produce(shared.asker, shared.topic, [(index, batch(RECORDS))])[index].error_code == 0
    member = shared.member()
    taken: set[int] = set()
    while len(taken) < len(PARTITIONS):
        response = member.fetch(partitions=PARTITIONS)
        taken |= {index for index in PARTITIONS if acquired(response, index)}
    rows = [AcknowledgePartition(i, [AcknowledgementBatch(first, first + RECORDS - 1, [REJECT])]) for i in PARTITIONS]
    (topic,) = member.acknowledge(topics=[AcknowledgeTopic(shared.topic.id, rows)]).responses
    assert {row.error_code for row in topic.partitions} == {0}


def on_their_way(shared: DeadLetters) -> int:
    """Records of which the state says so."""
    return sum(
        last - first + 1
        for index in PARTITIONS
        for first, last, state, _ in batches(shared.state.read(index))
        if state == RecordState.ARCHIVING
    )


def letters(shared: DeadLetters) -> Counter[tuple[int, int]]:
    """How many there are for each (partition, offset)."""
    headers = [dict(letter.headers) for letter in shared.found()]
    return Counter((int(one["__dlq.errors.partition"]), int(one["__dlq.errors.offset"])) for one in headers)


def restart(broker: PykbrokerProcess, shared: DeadLetters) -> Member:
    """Its share partitions are read when somebody fetches from them again."""
    broker.start()
    shared.asker = shared.state.asker = SocketAsker(broker.bootstrap)
    return shared.member()


@pytest.mark.slow
@pytest.mark.timeout(120)
def test_each_rejected_record_gets_its_letter(tmp_path: Path) -> None:
    seed = time.time_ns() % 1_000_000
    print(f"seed {seed}")
    random, interrupted = Random(seed), 0
    with pykbroker(tmp_path / "data", "share.coordinator.state.topic.num.partitions=3") as broker:
        asker = SocketAsker(broker.bootstrap)
        shared = DeadLetters(asker, topic=asker.create(len(PARTITIONS)))
        for index in PARTITIONS:
            assert shared.state.initialize(index).error_code == 0
        for kill in range(KILLS):
            reject_all(shared, kill * RECORDS)
            time.sleep(random.choice([0, random.uniform(0, LATEST_KILL)]))
            broker.kill()
            shared.asker.client.close()
            member = restart(broker, shared)
            interrupted += on_their_way(shared)
            member.fetch(partitions=PARTITIONS, max_wait_ms=0)
            expected = {(index, offset) for index in PARTITIONS for offset in range((kill + 1) * RECORDS)}
            eventually(lambda: letters(shared).keys(), lambda found, all_of_them=expected: found == all_of_them)
            eventually(lambda: on_their_way(shared), lambda count: count == 0)
        shared.asker.client.close()
    assert interrupted > 0, "no kill came in time"
