"""Looks up running containers in Docker's name server, which a container has on a network such as Compose's.

Docker forgets a container while it is stopped, also during a restart. It passes a query that it cannot answer on to
the host's name server. All functions block, and the first query imports dnspython, so call them in a thread.
"""

from functools import cache
from ipaddress import ip_address
from typing import Final

from pykbroker.isolation.unpatched import real_open

SERVER: Final = "127.0.0.11"
TIMEOUT: Final = 5.0  # seconds; Docker waits 4 s for the host's first name server before it tries the second
# Docker gives its own records this TTL. Other records are from the host's name server, and do not name a container.
DOCKER_TTL: Final = 600


class NoReply(Exception):
    """The query timed out or failed, so it proves nothing."""


@cache
def is_available() -> bool:
    """Returns whether this process uses Docker's name server."""
    try:
        with real_open("/etc/resolv.conf", "rb") as file:
            return [b"nameserver", SERVER.encode()] in map(bytes.split, file)
    except OSError:
        return False


def container_at(address: str) -> str | None:
    """Returns the name of the container that has the address, or None. Raises NoReply."""
    return next(iter(_records(ip_address(address).reverse_pointer, "PTR")), None)


def stopped(names: set[str], address: str) -> set[str]:
    """Returns which of these containers have stopped since they had the address. Raises NoReply."""
    current = _query(ip_address(address).reverse_pointer, "PTR")
    # The host's name server may have given the name with Docker's TTL, and now has a shorter one from its cache.
    names = names - current.keys()
    return {name for name in names if DOCKER_TTL not in current.values() or _has_moved(name, address)}


def _has_moved(name: str, address: str) -> bool:
    """Returns whether the container with the name has an address other than `address`. Raises NoReply."""
    former = ip_address(address)
    addresses = _records(name, "A" if former.version == 4 else "AAAA")
    return bool(addresses) and former not in map(ip_address, addresses)


def _records(name: str, record_type: str) -> list[str]:
    """Returns Docker's own records."""
    return [text for text, ttl in _query(name, record_type).items() if ttl == DOCKER_TTL]


def _query(name: str, record_type: str) -> dict[str, int]:
    """Returns each record with its TTL."""
    import dns.exception
    import dns.message
    import dns.query
    import dns.rcode

    try:
        reply = dns.query.udp(dns.message.make_query(name, record_type), SERVER, TIMEOUT, raise_on_truncation=True)
    except (dns.exception.DNSException, OSError) as error:
        raise NoReply(f"{name}: {error!r}") from error
    if reply.rcode() not in (dns.rcode.NOERROR, dns.rcode.NXDOMAIN):
        raise NoReply(f"{name}: {reply.rcode().name}")
    found = [records for records in reply.answer if records.rdtype.name == record_type]
    return {record.to_text(): records.ttl for records in found for record in records}
