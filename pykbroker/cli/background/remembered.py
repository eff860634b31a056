"""The options and ports that `pykbroker up` remembers. An option is `--name` or `--name=value`, never abbreviated."""

import os
import re
from collections.abc import Iterable, Mapping, Sequence
from typing import Any, NamedTuple

from pykbroker.cli.background.folder import Folder
from pykbroker.cli.directories import shown
from pykbroker.config.errors import ConfigError
from pykbroker.config.redaction import HIDDEN, redact_setting

_FILE = "options.json"
# For each option that may be repeated, the character that ends the name in its value.
_REPEATED = {"--set": "=", "--user": ":", "--topic": ":"}
# Matches an option whose meaning may depend on the working directory. A --config file can have relative paths too.
_NOT_ABSOLUTE = r"(?![/\\~]|[A-Za-z]:[/\\])"
_RELATIVE = (
    rf"--config=|--(data-dir=(.*,)?|schemas=|http-token=@|user=[^:]*:@){_NOT_ABSOLUTE}"
    rf"|--set=([^=]*\.(dirs?|location|paths?|file)\s*=(.*,)?|.*file:){_NOT_ABSOLUTE}"
)


class Remembered(NamedTuple):
    """`directory` is the working directory for relative paths, if there are any. The ports are those that were free."""

    options: Sequence[str] = ()
    directory: str | None = None
    kafka_ports: Sequence[int] = ()
    http_port: int | None = None
    registry_port: int | None = None

    @property
    def ports(self) -> list[int]:
        return [*self.kafka_ports, *filter(None, [self.http_port, self.registry_port])]

    def without_ports(self) -> "Remembered":
        return Remembered(self.options, self.directory)

    def updated(self, given: Sequence[str], directory: str) -> "Remembered":
        """Returns these options with `given` added, or in place of those of the same name. Raises ConfigError.

        `directory` is the working directory of `given`.
        """
        names = set(map(_name, given))
        kept = [option for option in self.options if _name(option) not in names]
        earlier, later = _relative(kept), _relative(given)
        if earlier and later and self.directory != directory:
            raise ConfigError(
                f"the remembered {describe(earlier)} is relative to {shown(self.directory or '')}: run this command "
                "there, or give all options again with --forget"
            )
        options = [*kept, *given]
        # An unchanged option keeps its place, because the first --user is the one that the brokers use.
        order = [_name(option) for option in (*self.options, *given)]
        options.sort(key=lambda option: order.index(_name(option)))
        has_same_port = _value(options, "--port") == _value(self.options, "--port")
        result = self if has_same_port else self.without_ports()
        return result._replace(options=options, directory=directory if later else self.directory if earlier else None)

    def moved(self, old: str, new: str) -> "Remembered":
        """Returns the options of a project that was in the folder `old`, for the same project in `new`."""

        def move(text: str) -> str:
            return re.sub(rf"(^|(?<=[=,@:])){re.escape(old)}(?=$|[/\\,])", lambda _: new, text)

        return self._replace(options=list(map(move, self.options)), directory=self.directory and move(self.directory))


def load(folder: Folder) -> tuple[Remembered, str | None]:
    """Returns what is remembered, and the original project's folder if this one is a copy. Raises OSError.

    A copy has no ports, because those belong to the original.
    """
    fields = folder.read(_FILE)
    old = fields.get("saved_in", folder.parent)
    remembered = _from_fields(fields)
    if old == folder.parent:
        return remembered, None
    remembered = remembered.moved(old, folder.parent)
    if remembered.ports and _still_has_ports(old, folder, remembered.ports):
        return remembered.without_ports(), old
    return remembered, None


def _still_has_ports(old: str, folder: Folder, ports: Sequence[int]) -> bool:
    """Returns whether the project in `old` remembers one of the ports. After a move, a new project may be there."""
    original = os.path.join(old, os.path.basename(folder.path), _FILE)
    if not os.path.exists(original) or os.path.samefile(os.path.dirname(original), folder.path):
        return False
    try:
        return not set(ports).isdisjoint(_from_fields(folder.read(original)).ports)
    except OSError:  # another user's project, for example, which may have the ports
        return True


def _from_fields(fields: Mapping[str, Any]) -> Remembered:
    return Remembered(**{name: value for name, value in fields.items() if name in Remembered._fields})


def save(folder: Folder, remembered: Remembered) -> None:
    folder.write(_FILE, {**remembered._asdict(), "saved_in": folder.parent})


def redacted(options: Iterable[str]) -> list[str]:
    """Returns the options without passwords and tokens."""
    return [_redacted(*option.partition("=")) for option in options]


def describe(options: Iterable[str]) -> str:
    return " ".join(redacted(options))


def _redacted(flag: str, equals: str, value: str) -> str:
    if flag == "--http-token":
        value = HIDDEN
    elif flag == "--user":
        value = f"{value.partition(':')[0]}:{HIDDEN}"
    elif flag == "--set":
        name, _, text = value.partition("=")
        value = f"{name}={redact_setting(name.strip(), text)}"
    return flag + equals + value


def _name(option: str) -> str:
    """Returns the part of an option that a later option must share in order to replace it."""
    flag, _, value = option.partition("=")
    if flag in _REPEATED:
        return f"{flag} {value.partition(_REPEATED[flag])[0].strip()}"
    return "--data-dir" if flag == "--ephemeral" else flag


def _value(options: Iterable[str], flag: str) -> list[str]:
    return [option for option in options if _name(option) == flag][-1:]


def _relative(options: Iterable[str]) -> list[str]:
    return [option for option in options if re.match(_RELATIVE, option)]
