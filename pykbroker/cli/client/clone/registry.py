"""Reads the source's registry for a clone, so that requests which keep failing take little time."""

import re
import time
from collections.abc import Callable
from contextlib import suppress
from http import HTTPStatus
from typing import Any

from pykbroker.cli.client.screen import Failure
from pykbroker.cli.schemas.rest import Denied
from pykbroker.cli.schemas.sources import Source
from pykbroker.workbench.registry.errors import Code, RegistryError

MAX_LOST_SECONDS = 120.0  # for all quick requests that fail
_QUICK_ATTEMPTS = 4
_QUICK_SECONDS = 1.0
_VERSIONS_OF_ID = re.compile(r"/schemas/ids/\d+/versions")


class RegistryReads:
    """Sends each request once, and keeps its response or error.

    `source` waits and retries. After one request has failed in spite of that, the others go to `quick`, which is the
    same registry without retries. The waiting is then done with a request that is known to work.

    Thousands of subjects can share an id, such as that of the key schema "string", and each topic looks up the versions
    of that id. If an earlier response lists the subject of such a request, only that subject's versions are returned.
    """

    def __init__(self, source: Source, quick: Callable[[], Source] | None) -> None:
        self._source, self._open_quick = source, quick
        self._quick: Source | None = None
        self._responses: dict[tuple[str, frozenset[tuple[str, bool | str]]], Any] = {}
        self._versions_of_ids: dict[tuple[str, bool | str | None], list[Any]] = {}  # by path and subject
        self._lost_seconds = 0.0
        self.last_failure: tuple[str, RegistryError] | None = None  # with its path

    def call(self, method: str, path: str, body: Any = None, /, **query: bool | str) -> Any:
        """Returns the response. Raises Failure if the registry is gone, and otherwise a RegistryError below 500."""
        assert method == "GET"
        key = path, frozenset(query.items())
        if key not in self._responses:
            if versions := self._versions_of_ids.get((path, query.get("subject"))):
                return versions
            self._responses[key] = self._outcome(path, query)
            if _VERSIONS_OF_ID.fullmatch(path):
                self._index_versions(path, self._responses[key])
        if isinstance(response := self._responses[key], RegistryError):
            self.last_failure = path, response
            raise RegistryError(response.code, response.message)
        return response

    def _index_versions(self, path: str, response: Any) -> None:
        """Indexes the versions of an id by subject. The caller of call() reports an invalid response."""
        versions: dict[tuple[str, bool | str | None], list[Any]] = {}
        for entry in response if isinstance(response, list) else ():
            if isinstance(entry, dict) and isinstance(subject := entry.get("subject"), str):
                versions.setdefault((path, subject), []).append(entry)
        self._versions_of_ids |= versions

    def _outcome(self, path: str, query: dict[str, bool | str]) -> Any:
        problem = "not requested, because the registry has been too slow to respond to other requests"
        for _ in range(_QUICK_ATTEMPTS if self._lost_seconds < MAX_LOST_SECONDS else 0):
            started_at, was_quick = time.monotonic(), self._quick is not None
            try:
                return (self._quick or self._source).get(path, **query)
            except RegistryError as error:
                return RegistryError(error.code, error.message)  # without the traceback
            except Denied as denial:
                return RegistryError(Code.FORBIDDEN, str(denial))
            except Failure as failure:
                problem, seconds = str(failure), time.monotonic() - started_at
            if was_quick:
                self._lost_seconds += seconds
            self._await_registry()
            if self._open_quick and not was_quick:
                self._quick = self._open_quick()
            if not was_quick or seconds > _QUICK_SECONDS:
                break
        return RegistryError(HTTPStatus.FAILED_DEPENDENCY, problem)

    def _await_registry(self) -> None:
        """Waits for the end of an outage or a rate limit. Raises Failure if it does not end."""
        with suppress(Denied, RegistryError):  # the registry responds
            self._source.get("/subjects", limit="1")
