"""Resolves the host names in max.connections.per.ip.overrides to IP addresses. Kafka: ConnectionQuotas."""

import socket

from pykbroker.broker.network.connection_limits import parse_overrides
from pykbroker.broker.network.listener import BindError, addresses_of

NAME = "max.connections.per.ip.overrides"


def has_names(text: str) -> bool:
    """Returns whether any override uses a host name, which needs a possibly slow DNS lookup."""
    return any(not is_address(host) for host in parse_overrides(text))


def by_address(text: str) -> dict[str, int]:
    """Returns the limits by IP address, for all addresses of each name. Raises BindError if a name does not resolve."""
    by_address = {}
    for host, count in parse_overrides(text).items():
        try:
            addresses = [address for _, address in addresses_of(host.strip("[]"))]
        except (OSError, UnicodeError) as error:
            reason = getattr(error, "strerror", None) or error
            raise BindError(0, f"{NAME}={text}: cannot resolve {host}: {reason}") from error
        by_address.update(dict.fromkeys(addresses, count))
    return by_address


def is_address(host: str) -> bool:
    """Returns whether `host` is an IP address rather than a name."""
    try:
        socket.inet_pton(socket.AF_INET6 if ":" in host else socket.AF_INET, host.strip("[]"))
    except OSError:
        return False
    return True
