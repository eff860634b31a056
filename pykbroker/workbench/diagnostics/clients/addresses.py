"""Finds the advertised addresses at which a client did not continue. Sans-I/O.

This is no diagnosis. Behind a port mapping, a client that has nothing to send looks like one that cannot connect.
"""

from pykbroker.workbench.diagnostics.clients.identity import Client
from pykbroker.workbench.diagnostics.clients.model import Address, Connection


class Addresses:
    def __init__(self, clients: list[Client]) -> None:
        self._used = {
            (connection.host, address)
            for client in clients
            for address in _given(client)
            for connection in _served(client)
            if connection.broker == address.broker
        }

    def unused(self, client: Client) -> list[Address]:
        """Returns the addresses that no client of its host has used, if the client has not got to all of its work."""
        connections = (*client.working, *client.others)
        assigned = {partition for each in client.memberships for partition in each.assigned or ()}
        fetched = {(read.topic, read.partition) for each in connections for read in each.reads}
        if (_served(client) and assigned <= fetched) or any(each.requests for each in connections):
            return []
        return sorted(address for address in _given(client) if (connections[0].host, address) not in self._used)


def _served(client: Client) -> list[Connection]:
    """Returns the connections that got beyond the bootstrap, even if their writes were rejected."""
    tried = (
        each for each in client.others if each.time_lookups or any(error.api == "Produce" for error in each.errors)
    )
    return [*client.working, *tried]


def _given(client: Client) -> set[Address]:
    return {address for connection in (*client.working, *client.others) for address in connection.addresses}
