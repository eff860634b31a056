"""The check of a replicated load accepts the duplicates of librdkafka#4953, and no others."""

import pytest
from confluent_kafka import Producer

from compat_tests.cluster.duplicates import Copy, ProducerLog, check_duplicates, duplicates
from pykbroker.testing import NOT_LEADER_OR_FOLLOWER, KafkaBroker
from tests.support.waiting import TIMEOUT_SECONDS, eventually

pytestmark = pytest.mark.own_broker
FIRST = Copy(partition=0, offset=5, producer_id=7, producer_epoch=0, sequence=5, leader_epoch=0)
RESENT = FIRST._replace(offset=6, producer_epoch=1, sequence=0, leader_epoch=1)


def log_of_bump(reason: str = "skipped sequence numbers") -> ProducerLog:
    log = ProducerLog()
    log.lines.append(f"drain for PID{{Id:7,Epoch:0}} epoch bump for 1 partition(s) with in-flight requests: {reason}")
    return log


def test_librdkafka_duplicates_a_record_if_another_partition_bumps_the_epoch() -> None:
    log = ProducerLog()
    with KafkaBroker() as kafka:
        kafka.create_topic("t", partitions=2)
        settings = {"bootstrap.servers": kafka.bootstrap_servers, "enable.idempotence": True, "batch.num.messages": 1}
        producer = Producer({**settings, **log.settings(), "debug": "eos,protocol"})

        def count_lines(text: str) -> int:
            producer.poll(0)
            return sum(text in line for line in log.lines)

        for partition in (0, 1):
            producer.produce("t", f"first in {partition}", partition=partition)
        assert producer.flush(TIMEOUT_SECONDS) == 0
        hold = kafka.hold("Produce")
        # The new leader of partition 1 learns of its election between two batches in flight.
        kafka.fail("Produce", NOT_LEADER_OR_FOLLOWER, partition=1, times=1)
        # The old leader of partition 0 appends a batch, and loses the leadership before it responds.
        with kafka.fail("Produce", NOT_LEADER_OR_FOLLOWER, partition=0, after=True):
            for partition, value in ((0, "twice"), (1, "too early"), (1, "out of order")):
                producer.produce("t", value, partition=partition)
            hold.wait_until_fired()
            eventually(lambda: count_lines("Sent ProduceRequest") - count_lines("Received ProduceResponse") == 3)
            hold.lift()
            eventually(lambda: count_lines("bumped epoch to"))
        assert producer.flush(TIMEOUT_SECONDS) == 0
        values = [[record.value.decode() for record in kafka.records("t", partition=each)] for each in (0, 1)]
        assert values == [["first in 0", "twice", "twice"], ["first in 1", "too early", "out of order"]]
        copies = duplicates(kafka.bootstrap_servers, "t", values)
    assert [(copy.offset, copy.producer_epoch, copy.sequence) for copy in copies["twice"]] == [(1, 0, 1), (2, 1, 0)]
    check_duplicates(copies, {(0, 2)}, log)


def test_a_resend_after_an_epoch_bump_is_accepted() -> None:
    check_duplicates({"value": [FIRST, RESENT]}, {(0, 6)}, log_of_bump())


@pytest.mark.parametrize(
    "later",
    [
        [FIRST._replace(offset=6)],
        [RESENT._replace(producer_id=8)],
        [RESENT._replace(partition=1)],
        [RESENT, RESENT._replace(offset=7)],
        [RESENT, RESENT._replace(offset=7, producer_epoch=2)],
    ],
    ids=["same epoch", "other producer", "other partition", "twice in the new epoch", "second bump is not logged"],
)
def test_other_duplicates_are_reported(later: list[Copy]) -> None:
    with pytest.raises(AssertionError, match=r"'value': \[Copy\(partition=0, offset=5, producer_id=7"):
        check_duplicates({"value": [FIRST, *later]}, set(), log_of_bump())


def test_a_resend_of_an_acknowledged_record_is_reported() -> None:
    with pytest.raises(AssertionError, match="1 records are duplicated"):
        check_duplicates({"value": [FIRST, RESENT]}, {(0, 5)}, log_of_bump())


def test_a_bump_for_another_reason_is_reported_with_the_log() -> None:
    with pytest.raises(AssertionError, match="requests: unknown producer id"):
        check_duplicates({"value": [FIRST, RESENT]}, set(), log_of_bump("unknown producer id"))
