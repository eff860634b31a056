"""A running broker has replicas that stay out of sync.

Every broker reports this, even for partitions that it does not store. The metadata shows which replicas are out of
sync, and a query to their broker shows whether they make progress.
"""

from pykbroker.broker.metadata.image import MetadataImage
from pykbroker.ids import TopicPartition
from pykbroker.text import words
from pykbroker.text.addresses import host_and_port
from pykbroker.workbench.diagnostics import replication
from pykbroker.workbench.diagnostics.remote.facts import ReplicaEnds
from pykbroker.workbench.diagnostics.rule import Finding, Findings, Over, Rule
from pykbroker.workbench.diagnostics.view import View

_QUERY_AFTER = 5.0  # seconds; most replicas have caught up by then
_MAX_STALL = 10.0  # seconds without progress
_MAX_CATCH_UP = 300.0  # seconds, even with progress or a throttle
_MAX_STEP = 2.0  # seconds that one sweep counts, because a replica has no time to copy while the clock jumps
_MAX_QUERIED = 1000  # partitions of one broker


class _Follower:
    """The replicas of one broker that are out of sync. Times are those of OutOfSync's own clock."""

    def __init__(self) -> None:
        self.since: dict[TopicPartition, float] = {}
        self.ends: dict[TopicPartition, int] | None = None  # None if the broker has not responded
        self.moved_at = self.checked_at = 0.0
        self.result_at: float | None = None  # identifies the latest result

    def check(self, number: int, partitions: list[TopicPartition], view: View, now: float) -> None:
        """Updates the progress. That of any replica counts, because the others may be waiting for their turn."""
        result = view.facts.poll(ReplicaEnds(number, tuple(partitions[:_MAX_QUERIED])), view.now)
        if result is not None and result.at != self.result_at:
            before, self.ends = self.ends, result.value
            if not (before and self.ends and before.items() <= self.ends.items()):
                self.moved_at = now
            self.checked_at, self.result_at = now, result.at


class OutOfSync(Rule):
    def __init__(self) -> None:
        self._image: MetadataImage | None = None
        self._followers: dict[tuple[int, int], _Follower] = {}  # by broker id and epoch
        self._now = self._swept_at = 0.0

    def sweep(self, view: View) -> Findings:
        self._now += min(view.now - self._swept_at, _MAX_STEP)
        self._swept_at = view.now
        image, before = view.broker.image, self._followers
        if view.has_faults:  # a fault may hold replicas back on purpose, and `why` names the fault
            self._image, self._followers = None, {}
        elif self._image is None or image.topics is not self._image.topics or image.brokers is not self._image.brokers:
            self._track(image)
        for number, epoch in before.keys() - self._followers.keys():
            broker = image.brokers.get(number)
            is_running = broker is not None and broker.is_active and broker.epoch == epoch
            yield Over(number, is_cured=is_running and not view.has_faults)
        for (number, _), follower in self._followers.items():
            yield from self._judge(number, follower, view)

    def _track(self, image: MetadataImage) -> None:
        before, self._image, self._followers = self._followers, image, {}
        for key, partitions in replication.out_of_sync_replicas(image).items():
            follower = self._followers[key] = before.get(key) or _Follower()
            follower.since = {tp: follower.since.get(tp, self._now) for tp in partitions}

    def _judge(self, number: int, follower: _Follower, view: View) -> Findings:
        late = [tp for tp, since in follower.since.items() if self._now - since >= _QUERY_AFTER]
        if not late:
            follower.ends = None
            return
        follower.check(number, late, view, self._now)
        if follower.ends is None:
            return
        is_throttled = any(_is_throttled(topic, view) for topic in {tp.topic for tp in late})
        if follower.checked_at - follower.moved_at >= (_MAX_CATCH_UP if is_throttled else _MAX_STALL):
            yield _finding(number, late, "makes no progress", view)
        elif slow := [
            tp for tp in late if self._now - follower.since[tp] >= _MAX_CATCH_UP and not _is_added(number, tp, view)
        ]:
            yield _finding(number, slow, f"has not caught up in {words.duration(_MAX_CATCH_UP)}", view)


def _is_throttled(topic: str, view: View) -> bool:
    config = view.broker.dynamic_config.log_config(topic)
    return bool(config.leader_replication_throttled_replicas or config.follower_replication_throttled_replicas)


def _is_added(number: int, tp: TopicPartition, view: View) -> bool:
    partition = view.broker.image.topics.partition(*tp)
    return partition is not None and number in partition.adding_replicas


def _finding(number: int, partitions: list[TopicPartition], state: str, view: View) -> Finding:
    image, endpoints = view.broker.image, view.endpoints
    leaders = [
        f"{leader} at {host_and_port(endpoint.host, endpoint.port)}"
        if (endpoint := endpoints.get(leader))
        else str(leader)
        for leader in replication.leaders_of(partitions, image)
    ]
    plural = "s" if len(leaders) > 1 else ""
    cause = replication.shared_address(endpoints) or replication.loopback_leader(number, partitions, image, endpoints)
    advice = cause or f"Check advertised.listeners, and the logs of broker {number} and the leader{plural}."
    text = (
        f"Broker {number} is running, but stays out of sync in {replication.describe_partitions(partitions)} "
        f"and {state}. It fetches from broker{plural} {words.listed(leaders)}. {advice}"
    )
    return Finding(number, text)
