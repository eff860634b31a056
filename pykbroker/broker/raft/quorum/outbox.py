"""Tracks a voter's requests in flight, and the pause before the next request to each node. (RequestManager)"""

from typing import Final

from pykbroker.broker.raft.quorum.observer import RaftRequest
from pykbroker.broker.raft.quorum.voter_set import Address
from pykbroker.protocol.apis import ApiKey

FETCHES: Final = (ApiKey.FETCH, ApiKey.FETCH_SNAPSHOT)


class Outbox:
    """Holds at most one fetch, and one other request for each address. Times are monotonic seconds."""

    def __init__(self) -> None:
        # The fetch is stored under None, and any other request under its address.
        self._in_flight: dict[Address | None, RaftRequest] = {}
        self._not_before: dict[Address, float] = {}

    @property
    def requests(self) -> list[RaftRequest]:
        return list(self._in_flight.values())

    @property
    def is_fetching(self) -> bool:
        return None in self._in_flight

    def is_busy(self, where: Address) -> bool:
        """Returns whether a request other than a fetch is in flight to `where`."""
        return where in self._in_flight

    def add(self, request: RaftRequest) -> None:
        self._in_flight[_lane(request)] = request

    def expects(self, request: RaftRequest) -> bool:
        return self._in_flight.get(_lane(request)) is request

    def finish(self, request: RaftRequest, next_at: float) -> None:
        """Removes an expected request. Unless it is a fetch, requests to its address pause until `next_at`."""
        del self._in_flight[_lane(request)]
        if request.api_key not in FETCHES:
            self._not_before[request.where] = next_at

    def pause_end(self, where: Address, now: float) -> float:
        return self._not_before.get(where, now)

    def has_tried(self, where: Address | None) -> bool:
        """Returns whether a request other than a fetch to `where` has finished since clear()."""
        return where in self._not_before

    def clear(self) -> None:
        """Forgets all pauses and requests, so that the results of those requests are no longer expected."""
        self._in_flight.clear()
        self._not_before.clear()


def _lane(request: RaftRequest) -> Address | None:
    return None if request.api_key in FETCHES else request.where
