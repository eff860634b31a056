"""Which transactional batches and transaction markers the cleaner may remove."""

from pykbroker.broker.log.cleaner.cleaned_transactions import CleanedTransactions
from pykbroker.broker.log.index.transaction_index import AbortedTransaction
from pykbroker.record.batch import BatchHeader, parse_header
from pykbroker.record.builder import build_batch
from pykbroker.record.control import ControlType, control_key, end_transaction_batch

COMMIT, ABORT = control_key(ControlType.COMMIT), control_key(ControlType.ABORT)


def data(offset: int, producer_id: int = 1, *, transactional: bool = True) -> BatchHeader:
    return parse_header(
        build_batch(
            [(b"k", b"v", [], 0)],
            base_offset=offset,
            producer_id=producer_id,
            producer_epoch=0,
            base_sequence=0,
            is_transactional=transactional,
        )
    )


def marker(offset: int, producer_id: int = 1) -> BatchHeader:
    return parse_header(
        end_transaction_batch(
            commit=True, producer_id=producer_id, producer_epoch=0, coordinator_epoch=0, timestamp=0, base_offset=offset
        )
    )


def test_commit_marker_is_removable_once_its_data_is_removed() -> None:
    seen = CleanedTransactions(())
    assert not seen.on_data(data(0))
    assert not seen.on_control(marker(1), COMMIT)
    assert seen.on_control(marker(2), COMMIT)
    assert not seen.on_data(data(3, transactional=False))
    assert seen.on_control(marker(4), COMMIT)


def test_aborted_data_is_removed_but_its_marker_and_index_entry_are_kept() -> None:
    aborted = AbortedTransaction(1, 2, 4, 5)
    seen = CleanedTransactions([aborted, aborted])
    kept: list[AbortedTransaction] = []
    seen.keep_aborted = kept.append
    assert [seen.on_data(data(0)), seen.on_control(marker(1), COMMIT)] == [False, False]
    assert [seen.on_data(data(2)), seen.on_data(data(3, 7))] == [True, False]
    assert not seen.on_control(marker(4), ABORT)
    assert kept == [aborted]
    assert not seen.on_data(data(5)), "the next transaction of the producer is not aborted"


def test_abort_marker_without_data_is_removed_with_its_index_entry() -> None:
    seen = CleanedTransactions([AbortedTransaction(1, 2, 4, 5)])
    kept: list[AbortedTransaction] = []
    seen.keep_aborted = kept.append
    assert seen.on_control(marker(4), ABORT)
    assert not kept


def test_empty_control_batch_is_removable_but_a_leader_change_is_not() -> None:
    seen = CleanedTransactions(())
    assert seen.on_control(marker(0), None)
    assert not seen.on_control(marker(1), control_key(ControlType.LEADER_CHANGE))
