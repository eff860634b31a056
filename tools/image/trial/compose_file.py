"""Reads the services of a compose file whose image ours replaces. Other services are left out.

The file is not trusted. It cannot read this machine's environment, or files outside its own folder.
"""

import re
import shlex
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any, NamedTuple

import yaml

_KINDS = {
    "kafka": r"apache/kafka(-native)?|confluentinc/(cp-(enterprise-)?kafka|cp-server|confluent-local)"
    r"|(bitnami(legacy)?|wurstmeister)/kafka|pykbroker",
    "zookeeper": r"confluentinc/cp-zookeeper|((bitnami(legacy)?|wurstmeister|library)/)?zookeeper",
    "registry": r"confluentinc/cp-schema-registry|bitnami(legacy)?/schema-registry",
}
_IMAGE_USERS = {r"bitnami": 1001, r"wurstmeister/|(^|/)zookeeper|confluentinc/.*:[3-5]\.": 0}
_UNSUPPORTED = ("extends", "volumes_from", "secrets", "configs", "scale")
# Compose reads `yes` and `22:22` as text, and so must we.
_IMPLICIT_TAGS = ("tag:yaml.org,2002:null", "tag:yaml.org,2002:merge")
_VARIABLE = re.compile(r"\$(?:\$|(\w+)|\{(\w+)(?:(:?)([-+?])((?:[^{}]|\{[^{}]*\})*))?\})")


class ComposeError(Exception):
    """The file is invalid, or uses a feature that this reader lacks."""


class Volume(NamedTuple):
    kind: str  # "bind", or "volume" (an anonymous volume has no source)
    source: str
    target: str
    read_only: bool


@dataclass(frozen=True)
class Service:
    name: str
    kind: str  # a key of _KINDS
    image: str  # as the file names it
    environment: dict[str, str]
    entrypoint: list[str] | None
    command: list[str] | None
    user: str | None
    workdir: str | None
    hostname: str | None
    aliases: list[str]
    addresses: list[str]
    extra_hosts: dict[str, str]
    on_host_network: bool
    ports: dict[int, int]  # the container's port for each port of the host
    volumes: list[Volume]
    depends_on: dict[str, str]  # the condition for each service
    health_check: list[str] | None
    health_timeout: float  # in seconds

    @property
    def image_user(self) -> int:
        """The user id of the image that the file names."""
        return next((uid for pattern, uid in _IMAGE_USERS.items() if re.search(pattern, self.image)), 1000)

    @property
    def first_topics(self) -> list[str]:
        """The topics that the image creates when it starts."""
        return re.findall(r"([\w.-]+):\d+:\d+", self.setting("CREATE_TOPICS")) if "wurstmeister" in self.image else []

    def setting(self, name: str) -> str:
        """Returns a Kafka setting from the environment, in Bitnami's spelling or the usual one."""
        return self.environment.get(f"KAFKA_CFG_{name}") or self.environment.get(f"KAFKA_{name}", "")


def read(path: Path) -> list[Service]:
    loader = yaml.SafeLoader(path.read_bytes())
    loader.yaml_implicit_resolvers = {
        first: [resolver for resolver in resolvers if resolver[0] in _IMPLICIT_TAGS]
        for first, resolvers in loader.yaml_implicit_resolvers.items()
    }
    try:
        document = loader.get_single_data()
    except yaml.YAMLError as error:
        raise ComposeError(f"the file is not valid YAML: {error}") from error
    if not isinstance(document, dict):
        raise ComposeError("the file has no services")
    folder = path.resolve().parent
    variables = {"PWD": ".", **_env_file(folder, ".env", {}, required=False)}
    chosen = {
        name: (kind, entry)
        for name, entry in document.get("services", document).items()  # version 1 has no `services`
        if isinstance(entry, dict) and (kind := _kind(interpolate(entry.get("image", ""), variables)))
    }
    if not any(kind == "kafka" for kind, _ in chosen.values()):
        raise ComposeError("no service uses a Kafka image that ours replaces")
    links = [link.partition(":") for _, entry in chosen.values() for link in entry.get("links") or ()]
    services = []
    for name, (kind, entry) in chosen.items():
        service = _service(name, kind, interpolate(entry, variables), folder, variables)
        service.aliases.extend(alias for target, _, alias in links if target == name and alias)
        for other in service.depends_on.keys() - chosen.keys():
            del service.depends_on[other]
        services.append(service)
    return services


def file_in(folder: Path, name: str) -> Path | None:
    """Returns the path that a compose file in `folder` names, or None if it is missing or outside that folder."""
    path = (folder / name).resolve()
    return path if path.is_relative_to(folder.resolve()) and (path.is_file() or path.is_dir()) else None


def interpolate(value: Any, variables: Mapping[str, str]) -> Any:
    """Replaces `$NAME`, `${NAME:-default}` and the other forms in all values."""

    def replace(match: re.Match[str]) -> str:
        if match[0] == "$$":
            return "$"
        name, operator = match[1] or match[2], match[4]
        is_set = bool(variables.get(name)) if match[3] else name in variables
        if operator == "?" and not is_set:
            raise ComposeError(f"the variable {name} is required: set it in .env")
        if operator == ("+" if is_set else "-"):
            return _VARIABLE.sub(replace, match[5])
        return variables.get(name, "")

    if isinstance(value, dict):
        return {key: interpolate(item, variables) for key, item in value.items()}
    if isinstance(value, list):
        return [interpolate(item, variables) for item in value]
    return _VARIABLE.sub(replace, value) if isinstance(value, str) else value


def _kind(image: str) -> str | None:
    patterns = {kind: rf"([\w.-]+\.\w+/)?({names})([:@].*)?" for kind, names in _KINDS.items()}
    return next((kind for kind, pattern in patterns.items() if re.fullmatch(pattern, image)), None)


def _service(name: str, kind: str, entry: dict[str, Any], folder: Path, variables: Mapping[str, str]) -> Service:
    unsupported = [key for key in _UNSUPPORTED if key in entry]
    if entry.get("network_mode", "host") not in ("host", "bridge"):
        unsupported.append("network_mode")
    if unsupported:
        raise ComposeError(f"{name} uses {', '.join(unsupported)}, which this tool does not support")
    scripts = re.findall(r"\w+-server-start|docker/run", f"{entry.get('entrypoint')} {entry.get('command')}")
    if scripts == ["zookeeper-server-start"]:  # Kafka's images include ZooKeeper
        kind = "zookeeper"
    environment: dict[str, str] = {}
    for file in _list(entry.get("env_file")):
        long = file if isinstance(file, dict) else {"path": file}
        environment |= _env_file(folder, long["path"], variables, required=long.get("required") != "false")
    for key, value in _mapping(entry.get("environment"), "=").items():
        if value is not None or key in variables:
            environment[key] = variables[key] if value is None else value
    networks = [network for network in _mapping(entry.get("networks"), "=").values() if network]
    depends_on = _mapping(entry.get("links"), ":").keys() | _mapping(entry.get("depends_on"), "=").keys()
    conditions = {key: value["condition"] for key, value in _mapping(entry.get("depends_on"), "=").items() if value}
    aliases = [name, entry.get("container_name"), *(alias for net in networks for alias in net.get("aliases", ()))]
    return Service(
        name=name,
        kind=kind,
        image=entry["image"],
        environment=environment,
        entrypoint=_words(entry.get("entrypoint")),
        command=_words(entry.get("command")),
        user=entry.get("user"),
        workdir=entry.get("working_dir"),
        hostname=entry.get("hostname"),
        aliases=[alias for alias in aliases if alias],
        addresses=[network["ipv4_address"] for network in networks if "ipv4_address" in network],
        extra_hosts=_mapping(entry.get("extra_hosts"), "[:=]"),
        on_host_network=entry.get("network_mode") == "host",
        ports=dict(pair for port in _list(entry.get("ports")) for pair in _ports(port)),
        volumes=[_volume(volume) for volume in _list(entry.get("volumes"))],
        depends_on={other: conditions.get(other, "service_started") for other in depends_on},
        health_check=_health_check(entry.get("healthcheck") or {}),
        health_timeout=_seconds((entry.get("healthcheck") or {}).get("timeout", "")) or 30,
    )


def _list(value: Any) -> list[Any]:
    return [value] if isinstance(value, str) else value or []


def _mapping(value: Any, separator: str) -> dict[str, Any]:
    """Reads a mapping, which may also be written as a list of `KEY=VALUE` and `KEY`."""
    if isinstance(value, dict):
        return value
    if wrong := [item for item in _list(value) if not isinstance(item, str)]:
        raise ComposeError(f"the list entry {wrong[0]} is not text")
    pairs = [[*re.split(separator, item, maxsplit=1), None] for item in _list(value)]
    return {str(pair[0]): pair[1] for pair in pairs}


def _words(value: str | list[str] | None) -> list[str] | None:
    try:
        return shlex.split(value) if isinstance(value, str) else value
    except ValueError as error:
        raise ComposeError(f"the command {value!r} is not valid: {error}") from error


def _env_file(folder: Path, name: str, variables: Mapping[str, str], *, required: bool) -> dict[str, str]:
    path = file_in(folder, name)
    if path is None or not path.is_file():
        if required:
            raise ComposeError(f"the env_file {name} is missing, or is outside the compose file's folder")
        return {}
    values: dict[str, str] = {}
    line = r"""^[ \t]*(?:export +)?([\w.-]+) *[=:] *(?:'([^']*)'|"([^"]*)"|(.*?)(?: +#.*)?$)"""
    for key, literal, quoted, bare in re.findall(line, path.read_text(errors="replace"), re.MULTILINE):
        values[key] = literal or interpolate(quoted or bare.strip(), {**values, **variables})
    return values


def _ports(port: str | dict[str, str]) -> Iterator[tuple[int, int]]:
    """Yields the host's and the container's port. A TCP port without a fixed port of the host is left out."""
    if isinstance(port, dict):
        port = f"{port.get('published', '')}:{port['target']}/{port.get('protocol', 'tcp')}"
    if match := re.fullmatch(r"(?:.*:)?(\d+)(?:-\d+)?:(\d+)(?:-(\d+))?(?:/tcp)?", port):
        yield from enumerate(range(int(match[2]), int(match[3] or match[2]) + 1), int(match[1]))


def _volume(volume: str | dict[str, str]) -> Volume:
    if isinstance(volume, dict):
        kind = "bind" if volume.get("type") == "bind" else "volume"
        return Volume(kind, volume.get("source", ""), volume["target"], volume.get("read_only") == "true")
    if ":" not in volume:
        return Volume("volume", "", volume, read_only=False)
    parts = re.fullmatch(r"((?:\w:[\\/](?=.*:/))?[^:]*):([^:]*):?(.*)", volume)  # a source may start with C:\
    assert parts is not None
    source, target, options = parts.groups()
    kind = "volume" if re.fullmatch(r"\w[\w.-]*", source) else "bind"
    return Volume(kind, source, target, "ro" in options.split(","))


def _seconds(duration: str) -> float:
    units = {"us": 1e-6, "ms": 1e-3, "s": 1, "m": 60, "h": 3600}
    return sum(float(number) * units[unit] for number, unit in re.findall(r"(\d*\.?\d+)(us|ms|s|m|h)", duration))


def _health_check(entry: dict[str, Any]) -> list[str] | None:
    test = entry.get("test", ["NONE"])
    form, *words = ["CMD-SHELL", test] if isinstance(test, str) else test
    if form == "NONE" or entry.get("disable") == "true":
        return None
    return ["/bin/sh", "-c", *words] if form == "CMD-SHELL" else words
