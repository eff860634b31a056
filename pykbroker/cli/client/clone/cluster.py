"""Reads the topics, the configs and the request versions of the source. All functions raise Failure or ClientError."""

from collections.abc import Iterable, Iterator
from functools import partial

from pykbroker import __version__
from pykbroker.broker.metadata import topic_names
from pykbroker.cli.client import topic_facts
from pykbroker.cli.client.clone.configs import Described
from pykbroker.cli.client.clone.notes import Notes
from pykbroker.cli.client.clone.retrying import ask_each, cause_of, kind_of
from pykbroker.cli.client.connection import Kafka, describe
from pykbroker.cli.client.screen import Failure
from pykbroker.protocol.enums import ConfigResourceType, ConfigSource
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.api_versions import ApiVersionsRequest, ApiVersionsResponse
from pykbroker.protocol.messages.describe_configs import DescribeConfigsResult
from pykbroker.protocol.messages.metadata import MetadataResponseTopic
from pykbroker.text import words
from pykbroker.text.globs import check_unmatched, matches_glob
from pykbroker.text.near_names import most_similar
from pykbroker.workbench.client import Client, ClientError, admin, errors
from pykbroker.workbench.state.model import Topic

Listed = dict[str, MetadataResponseTopic]

_BATCH_TOPICS = 50  # each has an open file while its records are copied


def api_versions(kafka: Kafka, notes: Notes) -> dict[int, ApiVersionsResponse]:
    """Returns the response of each reachable broker, by node id."""
    if failure := topic_facts.skip_unreachable_brokers(kafka):
        notes.add("uncertain", describe(failure))
    # From here on, giving up costs work, so requests wait as long as a broker may need to restart.
    kafka.timeout = kafka.stall_timeout
    responses = kafka.send_to_all(ApiVersionsRequest("pykbroker", __version__))
    errors.check_all(responses.values())
    return responses


def listed_topics(kafka: Client) -> Listed:
    """Returns the metadata of all topics that the user may describe, also of those that have an error."""
    return {entry.name or "": entry for entry in sorted(kafka.metadata().topics, key=lambda entry: entry.name or "")}


def described(kafka: Client, names: Iterable[str]) -> Iterator[tuple[str, MetadataResponseTopic | ClientError]]:
    """Yields the metadata or the error of each topic."""
    for entry in kafka.metadata(names).topics:
        yield entry.name or "", errors.BrokerError(entry.error_code) if entry.error_code else entry


def chosen_topics(kafka: Client, listed: Listed, globs: list[str], notes: Notes) -> list[Topic]:
    """Returns the topics that match a glob, or all topics, without those that the clone cannot declare."""
    for glob in globs:
        if not any(matches_glob(name, glob) for name in listed):
            check_unmatched(glob, is_for_topics=True)
            near = most_similar(glob, listed)
            advice = f"did you mean {words.name(near)}?" if near else "write a pattern in quotes, such as 'shop.*'"
            raise Failure(f"--topics {words.name(glob)} matches no topic that this user may describe; {advice}")
    wanted = {}
    for name, entry in listed.items():
        if globs and not any(matches_glob(name, glob) for glob in globs):
            continue
        if topic_facts.is_hidden(topic_facts.topic_of(entry)) or name == topic_names.SCHEMAS_TOPIC:
            notes.add("left out", "internal topics", name, by_design=True)
        else:
            wanted[name] = entry
    failed = [name for name, entry in wanted.items() if entry.error_code]
    recovered, failures = ask_each(kafka, failed, partial(described, kafka), kafka.timeout)
    chosen: dict[str, Topic] = {}
    for name, entry in (wanted | recovered).items():
        topic, unified = topic_facts.topic_of(entry), topic_names.unify_collision_characters(name)
        if error := failures.get(name):
            notes.add(kind_of(error), f"topics ({cause_of(error)})", name)
        elif topic_names.why_invalid(name) or unified in chosen or not topic.partitions:
            notes.add("left out", "topics that Apache Kafka would not create", name)
        else:
            chosen[unified] = topic
            if (replicas := max(len(partition.replicas) for partition in topic.partitions.values())) > 1:
                notes.add("left out", f"the replication factor {replicas}", name, by_design=True)
    return list(chosen.values())


def with_distinct_folders(topics: list[Topic], notes: Notes, *, ignores_case: bool) -> list[Topic]:
    """Reports topics whose names differ only in case. Keeps only the first of them if the file system ignores case."""
    by_folder: dict[str, list[Topic]] = {}
    for topic in topics:
        by_folder.setdefault(topic.name.lower(), []).append(topic)
    colliding = [[topic.name for topic in same] for same in by_folder.values() if len(same) > 1]
    if ignores_case:
        text = "topics whose names differ from another only in case, which this file system cannot store"
        notes.add_each("left out", text, (name for names in colliding for name in names[1:]))
        return [same[0] for same in by_folder.values()]
    text = "the clone will not start on macOS or Windows until you remove topics whose names differ only in case"
    notes.add_each("uncertain", text, (name for names in colliding for name in names), by_design=True)
    return topics


def batches(topics: list[Topic]) -> Iterator[list[Topic]]:
    for start in range(0, len(topics), _BATCH_TOPICS):
        yield topics[start : start + _BATCH_TOPICS]


def broker_configs(kafka: Client, node_id: int, notes: Notes) -> dict[str, Described]:
    results, failures = _configs(kafka, ConfigResourceType.BROKER, [str(node_id)])
    _note_unknown("broker", failures, notes)
    configs = results.get(str(node_id), {})
    authorizer = configs.get("authorizer.class.name")
    if authorizer is None or authorizer.value:
        notes.add("uncertain", "the source does not list topics that this user may not describe", by_design=True)
    return configs


def topic_configs(kafka: Client, topics: list[Topic], notes: Notes) -> dict[str, dict[str, Described]]:
    """Returns the configs of each topic that still exists. They are empty if they are unknown."""
    results, failures = _configs(kafka, ConfigResourceType.TOPIC, [topic.name for topic in topics])
    missing = [name for name, error in failures.items() if error.code == ErrorCode.UNKNOWN_TOPIC_OR_PARTITION]
    for name, entry in described(kafka, missing) if missing else ():
        if isinstance(entry, ClientError) and entry.code == ErrorCode.UNKNOWN_TOPIC_OR_PARTITION:
            notes.add("left out", "topics that were deleted during the clone", name)
            del failures[name]
    _note_unknown("topic", failures, notes)
    return results | {name: {} for name in failures}


def _note_unknown(owner: str, failures: dict[str, ClientError], notes: Notes) -> None:
    for name, error in failures.items():
        text = f"{owner} configs ({cause_of(error)}), which are unknown, so the clone has the defaults"
        notes.add(kind_of(error), text, name)


def _configs(
    kafka: Client, kind: ConfigResourceType, names: list[str]
) -> tuple[dict[str, dict[str, Described]], dict[str, ClientError]]:
    def ask(pending: list[str]) -> list[tuple[str, dict[str, Described] | ClientError]]:
        try:
            request = partial(admin.describe_all_configs, kafka, kind, pending)
            results = kafka.retry_optional(request, f"{kind.name.lower()} configs")
        except (errors.BrokerError, errors.ConnectionFailed) as error:
            kafka.fetch_metadata([])  # raises if the source is gone
            return [(name, error) for name in pending]
        return [(result.resource_name, outcome(result)) for result in results]

    def outcome(result: DescribeConfigsResult) -> dict[str, Described] | ClientError:
        if result.error_code or not result.configs:  # Kafka also lists the defaults
            return errors.BrokerError(result.error_code or ErrorCode.UNSUPPORTED_VERSION)
        return {
            entry.name: Described(None if entry.is_sensitive else entry.value, is_own(entry.config_source))
            for entry in sorted(result.configs, key=lambda entry: entry.name)
        }

    def is_own(source: int) -> bool:
        if kind == ConfigResourceType.TOPIC:
            return source == ConfigSource.TOPIC_CONFIG
        return source != ConfigSource.DEFAULT_CONFIG

    return ask_each(kafka, names, ask, kafka.timeout)
