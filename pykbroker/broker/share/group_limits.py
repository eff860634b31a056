"""A share group's effective configs: its own settings, or else the broker's defaults. (ShareGroupConfigProvider)"""

from collections.abc import Callable
from typing import TYPE_CHECKING, Final

from pykbroker.broker.config.validation.validate_group import within_bounds
from pykbroker.broker.metadata.features import SHARE_VERSION
from pykbroker.broker.share.in_flight import Limits, RecordState
from pykbroker.protocol.sentinels import READ_COMMITTED, READ_UNCOMMITTED
from pykbroker.text.iso_duration import parse_duration

if TYPE_CHECKING:
    from pykbroker.broker.config.broker_config import BrokerConfig
    from pykbroker.broker.metadata.image import MetadataImage

LATEST: Final = "latest"
EARLIEST: Final = "earliest"
_BY_DURATION: Final = "by_duration:"
_LIMITS: Final = ("share.record.lock.duration.ms", "share.delivery.count.limit", "share.partition.max.record.locks")
_QUEUES_FROM: Final = 2  # first share.version with dead letter queues
_NANOSECONDS_IN_MS: Final = 1_000_000


class GroupLimits:
    """Reads group configs, clamping each value to the range that the broker allows (GroupConfig.evaluate)."""

    __slots__ = ("_config", "_image")

    def __init__(self, config: Callable[[], BrokerConfig], image: Callable[[], MetadataImage]) -> None:
        self._config = config
        self._image = image

    def of(self, group_id: str) -> Limits:
        config, image = self._config(), self._image()
        overrides = image.configs.group(group_id)
        if not overrides:
            return Limits(
                config.group_share_record_lock_duration_ms / 1000,
                config.group_share_delivery_count_limit,
                config.group_share_partition_max_record_locks,
                True,
            )
        lock_ms, delivery_count, record_locks = (
            within_bounds(name, int(overrides.get(name, config.get(f"group.{name}"))), config) for name in _LIMITS
        )
        allows_renewal = overrides.get("share.renew.acknowledge.enable", "true").lower() == "true"
        given_up = RecordState.ARCHIVED
        if overrides.get("errors.deadletterqueue.topic.name") and image.features.level(SHARE_VERSION) >= _QUEUES_FROM:
            given_up = RecordState.ARCHIVING
        return Limits(lock_ms / 1000, delivery_count, record_locks, allows_renewal, given_up)

    def isolation_level(self, group_id: str) -> int:
        level = self._image().configs.group(group_id).get("share.isolation.level", "read_uncommitted")
        return READ_COMMITTED if level == "read_committed" else READ_UNCOMMITTED

    def auto_offset_reset(self, group_id: str) -> str:
        """Returns where a new share partition starts: `latest`, `earliest` or by_duration:<ISO 8601>."""
        return self._image().configs.group(group_id).get("share.auto.offset.reset", LATEST)


def timestamp_of(reset: str, now_ms: int) -> int:
    """Returns the timestamp, in epoch milliseconds, for a by_duration:… reset strategy. Raises ValueError."""
    nanoseconds = parse_duration(reset.removeprefix(_BY_DURATION))
    return (now_ms * _NANOSECONDS_IN_MS - nanoseconds) // _NANOSECONDS_IN_MS
