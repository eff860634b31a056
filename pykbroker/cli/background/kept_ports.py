"""Replaces each port 0 of `pykbroker up` with the port of the last start, or with one that it can keep."""

from argparse import Namespace
from collections.abc import Collection, Iterator
from itertools import chain, repeat
from random import Random

from pykbroker.broker.network.listener import bind_if_free
from pykbroker.cli.background.remembered import Remembered

# Ephemeral ports begin at 32768 or above, and any socket may get one while the broker is down.
PORTS = range(11_000, 19_000)
_MAX_ATTEMPTS = 200


def use_kept_ports(options: Namespace, remembered: Remembered) -> tuple[int, ...]:
    """Sets the ports in the options. Returns those of --brokers N --port 0, which no option can hold."""
    new = _free_ports(remembered.ports)
    if options.http_port in (None, 0):
        needs_port = 0 in (options.http_port, options.port)
        options.http_port = remembered.http_port or (next(new) if needs_port else None)
    if options.registry_port == 0:
        options.registry_port = remembered.registry_port or next(new)
    if options.port == 0:
        ports = chain(remembered.kafka_ports, new)
        if options.brokers is not None:
            return tuple(next(ports) for _ in range(options.brokers))
        options.port = next(ports)
    return ()


def _free_ports(kept: Collection[int]) -> Iterator[int]:
    """Yields distinct free ports, and then 0, so that the start chooses a port or reports why it cannot listen."""
    for port in Random().sample(PORTS, _MAX_ATTEMPTS):
        if port not in kept and is_free(port):
            yield port
    yield from repeat(0)


def is_free(port: int) -> bool:
    listeners = bind_if_free("localhost", port)
    for listener in listeners:
        listener.close()
    return bool(listeners)
