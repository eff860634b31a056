"""Keeps the metadata of a producer's or reader's topics current, and reports changes. Kafka: Metadata."""

import time
from collections.abc import Callable, Iterable
from enum import Enum, auto
from typing import NamedTuple

from pykbroker.ids import ZERO_UUID, Uuid
from pykbroker.protocol.error_codes import RETRIABLE, ErrorCode
from pykbroker.protocol.messages.metadata import MetadataResponseTopic
from pykbroker.workbench.client.cluster import Client
from pykbroker.workbench.client.errors import BrokerError

MAX_AGE_MS = 1000
DELETED_AFTER_SECONDS = 1.0  # a topic must be missing for this long, because a broker's metadata can lag


class Change(Enum):
    GROWN = auto()
    DELETED = auto()
    RECREATED = auto()


class Layout(NamedTuple):
    """A topic's id, its partition count, and the node id of each partition that has a leader."""

    id: Uuid
    partitions: int
    leaders: dict[int, int]

    @classmethod
    def of(cls, topic: MetadataResponseTopic) -> Layout:
        leaders = {entry.partition_index: entry.leader_id for entry in topic.partitions if entry.leader_id >= 0}
        return cls(topic.topic_id, len(topic.partitions), leaders)


OnChange = Callable[[str, Change, Layout], None]


def _raise(_topic: str, error: BrokerError) -> None:
    raise error


class TopicWatch:
    """`layouts` has the last known layout of each topic. A missing topic keeps its layout, without leaders."""

    def __init__(
        self, client: Client, on_change: OnChange, on_error: Callable[[str, BrokerError], None] = _raise
    ) -> None:
        """`on_error` gets a topic's error that is not retriable."""
        self._on_error = on_error
        self.layouts: dict[str, Layout] = {}
        self.max_age = client.number("metadata.max.age.ms", MAX_AGE_MS) / 1000
        self._client, self._on_change = client, on_change
        self._due_at = time.monotonic() + self.max_age
        self._missing_since: dict[str, float] = {}
        self._deleted: set[str] = set()
        self._former_ids: set[Uuid] = set()

    @property
    def is_due(self) -> bool:
        return time.monotonic() >= self._due_at

    def refresh(self, topics: Iterable[str] = (), *, auto_create: bool = False) -> None:
        """Fetches the metadata of `topics` and of all earlier ones. Does not retry. Raises ClientError."""
        try:
            response = self._client.fetch_metadata({*self.layouts, *topics}, auto_create=auto_create)
        finally:
            self._due_at = time.monotonic() + self.max_age
        for topic in response.topics:
            name = topic.name or ""
            if topic.error_code and topic.error_code not in RETRIABLE:
                self._on_error(name, BrokerError(topic.error_code))
            if topic.partitions and topic.topic_id not in self._former_ids:
                self._update(name, Layout.of(topic))
            elif name in self.layouts:
                self.layouts[name] = self.layouts[name]._replace(leaders={})
                if topic.error_code == ErrorCode.UNKNOWN_TOPIC_OR_PARTITION:
                    self._note_missing(name)

    def _note_missing(self, name: str) -> None:
        now = time.monotonic()
        if now - self._missing_since.setdefault(name, now) >= DELETED_AFTER_SECONDS and name not in self._deleted:
            self._deleted.add(name)
            self._on_change(name, Change.DELETED, self.layouts[name])

    def _update(self, name: str, layout: Layout) -> None:
        before = self.layouts.get(name, layout)
        has_ids = ZERO_UUID not in (before.id, layout.id)  # topics have ids since Kafka 2.8
        is_new = before.id != layout.id if has_ids else name in self._deleted
        self._missing_since.pop(name, None)
        self._deleted.discard(name)
        if is_new:
            self.layouts[name] = layout
            self._former_ids |= {before.id} - {ZERO_UUID}
            self._on_change(name, Change.RECREATED, layout)
            return
        # A topic never loses partitions, so a lower count comes from a broker whose metadata lags.
        self.layouts[name] = layout._replace(partitions=max(layout.partitions, before.partitions))
        if layout.partitions > before.partitions:
            self._on_change(name, Change.GROWN, layout)
