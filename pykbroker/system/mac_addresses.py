"""Reads the MAC addresses of other hosts on this machine's IPv4 networks from Linux's ARP table. It sends nothing."""

import sys
from ipaddress import IPv4Address

from pykbroker.isolation.unpatched import real_open

_IS_COMPLETE = 0x2  # ATF_COM


def mac_address(address: str) -> str | None:
    """Returns the MAC address of a connected peer, or None if it is unknown or the peer may be a gateway. Blocks."""
    try:
        entries, routes = _table("arp"), _table("route")
    except OSError:  # another system, or a sandbox
        return None
    # Only one of a container's networks has a route through its gateway. Docker's default is a network's first address.
    gateways = {_number(route[2]) or _number(route[1]) + 1 for route in routes}
    macs = {entry[3] for entry in entries if entry[0] == address and int(entry[2], 16) & _IS_COMPLETE}
    return macs.pop() if len(macs) == 1 and int(IPv4Address(address)) not in gateways else None


def _table(name: str) -> list[list[str]]:
    with real_open(f"/proc/net/{name}", encoding="latin-1") as file:
        return [line.split() for line in file][1:]


def _number(text: str) -> int:
    """Decodes an address of the routing table, which is in the machine's byte order."""
    return int.from_bytes(bytes.fromhex(text), sys.byteorder)
