"""The consumer, share and streams groups of one shard.

The code of each type is imported on first use, which saves time and memory on a broker with only classic groups.
"""

from collections.abc import Callable, Iterable
from typing import TYPE_CHECKING, Any

from pykbroker.broker.coordinator.shard import CoordinatorRecord, Outcome, Replies

if TYPE_CHECKING:
    from pykbroker.broker.config.broker_config import BrokerConfig
    from pykbroker.broker.coordinator.group.classic.protocol import ClassicGroups
    from pykbroker.broker.coordinator.group.consumer.heartbeat import ConsumerGroups
    from pykbroker.broker.coordinator.group.groups import Groups
    from pykbroker.broker.coordinator.group.modern.replay import GroupReplay
    from pykbroker.broker.coordinator.group.share.heartbeat import ShareGroups
    from pykbroker.broker.coordinator.group.streams.heartbeat import StreamsGroups
    from pykbroker.broker.coordinator.timeline import Timeline
    from pykbroker.broker.coordinator.timers import Timers
    from pykbroker.broker.metadata.image import MetadataImage
    from pykbroker.broker.security.authorizer import StandardAuthorizer
    from pykbroker.clock import Clock
    from pykbroker.ids import Uuid


class ModernGroups:
    """Dispatches to the consumer, share and streams managers. Each is loaded by its first heartbeat or record."""

    __slots__ = (
        "_authorizer",
        "_classic",
        "_clock",
        "_config",
        "_consumers",
        "_current",
        "_groups",
        "_image",
        "_replays",
        "_shares",
        "_streams",
        "_timeline",
        "_timers",
    )

    def __init__(
        self,
        config: BrokerConfig,
        current: Callable[[], BrokerConfig] | None,
        clock: Clock,
        timers: Timers,
        timeline: Timeline,
        groups: Groups,
        image: Callable[[], MetadataImage],
        classic: ClassicGroups,
        authorizer: StandardAuthorizer | None = None,
    ) -> None:
        """`config` is the broker's startup config. `current` returns it with dynamic configs applied."""
        self._config = config
        self._current = current
        self._clock = clock
        self._timers = timers
        self._timeline = timeline
        self._groups = groups
        self._image = image
        self._classic = classic
        self._authorizer = authorizer
        self._consumers: ConsumerGroups | None = None
        self._shares: ShareGroups | None = None
        self._streams: StreamsGroups | None = None
        # prefix of the record class names, such as "ShareGroup" → the object that replays those records
        self._replays: dict[str, GroupReplay[Any]] = {}

    @property
    def consumers(self) -> ConsumerGroups:
        return self._consumers or self._load_consumers()

    @property
    def shares(self) -> ShareGroups:
        return self._shares or self._load_shares()

    @property
    def streams(self) -> StreamsGroups:
        return self._streams or self._load_streams()

    def _load_consumers(self) -> ConsumerGroups:
        from pykbroker.broker.coordinator.group.consumer.classic_members import ClassicSide
        from pykbroker.broker.coordinator.group.consumer.heartbeat import ConsumerGroups
        from pykbroker.broker.coordinator.group.consumer.migration import Migration
        from pykbroker.broker.coordinator.group.consumer.replay import CONSUMER_REPLAY
        from pykbroker.broker.coordinator.group.consumer.settings import ConsumerSettings

        settings = ConsumerSettings(self._config, self._image, self._current)
        consumers = self._consumers = ConsumerGroups(
            settings, self._clock, self._timers, self._groups, self._image, self._authorizer
        )
        consumers.migration = Migration(consumers, self._classic.rebalancer)
        self._classic.consumer_side = ClassicSide(consumers)
        self._replays[CONSUMER_REPLAY.prefix] = CONSUMER_REPLAY
        return consumers

    def _load_shares(self) -> ShareGroups:
        from pykbroker.broker.coordinator.group.share.heartbeat import ShareGroups
        from pykbroker.broker.coordinator.group.share.replay import share_replay
        from pykbroker.broker.coordinator.group.share.settings import ShareSettings

        settings = ShareSettings(self._config, self._image, self._current)
        shares = self._shares = ShareGroups(settings, self._clock, self._timers, self._groups, self._image)
        replay = share_replay(self._clock)
        self._replays[replay.prefix] = replay
        return shares

    def _load_streams(self) -> StreamsGroups:
        from pykbroker.broker.coordinator.group.streams.heartbeat import StreamsGroups
        from pykbroker.broker.coordinator.group.streams.replay import STREAMS_REPLAY
        from pykbroker.broker.coordinator.group.streams.settings import StreamsSettings

        settings = StreamsSettings(self._config, self._image, self._current)
        streams = self._streams = StreamsGroups(settings, self._clock, self._timers, self._groups, self._image)
        self._replays[STREAMS_REPLAY.prefix] = STREAMS_REPLAY
        return streams

    # -- records

    def replay(self, record: CoordinatorRecord) -> None:
        """Replays a record of a consumer, share or streams group. Ignores other records."""
        replay = self._replay_of(type(record.key).__name__)
        if replay is not None:
            replay.replay(self._groups, self._timeline, record)

    def _replay_of(self, name: str) -> GroupReplay[Any] | None:
        for prefix, replay in self._replays.items():
            if name.startswith(prefix):
                return replay
        for prefix, load in (
            ("ConsumerGroup", self._load_consumers),
            ("ShareGroup", self._load_shares),
            ("StreamsGroup", self._load_streams),
        ):
            if name.startswith(prefix):
                load()
                return self._replays[prefix]
        return None

    # -- lifecycle

    def on_loaded(self) -> None:
        for kind in (self._consumers, self._shares, self._streams):
            if kind is not None:
                kind.on_loaded()

    def on_unloaded(self) -> Replies:
        """Wakes all requests that are waiting for a background assignment."""
        kinds = (self._consumers, self._shares, self._streams)
        return [reply for kind in kinds if kind is not None for reply in kind.assignments.on_unloaded()]

    def on_deadline(self, key: tuple[str, ...], out: Outcome[Any]) -> bool:
        """Runs the timer `key`. Returns False if it does not belong to a consumer, share or streams group."""
        for kind in (self._consumers, self._shares, self._streams):
            if kind is not None and key[0] in kind.TIMERS:
                kind.on_deadline(key, out)
                return True
        return False

    def topics_deleted(self, topic_ids: Iterable[Uuid]) -> list[CoordinatorRecord]:
        """Returns the records that remove deleted topics from share groups."""
        return [] if self._shares is None else self._shares.initialization.topics_deleted(topic_ids)
