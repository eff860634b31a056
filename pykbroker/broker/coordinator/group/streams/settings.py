"""Settings of streams groups (GroupConfigManager)."""

from typing import TYPE_CHECKING, Final

from pykbroker.broker.config.types import LIST, parse
from pykbroker.broker.config.validation.validate_coordinator import STREAMS_ASSIGNORS, streams_assignors
from pykbroker.broker.coordinator.group.group_settings import GroupSettings
from pykbroker.isolation.kit import get_logger

if TYPE_CHECKING:
    from pykbroker.broker.config.broker_config import BrokerConfig

logger = get_logger(__name__)

_TAGS: Final = "streams.rack.aware.assignment.tags"


class StreamsSettings(GroupSettings):
    __slots__ = ("_assignors",)
    PROTOCOL = "streams"

    def _read_assignors(self, config: BrokerConfig) -> None:
        self._assignors = streams_assignors(config)
        for name in config.group_streams_assignors:
            if name not in STREAMS_ASSIGNORS:
                logger.warning("group.streams.assignors: ignoring unsupported assignor %s", name)

    @property
    def max_size(self) -> int:
        return self._config.group_streams_max_size

    def initial_rebalance_delay_ms(self, group_id: str) -> int:
        default = self._config.group_streams_initial_rebalance_delay_ms
        return self._of(group_id, "streams.initial.rebalance.delay.ms", default)

    def task_offset_interval_ms(self, group_id: str) -> int:
        """Returns how often members report the offsets of their tasks' state."""
        default = self._config.group_streams_task_offset_interval_ms
        return self._of(group_id, "streams.task.offset.interval.ms", default)

    def acceptable_recovery_lag(self, group_id: str) -> int:
        """Returns the maximum lag, in offsets, at which a task may become active. Sent to members."""
        default = self._config.group_streams_acceptable_recovery_lag
        return self._of(group_id, "streams.acceptable.recovery.lag", default)

    def rack_aware_tags(self, group_id: str) -> list[str]:
        """Returns the client tags that each member must have for rack-aware assignment."""
        text = self._image().configs.group(group_id).get(_TAGS)
        return self._config.group_streams_rack_aware_assignment_tags if text is None else parse(_TAGS, text, LIST)

    def assignment_configs(self, group_id: str) -> tuple[tuple[str, str], ...]:
        """Returns the configs that affect the assignment, sorted as in the group's record."""
        replicas = self._of(group_id, "streams.num.standby.replicas", self._config.group_streams_num_standby_replicas)
        tags = self.rack_aware_tags(group_id)
        configs = (("num.standby.replicas", str(replicas)),)
        return (*configs, ("rack.aware.assignment.tags", ",".join(tags))) if tags else configs

    def assignor(self, group_id: str) -> str:
        """Returns the name of the group's task assignor, or the default if the broker does not have that one."""
        name = self._image().configs.group(group_id).get("streams.assignor.name")
        return name if name in self._assignors else self._assignors[0]
