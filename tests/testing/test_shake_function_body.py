"""The body of a test function can change its verdict."""

from types import ModuleType

import pytest

from pykbroker.shake.judge import Judging, drive, judge
from pykbroker.shake.mishaps.feeders import Doubt
from pykbroker.shake.operations import MishapState
from pykbroker.shake.plan import MishapPlan
from tests.testing.test_shake_judge import TWICE, Run

Producer, Consumer, TopicPartition = (
    type(name, (), {"__module__": "cimpl"}) for name in ("Producer", "Consumer", "TopicPartition")
)
library = ModuleType("kafka")
library.KafkaProducer = type("KafkaProducer", (), {"__module__": "kafka.producer.kafka"})
OrderProducer = type("OrderProducer", (), {"__module__": "shop"})
WRITES = ["write-outage", "write-failed"]


def judged(function, mishaps, *, is_sole=True, damage=()):
    """Each run with a mishap fails."""

    def run(step):
        state = step.mishap and MishapState(step.mishap, True, 0, "what", "why", "remedy", [], False)
        return Run(step.mishap is None, state, damage if state else ())

    doubts = {name: Doubt("x", is_likely=False, is_sole=is_sole) for name in WRITES}
    return drive(
        judge([MishapPlan(mishaps, None, mishaps, [], doubts=doubts)], Run(True), "t", Judging(), function), run
    )


@pytest.mark.parametrize(
    ("function", "blamed"),
    [
        (lambda: Producer().produce(), []),
        (lambda: library.KafkaProducer().send(), []),
        (lambda producer: (producer.produce(), producer.flush()), ["write-outage"]),
        (lambda: (Producer().produce(), Consumer()), WRITES),
        (lambda: OrderProducer().send(), WRITES),
        (lambda program: program(Producer()), WRITES),
        (lambda: lambda: Producer().produce(), WRITES),
        (None, WRITES),
    ],
)
def test_write_mishaps_are_left_out_for_the_producer_of_the_test(function, blamed):
    verdict = judged(function, WRITES)
    assert [finding.mishap for finding in verdict.failures] == blamed
    assert ("seems to belong to the test" in "".join(verdict.left_out)) == (blamed != WRITES)
    assert verdict.not_shaken == (None if blamed else "all its mishaps are left out")


def test_a_second_producer_may_be_that_of_the_program():
    assert len(judged(lambda: Producer().produce(), WRITES, is_sole=False).failures) == 2


@pytest.mark.parametrize(
    ("function", "damage", "word"),
    [
        (lambda: TopicPartition("x", 0), (), "unstable"),
        (lambda: TopicPartition("x", 0), (TWICE,), "broke"),
        (None, (), "broke"),
    ],
)
def test_a_test_that_names_a_partition_needs_damage_to_break_under_more_partitions(function, damage, word):
    assert judged(function, ["more-partitions"], damage=damage).word == word
