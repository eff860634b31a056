"""Gives the registry a project's schemas without parsing them, if it is empty or known to have them already."""

from collections.abc import Sequence

from pykbroker.broker.metadata.topic_names import SCHEMAS_TOPIC
from pykbroker.errors import KafkaError
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.workbench.admin.cluster import Cluster
from pykbroker.workbench.admin.project.ledger import content_digest, end_offsets, ensure_compacted, identity_of, target
from pykbroker.workbench.admin.project.state import StartState, Warn
from pykbroker.workbench.admin.records.sending import Batch, send
from pykbroker.workbench.registry.claims import claiming
from pykbroker.workbench.registry.store import TailPosition
from pykbroker.workbench.serde.batches import fitting_batch
from pykbroker.workbench.serde.record import NewRecord


async def seed(cluster: Cluster, records: Sequence[NewRecord], warn: Warn) -> bool:
    """Gives a registry that has never had a record those of a Rehearsal. Returns whether it has sent them.

    They are one batch, so that neither a crash nor another node can split them.
    """
    await ensure_compacted(cluster, SCHEMAS_TOPIC, warn)
    if await end_offsets(cluster, SCHEMAS_TOPIC) != [0]:
        return False
    from pykbroker.workbench.admin.records.schemas_topic import copies_not_in_topic

    if await copies_not_in_topic(cluster):
        return False
    topic, start = await target(cluster, SCHEMAS_TOPIC), TailPosition(await identity_of(cluster, SCHEMAS_TOPIC), 0, 0)
    limit = min(topic.max_message_bytes, topic.segment_bytes)
    if len(data := fitting_batch(records, topic.now, limit)) > limit:
        return False
    try:
        await send(cluster, topic, Batch(0, list(range(len(records))), claiming(data, start)))
    except KafkaError as error:
        if error.code != ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER:
            raise
        return False  # another node has written first
    return True


async def complete_registry(cluster: Cluster, state: StartState, warn: Warn) -> bool:
    """Adds the state's level and schemas to a registry that may have others. Returns whether it was empty."""
    is_seeded = bool(state.registry_records and await seed(cluster, state.registry_records, warn))
    if state.cached is None or not state.registry_records or cluster.other_brokers:
        await _register(cluster, state, warn, is_seeded=is_seeded)
        return is_seeded
    from pykbroker.workbench.admin.project import cache

    content, warnings = await content_digest(cluster, SCHEMAS_TOPIC), list[str]()

    def noting(warning: str) -> None:
        warnings.append(warning)
        warn(warning)

    if is_seeded or cache.is_known(state, "registered", content):
        if state.schemas is not None:
            count = len(state.schemas.subjects)
            state.schemas.report(count, count if is_seeded else 0)
        is_complete = is_seeded
    else:
        await _register(cluster, state, noting, is_seeded=False)
        is_complete = state.warnings.issuperset(warnings) and content == await content_digest(cluster, SCHEMAS_TOPIC)
    if is_complete:
        cache.note(state, "registered", content)
    # A saved topic can bring a later version of a subject than the folder has.
    if is_seeded and not any(records.saved and records.saved.schemas for records in state.files.values()):
        cache.note(state, "equal", content)
    return is_seeded


async def _register(cluster: Cluster, state: StartState, warn: Warn, *, is_seeded: bool) -> None:
    from pykbroker.workbench.admin.project import schemas

    await schemas.declare_level(cluster, state.compatibility)
    if state.schemas is not None:
        await schemas.register(cluster, state.schemas, warn, is_seeded=is_seeded)
