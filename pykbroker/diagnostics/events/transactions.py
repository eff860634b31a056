"""What the transaction coordinator does to producers. `producer`: the id and the epoch that it happened to."""

from typing import NamedTuple


class ProducerReplaced(NamedTuple):
    """A producer that has just started took over the transactional id."""

    transactional_id: str
    producer: tuple[int, int]


class ProducerFenced(NamedTuple):
    """A partition was not let into a transaction, because the producer's epoch is over."""

    transactional_id: str
    producer: tuple[int, int]


class TransactionTimedOut(NamedTuple):
    transactional_id: str
    producer: tuple[int, int]
    timeout_ms: int
