"""Marks the responses that leave out the brokers that were started separately."""

import json
import re
from functools import partial
from typing import Final

from pykbroker.workbench.admin.cluster import Cluster
from pykbroker.workbench.web.messages import Request, Response, Route

_HEADER: Final = "Pykbroker-Warnings"
# These paths cover the whole cluster or fail. Any other path, including a new one, counts as partial.
_COMPLETE: Final = re.compile(
    r"/health|/ready|/api/(kits.*|about|openapi\.json|schemas.*|register_schema"
    r"|records|wait_for_records|poll_records|produce|fill|save|load|copy|sql|committed|leader|coordinator"
    r"|wait_until_consumed|(create|delete)_topic|topics/(create|delete|subjects)|users/(acls|quotas)"
    r"|records/(produce|produce_file|check_schema|value|save))"
)


def marking_partial(cluster: Cluster, route: Route) -> Route:
    return route._replace(answer=partial(_respond, cluster, route))


async def _respond(cluster: Cluster, route: Route, request: Request, *groups: str) -> Response:
    response = await route.answer(request, *groups)
    if _COMPLETE.fullmatch(request.path) or not (notice := cluster.partial_notice):
        return response
    headers = dict(response.headers)
    headers[_HEADER] = json.dumps([*json.loads(headers.get(_HEADER, "[]")), notice])
    return response._replace(headers=tuple(headers.items()))
