"""Decides what a saved copy of `_schemas` means for the registry: a loss, or only ids that it must not hand out."""

from functools import lru_cache
from typing import TYPE_CHECKING

from pykbroker.broker.log.directory.saved_copies import SavedCopy
from pykbroker.broker.log.inspection.batches import BadBytes
from pykbroker.broker.log.inspection.copy_content import batches_of
from pykbroker.errors import KafkaError
from pykbroker.isolation.kit import get_logger
from pykbroker.record.reader import iterate_records

if TYPE_CHECKING:
    from pykbroker.broker.log.unified_log import UnifiedLog

LOG = get_logger("pykbroker.registry")


def is_interrupted_write(copy: SavedCopy, log: UnifiedLog) -> bool:
    """Returns whether the registry may go on without the copy's records.

    Each in-sync replica flushes a schema before it is acknowledged, so a clean election loses none.
    """
    return copy.is_unconfirmed and not log.config.unclean_leader_election_enable


@lru_cache(maxsize=256)  # a copy never changes
def max_ids_in(copy: SavedCopy) -> dict[str, int] | None:
    """Returns the highest schema id of each context, or None if a record cannot be read. Run it in a thread."""
    from pykbroker.workbench.registry.state import State

    state = State()
    try:
        for batch in batches_of(copy.path):
            if isinstance(batch, BadBytes):
                raise ValueError(batch.message)
            for record in iterate_records(batch.data()):
                state.replay(bytes(record.key or b""), record.value and bytes(record.value), record.timestamp)
    except (OSError, ValueError, KafkaError) as error:
        LOG.warning("The schema ids in %s cannot be read: %s", copy.path, error)
        return None
    return state.max_ids
