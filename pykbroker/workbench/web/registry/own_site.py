"""The site of --registry-port, which has only the registry."""

from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager

from pykbroker.workbench.admin.cluster import Cluster
from pykbroker.workbench.web.registry.service import RegistryService
from pykbroker.workbench.web.routing import Serve, server


@asynccontextmanager
async def open_site(token: str | None, get_cluster: Callable[[], Cluster]) -> AsyncIterator[Serve]:
    cluster = get_cluster()
    yield server(token, [], service=RegistryService(cluster, token))
