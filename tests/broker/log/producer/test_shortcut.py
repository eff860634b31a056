"""The shortcut for a producer's next batch gives the same result as the full checks."""

import random
from collections import Counter

import pytest

from pykbroker.broker.log.files import Files
from pykbroker.broker.log.producer.entry import NO_TRANSACTION
from pykbroker.broker.log.producer.state import ProducerStateManager
from pykbroker.errors import KafkaError
from pykbroker.ids import TopicPartition
from pykbroker.protocol.primitives import INT32_MAX
from pykbroker.record.batch import parse_header
from pykbroker.record.builder import build_batch

PRODUCER = 7
PLAIN, TRANSACTIONAL = (
    parse_header(build_batch([(None, b"", (), 0)], producer_id=PRODUCER, is_transactional=is_transactional))
    for is_transactional in (False, True)
)


def draw_header(draw, entry):
    """Mostly returns the next batch. Huge batches wrap the sequence, so that the next one can also be a duplicate."""
    following = (entry.last_sequence + 1) & INT32_MAX
    earlier = [batch.first_sequence for batch in entry.batches]
    return (TRANSACTIONAL if draw.random() < 0.05 else PLAIN)._replace(
        producer_epoch=entry.epoch + draw.choice([0] * 12 + [-1, 1]),
        base_sequence=draw.choice([following] * 12 + [following + 1, following - 1, 0, -1, INT32_MAX, *earlier]),
        last_offset_delta=draw.choice([0, 0, 1, 2**30 - 1, 2**30 - 1, INT32_MAX]),
    )


def outcome(state, header, **options):
    try:
        duplicate = state.check(header, 0, **options)
    except KafkaError as error:
        return error.code.name, str(error)
    return "accepted" if duplicate is None else "duplicate", duplicate


@pytest.mark.parametrize("seed", range(3))
def test_the_shortcut_agrees_with_the_full_checks(seed, tmp_path):
    draw, seen = random.Random(seed), Counter()
    state = ProducerStateManager(Files(), str(tmp_path), TopicPartition("t", 0), 1)
    state.append_data(PLAIN._replace(producer_epoch=0, base_sequence=0), 0)
    entry = state.producers[PRODUCER]
    for offset in range(3000):
        header, is_client = draw_header(draw, entry), draw.random() < 0.9
        # A further check turns the shortcut off.
        expected = outcome(state, header, is_client=is_client, check_sequence=lambda _: None)
        assert outcome(state, header, is_client=is_client) == expected, (header, entry.batches)
        seen["shortcut" if entry.is_continued_by(header) else expected[0]] += 1
        if expected[0] == "accepted":
            state.append_data(header, offset)
        if entry.first_offset != NO_TRANSACTION and draw.random() < 0.3:
            entry.end_transaction(entry.epoch + draw.randrange(2), 0, 0)
    errors = {"INVALID_PRODUCER_EPOCH", "OUT_OF_ORDER_SEQUENCE_NUMBER", "INVALID_TXN_STATE"}
    assert seen.keys() == {"shortcut", "accepted", "duplicate", *errors}
    assert seen["shortcut"] > 500
