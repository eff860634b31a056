"""Checks which hosts resolve and which are local, because settings often come from a container or another machine."""

import os
import socket
from functools import cache
from threading import Thread
from typing import cast

# The timeout of a DNS lookup, in seconds.
DNS_TIMEOUT = 2.0
# The image sets this variable for its broker, unless the container is on the host's network.
OWN_NETWORK_VARIABLE = "PYKBROKER_OWN_NETWORK"
# The image passes its warning about an unused volume to `pykbroker why` in this variable.
VOLUME_NOTE_VARIABLE = "PYKBROKER_VOLUME_NOTE"
_LOCALHOST = ("localhost", "127.0.0.1", "::1")
_EVERYWHERE = ("", "0.0.0.0", "::")


def is_loopback(host: str) -> bool:
    """Returns whether only this machine can reach `host`, which is a name or an IP address without brackets."""
    from ipaddress import ip_address

    try:
        address = ip_address(host)
    except ValueError:
        return is_localhost(host)
    return (getattr(address, "ipv4_mapped", None) or address).is_loopback


def is_localhost(host: str) -> bool:
    """Returns whether `host` is localhost or one of its two addresses. Another node may listen on 127.0.0.2."""
    return host.lower() in _LOCALHOST


def is_number(host: str) -> bool:
    """Returns whether `host` is an IP address rather than a name."""
    return ":" in host or host.replace(".", "").isdecimal()


def is_container() -> bool:
    """Returns whether this process runs in Docker, Podman or Kubernetes."""
    return os.path.exists("/.dockerenv") or os.path.exists("/run/.containerenv") or "KUBERNETES_PORT" in os.environ


def has_clients_outside_container() -> bool:
    """Returns whether this is the image's broker. In other containers, such as a CI job's, the clients run inside."""
    return OWN_NETWORK_VARIABLE in os.environ


def is_known(host: str) -> bool:
    """Returns whether `host` resolves.

    A name without a dot counts only if it resolves to this machine, because some DNS servers resolve any name.
    """
    if host in _EVERYWHERE or is_localhost(host):
        return True
    return bool(_addresses(host)) and ("." in host or is_number(host) or is_local_host(host))


def resolves(host: str) -> bool:
    return bool(_addresses(host))


@cache
def is_local_host(host: str) -> bool:
    """Returns whether `host` is, or resolves to, an address of this machine."""
    return host in _EVERYWHERE or is_localhost(host) or any(_is_own(*address) for address in _addresses(host))


@cache
def _addresses(host: str) -> list[tuple[int, tuple[str, int]]]:
    """Resolves `host` to (family, address) pairs. Returns an empty list if the DNS lookup fails or times out."""
    if is_number(host):
        return _query_resolver(host)
    addresses: list[tuple[int, tuple[str, int]]] = []
    resolver = Thread(target=lambda: addresses.extend(_query_resolver(host)), name=f"resolve {host}", daemon=True)
    resolver.start()
    resolver.join(DNS_TIMEOUT)
    return list(addresses)


def _query_resolver(host: str) -> list[tuple[int, tuple[str, int]]]:
    try:
        address_infos = socket.getaddrinfo(host.encode(), 0, type=socket.SOCK_STREAM)
    except (OSError, UnicodeError):
        return []
    return [(int(family), cast("tuple[str, int]", address)) for family, _, _, _, address in address_infos]


def _is_own(family: int, address: tuple[str, int]) -> bool:
    try:
        with socket.socket(family, socket.SOCK_STREAM) as probe:
            probe.bind(address)
    except OSError:
        return False
    return True


def is_unreachable_for_local_client(client_host: str, local_port: int, host: str, port: int) -> bool:
    """Returns whether a local client would be sent to an IP address that this machine lacks, such as a router's."""
    if port != local_port or not is_localhost(client_host) or is_localhost(host):
        return False
    return is_number(host) and not is_local_host(host)
