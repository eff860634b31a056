"""The files of the page. They hold no data, so they need no token."""

import re
from functools import partial
from pathlib import Path

from pykbroker.workbench.web.messages import Request, Response, Route

_FOLDER = Path(__file__).parent / "page"
_TYPES = {".html": "text/html", ".js": "text/javascript", ".css": "text/css", ".svg": "image/svg+xml"}
# Content Security Policy: the browser loads nothing from other origins, and never parses a string as HTML.
_POLICY = (
    "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; base-uri 'none'; "
    "form-action 'none'; require-trusted-types-for 'script'"
)
_HEADERS = (("Content-Security-Policy", _POLICY), ("Referrer-Policy", "no-referrer"))


def page_routes() -> list[Route]:
    """Returns a route for each file of the page. It reads the files, so call it in a worker thread."""
    files = {f"/page/{file.relative_to(_FOLDER).as_posix()}": [file] for file in _FOLDER.rglob("*.js")}
    files["/"] = [_FOLDER / "index.html"]
    files["/page/icon.svg"] = [_FOLDER / "icon.svg"]
    files["/page/style.css"] = [_FOLDER / "style.css", *sorted(_FOLDER.glob("*/**/*.css"))]
    return [Route("GET", re.escape(path), partial(_send, _joined(parts))) for path, parts in files.items()]


def _joined(parts: list[Path]) -> Response:
    body = b"\n".join(file.read_bytes() for file in parts)
    return Response(200, body, f"{_TYPES[parts[0].suffix]}; charset=utf-8", _HEADERS)


async def _send(response: Response, _: Request) -> Response:
    return response
