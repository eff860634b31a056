"""Finds a project's types and its rules for writers, and hands them to the operations and the commands."""

from collections.abc import Mapping
from contextlib import ExitStack
from functools import cache
from typing import TYPE_CHECKING

import trio

from pykbroker.broker.config.errors import ConfigError
from pykbroker.text.escaping import one_line
from pykbroker.workbench.admin.cluster import Cluster
from pykbroker.workbench.admin.json_values import to_json
from pykbroker.workbench.admin.project.state import SchemaFolder, StartState, Warn
from pykbroker.workbench.admin.project.topics import max_replicas, survey_topics
from pykbroker.workbench.admin.records.types import DeclaredTypes, cluster_id
from pykbroker.workbench.discovery.declared_types import RULES, TYPES, published_types
from pykbroker.workbench.project.document import spelled
from pykbroker.workbench.project.model import Project, ProjectError
from pykbroker.workbench.serde.data_types import NO_RULES, DataType, DeclaredShape, TopicTypes, WriteRules

if TYPE_CHECKING:
    from pykbroker.workbench.registry.state import State
    from pykbroker.workbench.registry.transfer.proto_path import ProtoPath


def with_types(state: StartState, project: Project, warn: Warn, search: ProtoPath) -> StartState:
    """Returns the state with the project's types. Raises ProjectError."""
    from pykbroker.workbench.registry.transfer.files import FileError, read_type

    read_once = cache(lambda declared: read_type(declared, warn, search))

    def complete(declared: DataType | None, *place: str) -> DataType | None:
        if declared is None or declared.kind != "file":
            return declared
        try:
            return read_once(declared)[0]
        except FileError as error:
            raise ProjectError(one_line(f"{project.path}: {spelled(('topics', *place))}: {error}")) from None

    types = {
        name: TopicTypes(complete(topic.types.key, name, "key_type"), complete(topic.types.value, name, "value_type"))
        for name, topic in project.topics.items()
        if any(topic.types)
    }
    return state._replace(types=types)


def only_types(project: Project, warn: Warn) -> StartState:
    """Returns a state that has the project's types, and adds nothing to a cluster. Raises ConfigError.

    The type of a subject gets the project's schema, which is used if the cluster lacks that subject.
    """
    from pykbroker.workbench.admin.project.schemas import Rehearsal, add_folder, read_folder
    from pykbroker.workbench.admin.schemas import type_texts_in
    from pykbroker.workbench.registry.transfer.proto_path import ProtoPath

    search = ProtoPath(project.proto_path)

    @cache
    def registry() -> State:
        folder, rehearsal = read_folder(SchemaFolder("schemas", project.schemas), project, warn, search), Rehearsal()
        add_folder(folder, warn, rehearsal.schemas)
        return rehearsal.registry

    def complete(declared: DataType | None) -> DataType | None:
        if declared is None or declared.kind != "subject":
            return declared
        try:
            return declared._replace(texts=type_texts_in(registry(), declared))
        except (ConfigError, ValueError) as error:  # the cluster may still have it
            return declared.without_subject(str(error))

    state = with_types(StartState({}), project, warn, search)
    return state._replace(types={name: TopicTypes(*map(complete, types)) for name, types in state.types.items()})


def with_rules(state: StartState, project: Project) -> StartState:
    """Returns the state with the rules. A topic's schema is that of its records, or else the one named after it."""
    subjects = set(state.schemas.subjects if state.schemas else ())

    def usual(subject: str, declared: DataType | None) -> str | None:
        return subject if subject in subjects and declared is None else None

    shapes = {name: DeclaredShape(own.partitions, own.replicas, dict(own.config)) for name, own in state.topics.items()}
    rules = {name: WriteRules(shape=shape) for name, shape in shapes.items() if any(shape)}
    for name, topic in project.topics.items():
        schema, key_schema = usual(f"{name}-value", topic.types.value), usual(f"{name}-key", topic.types.key)
        schema, key_schema = None if "value" in topic.plain else schema, None if "key" in topic.plain else key_schema
        messages = (topic.records.message, topic.records.key_message) if topic.records else (None, None)
        if topic.records:
            schema, key_schema = topic.records.schema or schema, topic.records.key_schema or key_schema
        shape, window = rules.get(name, NO_RULES).shape, topic.types.window
        rules[name] = WriteRules(
            topic.partitioner,
            schema,
            key_schema,
            shape,
            window,
            topic.is_left_to_streams,
            *messages,
            topic.types.typed_roles,
        )
    return state._replace(rules={name: own for name, own in rules.items() if any(own)})


async def declare(cluster: Cluster, state: StartState, warn: Warn) -> None:
    """Makes the operations follow the declarations, and also the commands as long as the cluster runs."""
    declared, rules = cluster.part(DeclaredTypes), await _with_possible_replicas(cluster, state.rules)
    declared.topics, declared.rules, declared.compatibility = state.types, rules, state.compatibility
    identity, held = await cluster.brokers.call_any(cluster_id), cluster.part(_published)
    addresses = ",".join(cluster.listeners().values()).split(",")
    kinds = (
        (TYPES, state.types, "types, so give them --key-type and --value-type"),
        (RULES, rules, "partitioners and subjects, so give them --partitioner and --schema"),
    )
    with held.pop_all():  # the earlier files are withdrawn last, so that a command always finds one
        for kind, topics, advice in kinds:
            try:
                if topics:
                    held.enter_context(published_types(identity, addresses, to_json(topics), kind))
            except OSError as error:
                warn(f"The commands will not find the project's {advice}: {error}")


async def _with_possible_replicas(cluster: Cluster, rules: Mapping[str, WriteRules]) -> Mapping[str, WriteRules]:
    """Lowers the declared replica counts, as a start does."""
    limit, lowered = max_replicas(cluster, await cluster.brokers.call_any(survey_topics, [])), dict(rules)
    for name, own in rules.items():
        if limit and own.shape and (own.shape.replicas or 0) > limit:
            lowered[name] = own._replace(shape=own.shape._replace(replicas=limit))
    return lowered


def _published(cluster: Cluster) -> ExitStack:
    """Returns a stack that is closed when the cluster ends."""
    held = ExitStack()

    async def hold() -> None:
        with held:
            await trio.sleep_forever()

    cluster.nursery.start_soon(hold, name="declared types")
    return held
