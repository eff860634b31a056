"""The site of --http-port. Its routes are slow to import, so they are not loaded for requests to the registry."""

from collections.abc import AsyncIterator, Awaitable, Callable, Sequence
from contextlib import asynccontextmanager
from importlib import import_module
from typing import TYPE_CHECKING, Any

import trio

# Imported here, in a worker thread, so that get_cluster() need not import it on the event loop.
import pykbroker.workbench.admin.project.served  # noqa: F401
from pykbroker.workbench.admin.cluster import Cluster
from pykbroker.workbench.web.messages import Route
from pykbroker.workbench.web.registry.service import RegistryService
from pykbroker.workbench.web.routing import Serve, server

if TYPE_CHECKING:
    from pykbroker.workbench.kit_server.all_routes import AllRoutes


class _LazyRoutes:
    def __init__(self, cluster: Cluster) -> None:
        self._cluster = cluster
        self._loading = trio.Lock()
        self._loaded: AllRoutes | None = None

    async def _load(self) -> AllRoutes:
        if self._loaded is None:
            async with self._loading:
                module = await trio.to_thread.run_sync(import_module, "pykbroker.workbench.kit_server.all_routes")
                self._loaded = self._loaded or module.AllRoutes(self._cluster)
        return self._loaded

    async def routes(self) -> Sequence[Route]:
        return (await self._load()).routes

    async def call_kit(self, name: str, function: Callable[..., Awaitable[Any]], arguments: dict[str, Any]) -> Any:
        return await (await self._load()).kits.call(name, function, arguments)

    async def close(self) -> None:
        if self._loaded is not None:
            await self._loaded.kits.close()


@asynccontextmanager
async def open_site(token: str | None, get_cluster: Callable[[], Cluster]) -> AsyncIterator[Serve]:
    cluster = get_cluster()
    lazy = _LazyRoutes(cluster)
    try:
        yield server(token, lazy.routes, service=RegistryService(cluster, token, lazy.call_kit))
    finally:
        await lazy.close()
