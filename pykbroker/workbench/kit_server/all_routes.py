"""The routes of --http-port, except the registry's. Import this in a worker thread."""

from pykbroker.workbench.admin.cluster import Cluster
from pykbroker.workbench.admin.project.served import ServedProject
from pykbroker.workbench.kit_server.fresh_kits import FreshKits, KitHook
from pykbroker.workbench.kit_server.kit_projects import ServedKitProjects
from pykbroker.workbench.kit_server.kit_routes import KitRoutes
from pykbroker.workbench.web.api.endpoint import endpoints
from pykbroker.workbench.web.diagnostics.routes import diagnostic_routes
from pykbroker.workbench.web.page_routes import page_routes
from pykbroker.workbench.web.partial import marking_partial

_ENDPOINTS, _PAGE = endpoints(), page_routes()  # built at import time, because the import runs in a worker thread


class AllRoutes:
    """The routes of one cluster. The caller must close `kits`, the test kits that HTTP clients have created."""

    def __init__(self, cluster: Cluster) -> None:
        hook, served = cluster.part(KitHook), cluster.part(ServedProject)
        if hook.projects is None and served.config is not None:
            hook.projects = ServedKitProjects(served.path, has_remote_clients=served.has_remote_clients)
        self.kits = FreshKits(hook)
        routes = [
            *(endpoint.route(cluster) for endpoint in _ENDPOINTS),
            *diagnostic_routes(cluster, self.kits.call),
            *KitRoutes(cluster, self.kits).routes(),
        ]
        self.routes = [*(marking_partial(cluster, route) for route in routes), *_PAGE]
