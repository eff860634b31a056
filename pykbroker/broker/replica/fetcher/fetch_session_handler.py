"""The client's side of an incremental fetch session: what changed since the last request.
(FetchSessionHandler, KIP-227)
"""

from collections.abc import Callable, Iterable
from typing import NamedTuple

from pykbroker.broker.replica.fetcher.follower import PartitionFetchParams
from pykbroker.ids import Uuid
from pykbroker.isolation.kit import get_logger
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.primitives import INT32_MAX
from pykbroker.protocol.sentinels import INITIAL_EPOCH, NO_SESSION

logger = get_logger(__name__)

Key = tuple[Uuid, int]


class FetchPlan(NamedTuple):
    """The session fields of a Fetch request.

    If `is_empty`, there is nothing to fetch or forget, so no request is sent.
    """

    session_id: int
    session_epoch: int
    to_send: dict[Key, PartitionFetchParams]
    to_forget: list[Key]
    is_empty: bool


class FetchSessionHandler:
    """Tracks one fetch session. `partitions` is the session's content as last sent to the leader."""

    def __init__(self) -> None:
        self.session_id = NO_SESSION
        self.epoch = INITIAL_EPOCH
        self.partitions: dict[Key, PartitionFetchParams] = {}
        self._ranks: dict[Key, int] = {}  # the positions in `partitions`

    @property
    def is_full(self) -> bool:
        """Returns whether the next request is a full fetch, which closes any old session and opens a new one."""
        return self.epoch == INITIAL_EPOCH

    def plan(
        self, everything: Iterable[Key], changed: set[Key], wanted: Callable[[Key], PartitionFetchParams | None]
    ) -> FetchPlan:
        """Plans the next request. `changed` holds the partitions to check again.

        `wanted` returns a partition's fetch parameters, or None if the partition must not be fetched.
        """
        if self.is_full:
            candidates = ((key, wanted(key)) for key in everything)
            self.partitions = {key: params for key, params in candidates if params is not None}
            self._rank()
            return self._plan(dict(self.partitions), [])
        altered: dict[Key, PartitionFetchParams] = {}
        removed: list[Key] = []
        for key in sorted((key for key in changed if key in self.partitions), key=self._ranks.__getitem__):
            now = wanted(key)
            if now is None:
                del self.partitions[key]
                removed.append(key)
            elif now != self.partitions[key]:
                self.partitions[key] = altered[key] = now
        added: dict[Key, PartitionFetchParams] = {}
        for key in () if self.partitions.keys() >= changed else everything:
            if key in changed and key not in self.partitions:
                params = wanted(key)
                if params is not None:
                    added[key] = params
        if added:
            self.partitions.update(added)
            self._rank()
        return self._plan({**added, **altered}, removed)

    def _rank(self) -> None:
        self._ranks = {key: rank for rank, key in enumerate(self.partitions)}

    def _plan(self, to_send: dict[Key, PartitionFetchParams], to_forget: list[Key]) -> FetchPlan:
        return FetchPlan(self.session_id, self.epoch, to_send, to_forget, not self.partitions and not to_forget)

    def on_response(self, keys: set[Key], session_id: int, error_code: int) -> bool:
        """Checks a response's partitions and advances or resets the session. Returns whether the response is usable."""
        if error_code:
            logger.info("A fetch in session %d was rejected with error code %d", self.session_id, error_code)
            self.start_over(is_known=error_code != ErrorCode.FETCH_SESSION_ID_NOT_FOUND)
            return False
        known = self.partitions.keys()
        extra, missing = [key for key in keys if key not in known], known - keys if self.is_full else set()
        if extra or missing:
            logger.info("A fetch response has %d unexpected and %d missing partitions", len(extra), len(missing))
            self.start_over(is_known=not self.is_full)
            return False
        if session_id == NO_SESSION:
            self.start_over(is_known=False)
        elif self.is_full:
            self.session_id, self.epoch = session_id, 1
        else:
            self.epoch = 1 if self.epoch == INT32_MAX else self.epoch + 1
        return True

    def start_over(self, *, is_known: bool) -> None:
        """Makes the next request a full fetch.

        `is_known` means that the leader may still have the old session, which that request then closes.
        """
        self.epoch = INITIAL_EPOCH
        if not is_known:
            self.session_id = NO_SESSION
