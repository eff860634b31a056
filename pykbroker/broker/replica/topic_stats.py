"""Traffic counters for each topic on this broker since it started. (BrokerTopicStats)"""

from collections import OrderedDict

from pykbroker.broker.request import NODE, RequestContext, is_node
from pykbroker.events.connections import MAX_NAME_LENGTH
from pykbroker.protocol.apis import API_TABLE, ApiKey

MAX_FLOWS = 5000  # Limit on the (client id, topic) pairs that are tracked, separately for producers and for consumers.


class TopicStats:
    """Counters shared by a topic's partitions. As in Kafka, a request counts once for each of its partitions."""

    __slots__ = (
        "bytes_in",
        "bytes_out",
        "bytes_rejected",
        "failed_fetches",
        "failed_isr_updates",
        "failed_produces",
        "fetches",
        "isr_expands",
        "isr_shrinks",
        "produces",
        "records_in",
        "replication_bytes_in",
        "replication_bytes_out",
        "unclean_elections",
    )

    def __init__(self) -> None:
        self.records_in = self.bytes_in = self.bytes_out = self.bytes_rejected = 0
        self.produces = self.failed_produces = self.fetches = self.failed_fetches = 0
        self.replication_bytes_in = self.replication_bytes_out = 0
        self.isr_expands = self.isr_shrinks = self.failed_isr_updates = self.unclean_elections = 0

    def add(self, other: TopicStats) -> None:
        for name in self.__slots__:
            setattr(self, name, getattr(self, name) + getattr(other, name))


class Flow:
    """Traffic between one client and one topic. A consumer's `records` stays 0, as fetched bytes are not parsed.

    `error` is the error code of a producer's latest batch.
    """

    __slots__ = ("bytes", "error", "records", "requests")

    def __init__(self) -> None:
        self.records = self.bytes = self.requests = self.error = 0


class Flows(OrderedDict[tuple[str, str], Flow]):
    """Traffic counters by (client id, topic).

    Beyond MAX_FLOWS entries, the oldest is dropped. Its counters restart at 0 if that client uses the topic again.
    """

    def count(self, ctx: RequestContext, topic: str, records: int, size: int, partitions: int = 1) -> None:
        if (flow := self.get((ctx.client_id or "", topic))) is None or ctx.principal == NODE:
            if is_node(ctx.principal, ctx.client_id):
                return
            flow = self._open(ctx.client_id or "", topic)
        flow.records += records
        flow.bytes += size
        flow.requests += partitions
        flow.error = 0

    def count_rejection(self, client_id: str | None, topic: str, code: int) -> None:
        flow = self._open(client_id or "", topic)
        flow.requests += 1
        flow.error = int(code)

    def _open(self, client_id: str, topic: str) -> Flow:
        flow = self.setdefault((client_id[:MAX_NAME_LENGTH], topic), Flow())
        if len(self) > MAX_FLOWS:
            self.popitem(last=False)
        return flow

    def forget(self, topic: str) -> None:
        for key in [key for key in self if key[1] == topic]:
            del self[key]


class BrokerTopicStats:
    """Counters of all topics. `gone` accumulates those of removed topics, so that the broker's totals never fall."""

    def __init__(self) -> None:
        self.topics: dict[str, TopicStats] = {}
        self.gone = TopicStats()
        # Number of Fetch responses sent, by API version.
        self.consumer_fetches = [0] * (API_TABLE[ApiKey.FETCH].latest_version + 1)
        self.follower_fetches = self.consumer_fetches.copy()
        self.writers: Flows | None = None
        self.readers: Flows | None = None

    def of(self, topic: str) -> TopicStats:
        return self.topics.setdefault(topic, TopicStats())

    def forget(self, topic: str) -> None:
        self.gone.add(self.topics.pop(topic))
        for flows in (self.writers, self.readers):
            if flows is not None:
                flows.forget(topic)

    def watch_clients(self) -> tuple[Flows, Flows]:
        """Starts counting traffic per client, until ignore_clients(). Returns the producer and consumer flows."""
        if self.writers is None or self.readers is None:
            self.writers, self.readers = Flows(), Flows()
        return self.writers, self.readers

    def ignore_clients(self) -> None:
        self.writers = self.readers = None
