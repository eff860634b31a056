"""Matches the host of an ACL: `*`, one address, or a CIDR range such as 10.0.0.0/8 (KIP-1276)."""

from functools import lru_cache
from ipaddress import IPv4Network, IPv6Network, ip_address, ip_network

ANY_HOST = "*"


def matches_host(pattern: str, host: str) -> bool:
    """Returns whether an ACL's host `pattern` matches the client's IP address `host`."""
    if pattern in (ANY_HOST, host):
        return True
    if "/" not in pattern:
        return False
    network = _range(pattern)
    if network is None or not host:
        return False
    address = ip_address(host.partition("%")[0])
    return address.version == network.version and address in network


@lru_cache(maxsize=1024)
def _range(pattern: str) -> IPv4Network | IPv6Network | None:
    """Parses a CIDR range. Returns None for an invalid range, such as one that an older Kafka version has stored."""
    try:
        return ip_network(pattern, strict=False)
    except ValueError:
        return None
