"""The files by which the commands find a cluster through a broker that was added after its start."""

from contextlib import AbstractContextManager

from pykbroker.workbench.discovery.running import RunningBroker, publish, read_published

_SUFFIX = ".addresses"


def published_addresses(addresses: list[str]) -> AbstractContextManager[object]:
    """Publishes the addresses of all brokers of a cluster for the duration of a block. Raises OSError."""
    return publish(lambda: {"addresses": addresses}, _SUFFIX)


def all_addresses(broker: RunningBroker) -> set[str]:
    """Returns the addresses that a running pykbroker started with, and those of its added brokers. Raises OSError."""
    first = set(broker.addresses)
    clusters = read_published(lambda _, fields: set(fields["addresses"]), _SUFFIX)
    return first.union(*(addresses for addresses in clusters if addresses & first))
