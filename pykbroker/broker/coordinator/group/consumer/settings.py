"""Settings of consumer groups (GroupConfigManager)."""

from typing import TYPE_CHECKING

from pykbroker.broker.config.validation.validate_coordinator import CONSUMER_ASSIGNORS
from pykbroker.broker.coordinator.group.assignor.spec import Assignor
from pykbroker.broker.coordinator.group.consumer.target_assignment import ASSIGNORS
from pykbroker.broker.coordinator.group.group_settings import GroupSettings
from pykbroker.isolation.kit import get_logger

if TYPE_CHECKING:
    from pykbroker.broker.config.broker_config import BrokerConfig

logger = get_logger(__name__)


def configured_assignors(names: list[str]) -> dict[str, Assignor]:
    """Returns the assignors by name, in order of preference. Also accepts Kafka's assignor class names."""
    known = [CONSUMER_ASSIGNORS.get(name, name) for name in names]
    for name in known:
        if name not in ASSIGNORS:
            logger.warning("group.consumer.assignors: ignoring unsupported assignor %s", name)
    return {name: ASSIGNORS[name] for name in known if name in ASSIGNORS} or {"uniform": ASSIGNORS["uniform"]}


class ConsumerSettings(GroupSettings):
    """Consumer group settings. `assignors` is keyed by name, and the first is the default."""

    __slots__ = ("assignors",)
    PROTOCOL = "consumer"

    def _read_assignors(self, config: BrokerConfig) -> None:
        self.assignors = configured_assignors(config.group_consumer_assignors)

    @property
    def default_assignor(self) -> str:
        return next(iter(self.assignors))

    @property
    def max_size(self) -> int:
        return self._config.group_consumer_max_size

    @property
    def classic_max_size(self) -> int:
        return self._config.group_max_size

    @property
    def regex_refresh_ms(self) -> int:
        return self._config.group_consumer_regex_refresh_interval_ms

    @property
    def allows_upgrade(self) -> bool:
        return self._policy in ("bidirectional", "upgrade")

    @property
    def allows_downgrade(self) -> bool:
        return self._policy in ("bidirectional", "downgrade")

    @property
    def allows_migration(self) -> bool:
        return self._policy != "disabled"

    @property
    def _policy(self) -> str:
        return self._config.group_consumer_migration_policy.lower()
