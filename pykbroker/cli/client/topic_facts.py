"""Fills state.model.Topic from the responses of any Kafka. No request here creates a topic."""

import time
from collections import Counter, defaultdict
from collections.abc import Callable, Collection, Iterable, Mapping
from contextlib import suppress
from typing import TYPE_CHECKING, Any

from pykbroker.broker.metadata import topic_names
from pykbroker.cli.client.connection import check
from pykbroker.cli.client.screen import Failure, missing, remark
from pykbroker.ids import TopicPartition
from pykbroker.protocol.apis import ApiKey
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.text import words
from pykbroker.workbench.client import Client, errors
from pykbroker.workbench.client.offsets import END, START, Offsets, by_leader, entries_of, list_offsets
from pykbroker.workbench.serde.position import Position
from pykbroker.workbench.state import model
from pykbroker.workbench.state.model import Partition, Topic

if TYPE_CHECKING:
    from pykbroker.protocol.enums import ConfigResourceType
    from pykbroker.protocol.messages.metadata import MetadataResponseTopic
    from pykbroker.workbench.state.counting import Tally
    from pykbroker.workbench.state.progress import Counted, Range

# The limits of counting records. They keep a listing quick on a large or remote cluster.
_COUNT_BYTES, _COUNT_PARTITIONS, _COUNT_SECONDS = 16 * 2**20, 2_000, 3.0
_FETCH_BYTES = 2**20  # from one partition in one request
_USUAL_RECORD_BYTES, _LARGE_RECORD_BYTES = 100, 2**16
_FIRST_METADATA_WITH_OPERATIONS = 8


def find(kafka: Client, names: Iterable[str] | None = None) -> dict[str, Topic]:
    """Returns the existing topics among `names`, or all topics if `names` is None. Offsets are not filled in."""
    topics = {}
    for entry in kafka.metadata(names).topics:
        name = entry.name or ""
        if entry.error_code == ErrorCode.INVALID_TOPIC_EXCEPTION:
            is_glob = "*" in name or "?" in name
            advice = "write each name in full, without wildcards" if is_glob else "use up to 249 of a-z A-Z 0-9 . _ -"
            raise Failure(f"{words.name(name)} is not a valid topic name: {advice}")
        if entry.error_code not in (ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, ErrorCode.LEADER_NOT_AVAILABLE):
            check(name, entry.error_code)
            topics[name] = topic_of(entry)
    return dict(sorted(topics.items()))


def topic_of(entry: MetadataResponseTopic) -> Topic:
    partitions = {
        partition.partition_index: Partition(partition.leader_id, partition.replica_nodes, partition.isr_nodes)
        for partition in entry.partitions
    }
    return Topic(entry.name or "", entry.is_internal, dict(sorted(partitions.items())), str(entry.topic_id))


def is_hidden(topic: Topic) -> bool:
    """Returns whether commands leave the topic out unless the user names it."""
    return topic.is_internal or topic_names.is_hidden(topic.name)


def if_available[T](kafka: Client, attempt: Callable[[], T], subject: str) -> T | None:
    """Returns the result of an optional request, or None if the broker does not support it or rejects it."""
    try:
        return kafka.retry_optional(attempt, subject)
    except errors.BrokerError:
        return None


def require(kafka: Client, names: list[str]) -> list[Topic]:
    """Returns the topics. Raises Failure if one does not exist."""
    topics = find(kafka, names)
    for name in names:
        if name not in topics:
            raise missing("topic", name, find(kafka))
    return list(topics.values())


def with_leader(topics: Iterable[Topic]) -> list[TopicPartition]:
    return [TopicPartition(topic.name, n) for topic in topics for n, own in topic.partitions.items() if own.leader >= 0]


def skip_unreachable_brokers(kafka: Client) -> errors.ConnectionFailed | None:
    """Makes the functions here leave out listed brokers that stay unreachable. Returns the error of one, if any.

    Raises that error if no broker is reachable.
    """
    failures: dict[int, errors.ConnectionFailed] = {}

    def attempt() -> None:
        failures.clear()
        for broker in kafka.fetch_metadata([]).brokers:
            try:
                kafka.connection(broker.node_id)
            except errors.ConnectionFailed as failure:
                failures[broker.node_id] = failure
        if failures:
            raise failures[min(failures)]

    try:
        kafka.retry(attempt, purpose="the brokers")
    except errors.ConnectionFailed as error:
        if not 0 < len(failures) < len(kafka.listed):
            raise
        # A broker may have been fenced while the connection attempt timed out.
        kafka.skipped = {broker.node_id for broker in kafka.metadata([]).brokers} & failures.keys()
        return error if kafka.skipped else None
    return None


def _with_reachable_leader(kafka: Client, topics: list[Topic]) -> list[TopicPartition]:
    leaders = {(topic.name, number): own.leader for topic in topics for number, own in topic.partitions.items()}
    return [partition for partition in with_leader(topics) if leaders[partition] not in kafka.skipped]


def chosen(topics: Iterable[Topic], numbers: list[int] | None = None) -> list[TopicPartition]:
    """Returns partitions `numbers` (default: all) of each topic. Raises Failure if one is missing or has no leader."""
    partitions = []
    for topic in topics:
        for number in sorted(set(numbers or range(len(topic.partitions)))):
            if number not in topic.partitions:
                raise Failure(
                    f"{topic.name} has no partition {number}: its last partition is {len(topic.partitions) - 1}"
                )
            if topic.partitions[number].leader < 0:
                raise Failure(f"partition {number} of {topic.name} has no leader: start the brokers that hold it")
            partitions.append(TopicPartition(topic.name, number))
    return partitions


def with_offsets(kafka: Client, topics: list[Topic]) -> list[Topic]:
    """Adds the offsets of the partitions that have a leader. Their `records_end` is the high watermark."""
    led = _with_reachable_leader(kafka, topics)
    starts, ends = list_offsets(kafka, led, START), list_offsets(kafka, led, END)
    by_name = {topic.name: topic._replace(partitions=dict(topic.partitions)) for topic in topics}
    for key, end in ends.items():
        by_name[key.topic].set_offsets(key.partition, model.Offsets(starts[key], end, end))
    return list(by_name.values())


def with_counts(kafka: Client, topics: list[Topic], known_sizes: Mapping[tuple[str, int], int]) -> list[Topic]:
    """Adds the offsets and the record counts of the partitions that have a leader. `known_sizes` is from sizes()."""
    counted = {topic.name: topic for topic in with_offsets(kafka, topics)}
    starts = {
        TopicPartition(name, number): [offsets.start]
        for name, topic in counted.items()
        for number, offsets in topic.offsets.items()
    }
    add_counts(kafka, counted, starts, known_sizes)
    return list(counted.values())


def counted(kafka: Client, topics: list[Topic]) -> list[Topic]:
    """Works like with_counts(), for a caller that does not need the sizes."""
    return with_counts(kafka, topics, sizes(kafka, topics))


def add_counts(
    kafka: Client,
    topics: Mapping[str, Topic],
    wanted: Mapping[TopicPartition, Collection[int]],
    known_sizes: Mapping[tuple[str, int], int] | None = None,
) -> None:
    """Counts the records from the wanted offsets on, and adds the counts to the topics, which must have offsets.

    Kafka has no request for that, so the batches are fetched. The counts stay upper bounds where that exceeds the
    limits, is denied or fails.
    """
    ends = {key: own.end for key in wanted if (own := topics[key.topic].partitions[key.partition].offsets)}
    ranges = {key: (min(wanted[key]), end) for key, end in ends.items()}
    for key, (tally, stable) in _tallies(kafka, topics, ranges, known_sizes or {}).items():
        counts = {offset: tally.count(offset, stable, ends[key]) for offset in wanted[key]}
        topics[key.topic].add_counts(key.partition, counts)


def count_ranges(kafka: Client, wanted: Mapping[TopicPartition, list[Range]]) -> dict[TopicPartition, Counted]:
    """Returns what each range contains. The counts may be upper bounds, as those of add_counts()."""
    names = {key.topic for key, own in wanted.items() if own}
    topics = {topic.name: topic for topic in with_offsets(kafka, list(find(kafka, names).values()))} if names else {}
    known = {TopicPartition(name, n): own for name, topic in topics.items() for n, own in topic.offsets.items()}
    existing = {key: {part: part for part in own} for key, own in wanted.items()}
    for key in existing.keys() & known.keys():
        start, end = known[key][:2]
        existing[key] = {(low, high): (max(low, start), min(high, end)) for low, high in wanted[key]}
    ranges = {
        key: (min(low for low, _ in own.values()), max(high for _, high in own.values()))
        for key, own in existing.items()
        if own and key in known
    }
    tallies = _tallies(kafka, topics, ranges, {})

    def contents(key: TopicPartition, low: int, high: int) -> model.Contents:
        if key not in tallies:
            return model.Contents.uncounted(max(high - low, 0))
        tally, stable = tallies[key]
        return tally.contents(low, stable, high)

    return {key: {part: contents(key, *bounds) for part, bounds in own.items()} for key, own in existing.items()}


def _tallies(
    kafka: Client,
    topics: Mapping[str, Topic],
    ranges: Mapping[TopicPartition, Range],
    known_sizes: Mapping[tuple[str, int], int],
) -> dict[TopicPartition, tuple[Tally, int]]:
    """Reads the headers in as many ranges as fit the limits. Returns each tally with the range's last stable offset."""
    from pykbroker.workbench.state.counting import Tally

    spans = {key: high - low for key, (low, high) in ranges.items() if low < high}
    tallies = {key: Tally(ranges[key][0]) for key in _affordable(spans, known_sizes)}
    leaders = {key: topics[key.topic].partitions[key.partition].leader for key in tallies}
    stable = {key: ranges[key][1] for key in tallies}
    with kafka.clone(_COUNT_SECONDS) as client:
        client.client_id += "-count"  # keeps these fetches from counting as those of a consumer with this client id
        # A failure needs no notice, because the output marks each count that is not exact.
        with suppress(errors.ClientError):
            _fetch_headers(client, tallies, leaders, stable)
    return {key: (tally, stable[key]) for key, tally in tallies.items()}


def _affordable(spans: Offsets, known_sizes: Mapping[tuple[str, int], int]) -> list[TopicPartition]:
    """Returns the partitions of as many topics as fit the limits, smallest topic first. `spans` are in offsets."""
    estimates, by_name = Counter[str](), defaultdict(list)
    for key, span in spans.items():
        # A partition's size may include records that were deleted.
        size = min(known_sizes[key], span * _LARGE_RECORD_BYTES) if key in known_sizes else span * _USUAL_RECORD_BYTES
        estimates[key.topic] += size
        by_name[key.topic].append(key)
    partitions: list[TopicPartition] = []
    left = _COUNT_BYTES
    for name in sorted(estimates, key=estimates.__getitem__):
        if estimates[name] <= left and len(partitions) + len(by_name[name]) <= _COUNT_PARTITIONS:
            left -= estimates[name]
            partitions += by_name[name]
    return partitions


def _fetch_headers(kafka: Client, tallies: Mapping[TopicPartition, Tally], leaders: Offsets, stable: Offsets) -> None:
    """Advances each tally to its offset in `stable`, which it lowers to the partition's last stable offset."""
    from pykbroker.workbench.client import fetch
    from pykbroker.workbench.state.counting import headers_of

    left, deadline = _COUNT_BYTES, time.monotonic() + _COUNT_SECONDS
    denied = _unreadable(kafka, {key.topic for key in tallies})
    pending = {key: tally for key, tally in tallies.items() if key.topic not in denied}
    while pending and left > 0 and time.monotonic() < deadline:
        leader = leaders[next(iter(pending))]
        positions = {key: tally.end for key, tally in pending.items() if leaders[key] == leader}
        request = fetch.request(positions, _FETCH_BYTES, max_bytes=left, isolation_level=1)
        response = kafka.send_once(request, leader, max_version=fetch.LAST_VERSION_WITH_NAMES)
        for topic in response.responses:
            for entry in topic.partitions:
                key, data = TopicPartition(topic.topic, entry.partition_index), entry.records or b""
                left -= len(data)
                if not entry.error_code:
                    aborted = [(own.producer_id, own.first_offset) for own in entry.aborted_transactions or ()]
                    tallies[key].take(headers_of(data), aborted)
                    if entry.last_stable_offset >= 0:
                        stable[key] = min(stable[key], entry.last_stable_offset)
                if entry.error_code or tallies[key].end >= stable[key]:
                    pending.pop(key, None)
        # Only the first batch of a response may exceed the size limit, so a partition may have to wait for its turn.
        if all(tallies[key].end == offset and key in pending for key, offset in positions.items()):
            pending = {key: tally for key, tally in pending.items() if key not in positions}


def _unreadable(kafka: Client, names: Collection[str]) -> set[str]:
    """Returns the topics that ACLs do not let this user read. The broker would log a fetch from them as denied."""
    from pykbroker.protocol.enums import AclOperation
    from pykbroker.protocol.messages.metadata import MetadataRequest, MetadataRequestTopic

    if not names or kafka.connection(None).version(ApiKey.METADATA) < _FIRST_METADATA_WITH_OPERATIONS:
        return set()
    entries = [MetadataRequestTopic(name=name) for name in names]
    response = kafka.send_once(MetadataRequest(entries, False, include_topic_authorized_operations=True))
    # Some services report no operations: a negative number, or 0 although they allow describing the topic.
    reported = {topic.name: bits for topic in response.topics if (bits := topic.topic_authorized_operations) > 0}
    return {name for name, bits in reported.items() if not bits & 1 << AclOperation.READ}


def offsets_at(kafka: Client, position: Position, ends: Offsets) -> Offsets:
    if position.kind == "time":
        at_time = list_offsets(kafka, ends, position.number)
        return {
            partition: at_time[partition] if 0 <= at_time[partition] < end else end for partition, end in ends.items()
        }
    starts = list_offsets(kafka, ends, START)
    return {partition: position.within(starts[partition], end) for partition, end in ends.items()}


def sizes(kafka: Client, topics: list[Topic]) -> dict[tuple[str, int], int]:
    """Returns the size in bytes of each partition's largest replica, where the broker reports it to this user."""
    from pykbroker.protocol.messages.describe_log_dirs import DescribableLogDirTopic, DescribeLogDirsRequest

    if not topics:
        return {}
    request = DescribeLogDirsRequest([DescribableLogDirTopic(topic.name, list(topic.partitions)) for topic in topics])
    largest: dict[tuple[str, int], int] = {}
    for response in (if_available(kafka, lambda: kafka.send_to_all_once(request), "log directories") or {}).values():
        for folder in response.results:
            for partition, entry in entries_of(folder.topics):
                largest[partition] = max(largest.get(partition, 0), entry.partition_size)
    return largest


def configs(kafka: Client, name: str, *, with_defaults: bool = False) -> dict[str, str]:
    """Returns the topic's config overrides, or all its configs `with_defaults`. Empty if they are not reported."""
    from pykbroker.protocol.enums import ConfigResourceType, ConfigSource

    return {
        entry.name: entry.value
        for entry in sorted(_configs(kafka, ConfigResourceType.TOPIC, name), key=lambda entry: entry.name)
        if entry.value is not None and (with_defaults or entry.config_source == ConfigSource.TOPIC_CONFIG)
    }


def broker_configs(kafka: Client, names: list[str]) -> dict[str, str]:
    """Returns configs of the broker with the lowest id, as far as it reports them."""
    from pykbroker.protocol.enums import ConfigResourceType

    broker = min(broker.node_id for broker in kafka.metadata([]).brokers)
    entries = _configs(kafka, ConfigResourceType.BROKER, str(broker), names)
    return {entry.name: entry.value for entry in entries if entry.name in names and entry.value}


def _configs(kafka: Client, kind: ConfigResourceType, name: str, keys: list[str] | None = None) -> list[Any]:
    """Returns the entries of DescribeConfigs. There are none if the broker lacks or rejects the request."""
    from pykbroker.workbench.client.admin import describe_configs

    def attempt() -> list[Any]:
        result = describe_configs(kafka, kind, name, keys)
        errors.check(result.error_code, result.error_message)
        return list(result.configs)

    return if_available(kafka, attempt, f"{kind.name.lower()} configs") or []


def producers(kafka: Client, topic: Topic) -> dict[int, int] | None:
    """Returns the last timestamp of each idempotent producer, by id. None if DescribeProducers is unavailable."""
    from pykbroker.protocol.messages.describe_producers import DescribeProducersRequest, TopicRequest

    def attempt() -> dict[int, int]:
        timestamps = []
        for leader, own in by_leader(kafka, dict.fromkeys(_with_reachable_leader(kafka, [topic]))).items():
            request = DescribeProducersRequest([TopicRequest(topic.name, [number for _, number in own])])
            for _, entry in entries_of(kafka.send_once(request, leader).topics):
                errors.check(entry.error_code, entry.error_message)
                timestamps += [(producer.producer_id, producer.last_timestamp) for producer in entry.active_producers]
        return dict(sorted(timestamps))

    return if_available(kafka, attempt, "producers")


def remark_on_open_transactions(kafka: Client, partitions: list[TopicPartition]) -> None:
    """Prints a notice if open transactions hide records from read_committed consumers."""
    ends, stable = list_offsets(kafka, partitions, END), list_offsets(kafka, partitions, END, "read_committed")
    if hidden := sum(max(0, ends[partition] - stable[partition]) for partition in partitions):
        remark(f"An open transaction hides the last {words.count(hidden, 'record')} from read_committed consumers.")
