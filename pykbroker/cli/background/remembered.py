"""What `pykbroker up` remembers. An option is `--name` or `--name=value`, never abbreviated."""

import errno
import os
import re
from argparse import Namespace
from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from typing import Any, NamedTuple

from pykbroker.broker.config.errors import ConfigError
from pykbroker.broker.config.redaction import HIDDEN, redact_setting
from pykbroker.cli.background import private
from pykbroker.cli.background.folder import Folder
from pykbroker.cli.serve.directories import shown
from pykbroker.text.files import decode_unchecked

_FILE = "options.json"
EPHEMERAL = "--ephemeral"  # it applies until the broker stops, so it is never stored
# For each option that may be repeated, the character that ends the name in its value.
_REPEATED = {"--set": "=", "--user": ":", "--topic": ":"}
# Matches an option whose meaning may depend on the working directory. A --config file can have relative paths too.
_NOT_ABSOLUTE = r"(?![/\\~]|[A-Za-z]:[/\\])"
_RELATIVE = (
    rf"--config=|--(data-dir=(.*,)?|schemas=|http-token=@|user=[^:]*:@){_NOT_ABSOLUTE}"
    rf"|--set=([^=]*\.(dirs?|location|paths?|file)\s*=(.*,)?|.*file:){_NOT_ABSOLUTE}"
)
# The variables that configure a broker, except those that only name the project, a folder or another broker.
_VARIABLES = (
    r"(?!KAFKA_BOOTSTRAP_SERVERS$|PYKBROKER_(PROJECT|RUNTIME_DIR|RUN|RUN_ID|HTTP_URL)$)(KAFKA_|PYKBROKER_).*|CLUSTER_ID"
)


class Remembered(NamedTuple):
    """`directory` is the working directory for relative paths, if there are any. The ports are those that were free.

    `environment` has the variables of the last start, which `restart` and `reset` use. Release 0.6.0 stored none.
    `repository` is the one in which `up` was last run.
    """

    options: Sequence[str] = ()
    directory: str | None = None
    kafka_ports: Sequence[int] = ()
    http_port: int | None = None
    registry_port: int | None = None
    environment: Mapping[str, str] | None = None
    repository: str | None = None

    @property
    def ports(self) -> list[int]:
        return [*self.kafka_ports, *filter(None, [self.http_port, self.registry_port])]

    def without_ports(self) -> Remembered:
        return self._replace(kafka_ports=(), http_port=None, registry_port=None)

    def for_later_starts(self) -> Remembered:
        """Returns these options and variables without the setting that applies to one start."""
        variables = self.environment and {
            name: text for name, text in self.environment.items() if not _is_variable_for_one_start(name)
        }
        options = [option for option in self.options if not is_for_one_start(option)]
        return self._replace(options=options, environment=variables)

    @property
    def is_ephemeral(self) -> bool:
        return EPHEMERAL in self.options

    def with_ephemeral(self, is_ephemeral: bool) -> Remembered:
        if is_ephemeral == self.is_ephemeral:
            return self
        return self._replace(options=[each for each in self.options if each != EPHEMERAL] + [EPHEMERAL] * is_ephemeral)

    @property
    def arguments(self) -> list[str]:
        """The options that the broker gets. --ephemeral hides --data-dir, which stays remembered."""
        return [option for option in self.options if not (self.is_ephemeral and _name(option) == "--data-dir")]

    @property
    def storage(self) -> list[str]:
        """The options that select the data. The number of brokers does not."""
        place = [EPHEMERAL] if self.is_ephemeral else _value(self.options, "--data-dir")
        return [*place, *["--brokers"] * len(_value(self.options, "--brokers"))]

    @property
    def data_directories(self) -> set[str]:
        """The directories that --data-dir names, if the broker uses them."""
        paths = (
            path for option in _value(self.arguments, "--data-dir") for path in option.partition("=")[2].split(",")
        )
        return {os.path.normpath(os.path.join(self.directory or "", path.strip())) for path in paths}

    def restored(self, environ: Mapping[str, str]) -> dict[str, str]:
        """Returns `environ` with the variables of the last start. Raises ConfigError if a value is lost."""
        if self.environment is None:
            return dict(environ)
        own = {name: environ.get(name, text) if text == HIDDEN else text for name, text in self.environment.items()}
        if lost := [name for name, text in own.items() if text == HIDDEN]:
            raise ConfigError(f"the last start had {', '.join(lost)}, whose value is not stored here: set it again")
        return {name: text for name, text in environ.items() if not re.fullmatch(_VARIABLES, name)} | own

    def updated(self, given: Sequence[str], directory: str, *, forget: bool = False) -> Remembered:
        """Returns these options with `given` added, or in place of those of the same name. Raises ConfigError.

        `directory` is the working directory of `given`. With `forget`, only `given` is left.
        The ports stay unless --port changes.
        """
        known = () if forget else self.options
        names = set(map(_name, given))
        if "--data-dir" in names:
            names.add(EPHEMERAL)
        kept = [option for option in known if _name(option) not in names]
        earlier, later = _relative(kept), _relative(given)
        if earlier and later and self.directory != directory:
            raise ConfigError(
                f"the remembered {describe(earlier)} is relative to {shown(self.directory or '')}: run this command "
                "there, or give all options again with --forget"
            )
        options = [*kept, *given]
        # An unchanged option keeps its place, because the first --user is the one that the brokers use.
        order = [_name(option) for option in (*known, *given)]
        options.sort(key=lambda option: order.index(_name(option)))
        has_same_port = _value(options, "--port") == _value(self.options, "--port")
        result = self if has_same_port else self.without_ports()
        return result._replace(options=options, directory=directory if later else self.directory if earlier else None)

    def moved(self, old: str, new: str) -> Remembered:
        """Returns the options of a project that was in the folder `old`, for the same project in `new`."""
        options = [with_moved_paths(option, old, new) for option in self.options]
        return self._replace(options=options, directory=self.directory and with_moved_paths(self.directory, old, new))


def is_for_one_start(option: str) -> bool:
    """Returns whether the option accepts the loss of a data directory, which a later start must not do again."""
    flag, _, setting = _name(option).partition(" ")
    return flag == "--set" and setting == _setting_for_one_start()


def _is_variable_for_one_start(name: str) -> bool:
    return name.startswith("KAFKA_") and name.endswith(_setting_for_one_start().upper().replace(".", "_"))


def _setting_for_one_start() -> str:
    from pykbroker.broker.config.known_names import LOST_DIRECTORIES  # it loads the definitions, which takes time

    return LOST_DIRECTORIES


def with_moved_paths(text: str, old: str, new: str) -> str:
    return re.sub(rf"(^|(?<=[=,@:])){re.escape(old)}(?=$|[/\\,])", lambda _: new, text)


def load(folder: Folder) -> tuple[Remembered, str | None]:
    """Returns what is remembered, and the original project's folder if this one is a copy. Raises ConfigError.

    A copy has no ports, because those belong to the original. A secret that is lost is HIDDEN.
    Releases up to 0.9.2 have also stored --ephemeral, and release 0.10.0 the setting for one start.
    """
    try:
        fields = folder.read(_FILE)
        remembered = _with_secrets(_from_fields(fields), private.load_secrets(folder)).for_later_starts()
    except (OSError, ValueError) as error:
        problem = error.strerror if isinstance(error, OSError) and error.errno != errno.EINVAL else "it is damaged"
        raise ConfigError(
            f"cannot read the remembered options in {shown(folder.file(_FILE))}: {problem}. "
            f"`{folder.command('up')} --forget` starts without them, and keeps the data"
        ) from None
    old = str(fields.get("saved_in", folder.parent))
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
    except (OSError, ValueError):  # another user's project, for example, which may have the ports
        return True


def _from_fields(fields: Mapping[str, Any]) -> Remembered:
    """Raises ValueError if a field has the wrong type."""
    own = Remembered(**{name: value for name, value in fields.items() if name in Remembered._fields})
    is_valid = (
        all(isinstance(each, list | tuple) for each in (own.options, own.kafka_ports))
        and all(isinstance(option, str) and option.startswith("--") for option in own.options)
        and all(isinstance(port, int) for port in own.ports)
        and all(isinstance(each, str | None) for each in (own.directory, own.repository))
        and isinstance(own.environment, dict | None)
    )
    if not is_valid:
        raise ValueError
    return own


def _with_secrets(public: Remembered, secrets: Mapping[str, Any]) -> Remembered:
    options, values = secrets.get("options", {}), secrets.get("environment", {})
    return public._replace(
        options=[options.get(option, option) for option in public.options] if options else public.options,
        environment=public.environment and {name: values.get(name, HIDDEN) for name in public.environment},
    )


def save(folder: Folder, remembered: Remembered) -> None:
    """Stores the secrets and the values of variables outside the checkout. Raises OSError."""
    remembered = remembered.for_later_starts()
    options, environment = redacted(remembered.options), remembered.environment
    secret = {public: option for public, option in zip(options, remembered.options, strict=True) if public != option}
    private.save_secrets(folder, {"options": secret, "environment": environment or {}})
    save_without_secrets(folder, remembered)


def save_without_secrets(folder: Folder, remembered: Remembered) -> None:
    """Stores only what may be in the checkout. A later start reports each secret that it lacks. Raises OSError."""
    remembered = remembered.with_ephemeral(False).for_later_starts()
    options, environment = redacted(remembered.options), remembered.environment
    public = remembered._replace(options=options, environment=environment and dict.fromkeys(environment, HIDDEN))
    folder.write(_FILE, {**public._asdict(), "saved_in": folder.parent})


def is_saved(folder: Folder) -> bool:
    return os.path.lexists(folder.file(_FILE))


def forget(folder: Folder) -> None:
    """Raises OSError."""
    os.unlink(folder.file(_FILE))


def environment_of(options: Namespace, project: str | None) -> dict[str, str]:
    """Returns this process's variables that configure the broker, including those that a setting refers to."""
    texts = [*options.settings, *(text for name, text in os.environ.items() if re.fullmatch(_VARIABLES, name))]
    for path in filter(os.path.isfile, filter(None, (options.config, project))):
        with suppress(OSError), open(path, "rb") as file:  # the start has just read it
            texts.append(decode_unchecked(file.read()))
    referred = {name for text in texts for name in re.findall(r"\$\{[^}]*:([^}:]+)\}", text)}
    return {name: text for name, text in os.environ.items() if name in referred or re.fullmatch(_VARIABLES, name)}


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
    return flag


def _value(options: Iterable[str], flag: str) -> list[str]:
    return [option for option in options if _name(option) == flag][-1:]


def _relative(options: Iterable[str]) -> list[str]:
    return [option for option in options if re.match(_RELATIVE, option)]
