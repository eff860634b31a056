"""Adapts settings that were written for a container, another machine or ZooKeeper mode to this machine.

Kafka's images open a listener for each advertised address, and their host names often resolve only in the container.
"""

from typing import NamedTuple

from pykbroker.broker.config.errors import ConfigError
from pykbroker.broker.config.sources import hosts
from pykbroker.broker.config.sources.setting import COMMAND_LINE, Setting, is_variable
from pykbroker.broker.config.sources.single_node import adapt_to_single_node
from pykbroker.text.addresses import split_address

Settings = dict[str, Setting]
LISTENERS, ADVERTISED = "listeners", "advertised.listeners"
_HOST_CHARACTERS = frozenset("0123456789abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ%._:-")
_DEFAULT_PORT = "9092"
# wurstmeister's image replaces this placeholder with a host name that a command prints. pykbroker instead advertises
# the address that the client connected to.
_COMMAND = "_{HOSTNAME_COMMAND}"


class _Entry(NamedTuple):
    name: str
    host: str
    port: str


def adapt(settings: Settings, *, runs_here: bool = True) -> list[str]:
    """Rewrites the settings that cannot work on this machine, and returns warnings. Raises ConfigError."""
    _take_old_names(settings)
    roles = settings.get("process.roles")
    if roles is not None and "broker" not in roles.value:
        return []
    _derive_listeners(settings)
    if not runs_here:
        return []
    if roles is not None and "controller" not in roles.value:
        _reject_non_local_hosts(settings)
        return []
    return [*_replace_non_local_hosts(settings), *adapt_to_single_node(settings)]


def _take_old_names(settings: Settings) -> None:
    """Converts the old settings host.name, port and their advertised.* forms to `listeners` settings.

    Kafka had these settings before 3.0, and some images still use them.
    """
    if LISTENERS in settings or ADVERTISED in settings:
        return
    host = settings.get("advertised.host.name") or settings.get("host.name")
    port = settings.get("port") or settings.get("advertised.port")
    given = [setting for setting in (host, port) if setting is not None and setting.value.strip()]
    if not given or (port is not None and not port.value.strip().isdecimal()):
        return
    name = (host.value.strip() if host is not None else "") or "localhost"
    number = port.value.strip() if port is not None else _DEFAULT_PORT
    settings[ADVERTISED] = Setting(ADVERTISED, f"PLAINTEXT://{name}:{number}", given[-1].source)
    settings[LISTENERS] = Setting(LISTENERS, _listener_for("PLAINTEXT", name, number), given[-1].source)
    for old in ("advertised.host.name", "host.name", "advertised.port", "port"):
        settings.pop(old, None)


def _derive_listeners(settings: Settings) -> None:
    """Derives `listeners` from `advertised.listeners`, if `listeners` is not set."""
    advertised = settings.get(ADVERTISED)
    if advertised is None or advertised.source == COMMAND_LINE or LISTENERS in settings:
        return
    entries = _split(advertised.value)
    parsed = [entry for entry in map(_entry, entries) if entry is not None]
    if len(parsed) < len(entries):
        return  # A malformed entry is reported later, when advertised.listeners is validated.
    if len(parsed) == 1 and parsed[0].name.upper() == "PLAINTEXT" and not is_variable(advertised):
        # A container image would listen on the advertised port. This setting is not from an environment variable, so
        # listen on port 9092, as plain Kafka does.
        parsed = [parsed[0]._replace(port=_DEFAULT_PORT)]
    listeners = ",".join(_listener_for(*entry) for entry in parsed)
    settings[LISTENERS] = Setting(LISTENERS, listeners, advertised.source)


def _listener_for(name: str, host: str, port: str) -> str:
    """Returns the `listeners` entry for an advertised address.

    The listener binds all interfaces, as in Kafka's images. If the host is a loopback address or does not resolve, the
    listener binds only localhost. That exception does not apply in a container, whose ports are forwarded.
    """
    is_private = hosts.is_localhost(host) or not (host == _COMMAND or hosts.is_known(host))
    return f"{name}://{'localhost' if is_private and not hosts.is_container() else ''}:{port}"


def _reject_non_local_hosts(settings: Settings) -> None:
    """Raises ConfigError if a listener's host is not this machine.

    The host cannot be replaced with localhost, because other nodes must be able to reach the listener.
    """
    listeners = settings.get(LISTENERS)
    if listeners is None or listeners.source == COMMAND_LINE:
        return
    for entry in map(_entry, _split(listeners.value)):
        if entry is not None and not hosts.is_local_host(entry.host):
            raise ConfigError(
                f"{listeners}: {entry.host} is not an address of this machine: leave the host out, as in "
                f"{entry.name}://:{entry.port}"
            )


def _replace_non_local_hosts(settings: Settings) -> list[str]:
    """Moves listeners with a non-local host to localhost, and stops advertising unknown hosts. Returns warnings."""
    listeners = settings.get(LISTENERS)
    if listeners is None or listeners.source == COMMAND_LINE:
        return []
    ports, moved = {}, {}  # by listener name: its port, and its original host if that was replaced
    entries = _split(listeners.value)
    for index, text in enumerate(entries):
        if entry := _entry(text):
            ports[entry.name.upper()] = entry.port
            if not hosts.is_local_host(entry.host):
                moved[entry.name.upper()] = entry.host
                entries[index] = f"{entry.name}://localhost:{entry.port}"
    settings[LISTENERS] = listeners._replace(value=",".join(entries))
    remarks = []
    if moved:
        host_list = ", ".join(dict.fromkeys(moved.values()))
        remarks.append(
            f"{listeners.source}: {host_list} is not this machine; these listeners use localhost instead: "
            f"{', '.join(moved)}"
        )
    return remarks + _remove_unknown_advertised_hosts(settings, ports, moved)


def _remove_unknown_advertised_hosts(settings: Settings, ports: dict[str, str], moved: dict[str, str]) -> list[str]:
    """Removes unresolvable or replaced hosts from advertised.listeners, and returns warnings.

    Clients then get the address that they connected to. If an entry's port differs from its listener's port, the entry
    is assumed to name a proxy, and is kept.
    """
    advertised = settings.get(ADVERTISED)
    if advertised is None or advertised.source == COMMAND_LINE:
        return []
    unknown = {}
    entries = _split(advertised.value)
    for index, text in enumerate(entries):
        entry = _entry(text)
        if entry is None or ports.get(entry.name.upper()) != entry.port:
            continue
        name, host = entry.name.upper(), entry.host
        is_moved = host == moved.get(name)
        if not (is_moved or host == _COMMAND or not hosts.is_known(host)):
            continue
        entries[index] = f"{entry.name}://:{entry.port}"
        if host != _COMMAND and not is_moved:
            unknown[name] = host
    settings[ADVERTISED] = advertised._replace(value=",".join(entries))
    if not unknown:
        return []
    host_list = ", ".join(dict.fromkeys(unknown.values()))
    return [
        f"{advertised.source}: cannot resolve {host_list}; clients of {', '.join(unknown)} are given the address that "
        "they connected to"
    ]


def _split(value: str) -> list[str]:
    return [entry.strip() for entry in value.split(",")]


def _entry(text: str) -> _Entry | None:
    """Parses one listener entry. Returns None if it is malformed, which validation reports later."""
    name, separator, address = text.partition("://")
    host, port = split_address(address)
    is_host = host == _COMMAND or _HOST_CHARACTERS.issuperset(host)
    return _Entry(name, host, port) if separator and ":" in address and is_host and port.isdecimal() else None
