"""Identifies a client by its client id and by the software name and version from its ApiVersions request (KIP-511)."""

from pykbroker.handlers.api_versions_view import is_software_name
from pykbroker.protocol.messages.api_versions import ApiVersionsRequest
from pykbroker.request import FIRST_VERSION_WITH_SOFTWARE, RequestContext
from pykbroker.telemetry.client_metrics_manager import ClientInformation

UNKNOWN = "unknown"


def client_information(ctx: RequestContext) -> ClientInformation:
    """Decodes the connection's saved ApiVersions request. This is done lazily because it is rarely needed."""
    name = version = UNKNOWN
    if ctx.introduction is not None and ctx.introduction[0] >= FIRST_VERSION_WITH_SOFTWARE:
        request, _ = ApiVersionsRequest.decode(ctx.introduction[1], ctx.introduction[0])
        software = request.client_software_name, request.client_software_version
        if all(map(is_software_name, software)):
            name, version = software
    connection = (ctx.local_host, ctx.local_port, ctx.client_host, ctx.client_port)
    return ClientInformation(connection, ctx.client_id, name, version, ctx.client_host, ctx.client_port)
