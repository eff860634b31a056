"""Regex subscriptions: validated immediately, resolved to topics in the background, and stored as records.

All regexes of a group are resolved together, to cause only one rebalance. That happens at most every ten seconds. A
member's heartbeat starts the resolution. With an authorizer, the regexes match only topics that this member may
describe.
Kafka: maybeUpdateRegularExpressions, TopicRegexResolver.
"""

from collections.abc import Callable, Iterator
from enum import Enum
from itertools import islice
from typing import TYPE_CHECKING, Any, Final

from pykbroker.broker.coordinator.group.consumer.group import ConsumerGroup, ResolvedPattern
from pykbroker.broker.coordinator.group.consumer.member import ConsumerMember
from pykbroker.broker.coordinator.group.consumer.records import group_epoch_record, pattern_record, pattern_tombstone
from pykbroker.broker.coordinator.shard import Outcome
from pykbroker.clock import age_ms
from pykbroker.errors import KafkaError
from pykbroker.ids import Uuid
from pykbroker.protocol.enums import AclOperation, ResourceType
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.text.regex.matcher import compile_pattern
from pykbroker.text.regex.syntax import InvalidPattern

if TYPE_CHECKING:
    from pykbroker.broker.coordinator.group.consumer.settings import ConsumerSettings
    from pykbroker.broker.coordinator.group.groups import Groups
    from pykbroker.broker.coordinator.group.modern.metadata_hash import MetadataHasher
    from pykbroker.broker.coordinator.timers import Timers
    from pykbroker.broker.metadata.image import MetadataImage
    from pykbroker.broker.request import RequestContext
    from pykbroker.broker.security.authorizer import StandardAuthorizer
    from pykbroker.clock import Clock

PATTERNS: Final = "consumer patterns"
_MIN_INTERVAL_MS: Final = 10_000
# Regex matching runs in slices. A slice ends after `_SLICE` matches or `_BUDGET` seconds, and the next one starts
# `_PAUSE` seconds later.
_SLICE: Final = 1000
_BUDGET: Final = 0.003
_PAUSE: Final = 0.002


class Change(Enum):
    """How a heartbeat changed a member's regex subscription."""

    NONE = 0
    UPDATED = 1
    RESOLVED = 2  # updated, and the matching topics are already known


class _Resolution:
    """Matches a group's regexes against all topic names, in slices. `may_see` filters out unauthorized topics."""

    def __init__(
        self, image: MetadataImage, regexes: list[str], started_ms: int, may_see: Callable[[str], bool] | None
    ) -> None:
        self.version = image.offset
        self.started_ms = started_ms
        self._may_see = may_see
        self.matches: dict[str, set[str]] = {regex: set() for regex in regexes}
        self._work = self._match(image.topics.names())

    def step(self, clock: Clock) -> bool:
        """Matches for a few milliseconds. Returns False when finished."""
        ends = clock.monotonic() + _BUDGET
        for _ in islice(self._work, _SLICE):
            if clock.monotonic() > ends:
                return True
        # Run one more match to find out whether any work remains.
        return next(self._work, None) is not None

    def _match(self, names: list[str]) -> Iterator[bool]:
        """Yields after every match, because there may be many topics and slow regexes."""
        for regex, topics in self.matches.items():
            try:
                matches = compile_pattern(regex)
            # The pattern was stored by Apache Kafka, which supports more regex syntax. Here it matches no topic.
            except InvalidPattern:
                continue
            for name in names:
                if matches(name) and (self._may_see is None or self._may_see(name)):
                    topics.add(name)
                yield True


class Patterns:
    """Resolves the regex subscriptions of one shard's consumer groups."""

    def __init__(
        self,
        clock: Clock,
        timers: Timers,
        groups: Groups,
        image: Callable[[], MetadataImage],
        hasher: MetadataHasher,
        settings: ConsumerSettings,
        authorizer: StandardAuthorizer | None = None,
    ) -> None:
        self._authorizer = authorizer
        self._clock = clock
        self._timers = timers
        self._groups = groups
        self._image = image
        self._hasher = hasher
        self._settings = settings
        self._running: dict[str, _Resolution] = {}
        self._known: frozenset[Uuid] | None = None
        self._new_topics_at = -1  # metadata offset at which new topics were last seen

    def update(
        self,
        ctx: RequestContext,
        group: ConsumerGroup,
        old: ConsumerMember,
        new: ConsumerMember,
        out: Outcome[Any],
    ) -> Change:
        """Handles a change of the member's regex, and starts a resolution if one is due.

        Raises KafkaError INVALID_REGULAR_EXPRESSION.
        """
        change, is_new = self._change(group, old, new, out)
        if is_new or group.regex_counts:
            self._maybe_resolve(ctx, group, old, new, is_new)
        return change

    def _change(
        self, group: ConsumerGroup, old: ConsumerMember, new: ConsumerMember, out: Outcome[Any]
    ) -> tuple[Change, bool]:
        """Returns (how the member's regex changed, whether that regex is new to the group)."""
        if old.regex == new.regex:
            return Change.NONE, False
        if old.regex and group.regex_counts.get(old.regex) == 1:
            out.records.append(pattern_tombstone(group.group_id, old.regex))
        if not new.regex:
            return Change.RESOLVED, False
        if new.regex not in group.regex_counts:
            _check(new.regex)
            return Change.UPDATED, True
        return (Change.RESOLVED if new.regex in group.patterns else Change.UPDATED), False

    def _maybe_resolve(
        self, ctx: RequestContext, group: ConsumerGroup, old: ConsumerMember, new: ConsumerMember, is_new: bool
    ) -> None:
        if group.group_id in self._running:
            return
        now_ms = self._clock.wall_ms()
        last = next((pattern for _, pattern in group.patterns.items()), None)
        if last is not None and age_ms(last.timestamp, now_ms) <= _MIN_INTERVAL_MS:
            return
        regexes = _regexes(group, old, new)
        due = (
            is_new
            or len(regexes) != len(group.patterns)
            or (last.version if last is not None else 0) < self._newest_topics()
            or (last is None or age_ms(last.timestamp, now_ms) > self._settings.regex_refresh_ms)
        )
        if due and regexes:
            self._running[group.group_id] = _Resolution(self._image(), regexes, now_ms, self._visible_to(ctx))
            self._timers.schedule((PATTERNS, group.group_id), self._clock.monotonic())

    def _visible_to(self, ctx: RequestContext) -> Callable[[str], bool] | None:
        authorizer = self._authorizer
        if authorizer is None:
            return None
        return lambda name: authorizer.authorize(
            ctx, AclOperation.DESCRIBE, ResourceType.TOPIC, name, is_requested=False
        )

    def _newest_topics(self) -> int:
        image = self._image()
        ids = frozenset(image.topics.ids)
        if self._known is None or not ids <= self._known:
            self._new_topics_at = image.offset
        self._known = ids
        return self._new_topics_at

    def on_deadline(self, group_id: str, out: Outcome[Any]) -> None:
        """Runs the next slice of the group's resolution, and stores the result after the last slice."""
        resolution = self._running.get(group_id)
        if resolution is None:
            return
        if resolution.step(self._clock):
            self._timers.schedule((PATTERNS, group_id), self._clock.monotonic() + _PAUSE)
            return
        del self._running[group_id]
        group = self._groups.get(group_id)
        if isinstance(group, ConsumerGroup):
            self._store(group, resolution, out)

    def _store(self, group: ConsumerGroup, resolution: _Resolution, out: Outcome[Any]) -> None:
        topics = {topic for _, member in group.members.items() for topic in member.topics}
        changed = False
        for regex, names in resolution.matches.items():
            if regex not in group.regex_counts:
                continue
            pattern = ResolvedPattern(frozenset(names), resolution.version, resolution.started_ms)
            old = group.patterns.get(regex)
            changed = changed or (old.topics if old is not None else frozenset()) != pattern.topics
            topics |= pattern.topics
            out.records.append(pattern_record(group.group_id, regex, pattern))
        for regex, known in group.patterns.items():
            if regex not in resolution.matches:
                topics |= known.topics
        metadata_hash = self._hasher.group_hash(topics)
        if changed or metadata_hash != group.epochs.metadata_hash:
            epoch = group.epochs.group + 1
            out.records.append(group_epoch_record(group.group_id, epoch, metadata_hash))
            group.refreshed_for = self._image().topics, epoch


def _regexes(group: ConsumerGroup, old: ConsumerMember, new: ConsumerMember) -> list[str]:
    """Returns the group's regexes after the member changes from `old` to `new`."""
    counts = dict(group.regex_counts)
    if old.regex in counts:
        counts[old.regex] -= 1
    if new.regex:
        counts[new.regex] = counts.get(new.regex, 0) + 1
    return [regex for regex, count in counts.items() if count > 0]


def _check(regex: str) -> None:
    try:
        compile_pattern(regex)
    except InvalidPattern as error:
        raise KafkaError(
            ErrorCode.INVALID_REGULAR_EXPRESSION,
            f"SubscribedTopicRegex `{regex}` is not a valid regular expression: {error}.",
        ) from error
