"""The phases of one run of the loss check. Takes events with their times, and returns effects. Does no I/O."""

from collections import Counter
from collections.abc import Collection
from enum import Enum, auto
from math import inf
from typing import NamedTuple

from pykbroker.workbench.project.service import Service
from pykbroker.workbench.shake.loss_check.ending import (
    IDLE,
    MAX_WAITS,
    RETRYING,
    Activity,
    has_given_up,
    may_be_in_backoff,
    may_react,
    why_over,
)
from pykbroker.workbench.shake.loss_check.proof import Proof
from pykbroker.workbench.shake.mishaps.spec import Spec
from pykbroker.workbench.shake.observation.evidence import Content

FIRST_PAUSE = 1 / 3  # of `wait_seconds`
_BATCH_SECONDS = 1.0  # With `pace=batch`, the input gathers for this long after a fetch has first found any.
_DELIVERY_SECONDS = 0.5  # the time for a waiting fetch to get the input that was held back
_POLL_SECONDS = 1.0  # the time for that fetch, and for the application to take the input from its client
# After a run has ended, the test gets this long to close the service. Then the service gets the rest of its input,
# because it may be unable to stop without it.
_CLOSE_SECONDS = 2.0


class Phase(Enum):
    REJECTING = auto()  # Writes are rejected, and new input is held back.
    OFFERING = auto()  # The service has given up, and may fetch the rest of its input. The delivery ends the outage.
    PROBING = auto()  # The service may still retry, and has the rest of its input for a while before the outage ends.
    PROBED = auto()  # The service has committed or left during that while, so the outage lasts.
    HEALED = auto()  # Writes are accepted.
    OVER = auto()  # The run has ended. Writes are accepted, so that a service that retries can finish.
    LOST = auto()  # The run has ended with a proven loss, which an accepted write would hide.


class Effect(Enum):
    FIND_PROOF = auto()  # Call on_proof() next.
    END_RUN = auto()


class Seen(NamedTuple):
    """The service's state at the time `now`. The time of a departure that has not happened is inf."""

    now: float
    active_at: float  # the last accepted write, delivery or commit
    gave_up_at: float = -inf  # the last commit of input
    left_at: float = inf  # when its last group member left
    gone_at: float = inf  # likewise, but also for a consumer that uses assign()
    has_continued: bool = False  # A write or a commit has been accepted since the first rejection.
    has_connections: bool = True


class Outage:
    """With `spec.nth`, the outage ends when the service has given up on that many records. Without it, the outage ends
    only for a declared service that keeps retrying. on_tick() must not precede the first write.
    """

    def __init__(self, spec: Spec, service: Service, *, is_inferred: bool = False) -> None:
        self._spec, self._service, self._is_inferred = spec, service, is_inferred
        self.phase = Phase.REJECTING
        self._held_until = -inf if spec.pace == "off" else inf
        self._deadline = inf  # of OFFERING and PROBING
        # The other fields record what has happened.
        self.rejected: Counter[Content] = Counter()
        self._began_at = self.rejected_at = inf
        self._longest_pause, self._healed_at = 0.0, -inf
        self._was_probed = False
        self.reason = ""  # why the run has ended

    @property
    def is_rejecting(self) -> bool:
        return self.phase not in (Phase.HEALED, Phase.OVER)

    @property
    def has_enough_rejections(self) -> bool:
        return self.rejected.total() >= (self._spec.nth or inf)

    @property
    def has_healed(self) -> bool:
        return self._healed_at > -inf

    @property
    def may_heal(self) -> bool:
        return bool(self._spec.nth) or self.has_healed

    @property
    def has_kept_retrying(self) -> bool:
        return self._was_probed or self.reason == RETRYING

    def holds_input(self, now: float) -> bool:
        return now < self._held_until

    def on_input(self, now: float) -> None:
        """Takes a fetch that has found input."""
        if self._spec.pace == "batch":
            self._held_until = min(self._held_until, now + _BATCH_SECONDS)

    def on_write(self, now: float, contents: Collection[Content]) -> bool:
        """Returns whether to reject this write to the checked topic."""
        if self.has_enough_rejections and not self.rejected.keys() >= {*contents}:
            self._heal(now)  # The service has continued with another record.
        if not self.is_rejecting:
            return False
        self._began_at = min(self._began_at, now)
        self.rejected_at, self._longest_pause = now, max(self._longest_pause, now - self.rejected_at)
        self.rejected.update(contents)
        if self.has_enough_rejections and max(self.rejected.values()) == 1:  # The service does not retry.
            self._heal(now)
        elif self._spec.nth and self.phase is Phase.PROBING:
            # Only one retry can cross the delivery. A further write may be that of an equal record.
            self._was_probed = True
            self._heal(now)
        return True

    def on_delivery(self, now: float) -> None:
        """Takes a delivery of input. A retry that overtook it would hide that it replaces the failed record."""
        if self.phase is Phase.OFFERING:
            self._heal(now)

    def on_tick(self, seen: Seen) -> Effect | None:
        now, activity, wait = seen.now, self._activity(seen), self._service.wait_seconds
        if self.phase in (Phase.OVER, Phase.LOST):
            return None
        if self.phase in (Phase.OFFERING, Phase.PROBING) and now < self._deadline:
            return None
        if self.phase is Phase.PROBING:
            return Effect.FIND_PROOF
        if self._spec.nth and self.is_rejecting and has_given_up(activity, wait, self.has_enough_rejections):
            if not self.holds_input(now):
                self._heal(now)
            elif self.has_enough_rejections and may_be_in_backoff(activity):
                # A retry may cross the delivery. If it succeeded, the new input could not replace the failed record.
                self._release_input(Phase.PROBING, now, _POLL_SECONDS)
            else:
                self._release_input(Phase.OFFERING, now, _DELIVERY_SECONDS)
            return None
        reason = why_over(activity, wait)
        if self._needs_probe(reason):
            self._was_probed = True
            self._release_input(Phase.PROBING, now, self._longest_pause + FIRST_PAUSE * wait)
            return None
        if reason == IDLE and activity.age <= MAX_WAITS * wait and self._may_be_stopping(seen):
            return None
        return Effect.FIND_PROOF if reason else None

    def on_proof(self, seen: Seen, proof: Proof) -> Effect | None:
        """Takes the `seen` of the tick that has asked for the proof."""
        if self.phase is Phase.PROBING:
            self.phase = Phase.PROBED
            # An accepted write would hide that the service has already committed the record.
            if not proof.requests and seen.gone_at == inf:
                self._heal(seen.now)
            return None
        activity, wait = self._activity(seen), self._service.wait_seconds
        # A service that has committed may still read the input again, or write a dead letter. One that was retrying
        # may be in its backoff, and so may one that has yet to divert the rest of its batch.
        is_open = proof.requests or ((self._was_probed or self._spec.pace == "batch") and proof.lacks_commit)
        reason = why_over(activity, wait)
        if self._needs_probe(reason):  # A retry has arrived since the tick.
            return None
        since_healing = activity._replace(age=min(activity.age, seen.now - self._healed_at))
        if not reason or (is_open and seen.has_connections and may_react(since_healing, wait)):
            return None
        self.phase, self.reason = Phase.LOST if proof.requests else Phase.OVER, reason
        self._held_until = min(self._held_until, seen.now + _CLOSE_SECONDS)
        return Effect.END_RUN

    def _needs_probe(self, reason: str | None) -> bool:
        return reason == RETRYING and self.phase is Phase.REJECTING and not (self._is_inferred or self._spec.nth)

    def _release_input(self, phase: Phase, now: float, seconds: float) -> None:
        self.phase, self._held_until, self._deadline = phase, -inf, now + seconds

    def _heal(self, now: float) -> None:
        """Ends the outage, unless the run has ended."""
        if self.phase not in (Phase.HEALED, Phase.OVER, Phase.LOST):
            self.phase, self._held_until, self._healed_at = Phase.HEALED, -inf, now

    def _may_be_stopping(self, seen: Seen) -> bool:
        """Returns whether the service has shown no reaction after the outage, as in a slow shutdown."""
        is_undecided = bool(self._spec.nth) and not self._is_inferred and self._service.after_failure != "waits"
        return is_undecided and seen.gone_at == inf and not seen.has_continued

    def _activity(self, seen: Seen) -> Activity:
        # A slow service may have received a second record. If it gives up on the first, it gets as long for that one.
        began = self._began_at if self._spec.pace else max(self._began_at, seen.gave_up_at)
        retrying = 0.0 if self.may_heal else self.rejected_at - began  # A run that heals must outlast its outage.
        idle = seen.now - max(self.rejected_at, self._healed_at, seen.active_at)
        return Activity(seen.now - self._began_at, idle, seen.now - seen.left_at, retrying, self._longest_pause)
