"""The routes of the private port. Only a supervisor and `pykbroker apply` change anything through it."""

from collections.abc import Callable
from contextlib import nullcontext
from functools import partial
from urllib.parse import parse_qsl

import trio

# Imported here, in a worker thread, so that get_cluster() need not import it on the event loop.
import pykbroker.workbench.admin.local.assembly  # noqa: F401
from pykbroker.workbench.admin.cluster import Cluster
from pykbroker.workbench.admin.recent_clients import assigned_partitions, whole_account
from pykbroker.workbench.admin.rpc.remote import execute
from pykbroker.workbench.web.api.health import ReadinessChecks
from pykbroker.workbench.web.diagnostics.project_routes import project_routes
from pykbroker.workbench.web.diagnostics.routes import diagnostic_routes
from pykbroker.workbench.web.messages import Request, Response, Route, json_response
from pykbroker.workbench.web.port import LOG
from pykbroker.workbench.web.routing import Serve, server
from pykbroker.workbench.web.statuses import status_of


def open_site(token: str, get_cluster: Callable[[], Cluster], accepts_calls: bool) -> nullcontext[Serve]:
    cluster = get_cluster()
    routes = [*diagnostic_routes(cluster), Route("GET", "/api/unready_brokers", partial(_unready_brokers, cluster))]
    routes += [*project_routes(cluster), Route("GET", "/api/assigned_partitions", partial(_assigned, cluster))]
    routes.append(Route("GET", "/api/connected_clients", partial(_connected_clients, cluster)))
    if accepts_calls:
        routes.append(Route("POST", "/api/call", partial(_call, cluster)))
    # The body of a broker call has no size limit, because it may carry all records of a topic.
    return nullcontext(server(token, routes, limits_body=not accepts_calls))


async def _unready_brokers(cluster: Cluster, request: Request) -> Response:
    """Returns the ids of the brokers that are stopped, fenced or unresponsive, for `pykbroker status`."""
    unready = []

    async def check(number: int) -> None:
        if not await cluster.part(ReadinessChecks).is_ready(number):
            unready.append(number)

    async with trio.open_nursery() as nursery:
        for number in cluster.brokers.ids:
            nursery.start_soon(check, number)
    return json_response(sorted(unready))


async def _assigned(cluster: Cluster, request: Request) -> Response:
    """Returns what a group's consumers read with assign(), for `pykbroker groups reset`."""
    return json_response(await assigned_partitions(cluster, dict(parse_qsl(request.query)).get("group", "")))


async def _connected_clients(cluster: Cluster, request: Request) -> Response:
    """Returns the names of the connected clients, also of idle ones, for `pykbroker snapshot restore`."""
    clients = (await whole_account(cluster)).clients
    return json_response(sorted({client.name or client.host for client in clients if client.left_at is None}))


async def _call(cluster: Cluster, request: Request) -> Response:
    call = request.json()
    response, error = await execute(cluster, call)
    if error is not None and status_of(error) is None:
        LOG.error("The broker call %s failed", call.get("name"), exc_info=error)
    return json_response(response)
