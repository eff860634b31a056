"""The settings of one listener: `listener.name.NAME.CONFIG` where it is set, else `CONFIG` (KIP-103, KIP-226)."""

from typing import TYPE_CHECKING, Any

from pykbroker.broker.config.definitions import BROKER
from pykbroker.broker.config.errors import ConfigError
from pykbroker.broker.config.types import InvalidValue, parse_valid

if TYPE_CHECKING:
    from pykbroker.broker.config.broker_config import BrokerConfig
    from pykbroker.protocol.releases.release import Release


class ListenerConfig:
    """One listener's view of a BrokerConfig. A dynamic update creates a new instance."""

    __slots__ = ("_config", "_prefix", "listener")

    def __init__(self, config: BrokerConfig, listener: str) -> None:
        self.listener = listener
        self._config = config
        self._prefix = f"listener.name.{listener.lower()}."

    @property
    def release(self) -> Release | None:
        return self._config.release

    def own(self, name: str) -> str | None:
        """Returns the raw value that is set with this listener's prefix, if any."""
        return self._config.texts.get(self._prefix + name)

    def text(self, name: str) -> str | None:
        """Returns the raw value for this listener. `name` may be one that Kafka does not define."""
        own = self.own(name)
        return own if own is not None else self._config.texts.get(name)

    def texts(self, beginning: str) -> dict[str, str]:
        """Returns the raw values that apply to this listener and whose names start with `beginning`."""
        texts = self._config.texts
        common = {name: text for name, text in texts.items() if name.startswith(beginning)}
        own = self._prefix + beginning
        return common | {name.removeprefix(self._prefix): text for name, text in texts.items() if name.startswith(own)}

    def get_for(self, mechanism: str, name: str) -> Any:
        """Returns the typed value of a config for this listener and a SASL mechanism.

        The mechanism's override, `MECHANISM.CONFIG`, takes precedence. Raises ConfigError if the override is invalid,
        because no earlier step validates it.
        """
        own = self.text(f"{mechanism}.{name}")
        if own is None:
            return self.get(name)
        try:
            return parse_valid(f"{mechanism}.{name}", own, BROKER[name])
        except InvalidValue as error:
            raise ConfigError(f"{mechanism}.{name}={own}: {error.reason}") from None

    def get(self, name: str) -> Any:
        """Returns the typed value of a defined config for this listener. Raises InvalidValue."""
        own = self.own(name)
        return self._config.get(name) if own is None else parse_valid(self._prefix + name, own, BROKER[name])
