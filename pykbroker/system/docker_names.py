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


def has_moved(name: str, address: str) -> bool:
    """Returns whether the container with the name has an address other than `address`. Raises NoReply."""
    former = ip_address(address)
    addresses = _records(name, "A" if former.version == 4 else "AAAA")
    return bool(addresses) and former not in map(ip_address, addresses)


def _records(name: str, record_type: str) -> list[str]:
    """Returns Docker's own records."""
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
    own = [records for records in reply.answer if records.ttl == DOCKER_TTL and records.rdtype.name == record_type]
    return [record.to_text() for records in own for record in records]
