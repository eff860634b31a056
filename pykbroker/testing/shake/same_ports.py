"""Gives a new broker the ports of the one that it replaces, for an application that reads the address only once."""

import re
from collections.abc import Mapping

from pykbroker.text.addresses import port_of
from pykbroker.workbench.admin.local.options import Options


def with_ports_of(listeners: Mapping[str, str], options: Options) -> Options:
    """Replaces each free port of `options`. A cluster keeps them, because its ports were not consecutive."""
    if options.brokers > 1:
        return options
    ports = {name.upper(): port_of(servers.partition(",")[0]) for name, servers in listeners.items()}
    if "listeners" not in options.settings:
        return options._replace(port=options.port or next(iter(ports.values())))

    def fixed(entry: re.Match[str]) -> str:
        return f"{entry[1]}{ports.get(entry[2].upper(), 0)}"

    text = re.sub(r"(([\w-]+)://[^,]*:)0(?=\s*(?:,|$))", fixed, options.settings["listeners"])
    return options._replace(settings={**options.settings, "listeners": text})
