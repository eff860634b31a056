"""Finds the types and the rules for writers: in the options, or else in the broker's project.

The project file of the working directory is never used, because --bootstrap may name any cluster.
"""

from argparse import Namespace
from collections.abc import Collection
from contextlib import closing
from functools import cache, partial
from typing import TYPE_CHECKING, Any

from pykbroker.cli.client.client_config import addresses
from pykbroker.cli.client.connection import Kafka
from pykbroker.cli.client.screen import Failure, UsageError, warn
from pykbroker.workbench.discovery.declared_types import RULES, TYPES, running_types

if TYPE_CHECKING:
    from pykbroker.cli.schemas.sources import Source
    from pykbroker.workbench.serde.data_types import DataType, TopicTypes, WriteRules
    from pykbroker.workbench.serde.schema_cache import SchemaTexts


def types_of(
    kafka: Kafka, options: Namespace, topics: Collection[str], *, keys: bool, values: bool, is_writing: bool = False
) -> dict[str, TopicTypes]:
    """Returns the types of the topics that have any. `keys` and `values` say which are needed. Raises Failure.

    If the subject of a project's type cannot be read, only using that type fails. `is_writing` saves the requests for
    the other versions of a subject.
    """
    declared = (
        _declared(kafka, options, topics)
        if (keys and not options.key_type) or (values and not options.value_type)
        else {}
    )
    if not (declared or options.key_type or options.value_type):
        return {}
    from pykbroker.workbench.admin.json_values import shape_of
    from pykbroker.workbench.serde.data_types import NO_TYPES, TopicTypes

    complete = cache(lambda own: _with_subject(kafka, options, own, is_writing))
    given = cache(lambda text: _given(kafka, options, text, is_writing))

    def chosen(text: str | None, own: DataType | None) -> DataType | None:
        return given(text) if text else own and complete(own)

    types = {}
    for topic in topics:
        key, value = shape_of(TopicTypes).read(declared[topic], "types") if topic in declared else NO_TYPES
        types[topic] = TopicTypes(
            chosen(options.key_type, key) if keys else None, chosen(options.value_type, value) if values else None
        )
    return {topic: own for topic, own in types.items() if any(own)}


def rules_of(kafka: Kafka, options: Namespace, topic: str) -> WriteRules:
    """Returns what the broker's project declares for the writers of the topic."""
    from pykbroker.workbench.serde.data_types import DeclaredShape, WriteRules

    declared = _declared(kafka, options, [topic], RULES).get(topic, {})
    rules = WriteRules(**declared)
    return rules._replace(shape=DeclaredShape(**declared["shape"])) if rules.shape else rules


def _ports(kafka: Kafka, options: Namespace) -> set[int]:
    given = (int(address.rpartition(":")[2]) for address in addresses(options.bootstrap, kafka.config))
    return {*given, *(port for _, port in kafka.listed.values())}


def _declared(kafka: Kafka, options: Namespace, topics: Collection[str], kind: str = TYPES) -> dict[str, Any]:
    try:
        candidates = [published for published in running_types(kind) if not published.topics.keys().isdisjoint(topics)]
    except OSError:  # no broker can publish types in that folder either, and it has warned of that
        return {}
    if not candidates:
        return {}
    cluster_id, ports = kafka.metadata([]).cluster_id, _ports(kafka, options)
    for published in candidates:
        if published.cluster_id == cluster_id and not ports.isdisjoint(published.ports):
            return published.topics
    return {}


def _given(kafka: Kafka, options: Namespace, text: str, is_writing: bool) -> DataType | None:
    from pykbroker.cli.schemas.include_folders import with_include_folders
    from pykbroker.workbench.registry.transfer.files import FileError, read_type
    from pykbroker.workbench.serde.data_types import parse_type

    if (declared := parse_type(text)) is None:
        return None
    try:
        if declared.kind == "file":
            declared = with_include_folders(options, [declared.name], partial(read_type, declared, warn))[0]
        declared = _with_subject(kafka, options, declared, is_writing)
        declared.codec()
    except FileError as error:
        raise UsageError(str(error)) from None
    except ValueError as error:
        raise Failure(str(error)) from None
    return declared


def _with_subject(kafka: Kafka, options: Namespace, declared: DataType, is_writing: bool) -> DataType:
    if declared.kind != "subject":
        return declared
    from pykbroker.cli.schemas.rest import RESPONSE_TIMEOUT
    from pykbroker.cli.schemas.sources import Source

    with closing(Source(kafka, options, RESPONSE_TIMEOUT)) as source:
        try:
            return declared._replace(texts=_texts(source, declared, is_writing))
        except Failure as failure:
            return declared.without_subject(str(failure))


def _texts(source: Source, declared: DataType, is_writing: bool) -> SchemaTexts:
    """Returns the `texts` for the type of a subject. Raises Failure."""
    from pykbroker.cli.schemas.encoding import version_of
    from pykbroker.workbench.registry.errors import RegistryError
    from pykbroker.workbench.registry.rest import path_of
    from pykbroker.workbench.registry.transfer.responses import expect_list
    from pykbroker.workbench.schemas.base import AVRO, SchemaError
    from pykbroker.workbench.serde.data_types import compared_versions

    subject = declared.name
    with version_of(source, subject, declared.version) as used:
        own = source.texts([(subject, used.version)], subject)
    if is_writing or declared.version or used.schema_type != AVRO:
        return own
    try:
        listed = expect_list(source.get(path_of("subjects", subject, "versions"), deleted=True), int)
        numbers, problem = compared_versions(listed, used.version)
        return source.texts([(subject, number) for number in numbers], subject, own)._replace(problem=problem)
    except (Failure, RegistryError, SchemaError) as error:  # the records are still read, each with this as its doubt
        return own._replace(problem=str(error))
