"""Config providers: replaces ${env:NAME}, ${file:/path:key} and ${directory:/path:key} in the static config.

Dynamic configs are never expanded, because a client could then read this machine's files.
Kafka: ConfigTransformer, EnvVarConfigProvider, FileConfigProvider, DirectoryConfigProvider; KIP-297, KIP-421.
"""

import os
import re
from collections.abc import Callable, Mapping

from pykbroker.broker.config.errors import ConfigError
from pykbroker.broker.config.sources.setting import Setting, escaped, on_one_line
from pykbroker.text.files import decode

PROVIDERS = "config.providers"
_PACKAGE = "org.apache.kafka.common.config.provider."
# Groups: provider, optional path, key. The colon after a drive letter, as in C:/secrets, does not end the path.
_VARIABLE = re.compile(r"\$\{([^}]*?):(?:((?:[A-Za-z]:[\\/])?[^}]*?):)?([^}]*?)\}")

Read = Callable[[str, str], str | None]  # (path, key) → the value, if there is one


def resolve(settings: dict[str, Setting], environ: Mapping[str, str]) -> None:
    """Replaces provider references in `settings`. Unresolved ones are kept, as in Kafka. Raises ConfigError."""
    given = settings.get(PROVIDERS)
    names = re.split(r"\s*,\s*", given.value.strip()) if given is not None and given.value.strip() else []
    readers = {name: _provider(name, settings, environ) for name in dict.fromkeys(names)}
    for name, setting in settings.items():
        if name.startswith(PROVIDERS) or "${" not in setting.value:
            continue
        try:
            settings[name] = setting._replace(
                value=_VARIABLE.sub(lambda match: _resolve_reference(match, readers), setting.value)
            )
        except ValueError as error:
            raise ConfigError(escaped(f"{setting}: {error}")) from None


def why_unfilled(value: str, settings: Mapping[str, Setting]) -> str | None:
    """Returns why the first ${provider:…} in `value` was not replaced, or None if it names no known provider."""
    match = _VARIABLE.search(value)
    if match is None:
        return None
    name, given = match[1], settings.get(PROVIDERS)
    is_listed = given is not None and name in re.split(r"\s*,\s*", given.value.strip())
    if is_listed and f"{PROVIDERS}.{name}.class" in settings:
        return f"{match[0]}: {name} has no such value, or is not allowed to read it"
    known = {"env": "EnvVar", "file": "File", "directory": "Directory", "dir": "Directory"}.get(name)
    if is_listed and known is None:
        return f"{match[0]} is filled in only with {PROVIDERS}.{name}.class"
    if known is None:
        return None  # it may be a shell's default, as in ${PORT:-9092}
    return (
        f"{match[0]} is filled in only with {PROVIDERS}={name} and "
        f"{PROVIDERS}.{name}.class={_PACKAGE}{known}ConfigProvider"
    )


def _resolve_reference(match: re.Match[str], readers: Mapping[str, Read | None]) -> str:
    """Returns the value of a ${provider:…} reference, or the reference itself if it has none. Raises ValueError."""
    read = readers.get(match[1])
    value = None if read is None else read(match[2] or "", match[3])
    return match[0] if value is None else value


def _provider(name: str, settings: Mapping[str, Setting], environ: Mapping[str, str]) -> Read | None:
    """Returns the lookup function of a config provider, or None if it has no class configured. Raises ConfigError."""
    prefix = f"{PROVIDERS}.{name}."
    given = settings.get(prefix + "class")
    if given is None:
        return None
    kind = given.value.strip().removeprefix(_PACKAGE)
    if kind == "EnvVarConfigProvider":
        return _environment(settings.get(prefix + "param.allowlist.pattern"), environ)
    if kind in ("FileConfigProvider", "DirectoryConfigProvider"):
        allowed = _allowed_paths(settings.get(prefix + "param.allowed.paths"))
        reader = _from_properties if kind == "FileConfigProvider" else _from_directory
        return lambda path, key: reader(path, key) if path and _is_allowed(path, allowed) else None
    raise ConfigError(
        f"{given}: unsupported config provider, because pykbroker cannot load Java classes; use EnvVarConfigProvider, "
        f"FileConfigProvider or DirectoryConfigProvider from the package {_PACKAGE[:-1]}"
    )


def _environment(pattern: Setting | None, environ: Mapping[str, str]) -> Read:
    """Returns a function that looks up the environment variables that match `pattern`. Raises ConfigError."""
    try:
        allowed = re.compile(pattern.value if pattern is not None else ".*", re.DOTALL)
    except re.error as error:
        raise ConfigError(f"{pattern}: invalid regular expression: {error}") from None

    def read(path: str, key: str) -> str | None:
        if path:
            raise ValueError(
                f"a reference to an environment variable must not have a path: write ${{env:{on_one_line(key)}}}"
            )
        return environ.get(key) if allowed.fullmatch(key) else None

    return read


def _allowed_paths(paths: Setting | None) -> list[str] | None:
    """Returns the paths that a provider may read, or None if it may read any path. Raises ConfigError."""
    if paths is None or not paths.value.strip():
        return None
    entries = re.split(r"\s*,\s*", paths.value.strip())
    for path in entries:
        if not os.path.isabs(path):
            raise ConfigError(f"{paths}: {path} is not an absolute path")
        if not os.path.exists(path):
            raise ConfigError(f"{paths}: {path} does not exist")
    return [os.path.normcase(os.path.normpath(path)) for path in entries]


def _is_allowed(path: str, allowed: list[str] | None) -> bool:
    whole = os.path.normcase(os.path.normpath(path))
    return allowed is None or any(whole == root or whole.startswith(root.rstrip(os.sep) + os.sep) for root in allowed)


def _from_properties(path: str, key: str) -> str | None:
    """Returns the value of `key` in a properties file, or None if it is missing. Raises ValueError."""
    from pykbroker.broker.config.properties import parse_properties
    from pykbroker.broker.config.sources import kafka_file

    values = {name: value for name, value, _ in parse_properties(kafka_file.decode(_content(path), path))}
    return values.get(key)


def _from_directory(path: str, key: str) -> str | None:
    """Returns the content of the file `key` in the directory `path`, such as a Kubernetes secret. Raises ValueError."""
    file = os.path.join(path, key)
    if not key or os.path.dirname(key) or not os.path.isfile(file):
        return None
    content = _content(file)
    try:
        return decode(content)
    except ValueError as error:
        raise ValueError(f"cannot read {file}: {error}") from None


def _content(path: str) -> bytes:
    """Reads a file. Raises ValueError if that fails."""
    try:
        with open(path, "rb") as file:
            return file.read()
    except OSError as error:
        raise ValueError(f"cannot read {path}: {error.strerror}") from None
