"""The routes of --http-port."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

import trio

from pykbroker.web.api.endpoint import Site, endpoints
from pykbroker.web.diagnostics.routes import TellingRoutes
from pykbroker.web.fresh_kits import FreshKits
from pykbroker.web.kit_routes import KitRoutes
from pykbroker.web.page_routes import page_routes
from pykbroker.web.port import Owner
from pykbroker.web.routing import Serve, server

_ENDPOINTS, _PAGE = endpoints(), page_routes()  # at import, which a worker thread does


@asynccontextmanager
async def open_site(token: str | None, owner: Owner) -> AsyncIterator[Serve]:
    kits = FreshKits()
    try:
        async with trio.open_nursery() as nursery:
            site = Site(owner, nursery)
            routes = [one.route(site) for one in _ENDPOINTS]
            routes += [*TellingRoutes(owner.reports, kits.call).routes(), *KitRoutes(owner.call, kits).routes()]
            yield server(token, [*routes, *_PAGE])
    finally:
        await kits.close()
