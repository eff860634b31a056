"""Assigns each followed partition to one fetcher, by leader and hash. (AbstractFetcherManager)"""

from collections import Counter
from collections.abc import Callable, Iterable
from typing import TYPE_CHECKING

from pykbroker.broker.replica.fetcher.fetch_session_handler import Key
from pykbroker.broker.replica.fetcher.fetcher import BeforeAppend, Environment, Fetcher, key_of
from pykbroker.errors import KafkaError
from pykbroker.isolation.kit import get_logger
from pykbroker.protocol.hashes import java_string_hash

if TYPE_CHECKING:
    from pykbroker.broker.replica.partition import Partition
    from pykbroker.ids import TopicPartition

logger = get_logger(__name__)
_POSITIVE = 0x7FFFFFFF


class ReplicaFetcherManager:
    """Owns the fetchers, and calls `on_fetcher` to start each new one's loop.

    `failed` holds the partitions that are not fetched until their leader epoch changes.
    """

    def __init__(self, environment: Environment, num_fetchers: int) -> None:
        self.on_fetcher: Callable[[Fetcher], None] = _ignore
        self.fetchers: dict[tuple[int, int], Fetcher] = {}
        self.failed: dict[Key, Partition] = {}
        self._environment = environment
        self._num_fetchers = num_fetchers
        self._fetcher_of: dict[Key, Fetcher] = {}
        self._paused: Counter[Key] = Counter()
        self._before_append: BeforeAppend | None = None

    def add(self, partition: Partition) -> None:
        """Starts fetching the partition from its log end offset, unless it has no leader or is paused."""
        self.remove([partition])
        key, leader_id = key_of(partition), partition.image.leader
        if leader_id < 0 or key in self._paused:
            return
        fetcher = self._fetcher_for(leader_id, partition.topic_partition)
        try:
            fetcher.add(partition)
        except KafkaError as error:
            logger.error("Cannot replicate %s: %s", partition.topic_partition, error)
            self.failed[key] = partition
            return
        self._fetcher_of[key] = fetcher

    def remove(self, partitions: Iterable[Partition]) -> None:
        for partition in partitions:
            key = key_of(partition)
            self.failed.pop(key, None)
            fetcher = self._fetcher_of.pop(key, None)
            if fetcher is not None:
                fetcher.remove([key])

    def pause(self, partition: Partition) -> None:
        """Stops fetching the partition until a matching resume(). The test kit uses this to make a replica lag."""
        self._paused[key_of(partition)] += 1
        self.remove([partition])

    def resume(self, partition: Partition) -> None:
        """Undoes one call of `pause`. If the partition is still a follower, the caller must then call `add`."""
        self._paused -= Counter([key_of(partition)])

    def slow_down(self, before_append: BeforeAppend | None) -> None:
        """Sets Fetcher.before_append on all current and future fetchers."""
        self._before_append = before_append
        for fetcher in self.fetchers.values():
            fetcher.before_append = before_append

    def close_idle(self) -> None:
        """Closes the fetchers that have no partitions. Call it after a whole batch of changes."""
        for where, fetcher in list(self.fetchers.items()):
            if not fetcher.followers:
                del self.fetchers[where]
                fetcher.close()

    def resize(self, num_fetchers: int) -> None:
        """Redistributes the partitions after num.replica.fetchers has changed."""
        if num_fetchers == self._num_fetchers:
            return
        logger.info("Changing the number of fetchers per leader to %d (was %d)", num_fetchers, self._num_fetchers)
        self._num_fetchers = num_fetchers
        partitions = [
            follower.partition for fetcher in self.fetchers.values() for follower in fetcher.followers.values()
        ]
        for partition in partitions:
            self.add(partition)
        self.close_idle()

    def fetcher_of(self, partition: Partition) -> Fetcher | None:
        return self._fetcher_of.get(key_of(partition))

    def shut_down(self) -> None:
        """Closes all fetchers."""
        for fetcher in self.fetchers.values():
            fetcher.close()
        self.fetchers.clear()
        self._fetcher_of.clear()

    def _fetcher_for(self, leader_id: int, tp: TopicPartition) -> Fetcher:
        fetcher_id = fetcher_id_of(tp, self._num_fetchers)
        fetcher = self.fetchers.get((leader_id, fetcher_id))
        if fetcher is None:
            fetcher = self.fetchers[leader_id, fetcher_id] = Fetcher(leader_id, fetcher_id, self._environment)
            fetcher.on_failed = self._on_failed
            fetcher.before_append = self._before_append
            self.on_fetcher(fetcher)
        return fetcher

    def _on_failed(self, partition: Partition) -> None:
        key = key_of(partition)
        self._fetcher_of.pop(key, None)
        self.failed[key] = partition


def fetcher_id_of(tp: TopicPartition, num_fetchers: int) -> int:
    """Returns the id of the partition's fetcher, by hash (getFetcherId)."""
    return ((31 * java_string_hash(tp.topic) + tp.partition) & _POSITIVE) % num_fetchers


def _ignore(_: object) -> None:
    return
