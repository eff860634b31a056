"""Rejects requests without the token, and cross-origin requests from the user's browser."""

import re
from hmac import compare_digest
from ipaddress import ip_address

from pykbroker.workbench.web.messages import JSON, HttpError, Request

# These paths need no token. They reveal no data, and address bars and health checks cannot send one.
_PUBLIC = re.compile(r"/+(|page/[\w/.-]+|health|ready)")
_SCRIPT = re.compile(r"/+page/[\w/-]+\.js")
# Container tools give the host these names. No website can own them, because public DNS lacks their domains.
_OWN_NAMES = re.compile(
    r"localhost|gateway\.docker\.internal"
    r"|host\.(docker|containers?|testcontainers|minikube|k3d|lima|orb|rancher-desktop)\.internal"
    r"|docker\.for\.(mac|win)\.(localhost|host\.internal)"
)


class UnknownHost(HttpError):
    """Prevents DNS rebinding: a foreign page could resolve its own host name to this machine."""

    def __init__(self, host: str) -> None:
        advice = "Call localhost, an IP address or host.docker.internal, or else set --http-token and send the token"
        super().__init__(403, f"Host {host[:300]!r} is not accepted, because a website could own that name. {advice}")


def check(
    token: str | None,
    request: Request,
    *,
    types: tuple[str, ...] = (JSON,),
    has_public_paths: bool = True,
    is_authenticated: bool = False,
) -> None:
    """Checks a request's token, Origin, Host and content type before its body is read. Raises HttpError.

    `types` are the content types of a POST. `is_authenticated`: the caller checks a password in place of the token.
    """
    headers = request.headers
    host = headers.get("host", "").lower()
    scheme, _, given = headers.get("authorization", "").partition(" ")
    is_bearer = scheme.lower() == "bearer"
    has_token = token is not None and is_bearer and compare_digest(given.strip().encode(), token.encode())
    only_reads = request.method in ("GET", "HEAD")
    # A proxy may rewrite Host, so that the page's own Origin looks foreign. Calls with the token therefore skip the
    # Origin check. The page's script files skip it too, because browsers request them with Origin but without the
    # token.
    is_exempt = has_token or (token is not None and only_reads and _SCRIPT.fullmatch(request.path))
    if not is_exempt and "origin" in headers and headers["origin"].lower() not in (f"http://{host}", f"https://{host}"):
        advice = "Behind a proxy, start pykbroker with --http-token and send the token"
        raise HttpError(403, f"a web page of another origin may not call pykbroker. {advice}")
    if has_public_paths and only_reads and _PUBLIC.fullmatch(request.path):
        return
    if token is not None:
        if not (has_token or is_authenticated):
            advice = "send the header Authorization: Bearer TOKEN, with the token from --http-token or `pykbroker open`"
            advice += ". In a container, the token is the value of PYKBROKER_HTTP_TOKEN"
            advice += ". The packages for Java, Go and Node send PYKBROKER_HTTP_TOKEN, so set it for your tests"
            raise HttpError(401, advice, (("WWW-Authenticate", "Bearer"),))
    elif not _is_safe_host(re.sub(r":[0-9]+$", "", host).strip("[]")):
        raise UnknownHost(host)
    check_content_type(request, types)


def _is_safe_host(host: str) -> bool:
    """Returns whether no foreign DNS server decides where `host` leads."""
    try:
        ip_address(host)
    except ValueError:
        return _OWN_NAMES.fullmatch(host) is not None
    return True


def check_content_type(request: Request, types: tuple[str, ...]) -> None:
    """Prevents CSRF: a browser sends JSON to another origin only after a CORS preflight. Raises HttpError."""
    content_type = request.headers.get("content-type", "").partition(";")[0].strip().lower()
    if request.method == "POST" and content_type not in types:
        raise HttpError(415, f"send the header Content-Type: {types[0]}")
