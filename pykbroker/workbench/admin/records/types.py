"""The declarations of a project that Kafka's metadata cannot hold, such as types and partitioners."""

from collections.abc import Mapping

from pykbroker.workbench.admin.cluster import Cluster
from pykbroker.workbench.admin.local_broker import BrokerUnavailable, LocalBroker
from pykbroker.workbench.admin.operation import broker_call, operation
from pykbroker.workbench.admin.schemas import type_texts
from pykbroker.workbench.schemas.base import DataError
from pykbroker.workbench.serde.data_types import NO_RULES, NO_TYPES, DataType, TopicTypes, WriteRules
from pykbroker.workbench.serde.record import SentBytes


class DeclaredTypes:
    """The types and rules by topic. They belong to the name, so they outlive the deletion of a topic, and clear()."""

    def __init__(self, _: Cluster) -> None:
        self.topics: Mapping[str, TopicTypes] = {}
        self.rules: Mapping[str, WriteRules] = {}
        self.compatibility: str | None = None  # the registry's level


@broker_call
async def cluster_id(local: LocalBroker) -> str:
    return str(local.broker.cluster_id)


def rules_of(cluster: Cluster, topic: str) -> WriteRules:
    return cluster.part(DeclaredTypes).rules.get(topic, NO_RULES)


@operation(public=False)
async def write_rules(cluster: Cluster, topic: str) -> WriteRules:
    """Returns the project's partitioner and subjects for the topic."""
    return rules_of(cluster, topic)


@operation(public=False)
async def encoded_topics(cluster: Cluster) -> list[str]:
    """Returns the topics that have a type or a schema in the project. In a kit, they do not change after the start."""
    declared = cluster.part(DeclaredTypes)
    return [*declared.topics, *(topic for topic, rules in declared.rules.items() if rules.schema or rules.key_schema)]


@operation(public=False)
async def topic_types(cluster: Cluster, topic: str) -> TopicTypes:
    """Returns the topic's types with their schemas. If a subject cannot be read, using its type fails."""
    key, value = cluster.part(DeclaredTypes).topics.get(topic, NO_TYPES)
    return TopicTypes(await _with_subject(cluster, key), await _with_subject(cluster, value))


async def _with_subject(cluster: Cluster, declared: DataType | None) -> DataType | None:
    if declared is None or declared.kind != "subject":
        return declared
    try:
        return declared._replace(texts=await type_texts(cluster, declared))
    except (ValueError, BrokerUnavailable) as error:
        return declared.without_subject(str(error))


def encoded_as(declared: DataType | None, data: bytes | None, role: str) -> bytes | None:
    """Encodes the JSON that an HTTP client has sent. Base64 and other bytes stay unchanged. Raises ValueError."""
    if declared is None or not isinstance(data, SentBytes) or data.is_base64:
        return data
    from pykbroker.workbench.serde.decoding import parse_json

    try:
        return declared.encode(data.sent, role)
    except DataError as misfit:
        try:  # the text may be JSON, such as Go's json.RawMessage
            parsed = parse_json(data)
        except DataError:
            raise misfit from None
    return declared.encode(parsed, role)
