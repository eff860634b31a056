"""The routes of --http-port, except the registry's. Import this in a worker thread."""

from pykbroker.admin.cluster import Cluster
from pykbroker.kit_server.fresh_kits import FreshKits, KitHook
from pykbroker.kit_server.kit_routes import KitRoutes
from pykbroker.web.api.endpoint import endpoints
from pykbroker.web.diagnostics.routes import diagnostic_routes
from pykbroker.web.page_routes import page_routes
from pykbroker.web.partial import marking_partial

_ENDPOINTS, _PAGE = endpoints(), page_routes()  # built at import time, because the import runs in a worker thread


class AllRoutes:
    """The routes of one cluster. The caller must close `kits`, the test kits that HTTP clients have created."""

    def __init__(self, cluster: Cluster) -> None:
        self.kits = FreshKits(cluster.part(KitHook))
        routes = [
            *(endpoint.route(cluster) for endpoint in _ENDPOINTS),
            *diagnostic_routes(cluster, self.kits.call),
            *KitRoutes(cluster, self.kits).routes(),
        ]
        self.routes = [*(marking_partial(cluster, route) for route in routes), *_PAGE]
