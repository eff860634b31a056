"""GET /api/clients: the clients that are connected or have recently disconnected."""

from collections import defaultdict
from functools import lru_cache
from time import monotonic
from typing import NamedTuple

from pykbroker.broker.dispatch.session import Session
from pykbroker.broker.handlers.client_information import software_of
from pykbroker.broker.pending import Turn
from pykbroker.workbench.admin.cluster import Cluster
from pykbroker.workbench.admin.events import events_by_broker
from pykbroker.workbench.admin.local_broker import LocalBroker
from pykbroker.workbench.admin.operation import broker_call
from pykbroker.workbench.admin.recent_clients import MAX_CLIENTS, account
from pykbroker.workbench.diagnostics.clients.model import Account
from pykbroker.workbench.web.api.endpoint import endpoint
from pykbroker.workbench.web.api.listing import name_matches, page_of
from pykbroker.workbench.web.api.wire.recorder import Recorder
from pykbroker.workbench.web.api.wire.recording import Lane, client_of

_MAX_NAMES = 10  # maximum software names, users and hosts listed per client id


class Client(NamedTuple):
    """All connections with one client.id. `software` has the names and versions of its client libraries.

    `users` is empty if no connection has authenticated.
    `errors` counts the failed requests among those recorded and decoded so far.
    `has_gaps`: the client sent so many requests that some were not recorded.
    """

    name: str
    software: list[str]
    users: list[str]
    hosts: list[str]
    connections: int
    errors: int
    has_gaps: bool


class Clients(NamedTuple):
    total: int
    clients: list[Client]


@broker_call
async def clients_here(local: LocalBroker, match: str) -> list[Client]:
    recorder, matching, turn = local.part(Recorder), [], Turn(monotonic)
    await recorder.check([lane for _, lane in recorder.recording.lanes()], recorder.for_counts)
    conversations = dict(recorder.recording.conversations)
    connected: dict[str, list[Session]] = defaultdict(list)
    for session in local.broker.tap.sessions:
        connected[client_of(session)].append(session)
    for name in connected.keys() | conversations.keys():
        if name_matches(name, match):
            lanes = list(conversations[name].lanes.values()) if name in conversations else []
            matching.append(
                _client(name, connected[name] or [conversations[name].session], len(connected[name]), lanes)
            )
        if turn.is_over:
            await turn.pass_on()
    return matching


def _client(name: str, sessions: list[Session], connections: int, lanes: list[Lane]) -> Client:
    return Client(
        name,
        _few({_software(*session.introduction) for session in sessions if session.introduction}),
        _few({str(session.principal) for session in sessions if session.may_stay}),
        _few({session.client_host for session in sessions}),
        connections,
        sum(lane.errors for lane in lanes),
        any(lane.has_gaps for lane in lanes),
    )


def _few(names: set[str]) -> list[str]:
    return sorted(filter(None, names))[:_MAX_NAMES]


@lru_cache(maxsize=64)
def _software(version: int, body: bytes) -> str:
    return " ".join(software_of((version, body)) or ())


def _joined(client: Client, other: Client) -> Client:
    return Client(
        client.name,
        _few({*client.software, *other.software}),
        _few({*client.users, *other.users}),
        _few({*client.hosts, *other.hosts}),
        client.connections + other.connections,
        client.errors + other.errors,
        client.has_gaps or other.has_gaps,
    )


@endpoint("GET", "/api/clients")
async def clients(cluster: Cluster, match: str = "", skip: int = 0, limit: int = 100) -> Clients:
    """Lists the clients whose id contains `match` or fits it as a glob, connected ones first.

    While requests are recorded (POST /api/wire/record), a disconnected client is listed for ten more minutes.
    """
    page = page_of(skip, limit)
    by_name: dict[str, Client] = {}
    for of_broker in (await cluster.brokers.call_all(clients_here, match)).values():
        for client in of_broker:
            by_name[client.name] = _joined(by_name[client.name], client) if client.name in by_name else client
    ordered = sorted(by_name.values(), key=lambda client: (not client.connections, client.name.casefold(), client.name))
    return Clients(len(ordered), ordered[page])


@endpoint("GET", "/api/clients/recent")
async def recent_clients(cluster: Cluster, client: str | None = None) -> Account:
    """Returns what up to 200 clients have done in the last 15 minutes, as `pykbroker why` prints it.

    With `client`, it has only the clients with that id.
    """
    await events_by_broker(cluster, sweep=True)
    whole = await account(cluster)
    return whole._replace(clients=[each for each in whole.clients if client in (None, each.name)][:MAX_CLIENTS])
