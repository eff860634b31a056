"""The read-only state of a broker, as the rules see it during one run (a "sweep")."""

from collections.abc import Iterable
from datetime import UTC, datetime
from functools import cached_property
from typing import TYPE_CHECKING, NamedTuple

from pykbroker.broker.config.listeners import inter_broker_listener
from pykbroker.ids import Endpoint, TopicPartition, Uuid
from pykbroker.workbench.diagnostics.clients.namesakes import Namesakes
from pykbroker.workbench.diagnostics.recent import Recent
from pykbroker.workbench.diagnostics.remote.facts import Facts
from pykbroker.workbench.diagnostics.remote.strangers import Strangers
from pykbroker.workbench.diagnostics.requests import Peer
from pykbroker.workbench.state.groups import GroupView, coordinated_groups, find_group
from pykbroker.workbench.state.topics import RecordCounter

if TYPE_CHECKING:
    from pykbroker.broker.dispatch.session import Session
    from pykbroker.broker.log.directory.saved_copies import SavedCopy
    from pykbroker.broker.log.inspection.copy_content import Extent
    from pykbroker.broker.services import Services
    from pykbroker.events.history import ConnectionHistory
    from pykbroker.protocol.fast_fetch_request import Row

_MAX_HEADERS = 2000  # batch headers that has_records() may read


class SampledFetch(NamedTuple):
    """The partitions and offsets of a Fetch request. The next request of its connection is compared with it."""

    partitions: dict[Row, TopicPartition]
    offsets: dict[TopicPartition, int]


class View:
    """Times are monotonic seconds. `now` is the time of the event or sweep.

    `incomplete_at` is when the journal last dropped an event.
    """

    def __init__(self, broker: Services, now: float, started_at: float, incomplete_at: float) -> None:
        self.broker = broker
        self.now = now
        self.started_at = started_at
        self.incomplete_at = incomplete_at
        self.has_faults = False  # whether a lasting fault is injected
        # Diagnosis keeps these three between sweeps.
        self.latest_fetches: Recent[Peer, SampledFetch] = Recent()
        self.facts = Facts()
        self.strangers = Strangers()
        self.sessions: Iterable[Session] = ()
        self.closed: Iterable[ConnectionHistory] = ()
        self.sampled: dict[Peer, ConnectionHistory] = {}  # the connections of the samples so far
        self.session_offsets: dict[object, dict[TopicPartition, int]] = {}  # cached by fetch_positions.positions
        self.saved_copies: list[SavedCopy] = []
        self.saved_extents: dict[str, Extent | None] = {}  # by the copy's path

    @cached_property
    def groups(self) -> dict[str, GroupView]:
        """Returns the groups with members that this broker coordinates."""
        return {view.name: view for view in coordinated_groups(self.broker, with_members=True)}

    @cached_property
    def namesakes(self) -> Namesakes:
        return Namesakes(self.broker.node_id, self.groups, self.sessions, self.closed, self.sampled)

    @cached_property
    def is_cluster(self) -> bool:
        return len(self.broker.image.brokers) > 1

    @cached_property
    def endpoints(self) -> dict[int, Endpoint]:
        """Returns the inter-broker endpoint that each live broker advertises."""
        brokers, listener = self.broker.image.brokers.values(), inter_broker_listener(self.broker.config)
        return {
            broker.id: endpoint for broker in brokers if broker.is_active and (endpoint := broker.endpoint(listener))
        }

    @property
    def time_of_day(self) -> str:
        """Returns `now` for a message. It is in UTC, because the reader may be in another time zone than the broker."""
        clock = self.broker.clock
        seconds = clock.wall_ms() / 1000 - (clock.monotonic() - self.now)
        return f"{datetime.fromtimestamp(seconds, UTC):%H:%M:%S} UTC"

    def group(self, name: str) -> GroupView | None:
        """Returns a group that this broker coordinates, even if it has no members."""
        return find_group(self.broker, name)

    def topic_name(self, name: str | None, topic_id: Uuid) -> str | None:
        """Returns the topic of a request entry, which has a name or an id depending on its version."""
        topic = None if name else self.broker.image.topics.by_id(topic_id)
        return topic.name if topic else name or None

    def has_records(self, partition: TopicPartition, end: int | None = None) -> bool:
        """Returns whether this broker's replica certainly has a record that was not aborted, before `end` if given."""
        if (replica := self.broker.replicas.find(*partition)) is None:
            return False
        offsets = [replica.log.log_start_offset, replica.log.high_watermark if end is None else end]
        every, later = RecordCounter(self.broker, _MAX_HEADERS).blocked(replica.log, offsets)
        return every.is_exact and every.records > later.records

    def offsets(self, partition: TopicPartition) -> tuple[int, int] | None:
        """Returns log start offset and high watermark, or None if this broker has no replica."""
        replica = self.broker.replicas.find(*partition)
        return None if replica is None else (replica.log.log_start_offset, replica.log.high_watermark)
