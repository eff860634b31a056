"""Group settings: broker defaults, overridden by each group's configs (GroupConfigManager)."""

from collections.abc import Callable
from typing import TYPE_CHECKING, ClassVar, Final

from pykbroker.broker.config.validation.validate_group import within_bounds
from pykbroker.clock import age_ms

if TYPE_CHECKING:
    from pykbroker.broker.config.broker_config import BrokerConfig
    from pykbroker.broker.coordinator.group.modern.delayed_assignments import ModernGroup
    from pykbroker.broker.metadata.image import MetadataImage

MIN_HEARTBEAT_INTERVAL_MS: Final = 100
_MS_PER_MEMBER: Final = 2  # limits a large group to 500 heartbeats a second


class GroupSettings:
    """Base class of group settings.

    The assignment intervals are the only broker defaults that can change at runtime (KIP-1263). `PROTOCOL` is the
    group type as it appears in config names.
    """

    __slots__ = ("_config", "_current", "_image")
    PROTOCOL: ClassVar[str]

    def __init__(
        self,
        config: BrokerConfig,
        image: Callable[[], MetadataImage],
        current: Callable[[], BrokerConfig] | None = None,
    ) -> None:
        """`config` is the broker's startup config. `current` returns it with dynamic configs applied."""
        self._config = config
        self._image = image
        self._current = current or (lambda: config)
        self._read_assignors(config)

    def _read_assignors(self, config: BrokerConfig) -> None:
        raise NotImplementedError

    def session_timeout_ms(self, group_id: str) -> int:
        name = f"{self.PROTOCOL}.session.timeout.ms"
        return self._of(group_id, name, self._config.get(f"group.{name}"))

    def assignment_interval_ms(self, group_id: str) -> int:
        """Returns the minimum time between two target assignments (KIP-1263)."""
        name = f"{self.PROTOCOL}.assignment.interval.ms"
        return self._of(group_id, name, self._current().get(f"group.{name}"))

    def is_too_soon_to_assign(self, group: ModernGroup, now_ms: int) -> bool:
        assigned_at = group.epochs.assigned_at
        return bool(assigned_at) and age_ms(assigned_at, now_ms) < self.assignment_interval_ms(group.group_id)

    def heartbeat_interval_ms(self, group_id: str) -> int:
        """Returns the configured heartbeat interval."""
        name = f"{self.PROTOCOL}.heartbeat.interval.ms"
        return self._of(group_id, name, self._config.get(f"group.{name}"))

    def next_heartbeat_ms(self, group: ModernGroup, now_ms: int, *, is_converging: bool) -> int:
        """Returns the heartbeat interval for a response. `is_converging` is true if the member's state is changing.

        Members learn of a new assignment only from a heartbeat. So unlike in Kafka, the default interval is short while
        a member converges. It then grows with the age of the assignment, because further members often follow soon.
        An interval that the user has set is never shortened.

        The short interval is 100 ms, or longer above 50 members. It reaches Kafka's 5 s when the group's last
        assignment is 10 s old.
        """
        group_id = group.group_id
        quiet_ms = 0 if is_converging else age_ms(group.epochs.assigned_at, now_ms)
        configured = self.heartbeat_interval_ms(group_id)
        shortened = max(quiet_ms / 2, MIN_HEARTBEAT_INTERVAL_MS, len(group.members) * _MS_PER_MEMBER)
        if shortened >= configured or self.has_heartbeat_interval(group_id):
            return configured
        return max(int(shortened), self.chosen_min_heartbeat_ms or 0)

    @property
    def chosen_min_heartbeat_ms(self) -> int | None:
        """The minimum heartbeat interval, if the user has set one."""
        name = f"group.{self.PROTOCOL}.min.heartbeat.interval.ms"
        return self._config.get(name) if self._config.is_set(name) else None

    def has_heartbeat_interval(self, group_id: str) -> bool:
        """Returns whether the user has chosen Kafka's timing, or set the interval for the broker or the group."""
        name = f"{self.PROTOCOL}.heartbeat.interval.ms"
        is_fixed = self._config.has_kafka_timing or self._config.is_set(f"group.{name}")
        return is_fixed or name in self._image().configs.group(group_id)

    def _of(self, group_id: str, name: str, default: int) -> int:
        value = self._image().configs.group(group_id).get(name)
        return default if value is None else within_bounds(name, int(value), self._config)
