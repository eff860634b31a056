"""The interface of a load's target topic. cli/client/ implements it with requests, and admin/ inside the brokers."""

from collections.abc import Callable, Iterable, Mapping
from typing import TYPE_CHECKING, NamedTuple, Protocol

from pykbroker.text import words
from pykbroker.workbench.loading.limits import Limits
from pykbroker.workbench.serde.data_types import WriteRules
from pykbroker.workbench.serde.record import NewRecord

if TYPE_CHECKING:
    from pykbroker.workbench.loading.target_keys import TargetKeys
    from pykbroker.workbench.registry.transfer.calls import Call

MAX_SEARCHED_RECORDS = 100_000  # by holds(), from the record's timestamp on; a late event comes well after that


class NewTopic(NamedTuple):
    """How a missing topic is created. None is the broker's default.

    With `is_automatic`, the topic is one that the broker would auto-create for any producer.
    """

    partitions: int | None
    replicas: int | None
    configs: dict[str, str]
    is_automatic: bool = False


def check_creation(name: str, rules: WriteRules) -> None:
    """Raises ValueError if a writer must not create the missing topic."""
    if rules.is_left_to_streams:
        raise ValueError(
            f"there is no topic {words.name(name)}, and the project leaves its creation to Kafka Streams, which gives "
            "it the right partitions and configs. Start your application first, or declare `partitions` and `config` "
            "for the topic"
        )


def new_topic(name: str, rules: WriteRules) -> NewTopic:
    """Returns how a writer creates a missing topic: as declared, or else as the broker would. Raises ValueError."""
    check_creation(name, rules)
    return NewTopic(*rules.shape) if rules.shape else NewTopic(None, None, {}, is_automatic=True)


class Lookups(Protocol):
    """The read-only queries that a load sends to the cluster. All methods block."""

    def read_keys(self, keys: TargetKeys) -> None:
        """Gives `keys` the topic's newest records, if it exists. Sets `keys.problem` if they cannot be read."""

    def with_registry[T](self, function: Callable[[Call], T]) -> T:
        """Runs a function that makes REST calls. They raise NoRegistry if there is no registry."""

    def holds(self, topic: str, record: NewRecord) -> bool:
        """Returns whether `topic` has a record with this partition, timestamp, key and value."""

    def cluster_id(self) -> str | None:
        """Returns the cluster's id, or None if the load must work in any cluster."""


class Destination(Lookups, Protocol):
    """One topic of a cluster, which may be missing. All methods block, and only the last three change anything."""

    name: str

    def partitions(self) -> int | None:
        """Returns the partition count, or None if the topic is missing."""

    def auto_created_partitions(self) -> int | None:
        """Returns the count that auto-creation gives, if it is known. Raises an error if auto-creation is disabled."""

    def limits(self, new: NewTopic | None) -> tuple[Limits, int]:
        """Returns the limits of the topic, or those that the `new` one would have, and the broker's time in ms."""

    def may_lift_retention(self) -> bool:
        """Returns whether the existing topic may get retention.ms=-1 for old records."""

    def create(self, new: NewTopic, lifted: Mapping[str, str]) -> bool:
        """Creates the topic, with `lifted` over its configs. Returns false if a client has created it meanwhile."""

    def alter(self, configs: Mapping[str, str | None]) -> None:
        """Sets configs of the topic. None restores a default."""

    def write(self, records: Iterable[NewRecord]) -> int:
        """Writes the records in order, and returns their number."""
