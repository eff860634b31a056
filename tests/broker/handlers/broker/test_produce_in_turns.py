"""Slow Produce requests yield to other requests, and their results are the same."""

import pytest
import trio

from pykbroker.broker.handlers.broker import produce
from pykbroker.broker.log import validator
from pykbroker.broker.pending import MANY as MANY_ENTRIES
from pykbroker.broker.pending import Turn
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.record.builder import build_batch
from tests.broker.handlers.broker.test_produce_waiting import Answer, send
from tests.support.memory_replicas import MemoryBroker
from tests.support.requests.asker import TIMESTAMP, Asker, Topic, batch, codes, fetch, rows_of, wants
from tests.support.requests.asker import produce as ask

MANY = validator.QUICK_RECORDS + 1
SEVERAL_STEPS = validator.AT_ONCE_RECORDS + 1


def large(count: int = MANY, codec: int = 0, **fields: int) -> bytearray:
    return build_batch(((b"k", b"v", [], TIMESTAMP) for _ in range(count)), codec=codec, **fields)


@pytest.mark.parametrize("codec", [0, 4])
@pytest.mark.parametrize("count", [SEVERAL_STEPS, MANY])
def test_a_batch_of_very_many_records_is_appended(asker: Asker, codec: int, count: int) -> None:
    topic = asker.create(2)
    rows = ask(asker, topic, [(0, batch()), (1, large(count, codec))])
    assert [(row.index, row.error_code, row.base_offset) for row in rows.values()] == [(0, 0, 0), (1, 0, 0)]
    assert ask(asker, topic, [(1, batch())])[1].base_offset == count


def test_a_large_batch_is_recompressed(asker: Asker) -> None:
    topic = asker.create(compression_type="gzip")
    assert ask(asker, topic, [(0, large(validator.QUICK_REBUILT + 1))])[0].base_offset == 0
    stored = rows_of(fetch(asker, (topic, [wants(0, 0)])))[0]
    assert stored[2] == validator.QUICK_REBUILT + 1


@pytest.mark.slow
@pytest.mark.parametrize("count", [SEVERAL_STEPS, MANY])
def test_record_errors_of_a_large_batch_have_the_right_index(asker: Asker, count: int) -> None:
    topic = asker.create(cleanup_policy="compact")
    records = build_batch([(b"k" if number else None, b"v", [], TIMESTAMP) for number in range(count)])
    row = ask(asker, topic, [(0, records)])[0]
    assert (row.error_code, [one.batch_index for one in row.record_errors]) == (ErrorCode.INVALID_RECORD, [0])


@pytest.mark.slow
def test_large_batches_are_deduplicated_and_checked_for_sequence_gaps(asker: Asker) -> None:
    topic = asker.create()
    for _ in range(2):
        records = large(producer_id=7, producer_epoch=0, base_sequence=0)
        assert [row.base_offset for row in ask(asker, topic, [(0, records)]).values()] == [0]
    assert codes(ask(asker, topic, [(0, large(producer_id=7, producer_epoch=0, base_sequence=5))])) == {
        0: ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER
    }


@pytest.mark.slow
def test_a_request_that_yields_after_each_partition_appends_them_all(
    asker: Asker, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(Turn, "SECONDS", -1)  # yield after each partition
    topic = asker.create(40)
    rows = [(index, batch(400)) for index in range(40)]
    assert sum(len(records) for _, records in rows) > produce.LARGE
    assert [(row.index, row.error_code, row.base_offset) for row in ask(asker, topic, rows).values()] == [
        (index, 0, 0) for index in range(40)
    ]


def test_a_request_too_large_to_decode_in_one_step_is_handled(asker: Asker) -> None:
    topic = asker.create(2)
    rows = [(index, batch()) for index in range(MANY_ENTRIES + 1)]
    assert sum(len(records) for _, records in rows) > produce.LARGE
    answered = codes(ask(asker, topic, rows))
    assert answered == {index: 0 if index < 2 else ErrorCode.UNKNOWN_TOPIC_OR_PARTITION for index, _ in rows}
    assert ask(asker, topic, [(1, batch())])[1].base_offset == 1


async def test_others_append_while_a_batch_is_checked(stand: MemoryBroker, monkeypatch: pytest.MonkeyPatch) -> None:
    topic = Topic("t", stand.create("t", 2))
    small, slow = Answer(), Answer()

    def check_slowly(*args: object, must_not_block: bool, **options: object) -> object:
        if must_not_block:
            raise validator.NeedsThread
        trio.from_thread.run(send, stand, topic, small)
        return validator.check(*args, **options)

    monkeypatch.setattr("pykbroker.broker.log.unified_log.check", check_slowly)
    await send(stand, topic, slow, records=large())
    assert [answer.rows[0].base_offset for answer in (small, slow)] == [0, 1]


@pytest.mark.parametrize("codec", [0, 4])
async def test_others_append_between_the_steps_of_a_check(
    stand: MemoryBroker, monkeypatch: pytest.MonkeyPatch, codec: int
) -> None:
    topic = Topic("t", stand.create("t", 2))
    small, slow = Answer(), Answer()
    monkeypatch.setattr(Turn, "SECONDS", -1)  # yield after each step
    monkeypatch.setattr(Turn, "pass_on", lambda _: send(stand, topic, small))
    await send(stand, topic, slow, records=large(SEVERAL_STEPS, codec))
    assert [answer.rows[0].base_offset for answer in (small, slow)] == [3, 4]


def test_a_corrupt_batch_of_several_steps_is_rejected(asker: Asker) -> None:
    topic, records = asker.create(), large(SEVERAL_STEPS)
    records[-2] ^= 1
    assert codes(ask(asker, topic, [(0, records)])) == {0: ErrorCode.CORRUPT_MESSAGE}
