"""Hashes the ids, partitions and racks of a group's topics, to detect changes (Utils.computeGroupHash, KIP-1101)."""

from collections.abc import Callable, Iterable
from typing import TYPE_CHECKING

from pykbroker.broker.coordinator.group.modern.member import MANY_TOPICS

if TYPE_CHECKING:
    from pykbroker.broker.metadata.image import MetadataImage
    from pykbroker.broker.metadata.topics import TopicImage, TopicsImage

_MAGIC = b"\0"
# Maximum number of cached topic hashes. Most brokers have fewer topics.
_MAX_CACHED_TOPICS = 10_000
_GROUPS = 100  # maximum number of cached subscription hashes


class MetadataHasher:
    """Computes metadata hashes, cached per topic and per large subscription.

    A thread may compute a hash in advance, so that the event loop finds it in the cache.
    """

    __slots__ = ("_groups", "_image", "_known", "_latest")

    def __init__(self, image: Callable[[], MetadataImage]) -> None:
        self._image = image
        self._known: dict[str, tuple[TopicImage, int]] = {}
        self._groups: dict[frozenset[str], tuple[TopicsImage, int]] = {}
        self._latest: TopicsImage | None = None

    def group_hash(self, topics: Iterable[str]) -> int:
        """Returns the combined hash of those `topics` that exist."""
        image = self._image()
        names = image.topics.existing(frozenset(topics))
        if len(names) <= MANY_TOPICS:
            return self._hash(image, names)
        known = self._groups.get(names)
        if known is not None and known[0] is image.topics:
            return known[1]
        value = self._hash(image, names)
        if self._latest is not image.topics or len(self._groups) >= _GROUPS:
            self._latest = image.topics
            self._groups.clear()
        self._groups[names] = image.topics, value
        return value

    def _hash(self, image: MetadataImage, topics: frozenset[str]) -> int:
        """Returns the combined hash of `topics`, which must all exist."""
        if not topics:
            return 0
        return xxh3_64(b"".join(int64(self._topic_hash(image, name)) for name in sorted(topics)))

    def _topic_hash(self, image: MetadataImage, name: str) -> int:
        topic = image.topics.by_name[name]
        known = self._known.get(name)
        if known is not None and known[0] is topic:
            return known[1]
        if len(self._known) >= _MAX_CACHED_TOPICS:
            self._known.clear()
        value = topic_hash(image, topic)
        self._known[name] = topic, value
        return value


def topic_hash(image: MetadataImage, topic: TopicImage) -> int:
    """Returns the XXH3 hash of one topic, with the same input bytes as in Kafka."""
    data = bytearray(_MAGIC)
    data += int64(int.from_bytes(topic.id[:8], "big", signed=True))
    data += int64(int.from_bytes(topic.id[8:], "big", signed=True))
    data += string(topic.name) + int32(len(topic.partitions))
    for index in range(len(topic.partitions)):
        data += int32(index)
        for rack in sorted(_racks(image, topic, index)):
            data += int32(len(rack)) + string(rack)
    return xxh3_64(bytes(data))


def _racks(image: MetadataImage, topic: TopicImage, index: int) -> list[str]:
    partition = topic.partitions.get(index)
    replicas = partition.replicas if partition is not None else ()
    racks = (image.brokers[replica].rack for replica in replicas if replica in image.brokers)
    return [rack for rack in racks if rack]


def xxh3_64(data: bytes) -> int:
    """Returns the unseeded XXH3 hash as a signed long. The functions below encode input as Kafka's hash4j does."""
    from xxhash import xxh3_64_digest

    return int.from_bytes(xxh3_64_digest(data), "big", signed=True)


def int32(value: int) -> bytes:
    return value.to_bytes(4, "little", signed=True)


def int64(value: int) -> bytes:
    return value.to_bytes(8, "little", signed=True)


def string(text: str) -> bytes:
    encoded = text.encode("utf-16-le", "surrogatepass")
    return encoded + int32(len(encoded) // 2)
