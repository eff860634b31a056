"""Finds the listeners of the image's broker that no client outside its container can reach."""

from typing import TYPE_CHECKING

from pykbroker.broker.config.directories import log_directories
from pykbroker.broker.config.listeners import client_listeners, inter_broker_listener
from pykbroker.broker.config.sources import hosts

if TYPE_CHECKING:
    from pykbroker.broker.config.broker_config import BrokerConfig
    from pykbroker.ids import Endpoint

_ADDED_BY_IMAGE = "PLAINTEXT_29092"  # see image/confluent_local.py
_SERVED_DIRECTORIES: set[str] = set()


def mark_as_served(config: BrokerConfig) -> None:
    """Marks the broker of `pykbroker serve`, because kits share its environment and bind to localhost on purpose.

    The data directories identify that broker across its restarts.
    """
    _SERVED_DIRECTORIES.update(log_directories(config))


def unreachable_listeners(config: BrokerConfig) -> list[Endpoint]:
    if not hosts.has_clients_outside_container() or _SERVED_DIRECTORIES.isdisjoint(log_directories(config)):
        return []
    listeners = client_listeners(config)
    local = [endpoint for endpoint in listeners if hosts.is_localhost(endpoint.host)]
    # A single broker may keep its inter-broker listener to itself, if its clients have another one.
    private = () if local == listeners else (inter_broker_listener(config), _ADDED_BY_IMAGE)
    return [endpoint for endpoint in local if endpoint.listener not in private]
