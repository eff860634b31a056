"""The operation that opens the registry's port. It is not in admin/, because it needs the HTTP server."""

from importlib import import_module

from pykbroker.broker.pending import in_thread
from pykbroker.workbench.admin.cluster import Cluster
from pykbroker.workbench.admin.operation import operation


@operation
async def schema_registry_url(cluster: Cluster) -> str:
    """Returns the URL of the schema registry on a loopback port of its own, which the first call opens.

    From another machine, use the path /registry of the HTTP port, or /api/kits/ID/registry for a fresh kit."""
    loopback = await in_thread(lambda: import_module("pykbroker.workbench.web.registry.loopback"))
    return str(await loopback.serve_on_loopback(cluster))
