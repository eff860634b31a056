"""A member has crashed or hangs, and keeps its partitions until its session expires."""

from collections import Counter

from pykbroker.broker.coordinator.group.classic.group import ClassicGroup
from pykbroker.broker.coordinator.group.consumer.group import ConsumerGroup
from pykbroker.broker.coordinator.group.group_types import SHARE
from pykbroker.broker.coordinator.group.modern.member import LEAVE
from pykbroker.events.group_members import MemberEnded, MemberJoined, MemberLeft, SessionExpired
from pykbroker.protocol.apis import ApiKey
from pykbroker.text import words
from pykbroker.text.advice import command
from pykbroker.workbench.diagnostics.recent import Recent
from pykbroker.workbench.diagnostics.requests import Closed, SampledRequest
from pykbroker.workbench.diagnostics.rule import Finding, Findings, Rule
from pykbroker.workbench.diagnostics.view import View
from pykbroker.workbench.state.groups import GroupView

_RECONNECT = 5.0  # seconds within which a live client reconnects
_SILENCE = 15.0  # seconds within which a live client has found a new coordinator and sent a heartbeat
_MAX_MEMBERS = 1000
_CLOSE = "Close consumers when the program ends, so that the others take over at once."
_STREAMS = "Kafka Streams can stay in its group even after close()."


class DeadMember(Rule):
    APIS = (
        ApiKey.JOIN_GROUP,
        ApiKey.HEARTBEAT,
        ApiKey.SYNC_GROUP,
        ApiKey.CONSUMER_GROUP_HEARTBEAT,
        ApiKey.SHARE_GROUP_HEARTBEAT,
        ApiKey.STREAMS_GROUP_HEARTBEAT,
    )
    EVENTS = (Closed, MemberEnded, MemberJoined, MemberLeft, SessionExpired)

    def __init__(self) -> None:
        # By group and member id: the address and the time of the member's latest request.
        self._last_seen: Recent[tuple[str, str], tuple[tuple[str, int], float]] = Recent(_MAX_MEMBERS)
        self._connected: Recent[tuple[str, int], tuple[str, str]] = Recent(_MAX_MEMBERS)
        self._lost_at: Recent[tuple[str, str], float] = Recent(100)
        self._absent_since: dict[tuple[str, str], float] = {}  # the members without a connection, by the latest sweep
        self._ended: Recent[tuple[str, str], MemberEnded] = Recent(100)
        self._found: dict[tuple[str, str], Finding] = {}  # by the latest sweep

    def on_request(self, sampled: SampledRequest, view: View) -> Findings:
        if (request := sampled.request) is not None:
            key = request.group_id, request.member_id
            if getattr(request, "member_epoch", None) == LEAVE:
                self._last_seen.pop(key, None)
            else:
                self._note_seen(key, (sampled.peer.host, sampled.peer.port), view.now)
        return ()

    def on_event(self, event: object, view: View) -> Findings:
        if isinstance(event, MemberJoined):
            self._last_seen.pop((event.group, ""), None)  # its request before it had an id
            self._note_seen((event.group, event.member_id), event.address, view.now)
        elif isinstance(event, MemberLeft):
            self._last_seen.pop((event.group, event.member_id), None)
        elif isinstance(event, MemberEnded):
            self._ended[event.group, event.member_id] = event
        elif isinstance(event, SessionExpired):
            yield from self._expired(event, view)
        elif isinstance(event, Closed):
            address = event.peer.host, event.peer.port
            key = self._connected.pop(address, None)
            if key is not None and key in self._last_seen and self._last_seen[key][0] == address:
                self._lost_at[key] = view.now

    def sweep(self, view: View) -> Findings:
        earlier, self._found = self._found, {}
        for key, lost_at in list(self._lost_at.items()):
            group = view.groups.get(key[0])
            if group is None or key[1] not in group.group.members or view.incomplete_at >= lost_at:
                del self._lost_at[key]
        for key in earlier:
            group = view.groups.get(key[0])
            if (group is None or key[1] not in group.group.members) and key in self._last_seen:
                # The member was removed during this check, so its event is still queued and continues the episode.
                yield earlier[key]
        absent_since, self._absent_since = self._absent_since, {}
        # With more members, a live one may have dropped out of `_last_seen`.
        is_complete = sum(len(group.group.members) for group in view.groups.values()) <= _MAX_MEMBERS // 2
        in_use = self._groups_in_use()
        for name, group in view.groups.items():
            for member_id in self._absent_members(group, is_complete, view):
                key = name, member_id
                since = self._absent_since[key] = max(absent_since.get(key, view.now), view.incomplete_at)
                if name in in_use and (finding := self._waiting(group, member_id, view.now - since)):
                    self._found[key] = finding
                    yield finding

    def _absent_members(self, group: GroupView, is_complete: bool, view: View) -> set[str]:
        """Returns the members without a connection, except share consumers whose topics the others read completely."""
        absent = {
            member_id
            for member_id in group.group.members
            if (group.name, member_id) in self._lost_at
            or (is_complete and not self._is_connected(group.name, member_id))
        }
        if not absent or group.group.group_type != SHARE:
            return absent
        read = {partition for member in group.members if member.id not in absent for partition in member.partitions}
        counts, topics = Counter(topic for topic, _ in read), view.broker.image.topics.by_name
        return absent & {
            member.id
            for member in group.members
            if any(name in topics and counts[name] < len(topics[name].partitions) for name in member.topics)
        }

    def _waiting(self, group: GroupView, member_id: str, seconds: float) -> Finding | None:
        """Describes the wait for a member that has had no connection for `seconds`, unless that is still normal."""
        if not (timeout := _timeout_of_absent(group, member_id)):
            return None
        key, member = (group.name, member_id), group.group.members[member_id]
        consumer, name = _consumer(member.client_id, member.client_host), words.name(group.name)
        evict, client = command("groups evict", [group.name]), member.client_id or None
        is_static = getattr(member, "instance_id", None) is not None
        if key in self._lost_at and not is_static:
            text = (
                f"A {consumer} has probably ended without leaving group {name}, so its partitions stay unread "
                f"{timeout}. To end the wait, run {evict}. {_STREAMS if group.is_streams else _CLOSE}"
            )
            return Finding(key, text, group=group.name, client=client, after=_RECONNECT)
        # A static member may be restarting, and one that this coordinator has loaded may still be looking for it.
        # A classic member may send only three heartbeats in a session.
        if seconds + _RECONNECT < max(_SILENCE, getattr(member, "session_timeout_ms", 0) / 3000):
            return None
        text = (
            f"Group {name} waits for a {'static ' if is_static else ''}{consumer} that sends no heartbeats, so its "
            f"partitions stay unread {timeout}. If it has ended, or has joined again as a new member, run {evict}."
        )
        return Finding(key, text, "info", group.name, after=_RECONNECT, may_be_cause=False)

    def _note_seen(self, key: tuple[str, str], address: tuple[str, int], now: float) -> None:
        self._last_seen[key] = address, now
        self._connected[address] = key
        self._lost_at.pop(key, None)
        self._absent_since.pop(key, None)

    def _is_connected(self, name: str, member_id: str) -> bool:
        last_seen = self._last_seen.get((name, member_id))
        return last_seen is not None and last_seen[0] in self._connected

    def _groups_in_use(self) -> set[str]:
        """Returns the groups in which a connected client is a member or tries to join. Only such a client can wait."""
        return {name for (name, _), (address, _) in self._last_seen.items() if address in self._connected}

    def _expired(self, expired: SessionExpired, view: View) -> Findings:
        key = expired.group, expired.member_id
        address, last_seen_at = self._last_seen.pop(key, (None, float("-inf")))
        if (ended := self._ended.pop(key, None)) and ended.is_loaded:
            return
        # Share consumers often have the same partitions, so Kafka may not wait either.
        if ended and not expired.setting.startswith("group.share."):
            # The subject is the group, so that a series of restarts gets one note.
            text, name = _removed_early(expired, view), expired.group
            yield Finding(name, text, "info", name, lasts=600, may_be_cause=False)
            return
        # This coordinator has never heard from the member. After a long outage, running clients join as new members.
        if address is None:
            return
        is_connected = address in self._connected
        # A session that expires this soon after a request was ended by the test kit.
        is_evicted = view.now - last_seen_at < expired.timeout / 2
        if is_evicted or not (is_connected or expired.group in self._groups_in_use()):
            return
        remedy = f"It has ended, or could not reach its coordinator. {_CLOSE}"
        if is_connected:
            remedy = (
                "Its connection is still open, so it was probably paused, cut off, or slower than "
                "max.poll.interval.ms. Raise these settings if such pauses are normal."
            )
        elif expired.is_static:
            remedy = "Raise the timeout if a restart takes longer."
        elif expired.is_awaited:
            remedy = f"{_STREAMS} To end such a wait sooner, run {command('groups evict', [expired.group])}."
        text = (
            f"At {view.time_of_day}, a {_consumer(expired.client, expired.host)} was removed from group "
            f"{words.name(expired.group)}: no heartbeat for {words.duration(expired.timeout)} ({expired.setting}). "
        )
        is_graceful = expired.is_awaited and not is_connected
        yield Finding(
            key,
            text + remedy,
            "info" if is_graceful else "warning",
            expired.group,
            client=(expired.client or None) if is_connected else None,  # a successor may have the same id
            lasts=15,
            may_be_cause=False,
        )


def _consumer(client_id: str, host: str) -> str:
    """Describes a member without "Client NAME", which would also mean a successor that has the same id."""
    return f"consumer with the client id {words.name(client_id)}" if client_id else f"consumer at {host.lstrip('/')}"


def _removed_early(expired: SessionExpired, view: View) -> str:
    close = "make Kafka Streams leave its group in close()" if expired.is_awaited else "close consumers at exit"
    return (
        f"A {_consumer(expired.client, expired.host)} ended without leaving group {words.name(expired.group)}, "
        f"and was removed early, at {view.time_of_day}. Kafka would keep its partitions for "
        f"{words.duration(expired.timeout)} ({expired.setting}). To avoid that wait in production, {close}. "
        "A lower timeout shortens it after a crash."
    )


def _timeout_of_absent(group_view: GroupView, member_id: str) -> str | None:
    """Describes the member's session timeout. Returns None if it waits for JoinGroup or SyncGroup."""
    group = group_view.group
    if isinstance(group, ClassicGroup):
        member = group.members[member_id]
        if member.awaiting_join is not None or member.awaiting_sync is not None:
            return None
        return f"for {words.duration(member.session_timeout_ms / 1000)} (session.timeout.ms)"
    uses_classic = isinstance(group, ConsumerGroup) and group.member(member_id).uses_classic
    return f"until its session expires ({'' if uses_classic else f'group.{group.group_type}.'}session.timeout.ms)"
