"""Caches encoded responses that depend only on the metadata image.

Clients repeat identical ApiVersions and Metadata requests. A handler module opts in by defining

    def basis(broker: Services) -> object

which returns everything that responses depend on, except the request and the client. If responses vary at random, the
module also defines

    def variant(broker: Services, response: Response | None) -> object

which picks a variant for None, or returns the variant of `response`. Responses that had to wait are not cached.
"""

from typing import Final

MAX_CACHED_REQUEST_BYTES: Final = 1024
_MAX_RESPONSE_BYTES: Final = 64 * 1024
_MAX_CACHE_BYTES: Final = 1024 * 1024  # for all requests and responses of one API
# The maximum age of a cached response. It limits how long a response stays stale after a change that the handler's
# `basis` function does not cover, such as a change of this host's addresses.
_TTL_SECONDS: Final = 1.0


class ResponseCache:
    """The cached responses of one API."""

    __slots__ = ("_basis", "_expires", "_responses", "_size")

    def __init__(self) -> None:
        self._responses: dict[object, bytearray] = {}
        self._basis: object = None
        self._expires = 0.0
        self._size = 0

    def find(self, basis: object, question: object, now: float) -> bytearray | None:
        """Returns a copy of the cached response, or None. Clears the cache if it has expired or `basis` has changed."""
        if now >= self._expires or basis != self._basis:
            self._responses.clear()
            self._size = 0
            self._basis = basis
            self._expires = now + _TTL_SECONDS
            return None
        response = self._responses.get(question)
        return None if response is None else response[:]

    def keep(self, question: object, response: bytearray) -> None:
        """Caches a response. It stays valid for the `basis` value that was last passed to find()."""
        if len(response) > _MAX_RESPONSE_BYTES:
            return
        self._size += len(response) + MAX_CACHED_REQUEST_BYTES
        if self._size > _MAX_CACHE_BYTES:
            self._responses.clear()
            self._size = len(response) + MAX_CACHED_REQUEST_BYTES
        self._responses[question] = response[:]
