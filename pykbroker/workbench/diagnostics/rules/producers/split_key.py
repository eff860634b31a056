"""Two producers send one key to different partitions of a topic, because their partitioners differ.

One producer must use a known hash: murmur2, CRC32 or FNV-1a. If the partitions have different leaders, both must. A
leader that sees both producers then computes where the other one would send a key, and looks for the key there.
"""

from collections import defaultdict
from dataclasses import dataclass, field
from itertools import islice
from typing import NamedTuple

from pykbroker.events.topics import PartitionsAdded, TopicsDeleted
from pykbroker.ids import TopicPartition
from pykbroker.protocol.apis import ApiKey
from pykbroker.text import words
from pykbroker.workbench.diagnostics.batches import stored_batches
from pykbroker.workbench.diagnostics.recent import Recent
from pykbroker.workbench.diagnostics.remote.facts import MAX_KEY_BYTES, Keys
from pykbroker.workbench.diagnostics.requests import Closed, Peer, SampledRequest, SampledResponse
from pykbroker.workbench.diagnostics.rule import Finding, Findings, Over, Rule
from pykbroker.workbench.diagnostics.view import View
from pykbroker.workbench.serde.partitioners import CRC32, PARTITIONERS, Partitioner, default_of
from pykbroker.workbench.state.topics import led_logs

_MAX_RECORDS = 64  # records read per request
_MAX_TOPICS = 100
_MAX_PRODUCERS = 6  # producers tracked per topic
_MAX_KEYS = 64  # keys kept per producer
_MAX_BYTES = 8 * 1024  # total key bytes kept per producer
_MAX_HASHED_KEYS = 12  # keys used to recognise a partitioner
_MAX_COMPARISONS = 4  # pairs of producers compared per sweep
_MAX_SEARCHED_PARTITIONS = 2  # partitions of other leaders that are searched for one producer's keys
_HEAD_START = 5.0  # seconds by which a producer may have reached another leader first
_MAX_EARLIER_PARTITIONS = 256
_MIN_ODDS = 25  # required odds against the keys matching a hash function by chance
_MIN_SPLIT_KEYS = 3  # how many keys must go to different partitions if one of the partitioners is unknown
_REMEMBERED = 3600.0  # seconds
_EPISODE_SECONDS = 300.0

_Connection = tuple[str, int, int]


@dataclass(eq=False)
class _Producer:
    """One connection that writes to one topic. `keys` maps its first keys to their partitions.

    `default` is its library's default partitioner. `ignores_keys` is true if it has sent one key to two partitions.
    """

    peer: Peer
    default: Partitioner | None
    first_seen_at: float
    seen_at: float
    keys: dict[bytes, int] = field(default_factory=dict)
    size: int = 0
    ignores_keys: bool = False

    def remember(self, key: bytes, partition: int) -> None:
        if key in self.keys:
            self.ignores_keys |= self.keys[key] != partition
        elif len(self.keys) < _MAX_KEYS and self.size + len(key) <= _MAX_BYTES:
            self.keys[key] = partition
            self.size += len(key)


class _Split(NamedTuple):
    """A key that the producer `earlier` sent to one partition, and `later` sent to another `partition`."""

    key: bytes
    partition: int
    earlier: _Producer
    later: _Producer


class _Side(NamedTuple):
    """One of two producers that sent the same key to different partitions.

    `partition` is where it sent that key. `samples` maps some of its keys to their partitions.
    """

    producer: _Producer
    partition: int
    samples: dict[bytes, int]
    partitioner: Partitioner | None


class SplitKey(Rule):
    """Reports only if at least one partitioner is recognised, because manual partitioning looks the same."""

    APIS = (ApiKey.API_VERSIONS, ApiKey.PRODUCE)
    EVENTS = (Closed, TopicsDeleted, PartitionsAdded)

    def __init__(self) -> None:
        self._defaults: Recent[_Connection, Partitioner | None] = Recent(2000)
        self._topics: Recent[str, Recent[_Connection, _Producer]] = Recent(_MAX_TOPICS)
        self._splits: Recent[tuple[str, frozenset[_Producer]], _Split] = Recent(50)
        # In a cluster, the pairs of producers that have new keys, with the time of the latest.
        self._pairs: Recent[tuple[str, frozenset[_Producer]], float] = Recent(50)
        self._reported: Recent[str, tuple[Finding, float]] = Recent(_MAX_TOPICS)  # with the time of the latest split

    def on_request(self, sampled: SampledRequest, view: View) -> Findings:
        if sampled.key == ApiKey.API_VERSIONS and sampled.request and sampled.request.client_software_name:
            self._defaults[sampled.peer.connection] = default_of(sampled.request.client_software_name)
        return ()

    def on_response(self, sampled: SampledResponse, view: View) -> Findings:
        batches = stored_batches(sampled, view) if sampled.key == ApiKey.PRODUCE else []
        for batch in batches:
            topic, partition = batch.partition
            if _partition_count(topic, view) > 1:
                records = batch.first_records(_MAX_RECORDS // len(batches))
                # Empty keys are skipped, because librdkafka sends them to a random partition.
                if keys := [record.key for record in records if record.key and len(record.key) <= MAX_KEY_BYTES]:
                    self._compare(topic, partition, keys, sampled.sampled_request.peer, view)
        return ()

    def _compare(self, topic: str, partition: int, keys: list[bytes], peer: Peer, view: View) -> None:
        producers = self._topics[topic] = self._topics.get(topic) or Recent(_MAX_PRODUCERS)
        producer = producers.get(peer.connection)
        if producer is None or producer.peer != peer:
            producer = _Producer(peer, self._defaults.get(peer.connection, default_of(peer.client)), view.now, view.now)
        producers[peer.connection], producer.seen_at = producer, view.now
        others = [
            other_producer
            for other_producer in producers.values()
            if other_producer is not producer and view.now - other_producer.seen_at <= _REMEMBERED
        ]
        known = len(producer.keys)
        for key in keys:
            producer.remember(key, partition)
            for other in others:
                if other.keys.get(key, partition) != partition:
                    self._splits.setdefault(
                        (topic, frozenset((other, producer))), _Split(key, partition, other, producer)
                    )
        if view.is_cluster and len(producer.keys) > known:
            for other in others:
                self._pairs[topic, frozenset((other, producer))] = view.now

    def on_event(self, event: object, view: View) -> Findings:
        if isinstance(event, Closed):
            self._defaults.pop(event.peer.connection, None)
            # Forget the closed producer, so that it is not compared with itself when it restarts with the advised
            # config.
            for topic in self._reported:
                if topic in self._topics:
                    self._topics[topic].pop(event.peer.connection, None)
        elif isinstance(event, (TopicsDeleted, PartitionsAdded)):
            for topic in event.names:
                self._forget(topic)
                if isinstance(event, TopicsDeleted):
                    self._reported.pop(topic, None)
                    yield Over(topic)

    def sweep(self, view: View) -> Findings:
        for subject, at in list(islice(self._pairs.items(), _MAX_COMPARISONS)):
            if (splits := _splits_between_leaders(*subject, at, view)) is not None:
                del self._pairs[subject]
                if splits:
                    self._splits.setdefault(subject, splits[0])
        for _ in range(_MAX_COMPARISONS):
            if not self._splits:
                break
            (topic, _), split = self._splits.popitem(last=False)
            if sides := _disagreeing(split, _partition_count(topic, view)):
                self._forget(topic)
                self._reported[topic] = _diagnosis(topic, split.key, *sides), view.now
        # An episode ends with the first sweep that does not repeat it, and a split is seen only now and then.
        for topic, (finding, seen_at) in list(self._reported.items()):
            if view.now - seen_at > _EPISODE_SECONDS:
                del self._reported[topic]
            else:
                yield finding

    def _forget(self, topic: str) -> None:
        self._topics.pop(topic, None)
        for waiting in (self._splits, self._pairs):
            for subject in [subject for subject in waiting if subject[0] == topic]:
                del waiting[subject]


def _partition_count(name: str, view: View) -> int:
    topic = view.broker.image.topics.get(name)
    return 0 if topic is None else len(topic.partitions)


def _splits_between_leaders(topic: str, pair: frozenset[_Producer], at: float, view: View) -> list[_Split] | None:
    """Returns the keys of each producer that another leader has where the other producer's partitioner puts them.

    Returns None until the other leaders have responded. Queries them only if two different partitioners are recognised.
    """
    if (count := _partition_count(topic, view)) < 2 or any(producer.ignores_keys for producer in pair):
        return []
    one, two = (_side(producer, *next(iter(producer.keys.items())), count) for producer in pair)
    if one.partitioner is None or two.partitioner is None or one.partitioner is two.partitioner:
        return []
    own = {number for number, _ in led_logs(view.broker, topic)}
    since = min(producer.first_seen_at for producer in pair) - _HEAD_START
    searches: list[tuple[Keys, list[_Split]]] = []
    for sender, other, partitioner in ((one, two, two.partitioner), (two, one, one.partitioner)):
        by_partition = defaultdict(list)
        for key, sent_to in islice(sender.producer.keys.items(), _MAX_HASHED_KEYS):
            if (number := partitioner.partition(key, count)) != sent_to and number not in own:
                by_partition[number].append(_Split(key, number, sender.producer, other.producer))
        for number, splits in islice(by_partition.items(), _MAX_SEARCHED_PARTITIONS):
            searches.append((Keys(TopicPartition(topic, number), since), splits))
    results = [view.facts.get(query, at) for query, _ in searches]
    if None in results:
        return None
    found = []
    for (query, splits), result in zip(searches, results, strict=True):
        view.facts.forget(query)
        found += [split for split in splits if result and split.key in (result.value or ())]
    return found


def _disagreeing(split: _Split, partitions: int) -> tuple[_Side, _Side] | None:
    """Returns the producer to keep and the producer to reconfigure, or None if partitioners are not the cause."""
    if partitions < 2 or split.earlier.ignores_keys or split.later.ignores_keys:
        return None
    sides = (
        _side(split.earlier, split.key, split.earlier.keys[split.key], partitions),
        _side(split.later, split.key, split.partition, partitions),
    )
    stays, changes = sorted(sides, key=lambda side: (*PARTITIONERS, None).index(side.partitioner))
    if stays.partitioner is None:
        return None
    if all(side.partitioner is side.producer.default is not None for side in sides):
        return stays, changes
    if _has_old_metadata(stays, changes, partitions) or _has_old_metadata(changes, stays, partitions):
        return None
    if changes.partitioner is None and not _looks_like_partitioner(changes, stays.producer):
        return None
    return stays, changes


def _side(producer: _Producer, key: bytes, partition: int, partitions: int) -> _Side:
    samples = dict(islice(producer.keys.items(), _MAX_HASHED_KEYS)) | {key: partition}
    fitting = [
        partitioner
        for partitioner in PARTITIONERS
        if all(partitioner.partition(key, partitions) == at for key, at in samples.items())
    ]
    if producer.default in fitting:
        return _Side(producer, partition, samples, producer.default)
    is_certain = len(fitting) == 1 and len(samples) > 1 and partitions ** len(samples) >= _MIN_ODDS
    return _Side(producer, partition, samples, fitting[0] if is_certain else None)


def _has_old_metadata(side: _Side, other: _Side, partitions: int) -> bool:
    """Returns whether `side` uses the partitioner of `other` with a partition count that the topic had before."""
    if other.partitioner is None or side.partitioner is side.producer.default is not None:
        return False
    hashes = [(other.partitioner.hash(key), partition) for key, partition in side.samples.items()]
    counts = range(max(side.samples.values()) + 1, _MAX_EARLIER_PARTITIONS + 1)
    return any(all(value % count == at for value, at in hashes) for count in counts if count != partitions)


def _looks_like_partitioner(side: _Side, other: _Producer) -> bool:
    """Returns whether `side` seems to use a partitioner that differs from that of `other`.

    It must have another client.id, use several partitions, and send several keys to other partitions than `other`.
    """
    keys = side.producer.keys
    split_keys = sum(other.keys.get(key, partition) != partition for key, partition in keys.items())
    return (
        side.producer.peer.client != other.peer.client and len(set(keys.values())) > 1 and split_keys >= _MIN_SPLIT_KEYS
    )


def _diagnosis(topic: str, key: bytes, stays: _Side, changes: _Side) -> Finding:
    assert stays.partitioner is not None
    first, second = _label(stays, changes), _label(changes, stays)
    other = (
        "another partitioner, or chooses partitions itself" if changes.partitioner is None else changes.partitioner.name
    )
    remedy = f"Configure the same partitioner in {second}"
    if changes.producer.default is CRC32 and changes.partitioner is not None:
        remedy = f"Set partitioner={stays.partitioner.librdkafka_name} in {second}"
    text = (
        f"Key {words.key(key)} of {words.name(topic)} arrives in partition {stays.partition} from {first} and in "
        f"partition {changes.partition} from {second}, so its records have no common order. "
        f"Probably the first uses {stays.partitioner.name} and the second {other}. {remedy}."
    )
    return Finding(topic, text, topic=topic, client=changes.producer.peer.client or None)


def _label(side: _Side, other: _Side) -> str:
    """Returns a client's name, with its address if the client.id does not identify it."""
    peer = side.producer.peer
    name = f"client {words.name(peer.client)}" if peer.client else "a client"
    return name if peer.client and peer.client != other.producer.peer.client else f"{name} at {peer.host}:{peer.port}"
