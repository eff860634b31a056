"""The private port's routes for `pykbroker status` and `pykbroker apply`. Only the broker of a checkout has them."""

from functools import partial
from importlib import import_module

import trio

from pykbroker.broker.config.errors import ConfigError
from pykbroker.workbench.admin.cluster import Cluster
from pykbroker.workbench.admin.local_broker import BrokerUnavailable
from pykbroker.workbench.admin.project.served import ServedProject
from pykbroker.workbench.web.messages import HttpError, Request, Response, Route, json_response

_UPDATING = "pykbroker.workbench.admin.project.updating"


def project_routes(cluster: Cluster) -> list[Route]:
    if cluster.part(ServedProject).declarations is None:
        return []
    return [Route("POST", r"/api/project/(compare|apply)", partial(_respond, cluster))]


async def _respond(cluster: Cluster, request: Request, action: str) -> Response:
    try:
        return await _compare_or_apply(cluster, request, action)
    except ConfigError as error:
        raise HttpError(400, str(error)) from None
    except BrokerUnavailable as error:
        raise HttpError(503, str(error)) from None


async def _compare_or_apply(cluster: Cluster, request: Request, action: str) -> Response:
    """The request names the project file, because the checkout may have moved or gained the file since the start."""
    served, warnings = cluster.part(ServedProject), list[str]()
    updating = await trio.to_thread.run_sync(import_module, _UPDATING)
    async with served.lock:
        project, state = await trio.to_thread.run_sync(served.read, request.json()["project"])
        if action == "apply":
            served.path, warnings = str(project.path), sorted(state.warnings)
            # A command that is interrupted must not leave half of a file's records.
            with trio.CancelScope(shield=True):
                differences = await updating.update(cluster, project, state, warnings.append)
        else:
            differences = await updating.compare(cluster, project, state, warnings.append)
    return json_response({"differences": [each._asdict() for each in differences], "warnings": warnings})
