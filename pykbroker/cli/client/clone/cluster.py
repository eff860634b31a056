"""Reads the topics, the configs and the request versions of the source. All functions raise Failure or ClientError."""

from collections.abc import Iterator
from fnmatch import fnmatchcase

from pykbroker import __version__
from pykbroker.cli.client import topic_facts
from pykbroker.cli.client.clone.configs import Described
from pykbroker.cli.client.clone.notes import Notes
from pykbroker.cli.client.connection import describe, is_denial
from pykbroker.cli.client.screen import Failure
from pykbroker.client import Client, admin, errors
from pykbroker.metadata import topic_names
from pykbroker.protocol.enums import ConfigResourceType, ConfigSource
from pykbroker.protocol.error_codes import RETRIABLE
from pykbroker.protocol.messages.api_versions import ApiVersionsRequest, ApiVersionsResponse
from pykbroker.protocol.messages.describe_configs import DescribeConfigsResult
from pykbroker.state.model import Topic
from pykbroker.text import words
from pykbroker.text.near_names import most_similar

_BATCH_TOPICS = 50  # each has an open file while its records are copied


def api_versions(kafka: Client, notes: Notes) -> dict[int, ApiVersionsResponse]:
    """Returns the response of each reachable broker, by node id."""
    if failure := topic_facts.skip_unreachable_brokers(kafka):
        notes.add("uncertain", describe(failure))
    responses = kafka.send_to_all(ApiVersionsRequest("pykbroker", __version__))
    errors.check_all(responses.values())
    return responses


def chosen_topics(kafka: Client, globs: list[str], notes: Notes) -> list[Topic]:
    """Returns the topics that match a glob, or all topics, without those that the clone cannot declare."""
    visible = topic_facts.find(kafka)
    for glob in globs:
        if not any(fnmatchcase(name, glob) for name in visible):
            near = most_similar(glob, visible)
            advice = f"did you mean {words.name(near)}?" if near else "write a pattern in quotes, such as 'shop.*'"
            raise Failure(f"--topics {words.name(glob)} matches no topic that this user may describe; {advice}")
    chosen: dict[str, Topic] = {}
    for name, topic in visible.items():
        if globs and not any(fnmatchcase(name, glob) for glob in globs):
            continue
        unified = topic_names.unify_collision_characters(name)
        if topic.is_internal or topic_names.is_internal(name) or name == topic_names.SCHEMAS_TOPIC:
            notes.add("left out", "internal topics", name)
        elif topic_names.why_invalid(name) or unified in chosen or not topic.partitions:
            notes.add("left out", "topics that Apache Kafka would not create", name)
        else:
            chosen[unified] = topic
            if (replicas := max(len(partition.replicas) for partition in topic.partitions.values())) > 1:
                notes.add("left out", f"the replication factor {replicas}", name)
    return list(chosen.values())


def batches(topics: list[Topic]) -> Iterator[list[Topic]]:
    for start in range(0, len(topics), _BATCH_TOPICS):
        yield topics[start : start + _BATCH_TOPICS]


def broker_configs(kafka: Client, node_id: int, notes: Notes) -> dict[str, Described]:
    described = _configs(kafka, ConfigResourceType.BROKER, [str(node_id)], notes)[str(node_id)]
    authorizer = described.get("authorizer.class.name")
    if authorizer is None or authorizer.value:
        notes.add("uncertain", "the source does not list topics that this user may not describe")
    return described


def topic_configs(kafka: Client, topics: list[Topic], notes: Notes) -> dict[str, dict[str, Described]]:
    return _configs(kafka, ConfigResourceType.TOPIC, [topic.name for topic in topics], notes)


def _configs(
    kafka: Client, kind: ConfigResourceType, names: list[str], notes: Notes
) -> dict[str, dict[str, Described]]:
    def attempt() -> list[DescribeConfigsResult]:
        results = admin.describe_all_configs(kafka, kind, names)
        errors.check_all(result for result in results if result.error_code in RETRIABLE)
        return results

    def is_own(source: int) -> bool:
        if kind == ConfigResourceType.TOPIC:
            return source == ConfigSource.TOPIC_CONFIG
        return source != ConfigSource.DEFAULT_CONFIG

    described = {}
    for result in kafka.retry(attempt):
        if result.error_code:
            error = errors.BrokerError(result.error_code)
            text = f"{kind.name.lower()} configs ({error.code.name})"
            notes.add("not allowed" if is_denial(error) else "left out", text, result.resource_name)
        described[result.resource_name] = {
            entry.name: Described(None if entry.is_sensitive else entry.value, is_own(entry.config_source))
            for entry in sorted(result.configs, key=lambda entry: entry.name)
        }
    return described
