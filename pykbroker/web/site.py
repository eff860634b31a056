"""The routes of --http-port."""

from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager

from pykbroker.admin.cluster import Cluster
from pykbroker.web.api.endpoint import endpoints
from pykbroker.web.diagnostics.routes import diagnostic_routes
from pykbroker.web.fresh_kits import FreshKits
from pykbroker.web.kit_routes import KitRoutes
from pykbroker.web.page_routes import page_routes
from pykbroker.web.registry.service import RegistryService
from pykbroker.web.routing import Serve, server

_ENDPOINTS, _PAGE = endpoints(), page_routes()  # built at import time, because the import runs in a worker thread


@asynccontextmanager
async def open_site(token: str | None, get_cluster: Callable[[], Cluster]) -> AsyncIterator[Serve]:
    cluster, kits = get_cluster(), FreshKits()
    try:
        routes = [endpoint.route(cluster) for endpoint in _ENDPOINTS]
        routes += diagnostic_routes(cluster, kits.call)
        routes += [*KitRoutes(cluster, kits).routes(), *_PAGE]
        yield server(token, routes, service=RegistryService(cluster, token, kits.call))
    finally:
        await kits.close()
