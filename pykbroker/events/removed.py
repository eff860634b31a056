"""The uses of request versions and settings that Kafka 4 has removed, for the summary of --kafka-versions.

The summary also lists the opposite: what pykbroker has accepted, although the emulated release would not have.
Both bypass the journal, which drops events when it is full and which a separate controller does not have.
"""

from contextvars import ContextVar
from typing import Literal, NamedTuple

from pykbroker.events.connections import MAX_NAME_LENGTH

MAX_USES = 1000
MAX_CLIENTS = 20  # for each name, so that random client ids leave room for other names
OTHER_CLIENTS = "(other clients)"


class RemovedInKafka4(NamedTuple):
    """`name` is like "Produce v2" or "segment.bytes=1024". `client_id` is None for a broker's own configuration."""

    client_id: str | None
    kind: Literal["request version", "setting", "ignored setting"]
    name: str
    was_accepted: bool


class Tolerated(NamedTuple):
    """`what` is like "the topic setting x", and has no text from a client. `subject` is like "topic orders"."""

    what: str
    subject: str
    is_ignored: bool = False  # the release would have ignored it, and not rejected it


class RemovedUses:
    """The distinct uses in one cluster. `is_incomplete` becomes true if there are too many to keep."""

    def __init__(self) -> None:
        self._clients: dict[RemovedInKafka4, set[str | None]] = {}
        self._subjects: dict[Tolerated, set[str]] = {}
        self.is_incomplete = False

    def add(self, use: RemovedInKafka4) -> None:
        key = use._replace(client_id=None, name=use.name[:MAX_NAME_LENGTH])
        if key not in self._clients and len(self._clients) >= MAX_USES:
            self.is_incomplete = True
            return
        clients = self._clients.setdefault(key, set())
        client = use.client_id and use.client_id[:MAX_NAME_LENGTH]
        clients.add(client if client in clients or len(clients) < MAX_CLIENTS else OTHER_CLIENTS)

    def all(self) -> list[RemovedInKafka4]:
        return [key._replace(client_id=client) for key, clients in self._clients.items() for client in clients]

    def add_tolerated(self, use: Tolerated) -> None:
        subjects = self._subjects.setdefault(use._replace(subject=""), set())
        if len(subjects) < MAX_CLIENTS:
            subjects.add(use.subject)

    def tolerated(self) -> list[Tolerated]:
        return [key._replace(subject=subject) for key, subjects in self._subjects.items() for subject in subjects]


# A test kit sets this for all of its nodes. Other brokers record nothing.
REMOVED_USES: ContextVar[RemovedUses | None] = ContextVar("removed_uses", default=None)


def note_removed(use: RemovedInKafka4) -> None:
    """Records a use in the current cluster. A repeated use takes no memory, so each request may call this."""
    if (uses := REMOVED_USES.get()) is not None:
        uses.add(use)


def note_tolerated(use: Tolerated) -> None:
    """Records a use in the current cluster, with its first MAX_CLIENTS subjects."""
    if (uses := REMOVED_USES.get()) is not None:
        uses.add_tolerated(use)
