"""Tracks transactions while a log is cleaned from its start. (CleanedTransactionMetadata)

Aborted data can be removed immediately. A marker can be removed once its transaction has no data left. Aborted
transactions that still have data are copied to the cleaned segment's transaction index.
"""

from collections.abc import Callable, Iterable

from pykbroker.broker.log.index.transaction_index import AbortedTransaction
from pykbroker.record.batch import BatchHeader
from pykbroker.record.control import ControlType, control_type_of


class _Ongoing:
    __slots__ = ("aborted", "has_data")

    def __init__(self, aborted: AbortedTransaction) -> None:
        self.aborted = aborted
        self.has_data = False


class CleanedTransactions:
    """Tracks transactions during a cleaning. The caller must pass in every batch once, in offset order.

    Calls `keep_aborted` for each entry of the new transaction index.
    """

    def __init__(self, aborted: Iterable[AbortedTransaction]) -> None:
        """`aborted` must include every aborted transaction that overlaps the offsets to be read."""
        self.keep_aborted: Callable[[AbortedTransaction], None] = _ignore
        self._ahead = sorted(set(aborted), key=lambda transaction: transaction.first_offset, reverse=True)
        self._aborted: dict[int, _Ongoing] = {}
        self._committed: set[int] = set()

    def on_data(self, header: BatchHeader) -> bool:
        """Returns whether the batch belongs to an aborted transaction, so that its records can be removed."""
        self._begin_up_to(header.last_offset)
        if not header.is_transactional:
            return False
        ongoing = self._aborted.get(header.producer_id)
        if ongoing is not None:
            ongoing.has_data = True
            return True
        self._committed.add(header.producer_id)
        return False

    def on_control(self, header: BatchHeader, key: bytes | None) -> bool:
        """Returns whether the control batch can be removed because its transaction has no data left.

        `key` is the control record's key, or None if an earlier cleaning emptied the batch. Raises InvalidRecord.
        """
        self._begin_up_to(header.last_offset)
        if key is None:
            return True
        kind = control_type_of(key)
        if kind == ControlType.COMMIT:
            return not self._take_committed(header.producer_id)
        if kind == ControlType.ABORT:
            ongoing = self._aborted.pop(header.producer_id, None)
            if ongoing is not None and ongoing.has_data:
                self.keep_aborted(ongoing.aborted)
                return False
            return True
        return False

    def _take_committed(self, producer_id: int) -> bool:
        is_present = producer_id in self._committed
        self._committed.discard(producer_id)
        return is_present

    def _begin_up_to(self, offset: int) -> None:
        while self._ahead and self._ahead[-1].first_offset <= offset:
            aborted = self._ahead.pop()
            self._aborted.setdefault(aborted.producer_id, _Ongoing(aborted))


def _ignore(_: AbortedTransaction) -> None:
    return
