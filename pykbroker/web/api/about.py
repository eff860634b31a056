"""GET /api/about: what the head of the page shows."""

from typing import NamedTuple

from pykbroker import __version__
from pykbroker.admin.local_broker import LocalBroker, probe
from pykbroker.web.api.endpoint import Site, endpoint


class About(NamedTuple):
    """`absent_brokers` do not serve. `other_brokers` belong to the cluster, but were started elsewhere."""

    version: str
    bootstrap_servers: str
    absent_brokers: list[int]
    other_brokers: list[int]


@probe
async def registered(inside: LocalBroker) -> list[int]:
    return list(inside.broker.image.brokers)


@endpoint("GET", "/api/about")
async def about(site: Site) -> About:
    """The version, where clients connect, and the brokers that this port cannot see."""
    known, own = await site.brokers.ask_all(registered), set(site.brokers.ids)
    others = {number for numbers in known.values() for number in numbers} - own
    return About(__version__, site.owner.bootstrap_servers, sorted(own - set(known)), sorted(others))
