"""A site on a free loopback port, for callers that know its random token."""

import os
import socket
from collections.abc import Callable, Iterable
from contextlib import AbstractContextManager, ExitStack
from typing import TYPE_CHECKING

import trio

from pykbroker.workbench.discovery.running import RunningBroker, publish_again, published
from pykbroker.workbench.web.port import LOG, Page, serve_site

if TYPE_CHECKING:
    from pykbroker.workbench.admin.cluster import Cluster

_REPUBLISH_INTERVAL = 2.0


def open_private_port(
    nursery: trio.Nursery,
    get_cluster: Callable[[], Cluster],
    addresses: Iterable[str],
    publish: Callable[[RunningBroker], AbstractContextManager[None]] = published,
    *,
    accepts_calls: bool = False,
    page: Page | None = None,
) -> None:
    """Opens and publishes the private port, which serves until the nursery is cancelled.

    `accepts_calls`: the port runs broker calls. Only a supervisor may get the token of such a port.
    """
    held, token = ExitStack(), os.urandom(16).hex()
    try:
        listener = held.enter_context(socket.create_server(("127.0.0.1", 0)))
        url = f"http://127.0.0.1:{listener.getsockname()[1]}"
        held.enter_context(publish(RunningBroker(url, token, list(addresses), *(page or (None, None)))))
    except OSError as error:
        held.close()
        LOG.info("`pykbroker why` will not find this broker: %s", error)
        return

    async def serve() -> None:
        with held:
            try:
                await serve_site(
                    [listener], "pykbroker.workbench.web.diagnostics.private_site", token, get_cluster, accepts_calls
                )
            except Exception:  # e.g. no file descriptors left for an import; the broker must keep running
                LOG.exception("The port for `pykbroker why` has failed")

    nursery.start_soon(serve, name="private port")
    if publish is published:
        nursery.start_soon(_keep_published, name="discovery files")


async def _keep_published() -> None:
    has_failed = False
    while True:
        await trio.sleep(_REPUBLISH_INTERVAL)
        try:
            publish_again()
        except OSError as error:
            if not has_failed:
                LOG.warning("`pykbroker why` may no longer find this broker: %s", error)
            has_failed = True
