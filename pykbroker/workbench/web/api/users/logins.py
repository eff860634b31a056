"""GET /api/users and /api/users/connections."""

from collections import Counter
from collections.abc import Iterator
from typing import TYPE_CHECKING, NamedTuple, cast

from pykbroker.broker.config.listener_config import ListenerConfig
from pykbroker.broker.config.listeners import client_listeners
from pykbroker.broker.pending import pause_after
from pykbroker.broker.request import NODE
from pykbroker.protocol.enums import SCRAM_MECHANISM_MECHANISM_NAME, ScramMechanism
from pykbroker.workbench.admin.cluster import Cluster
from pykbroker.workbench.admin.local_broker import LocalBroker
from pykbroker.workbench.admin.operation import broker_call
from pykbroker.workbench.web.api.endpoint import endpoint
from pykbroker.workbench.web.api.listing import MAX_ROWS, Listing

if TYPE_CHECKING:
    from pykbroker.broker.security.sasl.listener import SaslSettings


class Listener(NamedTuple):
    """A listener. `mechanisms`: its SASL mechanisms. `client_certificate`: none, requested or required."""

    name: str
    security_protocol: str
    mechanisms: list[str]
    client_certificate: str


class User(NamedTuple):
    """`source`: settings (--user or JAAS) or cluster (a SCRAM credential in the metadata log)."""

    principal: str
    source: str
    mechanisms: list[str]


class Authorizer(NamedTuple):
    """`allows_without_acl`: a resource that no ACL names is open to everyone."""

    super_users: list[str]
    allows_without_acl: bool


class Users(NamedTuple):
    """Without an `authorizer`, everyone who connects may do everything."""

    listeners: list[Listener]
    authorizer: Authorizer | None
    total: int
    users: list[User]


class Connected(NamedTuple):
    """A connected client. `connections` counts its connections to all brokers."""

    principal: str
    client: str
    host: str
    listener: str
    connections: int


class Connections(NamedTuple):
    total: int
    clients: list[Connected]


@broker_call
async def known_users(local: LocalBroker, listing: Listing) -> Users:
    mechanisms: dict[tuple[str, str], set[str]] = {}
    for count, (name, source, mechanism) in enumerate(_credentials(local), 1):
        await pause_after(count)
        mechanisms.setdefault((f"User:{name}", source), set()).add(mechanism)
    total, rows = await listing.page(User(*key, sorted(names)) for key, names in mechanisms.items())
    own = local.broker.authorizer
    authorizer = None
    if own is not None and own.is_configured:
        authorizer = Authorizer(sorted(own.super_users - {NODE}), own.if_no_acl.is_allowed)
    return Users(list(_listeners(local)), authorizer, total, rows)


def _credentials(local: LocalBroker) -> Iterator[tuple[str, str, str]]:
    for login in local.broker.dispatcher.logins.values():
        settings = cast("SaslSettings", login)
        yield from [
            (name, "settings", mechanism) for mechanism in settings.mechanisms for name in settings.users(mechanism)
        ]
    for kind, name in local.broker.image.scram:
        yield name, "cluster", SCRAM_MECHANISM_MECHANISM_NAME[ScramMechanism(kind)]


def _listeners(local: LocalBroker) -> Iterator[Listener]:
    config, logins = local.broker.config, local.broker.dispatcher.logins
    for name, protocol, _, _ in client_listeners(config):
        own = ListenerConfig(config, name)
        # With SASL_SSL, only the listener-prefixed ssl.client.auth applies (KIP-684).
        wish = {"SSL": own.get("ssl.client.auth"), "SASL_SSL": own.own("ssl.client.auth")}.get(protocol) or "none"
        yield Listener(name, protocol, list(logins[name].mechanisms) if name in logins else [], wish.strip().lower())


@endpoint("GET", "/api/users")
async def users(cluster: Cluster, match: str = "", skip: int = 0, limit: int = 100) -> Users:
    """Returns the listeners, the authorizer, and the users that have a password. Passwords are never returned."""
    return await cluster.brokers.call_any(known_users, Listing(match, skip, limit).checked())


@broker_call
async def connected(local: LocalBroker, match: str) -> list[Connected]:
    counts: Counter[tuple[str, str, str, str]] = Counter()
    for count, session in enumerate(list(local.broker.tap.sessions), 1):
        await pause_after(count)
        if session.may_stay:  # skip connections that have not authenticated yet
            counts[str(session.principal), session.caller.client, session.client_host, session.listener_name] += 1
    fits = Listing(match).fits
    return (await Listing(limit=MAX_ROWS).page(Connected(*key, n) for key, n in counts.items() if fits(*key)))[1]


@endpoint("GET", "/api/users/connections")
async def connections(cluster: Cluster, match: str = "", skip: int = 0, limit: int = 100) -> Connections:
    """Lists the connected clients that contain `match`, at most 1,000 per broker."""
    listing = Listing(match, skip, limit).checked()
    counts: Counter[tuple[str, str, str, str]] = Counter()
    for rows in (await cluster.brokers.call_all(connected, match)).values():
        counts.update({row[:4]: row.connections for row in rows})
    return Connections(len(counts), listing.cut(sorted(Connected(*key, count) for key, count in counts.items())))
