"""Hands out producer ids from blocks that the controller allocates. (RPCProducerIdManager, KIP-730)"""

from typing import Protocol

from pykbroker.broker.pending import Pending
from pykbroker.errors import KafkaError
from pykbroker.isolation.kit import get_logger
from pykbroker.protocol.error_codes import ErrorCode

logger = get_logger(__name__)


class BlockSource(Protocol):
    async def allocate_producer_ids(self) -> tuple[int, int]:
        """Returns (first id, count) of a new block. Raises KafkaError."""


class ProducerIdManager:
    """Hands out the ids of the current block. Ids that are unused at shutdown are never handed out."""

    def __init__(self, source: BlockSource) -> None:
        self._source = source
        self._next = 0
        self._end = 0
        # Set while a block is being requested. Other callers wait for that request.
        self._request: Pending[None] | None = None

    @property
    def block_end(self) -> int:
        """The id after the current block, or -1 before the first block."""
        return self._end or -1

    async def next(self) -> int:
        """Returns a new producer id. Raises KafkaError COORDINATOR_LOAD_IN_PROGRESS, which is retriable."""
        while (producer_id := self.take()) is None:
            await self.reserve()
        return producer_id

    def take(self) -> int | None:
        """Returns a new producer id, or None if the current block is used up."""
        if self._next == self._end:
            return None
        self._next += 1
        return self._next - 1

    async def reserve(self) -> None:
        """Waits for a new block of ids if the current block is used up. Other callers may use up the new block first.

        Raises KafkaError COORDINATOR_LOAD_IN_PROGRESS, which is retriable.
        """
        if self._next == self._end:
            if self._request is None:
                await self._allocate()
            else:
                await self._request.wait()

    async def _allocate(self) -> None:
        self._request = Pending()
        try:
            first, count = await self._source.allocate_producer_ids()
            self._next, self._end = first, first + count
        except KafkaError as error:
            logger.info("Cannot allocate producer ids from the controller: %s", error)
            raise KafkaError(ErrorCode.COORDINATOR_LOAD_IN_PROGRESS, str(error)) from error
        finally:
            request, self._request = self._request, None
            request.complete(None)
