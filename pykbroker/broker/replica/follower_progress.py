"""The leader's view of one follower: its offsets, and when it was last caught up. (Replica, ReplicaState)

Times are monotonic seconds. Offsets are -1 while unknown.
"""

from math import inf

from pykbroker.errors import KafkaError
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.sentinels import NO_BROKER_EPOCH

UNKNOWN = -1


class FollowerProgress:
    """One follower's progress.

    `last_caught_up` is the last time it had reached the leader's log end. `broker_epoch` is None until its first fetch
    from this leader.
    """

    __slots__ = (
        "broker_epoch",
        "id",
        "last_caught_up",
        "last_fetch",
        "last_fetch_leader_end",
        "log_end_offset",
        "log_start_offset",
    )

    def __init__(self, follower_id: int) -> None:
        self.id = follower_id
        self.log_start_offset = UNKNOWN
        self.log_end_offset = UNKNOWN
        # Where the leader's log ended at the last fetch.
        self.last_fetch_leader_end = 0
        self.last_fetch = -inf
        self.last_caught_up = -inf
        self.broker_epoch: int | None = None

    def fetched(
        self,
        offset: int,
        log_start_offset: int,
        leader_end: int,
        broker_epoch: int,
        registered_epoch: int | None,
        now: float,
    ) -> None:
        """Records a fetch from `offset`, the follower's log end.

        Raises NOT_LEADER_OR_FOLLOWER if the fetch's broker epoch is older than `registered_epoch` (KIP-903).
        """
        if broker_epoch != NO_BROKER_EPOCH and registered_epoch is not None and registered_epoch > broker_epoch:
            raise KafkaError(
                ErrorCode.NOT_LEADER_OR_FOLLOWER,
                f"Received a stale fetch of broker {self.id}: its broker epoch is {registered_epoch}, not "
                f"{broker_epoch}",
            )
        if offset >= leader_end:
            self.last_caught_up = max(self.last_caught_up, now)
        elif offset >= self.last_fetch_leader_end:
            # The follower also counts as caught up if it has reached the offset at which the leader's log ended at its
            # previous fetch. Otherwise no follower would catch up under steady load.
            self.last_caught_up = max(self.last_caught_up, self.last_fetch)
        self.log_start_offset = log_start_offset
        self.log_end_offset = offset
        self.last_fetch_leader_end = max(self.last_fetch_leader_end, leader_end)
        self.last_fetch = now
        self.broker_epoch = broker_epoch

    def was_at_end(self, offset: int, now: float) -> None:
        """Records that the follower has the whole log, which ends at `offset`, although it has not fetched yet."""
        self.log_start_offset = 0
        self.log_end_offset = self.last_fetch_leader_end = offset
        self.last_caught_up = self.last_fetch = now

    def was_idle(self, offset: int, until: float) -> None:
        """Records the fetches that skipped the partition, because the follower was at the leader's log end."""
        if offset == self.log_end_offset:
            self.last_caught_up = max(self.last_caught_up, until)
            self.last_fetch = max(self.last_fetch, until)

    def reset(self, leader_end: int, now: float, *, is_new_leader: bool, is_in_sync: bool) -> None:
        """Resets the state for a new leader epoch.

        An ISR member counts as caught up now, so that it has time to fetch. Any other follower does not.
        """
        self.last_caught_up = now if is_in_sync else -inf
        if is_new_leader:
            self.log_start_offset = self.log_end_offset = self.last_fetch_leader_end = UNKNOWN
            self.last_fetch = -inf
            self.broker_epoch = None
        else:
            self.last_fetch_leader_end = leader_end
            self.last_fetch = now if is_in_sync else -inf

    def is_caught_up(self, leader_end: int, now: float, max_lag: float) -> bool:
        """Returns whether the follower is at the log end, or was there in the last `max_lag` seconds.

        `max_lag` is replica.lag.time.max.ms.
        """
        return self.log_end_offset == leader_end or now - self.last_caught_up <= max_lag
