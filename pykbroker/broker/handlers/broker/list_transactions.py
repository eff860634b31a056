"""ListTransactions (66): the transactional ids that this broker coordinates. KIP-664, KIP-994, KIP-1152."""

from collections.abc import Callable
from typing import Final

from pykbroker.broker.coordinator.transaction.transaction_metadata import STATE_NAMES
from pykbroker.broker.handlers.authorization import may
from pykbroker.broker.pending import pause_after
from pykbroker.broker.request import RequestContext
from pykbroker.broker.services import Services
from pykbroker.errors import KafkaError
from pykbroker.protocol.enums import AclOperation, ResourceType
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.list_transactions import (
    ListTransactionsRequest,
    ListTransactionsResponse,
    TransactionState,
)
from pykbroker.text.regex.matcher import compile_pattern
from pykbroker.text.regex.syntax import InvalidPattern

NEEDS = ("coordinator.services_loop",)
# Valid state filters. Dead and PrepareEpochFence are accepted but never match a transaction.
KNOWN_STATES: Final = frozenset((*STATE_NAMES.values(), "Dead", "PrepareEpochFence"))


async def handle(broker: Services, ctx: RequestContext, request: ListTransactionsRequest) -> ListTransactionsResponse:
    """Raises KafkaError."""
    states = frozenset(request.state_filters)
    producer_ids = frozenset(request.producer_id_filters)
    matches = _matcher(request.transactional_id_pattern)
    now_ms = broker.clock.wall_ms()
    entries = []
    for count, metadata in enumerate(broker.transactions.all(), 1):
        if (
            (not states or STATE_NAMES[metadata.state] in states)
            and (not producer_ids or metadata.producer_id in producer_ids)
            and (request.duration_filter < 0 or now_ms - metadata.start_timestamp > request.duration_filter)
            and matches(metadata.transactional_id)
            and may(
                broker,
                ctx,
                AclOperation.DESCRIBE,
                ResourceType.TRANSACTIONAL_ID,
                metadata.transactional_id,
                is_needed=False,
            )
        ):
            entries.append(
                TransactionState(metadata.transactional_id, metadata.producer_id, STATE_NAMES[metadata.state])
            )
        await pause_after(count)
    unknown = [state for state in request.state_filters if state not in KNOWN_STATES]
    return ListTransactionsResponse(unknown_state_filters=unknown, transaction_states=entries)


def _matcher(pattern: str | None) -> Callable[[str], bool]:
    """Returns a filter for transactional ids. Raises KafkaError(INVALID_REGULAR_EXPRESSION) for a bad pattern."""
    if not pattern:
        return lambda _: True
    try:
        return compile_pattern(pattern)
    except InvalidPattern as error:
        raise KafkaError(
            ErrorCode.INVALID_REGULAR_EXPRESSION, f"Transaction ID pattern {pattern} is invalid: {error}"
        ) from error
