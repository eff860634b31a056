"""Which clients fetch from which partitions. A fetch names no group, so a member is known by its client id."""

from collections.abc import Iterable, Iterator
from math import inf

from pykbroker.admin.faults.exchange import Exchange
from pykbroker.admin.faults.requests import Requests
from pykbroker.admin.groups import Groups, Member
from pykbroker.admin.local.cluster import LocalCluster, Part
from pykbroker.ids import TopicPartition
from pykbroker.protocol.apis import ApiKey

_HEARTBEATS = (ApiKey.CONSUMER_GROUP_HEARTBEAT, ApiKey.SHARE_GROUP_HEARTBEAT)
_MOST_CONNECTIONS = 100  # that are remembered for one client id and partition


class Fetches(Part):
    """Times are MACHINE.monotonic()."""

    def __init__(self, kit: LocalCluster) -> None:
        super().__init__(kit)
        self.last: dict[str, float] = {}  # by client id
        self._joined: dict[tuple[str, str], float] = {}  # by client id and group
        self._fetched: dict[tuple[str, TopicPartition], dict[str, float]] = {}  # by connection
        self._offsets: dict[tuple[str, TopicPartition], int] = {}
        self._sharing: set[str] = set()  # member ids
        requests = kit.part(Requests)
        for exchange in (*requests.kept, *requests.unanswered.values()):
            self._note(exchange)
        requests.observers.append(self._observe)

    def _observe(self, exchange: Exchange) -> None:
        if exchange.ended is None or exchange.key == ApiKey.SHARE_FETCH:
            self._note(exchange)

    def _note(self, exchange: Exchange) -> None:
        if exchange.key not in (ApiKey.FETCH, ApiKey.SHARE_FETCH, ApiKey.SYNC_GROUP, *_HEARTBEATS):
            return
        client, request = exchange.client_id or "", exchange.request
        if request is None:
            return
        if exchange.key == ApiKey.FETCH:
            self.last[client] = exchange.began
            self._note_partitions(exchange, client)
            name_of = exchange.rows("Request").topic_name
            for topic in request.topics:
                name = topic.topic or name_of(topic.topic_id) or ""
                self._offsets |= {
                    (client, TopicPartition(name, row.partition)): row.fetch_offset for row in topic.partitions
                }
        elif exchange.key == ApiKey.SHARE_FETCH:
            self.last[client] = exchange.began
            if exchange.ended is not None:  # a share group's first fetch decides where it starts
                self._sharing.add(request.member_id)
        elif exchange.key == ApiKey.SYNC_GROUP or request.member_epoch == 0:
            self._joined[client, request.group_id] = exchange.began

    def _note_partitions(self, exchange: Exchange, client: str) -> None:
        for place in exchange.places:
            if place.topic is not None and place.partition is not None:
                times = self._fetched.setdefault((client, TopicPartition(place.topic, place.partition)), {})
                times[exchange.session.name] = exchange.began
                if len(times) > _MOST_CONNECTIONS:
                    del times[min(times, key=times.__getitem__)]

    def unfetched(self, group: str, member: Member) -> Iterator[TopicPartition]:
        """The member's partitions that it has not fetched from since it joined."""
        if member.member_id in self._sharing:
            return
        groups = Groups(self.kit.nodes)
        namesakes = [
            (one, self._joined.get((one.client_id, name), -inf))
            for name in groups.names()
            for one in groups.members(name)
            if one.client_id == member.client_id and one.member_id not in self._sharing
        ]
        own = self._joined.get((member.client_id, group), -inf)
        for partition in sorted(member.partitions):
            times = self._fetched.get((member.client_id, partition), {}).values()
            # Members of other groups may have the same client id: each of them needs a connection of its own.
            joins = [joined for one, joined in namesakes if partition in one.partitions]
            if max(times, default=-inf) <= own or sum(time > min(joins) for time in times) < len(joins):
                yield partition

    def offsets(self, members: Iterable[Member]) -> dict[TopicPartition, int]:
        """From where the members last fetched their partitions."""
        return {tp: self._offsets.get((one.client_id, tp), -1) for one in members for tp in one.partitions}
