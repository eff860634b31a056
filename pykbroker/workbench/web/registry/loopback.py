"""Serves the registry of a test kit on a free port of 127.0.0.1."""

import secrets

from pykbroker.broker.network.listener import bind
from pykbroker.workbench.admin.cluster import Cluster
from pykbroker.workbench.web.port import REGISTRY_SITE, serve_forever


class _Port:
    def __init__(self, cluster: Cluster) -> None:
        self._sockets = bind("127.0.0.1", 0)
        self.url = f"http://127.0.0.1:{self._sockets[0].getsockname()[1]}"
        cluster.nursery.start_soon(self._serve, cluster, name="registry")

    async def _serve(self, cluster: Cluster) -> None:
        # No client learns this token, so a cluster with users accepts only their passwords.
        token = secrets.token_hex(16) if cluster.secured.users else None
        try:
            await serve_forever(self._sockets, REGISTRY_SITE, token, lambda: cluster)
        finally:
            for listener in self._sockets:
                listener.close()


async def serve_on_loopback(cluster: Cluster) -> str:
    """Returns the URL of the cluster's registry. The first call opens the port, which closes with the cluster."""
    return cluster.part(_Port).url
