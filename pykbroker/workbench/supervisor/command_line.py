"""The options of `pykbroker serve --brokers N` that the supervisor passes on to its nodes. No I/O."""

from collections.abc import Container, Mapping
from typing import NamedTuple

from pykbroker.broker.node.plan import OWN_SETTINGS, Plan


class CommandLine(NamedTuple):
    """`config` is the file of --config, and `settings` are the name=value texts of --set."""

    config: str | None
    settings: tuple[str, ...]
    log_level: str
    log_format: str
    has_metadata_directory: bool = False  # the user has set metadata.log.dir, which the nodes cannot share

    def own_setting(self) -> str | None:
        """Returns the first of `settings` that the user must not set, or None."""
        return next((text for text in self.settings if text.partition("=")[0].strip() in OWN_SETTINGS), None)

    def controller(self, plan: Plan) -> list[str]:
        """Returns the settings of the controller as name=value texts."""
        return [*self.settings, *self._own_texts(plan.own_of_controller())]

    def broker(self, plan: Plan, number: int, port: int, controller_port: int, chosen: Container[str]) -> list[str]:
        """Returns a broker's command-line arguments. `chosen` has the names of all settings that the user has set."""
        defaults = {name: value for name, value in plan.defaults().items() if name not in chosen}
        own = plan.own_of_broker(number, port, controller_port)
        arguments = ["serve", "--stop-with-stdin", "--log-level", self.log_level, "--log-format", self.log_format]
        if self.config is not None:
            arguments += ["--config", self.config]
        arguments += ["--http-port", "off"]
        texts = (*self.settings, *_as_texts(defaults), *self._own_texts(own))
        # Only the last value of a name is passed on, so that the brokers do not repeat the supervisor's warning.
        for text in {text.partition("=")[0].strip(): text for text in texts}.values():
            arguments += ["--set", text]
        return arguments

    def _own_texts(self, own: Mapping[str, str]) -> list[str]:
        return _as_texts({**own, "metadata.log.dir": own["log.dirs"]} if self.has_metadata_directory else own)


def _as_texts(settings: Mapping[str, str]) -> list[str]:
    return [f"{name}={value}" for name, value in settings.items()]
