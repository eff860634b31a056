"""The types of HTTP requests, responses, errors and routes."""

import json
from collections.abc import AsyncGenerator, Awaitable, Callable, Mapping
from http import HTTPStatus
from typing import Any, NamedTuple

from pykbroker.text import json_text
from pykbroker.workbench.serde.temporary.spool import Spool

JSON = "application/json"
# The page uploads a file as a line of JSON followed by the file's bytes. Parsing a large file as base64 in JSON would
# block the broker.
UPLOAD, UPLOAD_PATH = "application/x-pykbroker-upload", "/api/records/produce_file"
MAX_SAVED_TOPIC_BYTES = 200_000_000  # the page downloads and uploads this much
STREAM = "text/event-stream"
STREAM_COMMENT = b":\n\n"  # readers of server-sent events ignore it
Headers = tuple[tuple[str, str], ...]


class Response(NamedTuple):
    """An HTTP response. If `body` is a generator, its chunks are streamed until it ends or the client disconnects."""

    status: int
    body: bytes | AsyncGenerator[bytes]
    content_type: str = JSON
    headers: Headers = ()


def json_response(value: Any, status: int = 200, headers: Headers = ()) -> Response:
    text = json.dumps(value, ensure_ascii=False) + "\n"
    return Response(status, text.encode(errors="backslashreplace"), JSON, headers)


class HttpError(Exception):
    def __init__(self, status: int, message: str, headers: Headers = ()) -> None:
        super().__init__(message)
        name = HTTPStatus(status).phrase.replace(" ", "")
        self.response = json_response({"error": name, "message": message}, status, headers)


class Request(NamedTuple):
    """The names of `headers` are in lower case. The `body` of an upload is its first line, and `file` has the rest."""

    method: str
    path: str
    query: str
    headers: Mapping[str, str]
    body: bytes = b""
    client_host: str = "127.0.0.1"
    file: Spool | None = None

    @property
    def is_upload(self) -> bool:
        return self.path == UPLOAD_PATH and self.headers.get("content-type") == UPLOAD

    def json(self) -> Any:
        """Parses the body as JSON. Returns {} for an empty body or null. Raises HttpError.

        The file of an upload becomes the field `content`.
        """
        if self.is_upload:
            fields = self._replace(headers={}).json()
            return fields | {"content": self.file or b""} if isinstance(fields, dict) else fields
        try:
            value = json_text.loads(self.body) if self.body.strip() else None
        except (ValueError, RecursionError) as error:
            raise HttpError(400, f"the body is not JSON in UTF-8: {error}") from None
        return {} if value is None else value


class Route(NamedTuple):
    """A route. `path` is a regular expression. The handler `answer` gets the request and the matched groups."""

    method: str
    path: str
    answer: Callable[..., Awaitable[Response]]
