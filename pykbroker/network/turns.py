"""Who of those that want a turn is next: whoever has used the least time of late. Sans-I/O.

A turn ends after the request during which its SLICE ran out, and a pass of turns likewise: then the answers leave, and
everything else in the broker goes on. So nobody waits longer than for one pass and one request of somebody else,
however many load the broker. Kafka has threads, between which the system decides.
"""

from math import log2
from operator import attrgetter
from typing import Final, Generic, TypeVar

# Seconds. A pass costs some 50 µs besides its requests, and a client waits for two of them at most without noticing.
SLICE: Final = 0.003
HALF_LIFE: Final = 0.5  # seconds after which time used counts half: nobody is held back for what is long over
# Seconds that everybody counts as having used: who comes for the first time is not ahead of who has waited for long.
_MIN_SECONDS: Final = 0.0005
_FIRST_STEP: Final = 0.0002  # seconds that a task takes by guess
_MAX_LOG2_SECONDS: Final = 8.0  # log2 of seconds; only a clock that was set back gets there


class Account:
    """What one client has used. `last_turn`, `last_step`: how long its latest request held the loop, in the turn and in
    a task that went on with it.

    `rank`: the logarithm of it, plus the half-lives that the clock has seen. It stays the same while all times used
    fade alike, so that those who wait keep their order.
    """

    __slots__ = ("last_step", "last_turn", "rank")

    def __init__(self, now: float) -> None:
        self.rank = log2(_MIN_SECONDS) + now / HALF_LIFE
        self.last_turn = 0.0  # seconds
        self.last_step = _FIRST_STEP

    def charge(self, seconds: float, now: float) -> None:
        half_lives = now / HALF_LIFE
        used = 2.0 ** min(self.rank - half_lives, _MAX_LOG2_SECONDS) + seconds
        self.rank = log2(max(used, _MIN_SECONDS)) + half_lives

    def went_on(self, seconds: float, now: float) -> None:
        """A step of its task."""
        self.last_step = seconds
        self.charge(seconds, now)


T = TypeVar("T", bound=Account)


class Turns(Generic[T]):
    """ask() for a turn, once until it has come; begin_pass(), then next() until None."""

    __slots__ = ("_pass_ends", "_pass_is_fresh", "_waiting")

    def __init__(self) -> None:
        self._waiting: list[T] = []
        self._pass_ends = 0.0
        self._pass_is_fresh = True

    def __len__(self) -> int:
        return len(self._waiting)

    @property
    def newcomers(self) -> int:
        """Those who wait for their first turn."""
        return sum(1 for who in self._waiting if not who.last_turn)

    def ask(self, who: T) -> None:
        """Between two passes."""
        self._waiting.append(who)

    def begin_pass(self, now: float) -> None:
        if len(self._waiting) > 1:
            self._waiting.sort(key=attrgetter("rank"), reverse=True)
        self._pass_ends = now + SLICE
        self._pass_is_fresh = True

    def next(self, now: float) -> T | None:
        """None: the pass is over. Whoever would outlast it, going by the last turn, begins the next one, so that the
        answers to all before leave first."""
        if not self._waiting or (now + self._waiting[-1].last_turn > self._pass_ends and not self._pass_is_fresh):
            return None
        self._pass_is_fresh = False
        return self._waiting.pop()

    def took(self, who: T, seconds: float, now: float, goes_on: bool = False) -> None:
        """The turn is over. `goes_on`: in its task, as soon as the pass is over; by experience it takes as long as the
        last time, which is time of this pass."""
        if goes_on:
            self._pass_ends -= who.last_step
        who.last_turn = seconds
        who.charge(seconds, now)
