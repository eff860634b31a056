"""Settings of share groups (GroupConfigManager)."""

from typing import TYPE_CHECKING, Final

from pykbroker.broker.config.validation.validate_coordinator import SHARE_ASSIGNORS
from pykbroker.broker.coordinator.group.group_settings import GroupSettings
from pykbroker.isolation.kit import get_logger

if TYPE_CHECKING:
    from pykbroker.broker.config.broker_config import BrokerConfig

logger = get_logger(__name__)

SIMPLE: Final = "simple"


class ShareSettings(GroupSettings):
    __slots__ = ()
    PROTOCOL = "share"

    def _read_assignors(self, config: BrokerConfig) -> None:
        for name in config.group_share_assignors:
            if name not in SHARE_ASSIGNORS:
                logger.warning("group.share.assignors: ignoring unsupported assignor %s", name)

    @property
    def max_size(self) -> int:
        return self._config.group_share_max_size

    @property
    def initialize_retry_ms(self) -> int:
        """Returns the time after which an unfinished partition initialization is retried."""
        return self._config.group_share_initialize_retry_interval_ms
