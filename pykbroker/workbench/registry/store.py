"""The interface Store, through which a running registry reads and writes its topic."""

from collections.abc import Sequence
from typing import NamedTuple, Protocol, Self

from pykbroker.events.schemas import SchemaHazard


class TailPosition(NamedTuple):
    """How far a reader has read. The records read so far are invalid if any field except `offset` changes."""

    topic_id: str = ""
    log_start: int = 0
    offset: int = 0
    generation: int = 0  # changes whenever the log may have lost records, whose offsets others then get


class Tail(NamedTuple):
    """Records as offset, key, value and timestamp, up to `position`. If `is_restart`, they are the topic's first.

    `end` is the offset up to which records can be read now, and `log_end` includes records that are not committed.
    """

    records: list[tuple[int, bytes | None, bytes | None, int]]
    is_restart: bool
    position: TailPosition
    end: int
    log_end: int
    is_compacted: bool


class TopicView(NamedTuple):
    """The topic as one broker knows it. `partitions` is 0 if it does not exist. Only its leader returns a `tail`.

    `is_shared`: the registries of other nodes write the topic too. `doubt` says why the view may be out of date.
    """

    cluster_id: str
    brokers: int
    partitions: int = 0
    leader: int = -1
    tail: Tail | None = None
    is_shared: bool = False
    doubt: str = ""


class StoreUnavailable(Exception):
    """The topic cannot be read or written at the moment."""


class Overtaken(StoreUnavailable):
    """The registry of another node has written first. The batch was not stored, so the call can be decided again."""


class Target(Protocol):
    """The topic's state, which the registry checks before it writes. `now` is the broker's time in ms."""

    @property
    def max_message_bytes(self) -> int: ...

    @property
    def now(self) -> int: ...


class Batch(Protocol):
    """An encoded batch. `indexes` are the positions of its records in the list that was encoded."""

    @property
    def indexes(self) -> list[int]: ...

    @property
    def data(self) -> bytes: ...

    def _replace(self, *, offset: int) -> Self:
        """Returns the batch with the offset at which the log must end before the write."""


class Appended(Protocol):
    """A leader's response. `log_append_time` is -1 if the topic uses CreateTime."""

    @property
    def offset(self) -> int: ...

    @property
    def log_append_time(self) -> int: ...


class Store[TargetT: Target, BatchT: Batch](Protocol):
    """The topic of a registry, which makes one call at a time. Raises KafkaError, StoreUnavailable or OSError."""

    topic: str

    async def view(self, position: TailPosition, *, for_write: bool) -> TopicView:
        """Reads some records from `position` on. `log_end` and `is_compacted` need to be exact only `for_write`."""

    async def other_registry(self) -> str | None:
        """Returns the group of another registry that is running on the cluster."""

    async def create_topic(self, replicas: int) -> None:
        """Creates the compacted topic, unless it exists."""

    async def make_compacted(self) -> None: ...

    async def target(self) -> TargetT | None:
        """Returns None if the topic does not exist."""

    async def reserved_ids(self) -> dict[str, int]:
        """Returns by context the highest id that the topic has dropped. Raises RegistryError if it must not change."""

    async def send(self, target: TargetT, batch: BatchT) -> Appended:
        """Writes a batch with acks=all."""

    async def report_hazards(self, hazards: Sequence[SchemaHazard]) -> None:
        """Raises nothing, because the schema is already stored."""
