"""Merges repeated findings about one problem into an episode, and decides when it is reported and when it ends.

Does no I/O.
"""

from collections import deque
from collections.abc import Hashable, Iterator

from pykbroker.workbench.diagnostics.rule import Finding, Over

MAX_OPEN_EPISODES = 100  # open episodes per rule
MAX_REPORTED_EPISODES = 500


class Episode:
    """One occurrence of a problem, with its latest finding. Times are monotonic seconds."""

    def __init__(self, rule: str, finding: Finding, now: float) -> None:
        self.rule = rule
        self.finding = finding
        self.first = self.latest = now
        self.count = 0
        self.is_state = False  # true if the finding came from Rule.sweep()
        self.id = 0  # 0 until the episode is reported
        self.has_ended = False
        self.is_cured = False

    @property
    def is_certain(self) -> bool:
        return self.count >= self.finding.times and self.latest - self.first >= self.finding.after

    def shares_a_name(self, other: Episode) -> bool:
        own, theirs = self.finding, other.finding
        if own.group is not None and theirs.group is not None:
            return own.group == theirs.group
        return own.client is not None and own.client == theirs.client


class Episodes:
    """Tracks the open episodes and the most recently reported ones. `causes` has Rule.CAUSED_BY by rule name."""

    def __init__(self, causes: dict[str, tuple[str, ...]]) -> None:
        self.reported: deque[Episode] = deque(maxlen=MAX_REPORTED_EPISODES)
        self._causes = causes
        self._open: dict[str, dict[Hashable, Episode]] = {rule: {} for rule in causes}
        self._ended: list[Episode] = []
        self.last_id = 0

    def open(self) -> list[Episode]:
        """Returns the open episodes, except unreported ones that another open episode explains."""
        return [
            episode
            for own in self._open.values()
            for episode in own.values()
            if episode.id or not self._has_cause(episode)
        ]

    def take(self, rule: str, result: Finding | Over, now: float, *, is_state: bool = False) -> None:
        own = self._open[rule]
        episode = own.get(result.subject)
        if isinstance(result, Over):
            if episode is not None:
                self._end(episode, is_cured=result.is_cured)
            return
        if episode is None:
            if len(own) >= MAX_OPEN_EPISODES:
                return
            episode = own[result.subject] = Episode(rule, result, now)
        episode.finding, episode.latest, episode.is_state = result, now, is_state
        episode.count = max(episode.count, 1) if is_state else episode.count + 1

    def settle(self, now: float) -> Iterator[Episode]:
        """Yields the episodes that must now be reported or have just ended. Call it after the sweep at `now`."""
        for episode in self.open():
            is_stale = episode.is_state and episode.latest < now
            if not episode.id and episode.is_certain and not is_stale:
                episode.id = self.last_id = self.last_id + 1
                self.reported.append(episode)
                yield episode
        for episode in [candidate for own in self._open.values() for candidate in own.values()]:
            if now - episode.latest > (0 if episode.is_state else episode.finding.lasts):
                self._end(episode, is_cured=episode.is_state and episode.finding.ends_cured)
        ended, self._ended = self._ended, []
        yield from ended

    def _has_cause(self, episode: Episode) -> bool:
        causes = (other for rule in self._causes[episode.rule] for other in self._open.get(rule, {}).values())
        return any(cause.finding.may_be_cause and episode.shares_a_name(cause) for cause in causes)

    def _end(self, episode: Episode, *, is_cured: bool) -> None:
        del self._open[episode.rule][episode.finding.subject]
        episode.has_ended, episode.is_cured = True, is_cured
        if episode.id:
            self._ended.append(episode)
