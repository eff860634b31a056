"""The queries that rules make to other brokers, and their latest results. Does no I/O.

A rule cannot wait. If Facts has no result that is new enough, the query is sent after the sweep, and the rule finds the
result in a later sweep. No request is sent unless a rule makes a query. Times are this broker's monotonic seconds.
"""

from dataclasses import dataclass
from typing import Any, NamedTuple

from pykbroker.ids import TopicPartition
from pykbroker.workbench.diagnostics.recent import Recent
from pykbroker.workbench.diagnostics.remote.group_log import GroupLog
from pykbroker.workbench.state.model import Member

POLL_INTERVAL = 5.0  # seconds after which a rule repeats a query, while it watches a problem
MAX_KEY_BYTES = 1024  # longer keys are ignored
_MAX_QUERIES = 100  # queries after one sweep
_MAX_RESULTS = 500


class RemoteGroup(NamedTuple):
    name: str
    is_stable: bool
    members: list[Member]


class Query[T]:
    """The base class of queries. T is the type of the result's value."""


@dataclass(frozen=True)
class Committed(Query[dict[TopicPartition, int]]):
    group: str


@dataclass(frozen=True)
class Described(Query[RemoteGroup]):
    group: str


@dataclass(frozen=True)
class ActiveGroups(Query[list[RemoteGroup]]):
    """All consumer groups of the cluster that have members."""


@dataclass(frozen=True)
class History(Query[GroupLog]):
    """The assignments of all groups from `since` on, or the assignments and commits of one group."""

    since: float
    group: str | None = None


@dataclass(frozen=True)
class Ends(Query[dict[int, int]]):
    """The end offsets of a topic's partitions."""

    topic: str


@dataclass(frozen=True)
class ReplicaEnds(Query[dict[TopicPartition, int]]):
    """The log end offsets of one broker's replicas. An offset is -1 if the broker returns an error for it.

    Topics that the ACLs hide are left out. The value is None if the broker does not respond.
    """

    broker: int
    partitions: tuple[TopicPartition, ...]


@dataclass(frozen=True)
class HasNewRecords(Query[bool]):
    """Whether a topic has a record with a timestamp from `since` on."""

    topic: str
    since: float


@dataclass(frozen=True)
class Keys(Query[frozenset[bytes]]):
    """The keys of a partition's first records with a timestamp from `since` on."""

    partition: TopicPartition
    since: float


class Result[T](NamedTuple):
    """`at` is a time before the requests were sent. If the query has failed, `value` is None and `error` says why."""

    at: float
    value: T | None
    error: str | None = None


class CheckResults:
    """An event that is delivered once in each sweep, for findings that have waited for a result."""


class Facts:
    def __init__(self) -> None:
        self.queries: Recent[Query[Any], None] = Recent(_MAX_QUERIES)  # the queries that must be sent
        self._results: Recent[Query[Any], Result[Any]] = Recent(_MAX_RESULTS)
        self._failures: Recent[Query[Any], Result[Any]] = Recent(_MAX_QUERIES)  # forget() keeps these

    def get[T](self, query: Query[T], since: float) -> Result[T] | None:
        """Returns a result that is not older than `since`. Otherwise requests one, and returns None."""
        if (result := self._results.get(query)) is not None and result.at >= since:
            return result
        self.queries[query] = None
        return None

    def poll[T](self, query: Query[T], now: float) -> Result[T] | None:
        """Returns the latest result, and requests a new one if it is older than POLL_INTERVAL."""
        return self.get(query, now - POLL_INTERVAL) or self._results.get(query)

    def forget(self, query: Query[Any]) -> None:
        """Drops a result that may be large and that no rule needs again."""
        self._results.pop(query, None)

    def store[T](self, query: Query[T], result: Result[T]) -> None:
        self._results[query] = result
        self.queries.pop(query, None)
        if result.error is None:
            self._failures.pop(query, None)
        else:
            self._failures[query] = result

    def errors(self, since: float) -> list[str]:
        """Returns the errors of the queries that have failed from `since` on and have not succeeded later."""
        return [result.error for result in self._failures.values() if result.error and result.at >= since]
