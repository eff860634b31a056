"""Tracks broker sessions and their deadlines, in memory only (BrokerHeartbeatManager)."""

from collections.abc import Iterable


class _Session:
    __slots__ = ("deadline", "epoch", "metadata_offset", "shutdown_offset")

    def __init__(self, epoch: int) -> None:
        self.epoch = epoch
        self.deadline = 0.0
        self.metadata_offset = -1
        self.shutdown_offset = -1


class BrokerHeartbeats:
    """Sessions last `session_timeout` seconds from the last heartbeat; times are clock.monotonic seconds."""

    def __init__(self, session_timeout: float) -> None:
        self._session_timeout = session_timeout
        self._sessions: dict[int, _Session] = {}

    def touch(self, broker_id: int, epoch: int, metadata_offset: int, now: float) -> None:
        """Starts or extends the broker's session after a heartbeat."""
        session = self._sessions.get(broker_id)
        if session is None or session.epoch != epoch:
            session = self._sessions[broker_id] = _Session(epoch)
        session.deadline = now + self._session_timeout
        session.metadata_offset = metadata_offset

    def adopt(self, broker_id: int, epoch: int, now: float) -> None:
        """Starts a session for a broker that was already unfenced when this controller became active."""
        self.touch(broker_id, epoch, -1, now)

    def postpone(self, seconds: float) -> None:
        """Extends every session by `seconds`."""
        for session in self._sessions.values():
            session.deadline += seconds

    def remove(self, broker_id: int) -> None:
        """Ends the broker's session immediately, for example after a controlled shutdown."""
        self._sessions.pop(broker_id, None)

    def has_valid_session(self, broker_id: int, epoch: int, now: float) -> bool:
        session = self._sessions.get(broker_id)
        return session is not None and session.epoch == epoch and now < session.deadline

    def has_heard_from(self, broker_id: int) -> bool:
        """Returns whether the broker's session comes from a heartbeat, and not from adopt()."""
        return (session := self._sessions.get(broker_id)) is not None and session.metadata_offset >= 0

    def expired(self, unfenced: Iterable[int], now: float) -> list[int]:
        """Returns the brokers in `unfenced` whose session has expired."""
        return [b for b in unfenced if (session := self._sessions.get(b)) is None or session.deadline <= now]

    def next_deadline(self, unfenced: Iterable[int]) -> float:
        """Returns the earliest session deadline of the `unfenced` brokers, or infinity if there is none."""
        deadlines = [session.deadline for b in unfenced if (session := self._sessions.get(b)) is not None]
        return min(deadlines, default=float("inf"))

    def begin_shutdown(self, broker_id: int, offset: int) -> None:
        """Stores the offset of the last record that moves leadership off the broker.

        The other brokers must replay that record before this broker may shut down.
        """
        session = self._sessions.get(broker_id)
        if session is not None:
            session.shutdown_offset = offset

    def may_shut_down(self, broker_id: int, active: Iterable[int]) -> bool:
        """Returns whether all other `active` brokers have replayed the records that move leadership off this broker."""
        session = self._sessions.get(broker_id)
        offset = session.shutdown_offset if session is not None else -1
        others = [other for b in active if b != broker_id and (other := self._sessions.get(b)) is not None]
        return all(offset <= other.metadata_offset for other in others)
