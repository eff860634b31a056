"""Keeps out callers without the token, and web pages from elsewhere in the user's own browser."""

import re
from hmac import compare_digest

from pykbroker.web.messages import JSON, Refusal, Request
from pykbroker.web.port import is_loopback

# These tell nothing of the data, and neither an address bar nor a health check sends a token.
_PUBLIC = re.compile(r"/|/page/[\w/.-]+|/health|/ready")


def check(token: str | None, request: Request) -> None:
    """Needs no body. Raises Refusal."""
    headers = request.headers
    host = headers.get("host", "").lower()
    if "origin" in headers and headers["origin"].lower() not in (f"http://{host}", f"https://{host}"):
        raise Refusal(403, "a web page of another origin may not call pykbroker")
    if request.method in ("GET", "HEAD") and _PUBLIC.fullmatch(request.path):
        return
    if token is not None:
        scheme, _, given = headers.get("authorization", "").partition(" ")
        if scheme.lower() != "bearer" or not compare_digest(given.strip().encode(), token.encode()):
            advice = "send the header Authorization: Bearer TOKEN, with --http-token or what `pykbroker open` tells"
            raise Refusal(401, advice, (("WWW-Authenticate", "Bearer"),))
    # A foreign page can point its own name at this machine, and then has the same origin.
    elif not is_loopback(re.sub(r":[0-9]+$", "", host).strip("[]")):
        raise Refusal(403, f"Host {host!r}: without --http-token, call localhost, 127.0.0.1 or [::1]")
    # A browser sends this type to another origin only with a permission that is never given here.
    if request.method == "POST" and headers.get("content-type", "").partition(";")[0].strip().lower() != JSON:
        raise Refusal(415, f"send the header Content-Type: {JSON}")
