"""Passes the histories of one broker's connections to identity.py, for the rules of one sweep.

Unlike summary.py, it reads no log, and only looks at the client ids that a rule asks about.
"""

from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping
from math import inf

from pykbroker.broker.dispatch.session import Session
from pykbroker.events.history import ConnectionHistory, PartitionName
from pykbroker.workbench.diagnostics.clients.identity import Consumer, Owners, Reader
from pykbroker.workbench.diagnostics.clients.model import closing_time
from pykbroker.workbench.diagnostics.requests import Peer, peer_of
from pykbroker.workbench.state.groups import GroupView

_Name = tuple[str, str, str]  # client id, host and user


class Namesakes:
    """`sampled` has the connections with a sample in this sweep, which may have closed since."""

    def __init__(
        self,
        node_id: int,
        groups: Mapping[str, GroupView],
        sessions: Iterable[Session],
        closed: Iterable[ConnectionHistory],
        sampled: Mapping[Peer, ConnectionHistory],
    ) -> None:
        self._node_id, self._groups, self._sampled = node_id, groups, sampled
        self._open = {
            peer_of(session, session.client_id): history
            for session in sessions
            if (history := session.named_history()) and not history.has_only_looked
        }
        self._histories: dict[_Name, list[ConnectionHistory]] = defaultdict(list)
        for history in (*closed, *self._open.values()):
            self._histories[_name(history)].append(history)
        self._owners: dict[_Name, Owners] = {}
        self._assigned: dict[str, dict[str, frozenset[PartitionName]]] = {}  # by group and member id

    def group_of(self, peer: Peer, partition: PartitionName, now: float) -> str | None:
        """Returns the group that a connection fetches a partition for, if exactly one fits."""
        if (history := self._sampled.get(peer) or self._open.get(peer)) is None:
            return None
        if (owners := self._owners.get(name := _name(history))) is None:
            namesakes = self._histories[name]
            owners = self._owners[name] = Owners(each for other in namesakes for each in self._consumers(other))
            for other in namesakes:
                owners.add(self._reader(other), {key: read.started_at for key, read in other.reads.items()})
        if not owners.has_reader(history):  # a history leaves out the fetches that have failed
            owners.add(self._reader(history), {partition: now})
        return owners.group_of(history, partition)

    def _reader(self, history: ConnectionHistory) -> Reader:
        return Reader(history, self._node_id, closing_time(history), history.sought_groups)

    def _consumers(self, history: ConnectionHistory) -> Iterator[Consumer]:
        for group, membership in history.groups.items():
            if not membership.is_transactional:
                yield Consumer(
                    history,
                    group,
                    membership.member_id,
                    opened_at=history.opened_at or 0.0,
                    left_at=min(closing_time(history), membership.left_at or inf),
                    looked_up={partition: at for partition, (_, at) in membership.stored.items()},
                    assigned=self._assignment(group, membership.member_id),
                    assigned_at=membership.assigned_at,
                    committed=membership.committed,
                )

    def _assignment(self, group: str, member_id: str) -> frozenset[PartitionName]:
        """Asks the coordinator, because the history of a member that has reconnected has no assignment."""
        if group not in self._assigned:
            members = self._groups[group].members if group in self._groups else []
            self._assigned[group] = {member.id: member.partitions for member in members}
        return self._assigned[group].get(member_id, frozenset())


def _name(history: ConnectionHistory) -> _Name:
    return history.client, history.host, history.user
