"""Events from the transaction coordinator. `producer` is the affected producer id and epoch."""

from typing import NamedTuple


class ProducerReplaced(NamedTuple):
    """A producer that has just started took over the transactional id."""

    transactional_id: str
    producer: tuple[int, int]


class ProducerFenced(NamedTuple):
    """Adding a partition to a transaction was rejected, because the producer's epoch is stale."""

    transactional_id: str
    producer: tuple[int, int]


class TransactionTimedOut(NamedTuple):
    transactional_id: str
    producer: tuple[int, int]
    timeout_ms: int
