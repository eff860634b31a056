"""Applies a StartState to a cluster. The code for schemas and records is imported only if the state has any."""

import os
from contextlib import ExitStack
from functools import cache
from importlib import import_module
from math import inf
from typing import Final

import trio

from pykbroker.broker.config.errors import ConfigError
from pykbroker.broker.pending import in_thread
from pykbroker.errors import KafkaError
from pykbroker.isolation.kit import get_logger
from pykbroker.protocol.error_codes import RETRIABLE, ErrorCode
from pykbroker.text import words
from pykbroker.text.advice import directed
from pykbroker.workbench.admin.cluster import Cluster
from pykbroker.workbench.admin.local.cluster import LocalCluster
from pykbroker.workbench.admin.local_broker import BrokerUnavailable
from pykbroker.workbench.admin.project import dormant
from pykbroker.workbench.admin.project.served import LEVELS, ServedProject
from pykbroker.workbench.admin.project.state import Conflict, SchemaFolder, StartState, Warn
from pykbroker.workbench.admin.project.topics import check_missing, create_missing, survey_topics
from pykbroker.workbench.admin.reachability import absence_note
from pykbroker.workbench.discovery.running import Publication, publish_again
from pykbroker.workbench.discovery.waiting_brokers import WaitingBroker, published_as_waiting

LOG = get_logger("pykbroker.project")
_RETRY_TIMEOUT: Final = 120.0  # seconds for the other nodes to start
_RETRY_DELAY: Final = 0.2
_TRANSIENT: Final = frozenset((*RETRIABLE, ErrorCode.INVALID_REPLICATION_FACTOR))


async def apply(cluster: Cluster, state: StartState, *, is_shared: bool = False) -> None:
    """Adds what the cluster lacks, and logs how the rest differs. Raises ConfigError.

    `is_shared` means that separate nodes may apply the state too.
    """

    @cache  # logs each message once
    def warn(message: str) -> None:
        if message not in state.warnings:
            LOG.warning("%s", message)

    try:
        if state.schemas is not None:
            declare_subjects(cluster, state.schemas)
        if state.types or state.rules or state.compatibility:
            from pykbroker.workbench.admin.project.types import declare

            await declare(cluster, state, warn)
        if is_shared or cluster.has_persistent_data:
            with _Waiting(cluster) as waiting:
                if is_shared:
                    waiting.publish()
                await _with_retries(cluster, state, warn, waiting)
        else:
            await _fill_new(cluster, state, warn)
    except (KafkaError, BrokerUnavailable, TimeoutError) as error:
        problem = f"cannot create the first topics, schemas and records: {error}"
        if absence := await _absence(cluster, is_exiting=True):
            problem = f"{words.ended(problem)} {absence}"
        raise ConfigError(problem) from error


async def add_to_snapshot(cluster: Cluster, state: StartState) -> None:
    """Adds the topics and schemas that a kit's snapshot lacks. Only those topics get records. Raises ConfigError."""
    existing = (await cluster.brokers.call_any(survey_topics, list(state.topics))).existing
    topics = state.topics | {name: state.topics[name]._replace(records=None) for name in existing}
    try:
        await apply(cluster, state._replace(topics=topics))
    except Conflict as error:  # its advice is for a broker that keeps its data
        problem = f"the project does not fit the snapshot: {words.ended(error.problem)}"
        raise ConfigError(f"{problem} Change the project, or start this kit without one") from None


def declare_subjects(cluster: Cluster, folder: SchemaFolder) -> None:
    """Lets the operations register the folder's subjects again after clear()."""
    from pykbroker.workbench.admin.schemas import DeclaredSubjects

    async def register(subject: str) -> None:
        await in_thread(lambda: import_module("pykbroker.workbench.admin.project.schemas"))
        from pykbroker.workbench.admin.project import schemas

        await schemas.register_subject(cluster, folder, subject)

    cluster.part(DeclaredSubjects).declare(folder.subjects, register)


async def _fill_new(cluster: Cluster, state: StartState, warn: Warn) -> None:
    """Fills a cluster that starts only once, and so needs no ledger."""
    kit = cluster if isinstance(cluster, LocalCluster) and cluster.nodes.folder is not None else None
    unused = kit and dormant.declare(kit, state.topics)
    await create_missing(cluster, state.topics, warn)
    if state.schemas is None and not state.files and not state.compatibility:
        return
    from pykbroker.workbench.admin.project import seeding

    is_as_rehearsed = state.registry_records is not None
    if state.registry_records:
        is_as_rehearsed = await seeding.seed(cluster, state.registry_records, warn)
    if not is_as_rehearsed:
        from pykbroker.workbench.admin.project import schemas

        await schemas.declare_level(cluster, state.compatibility)
        if state.schemas is not None:
            await schemas.register(cluster, state.schemas, warn)
    for name, records in state.files.items():
        may_wait = is_as_rehearsed and not records.final_configs  # a dormant topic's configs cannot change meanwhile
        if not (may_wait and kit and unused and dormant.write_later(kit, unused, name, records)):
            from pykbroker.workbench.admin.project import loading

            await loading.write_file(cluster, name, records, warn, is_as_rehearsed=is_as_rehearsed)


async def _with_retries(cluster: Cluster, state: StartState, warn: Warn, waiting: _Waiting) -> None:
    deadline = inf
    while True:
        try:
            return await _complete(cluster, state, warn)
        except (KafkaError, BrokerUnavailable) as error:
            is_final = isinstance(error, KafkaError) and error.code not in _TRANSIENT
            if is_final or trio.current_time() >= deadline or not await cluster.brokers.serving():
                raise
            if deadline == inf:
                LOG.info("Waiting up to %g s for other brokers: %s", _RETRY_TIMEOUT, error)
                deadline = trio.current_time() + _RETRY_TIMEOUT
        await waiting.update()
        await trio.sleep(_RETRY_DELAY)


class _Waiting(ExitStack):
    """Lets `why` and `cluster remove` find a broker that waits. Other commands find it only when it is ready."""

    def __init__(self, cluster: Cluster) -> None:
        super().__init__()
        self._cluster = cluster
        self._broker = WaitingBroker(os.getpid(), cluster.bootstrap_servers.split(","), None)
        self._publication: Publication | None = None

    def publish(self) -> None:
        try:
            if self._publication is None:
                self._publication = self.enter_context(published_as_waiting(lambda: self._broker))
            else:
                publish_again()
        except OSError as error:
            LOG.info("Until this broker is ready, commands need its address: %s", error)

    async def update(self) -> None:
        note = await _absence(self._cluster)
        if self._publication is not None and (note := note and directed(note)) != self._broker.note:
            self._broker = self._broker._replace(note=note)
            self.publish()


async def _absence(cluster: Cluster, *, is_exiting: bool = False) -> str | None:
    try:
        return await cluster.brokers.call_any(absence_note, is_exiting=is_exiting)
    except BrokerUnavailable:  # a stopped broker waits for nothing
        return None


async def _complete(cluster: Cluster, state: StartState, warn: Warn) -> None:
    """Adds what is missing. It may be interrupted at any point, and may run on several nodes concurrently."""
    await check_missing(cluster, state.topics)
    # The schemas come first, because they are the part that existing data can reject.
    is_as_rehearsed = state.registry_records is not None
    if state.schemas or state.registry_records or state.compatibility:
        from pykbroker.workbench.admin.project import seeding

        try:
            is_as_rehearsed = await seeding.complete_registry(cluster, state, warn)
        except Conflict as error:
            from pykbroker.workbench.registry.state import DEFAULT_LEVEL

            served = cluster.part(ServedProject)
            if served.on_conflict is None or served.declarations is None:
                raise
            if state.compatibility is None and served.declarations.load().get(LEVELS):
                # As for `apply`, a level that is no longer declared does not judge the schemas.
                await _complete(cluster, state._replace(compatibility=DEFAULT_LEVEL), warn)
                return
            # Only a running broker can delete the stored versions. The records wait, because they may need the schema.
            served.on_conflict(error.problem)
            await _create_topics(cluster, state, warn)
            return
    created = await _create_topics(cluster, state, warn)
    if state.files and created is not None:
        from pykbroker.workbench.admin.project import loading

        await loading.load_once(cluster, state.files, warn, created if is_as_rehearsed else ())


async def _create_topics(cluster: Cluster, state: StartState, warn: Warn) -> set[str] | None:
    """Returns the new topics, or None if the start continues without one, whose name collides with a stored one."""
    try:
        return await create_missing(cluster, state.topics, warn)
    except Conflict as error:
        if (on_conflict := cluster.part(ServedProject).on_conflict) is None:
            raise
        on_conflict(error.problem)
        return None
