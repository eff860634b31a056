"""Identifies a client by its client id and by the software name and version from its ApiVersions request (KIP-511)."""

from pykbroker.broker.handlers.api_versions_view import is_software_name
from pykbroker.broker.request import FIRST_VERSION_WITH_SOFTWARE, RequestContext
from pykbroker.broker.telemetry.client_metrics_manager import ClientInformation
from pykbroker.errors import MalformedFrame
from pykbroker.protocol.messages.api_versions import ApiVersionsRequest

UNKNOWN = "unknown"


def software_of(introduction: tuple[int, bytes] | None) -> tuple[str, str] | None:
    """Returns the software's name and version from a connection's saved ApiVersions request, if it has them."""
    if introduction is None or introduction[0] < FIRST_VERSION_WITH_SOFTWARE:
        return None
    try:
        request, _ = ApiVersionsRequest.decode(introduction[1], introduction[0])
    except MalformedFrame:  # the connection was closed for it
        return None
    software = request.client_software_name, request.client_software_version
    return software if all(map(is_software_name, software)) else None


def client_information(ctx: RequestContext) -> ClientInformation:
    """Decodes the connection's saved ApiVersions request. This is done lazily because it is rarely needed."""
    name, version = software_of(ctx.introduction) or (UNKNOWN, UNKNOWN)
    connection = (ctx.local_host, ctx.local_port, ctx.client_host, ctx.client_port)
    return ClientInformation(connection, ctx.client_id, name, version, ctx.client_host, ctx.client_port)
