"""Builds a StartState. The code for schemas and records is imported only if there are any."""

from collections.abc import Mapping
from math import inf
from pathlib import Path
from typing import TYPE_CHECKING

from pykbroker.broker.config.broker_config import BrokerConfig
from pykbroker.broker.config.errors import KIT_TOPICS
from pykbroker.broker.config.validation.validate import validate_topic_overrides
from pykbroker.broker.controller.result import MAX_RECORDS_PER_USER_OP
from pykbroker.broker.metadata.topic_names import unify_collision_characters, why_invalid
from pykbroker.broker.node.plan import OWN_SETTINGS
from pykbroker.clock import SystemClock
from pykbroker.errors import KafkaError
from pykbroker.workbench.admin.project.state import Checked, SchemaFolder, StartState, StartTopic, Warn
from pykbroker.workbench.admin.project.topics import cannot_create

if TYPE_CHECKING:
    from pykbroker.workbench.project.model import Project


def prepare(
    project: Project | None,
    topics: Mapping[str, int | None],
    warn: Warn,
    *,
    schemas: str | None = None,
    config: BrokerConfig | None = None,
    origin: str = KIT_TOPICS,
) -> StartState:
    """Reads and checks all files. Raises ConfigError.

    The partition counts of `topics` and the folder `schemas` replace the project's. `origin` names `topics` in errors.
    With the broker's `config`, it also finds what the broker would reject. Without it, the state is for kits with any
    settings.
    """
    if project is None or not _has_files(project):
        return _check(project, topics, warn, schemas, config, origin)[0]
    from pykbroker.workbench.admin.project.cache import CachedCheck

    # The addresses and the directories do not matter, and free ports differ at each start.
    settings = config and sorted(entry for entry in config.texts.items() if entry[0] not in OWN_SETTINGS)
    cached = CachedCheck(project, schemas, (dict(topics), origin, config is None), settings)
    if (checked := cached.load()) is not None:
        for warning in checked.warnings:
            warn(warning)
        return checked.state
    warnings: list[str] = []

    def noting(warning: str) -> None:
        warnings.append(warning)
        warn(warning)

    since = SystemClock().wall_ms()
    state, until = _check(project, topics, noting, schemas, config, origin)
    return cached.store(Checked(state, warnings, since, until)).state


def _has_files(project: Project) -> bool:
    return project.changes_registry or any(each.records for each in project.topics.values())


def _check(
    project: Project | None,
    topics: Mapping[str, int | None],
    warn: Warn,
    schemas: str | None,
    config: BrokerConfig | None,
    origin: str,
) -> tuple[StartState, float]:
    """Returns the state, and the time in ms until which the same files give the same result."""
    warnings: set[str] = set()
    until = inf

    def warn_once(warning: str) -> None:
        if warning not in warnings:
            warnings.add(warning)
            warn(warning)

    folder = None if schemas is None else SchemaFolder("--schemas", Path(schemas))
    wanted = {}
    if project is not None:
        for notice in project.notices:
            warn_once(notice)
        if folder is None and project.schemas is not None:
            folder = SchemaFolder("schemas", project.schemas)
        if folder is None and project.subjects:
            folder = SchemaFolder("subjects", None)
        for name, own in project.topics.items():
            if not own.is_left_to_streams:
                wanted[name] = StartTopic(str(project.path), own.partitions, own.replication_factor, own.config)
    for name, partitions in topics.items():
        if name not in wanted or partitions is not None:
            wanted[name] = wanted.get(name, StartTopic(origin))._replace(origin=origin, partitions=partitions)
    if config is not None:
        _check_topics(wanted, config)
    state = StartState(wanted, folder, compatibility=project.compatibility if project else None)
    if folder is not None or _has_types(project):
        state = _with_schema_files(state, project, warn_once)
    if project and _has_files(project):
        from pykbroker.workbench.admin.project.checking import with_files

        state, until = with_files(state, project, config, warn_once)
    elif folder is not None:
        # There is no rehearsal, because a file of --schemas may reference a subject of the existing data.
        state = state._replace(registry_records=None)
    if project:
        from pykbroker.workbench.admin.project.types import with_rules

        state = with_rules(state, project)
    return state._replace(warnings=frozenset(warnings)), until


def _has_types(project: Project | None) -> bool:
    return project is not None and any(any(topic.types) for topic in project.topics.values())


def _with_schema_files(state: StartState, project: Project | None, warn: Warn) -> StartState:
    from pykbroker.workbench.registry.transfer.proto_path import ProtoPath

    search = ProtoPath(project.proto_path if project else ())
    if state.schemas is not None:
        from pykbroker.workbench.admin.project.schemas import read_folder

        state = state._replace(schemas=read_folder(state.schemas, project, warn, search))
    if project and _has_types(project):
        from pykbroker.workbench.admin.project.types import with_types

        state = with_types(state, project, warn, search)
    return state._replace(schema_files=list(search.read), absent_files=list(search.absent))


def _check_topics(topics: dict[str, StartTopic], config: BrokerConfig) -> None:
    seen: dict[str, str] = {}
    for name, topic in topics.items():
        if problem := why_invalid(name):
            raise cannot_create(name, topic, problem)
        if (other := seen.setdefault(unify_collision_characters(name), name)) != name:
            raise cannot_create(name, topic, f"it collides with {other!r}, because Kafka treats '.' like '_'")
        limit = MAX_RECORDS_PER_USER_OP - 1 - len(topic.config)
        if topic.partitions is not None and not 1 <= topic.partitions <= limit:
            raise cannot_create(name, topic, f"give 1 to {limit:,} partitions, not {topic.partitions}")
        try:
            validate_topic_overrides(topic.config, config)
        except KafkaError as error:
            raise cannot_create(name, topic, error) from None
