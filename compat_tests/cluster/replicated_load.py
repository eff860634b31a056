"""A load on a replicated topic whose brokers fail: producers that retry forever, and several kinds of consumers.

The producers are idempotent and use acks=all. Each record must be stored once and in order, and every consumer must see
the same record at an offset. duplicates.py describes the one case in which librdkafka itself writes a record twice.
"""

import threading
import time
from collections import defaultdict
from collections.abc import Callable, Mapping, Sequence
from functools import partial
from itertools import pairwise
from typing import Any, Final

from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaError, KafkaException, Message, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic

from compat_tests.cluster.duplicates import ProducerLog, check_duplicates, duplicates
from compat_tests.confluent.settings import brokers_at
from tests.support.waiting import eventually

PARTITIONS = 6
TIMEOUT_SECONDS = 120.0
PAUSE = 0.04  # seconds between two records of a producer for each partition
# With this many records of a partition in flight, librdkafka sends no more, and its thread spins if any are queued.
MAX_IN_FLIGHT = 5
CONFIGS = {"min.insync.replicas": "2", "internal.segment.bytes": "100000", "index.interval.bytes": "2000"}
QUICK: Final[dict[str, Any]] = {
    "socket.timeout.ms": 5000,
    "reconnect.backoff.ms": 20,
    "reconnect.backoff.max.ms": 200,
    "retry.backoff.ms": 20,
    "log_level": 0,
}


def turns(brokers: Sequence[int]) -> list[list[int]]:
    """Returns a replica assignment in which each broker is the preferred leader equally often."""
    starts = (number % len(brokers) for number in range(PARTITIONS))
    return [[*brokers[start:], *brokers[:start]] for start in starts]


class ReplicatedLoad:
    """Produces and consumes from start() until stop(). `settings` apply to all of its clients."""

    def __init__(
        self,
        bootstrap: str,
        topic: str = "replicated",
        producers: int = 2,
        members: int = 2,
        settings: Mapping[str, Any] = QUICK,
    ) -> None:
        self.bootstrap = bootstrap
        self._settings = settings
        self.topic = topic
        self.broken: list[str] = []
        self._is_created = False
        # By partition: the times of the acknowledgements, and their (offset, value). An unknown offset is -1.
        self.acknowledged_at: dict[int, list[float]] = defaultdict(list)
        self.acknowledged: dict[int, list[tuple[int, str]]] = defaultdict(list)
        self.sent = 0
        self._producer_log = ProducerLog()
        # For each consumer, the value that it read at each (partition, offset).
        self.read: dict[str, dict[tuple[int, int], str]] = {}
        self.committed: dict[int, int] = {}
        self._ends = threading.Event()
        self._lock = threading.Lock()
        self._writing = [self._thread(self._produce, f"producer-{number}") for number in range(producers)]
        self._reading = [self._thread(self._read, "plain")]
        self._reading += [self._thread(self._read_as_member, f"member-{number}") for number in range(members)]

    @staticmethod
    def _thread(work: Callable[[str], None], name: str) -> threading.Thread:
        return threading.Thread(target=work, args=(name,), name=name, daemon=True)

    def create(self, among: Sequence[int] = ()) -> None:
        """Creates the topic. `among` names three brokers for the replicas; by default the controller assigns them."""
        admin = AdminClient(brokers_at(self.bootstrap))
        if among:
            topic = NewTopic(self.topic, PARTITIONS, replica_assignment=turns(among), config=CONFIGS)
        else:
            topic = NewTopic(self.topic, PARTITIONS, 3, config=CONFIGS)
        admin.create_topics([topic])[self.topic].result(TIMEOUT_SECONDS)
        self._is_created = True

    def start(self) -> None:
        """Starts the clients. Creates the topic unless create() was called."""
        if not self._is_created:
            self.create()
        for thread in (*self._writing, *self._reading):
            thread.start()

    def stop(self) -> None:
        """Waits until all sent records are acknowledged and read. Raises AssertionError on a timeout or error."""
        self._ends.set()
        for thread in (*self._writing, *self._reading):
            thread.join(2 * TIMEOUT_SECONDS)
            assert not thread.is_alive(), f"{thread.name} does not come to its end; {self.broken[:10]}"
        assert not self.broken, self.broken[:10]

    def await_progress(self) -> None:
        """Waits for a new acknowledgement in every partition."""
        before = {partition: len(self.acknowledged[partition]) for partition in range(PARTITIONS)}

        def stuck_partitions() -> list[int]:
            assert not self.broken, self.broken[:10]
            return [partition for partition, count in before.items() if len(self.acknowledged[partition]) <= count]

        eventually(stuck_partitions, lambda stuck: not stuck, seconds=TIMEOUT_SECONDS)

    # -- the client threads

    def _produce(self, name: str) -> None:
        settings = {
            "enable.idempotence": True,
            "acks": "all",
            "message.timeout.ms": 0,
            "linger.ms": 2,
            **self._settings,
            **self._producer_log.settings(),
        }
        producer = Producer({**brokers_at(self.bootstrap), **settings})
        number, due, in_flight = 0, [0] * PARTITIONS, [0] * PARTITIONS

        def delivered(partition: int, error: KafkaError | None, message: Message) -> None:
            in_flight[partition] -= 1
            self._delivered(error, message)

        try:
            while not self._ends.wait(PAUSE) and not self.broken:
                producer.poll(0)
                for partition in range(PARTITIONS):
                    due[partition] += 1
                    if in_flight[partition] >= MAX_IN_FLIGHT:
                        continue  # the records wait here, and later form one batch
                    on_delivery = partial(delivered, partition)
                    while due[partition]:
                        producer.produce(self.topic, f"{name} {number}", partition=partition, on_delivery=on_delivery)
                        number += 1
                        due[partition] -= 1
                        in_flight[partition] += 1
        except KafkaException as error:  # a fatal producer error
            self.broken.append(f"{name}: {error}")
        if left := producer.flush(TIMEOUT_SECONDS):
            self.broken.append(f"{name}: {left} records are not acknowledged")
        with self._lock:
            self.sent += number

    def _delivered(self, error: KafkaError | None, message: Message) -> None:
        value, partition, offset = (message.value() or b"").decode(), message.partition(), message.offset()
        assert partition is not None
        if error is not None:
            self.broken.append(f"{value} in partition {partition}: {error}")
            return
        with self._lock:
            self.acknowledged_at[partition].append(time.monotonic())
            self.acknowledged[partition].append((-1 if offset is None else offset, value))

    def _consumer(self, group: str, **settings: object) -> Consumer:
        usual: dict[str, Any] = {"group.id": group, "enable.auto.commit": False, "auto.offset.reset": "error"}
        return Consumer({**brokers_at(self.bootstrap), **usual, **self._settings, **settings})

    def _read(self, name: str) -> None:
        """Reads all partitions without a group, and checks that the offsets are consecutive."""
        consumer = self._consumer(name)
        consumer.assign([TopicPartition(self.topic, each, OFFSET_BEGINNING) for each in range(PARTITIONS)])
        found = self.read[name] = {}
        following = dict.fromkeys(range(PARTITIONS), 0)
        while not self._is_read(found) and not self.broken:
            for message in consumer.consume(500, 0.1):
                if (row := self._row(name, message)) is None:
                    continue
                (partition, offset), value = row
                if offset != following[partition]:
                    self.broken.append(f"{name}: partition {partition} goes on at {offset}, not {following[partition]}")
                following[partition] = offset + 1
                found[partition, offset] = value
        consumer.close()

    def _is_read(self, found: dict[tuple[int, int], str]) -> bool:
        is_written = self._ends.is_set() and not any(each.is_alive() for each in self._writing)
        return is_written and len(set(found.values())) >= self.sent

    def _row(self, name: str, message: Message) -> tuple[tuple[int, int], str] | None:
        if (error := message.error()) is not None:
            if error.code() not in PASSING:
                self.broken.append(f"{name}: {error}")
            return None
        partition, offset = message.partition(), message.offset()
        assert partition is not None
        assert offset is not None
        return (partition, offset), (message.value() or b"").decode()

    def _read_as_member(self, name: str) -> None:
        """Reads as a member of a consumer group, and commits twice a second."""
        settings = {"session.timeout.ms": 6000, "heartbeat.interval.ms": 500, "auto.offset.reset": "earliest"}
        consumer = self._consumer("members", **settings)
        consumer.subscribe([self.topic])
        found = self.read[name] = {}
        committed_at = time.monotonic()
        while not self._ends.is_set() and not self.broken:
            for message in consumer.consume(500, 0.1):
                if (row := self._row(name, message)) is not None:
                    found[row[0]] = row[1]
            if time.monotonic() > committed_at + 0.5:
                self._commit(consumer)
                committed_at = time.monotonic()
        consumer.close()

    def _commit(self, consumer: Consumer) -> None:
        try:
            rows = consumer.commit(asynchronous=False) or ()
        except KafkaException:
            return  # no new offsets, no coordinator or an old generation: the commit guarantees nothing
        for row in rows:
            if row.error is None and row.offset >= 0:
                with self._lock:
                    self.committed[row.partition] = max(row.offset, self.committed.get(row.partition, 0))

    # -- the final checks

    def check(self) -> None:
        """Asserts that no record is lost, duplicated or reordered. Call it after stop(), while the cluster runs."""
        final = self._everything()
        values = {value for partition in final for value in partition}
        acknowledged = {value for rows in self.acknowledged.values() for _, value in rows}
        lost = acknowledged - values
        assert not lost, f"{len(lost)} acknowledged records are lost: {sorted(lost)[:10]}"
        positions = {(partition, offset) for partition, rows in self.acknowledged.items() for offset, _ in rows}
        check_duplicates(duplicates(self.bootstrap, self.topic, final), positions, self._producer_log)
        assert len(values) == self.sent, f"{len(values)} records of {self.sent} that were sent"
        self._check_order(final)
        for partition, rows in self.acknowledged.items():
            moved = [(offset, value) for offset, value in rows if offset >= 0 and final[partition][offset] != value]
            assert not moved, f"partition {partition}: acknowledged elsewhere than they are: {moved[:10]}"
        for name, found in self.read.items():
            other = [key for key, value in found.items() if final[key[0]][key[1]] != value]
            assert not other, f"{name} read what is not there: {[(key, found[key]) for key in other[:10]]}"
        self._check_group()

    @staticmethod
    def _check_order(final: list[list[str]]) -> None:
        for partition, values in enumerate(final):
            last: dict[str, int] = {}
            for value in dict.fromkeys(values):  # without the resent copies
                name, number = value.split()
                assert int(number) > last.get(name, -1), f"partition {partition}: {value} after {last[name]}"
                last[name] = int(number)

    def _everything(self) -> list[list[str]]:
        """Returns all values of each partition."""
        consumer = self._consumer("last", **{"enable.partition.eof": True})
        consumer.assign([TopicPartition(self.topic, each, OFFSET_BEGINNING) for each in range(PARTITIONS)])
        final: list[list[str]] = [[] for _ in range(PARTITIONS)]
        ended: set[int | None] = set()
        deadline = time.monotonic() + TIMEOUT_SECONDS
        while len(ended) < PARTITIONS:
            assert time.monotonic() < deadline, f"only {ended} have been read to their ends"
            for message in consumer.consume(1000, 0.2):
                error = message.error()
                if error is not None and error.code() == KafkaError._PARTITION_EOF:
                    ended.add(message.partition())
                elif (row := self._row("last", message)) is not None:
                    (partition, offset), value = row
                    assert offset == len(final[partition]), f"partition {partition} has no offset {len(final)}"
                    final[partition].append(value)
        consumer.close()
        return final

    def _check_group(self) -> None:
        """Asserts that no committed offset was lost, and that no unread record was committed."""
        consumer = self._consumer("members")
        asked = [TopicPartition(self.topic, partition) for partition in range(PARTITIONS)]
        read = {key for name, found in self.read.items() if name.startswith("member") for key in found}
        for row in consumer.committed(asked, TIMEOUT_SECONDS):
            assert row.error is None, row
            promised = self.committed.get(row.partition, 0)
            assert row.offset >= promised or not promised, f"{row.partition}: {row.offset} after {promised}"
            unread = [offset for offset in range(max(row.offset, 0)) if (row.partition, offset) not in read]
            assert not unread, f"partition {row.partition}: committed, and nobody read {unread[:10]}"
        consumer.close()

    # -- how long partitions were unavailable

    def gaps(self) -> list[float]:
        """Returns the seconds between consecutive acknowledgements in a partition, for all partitions."""
        return [after - before for times in self.acknowledged_at.values() for before, after in pairwise(sorted(times))]

    def longest_gap(self, start: float, end: float) -> float:
        """Returns the longest gap that overlaps the interval, which is given in time.monotonic() seconds."""
        return max(
            (
                after - before
                for times in self.acknowledged_at.values()
                for before, after in pairwise(sorted(times))
                if after >= start and before <= end
            ),
            default=0.0,
        )


# Transient errors that a consumer can get while brokers are down.
PASSING = {
    KafkaError._ALL_BROKERS_DOWN,
    KafkaError._TRANSPORT,
    KafkaError._TIMED_OUT,
    KafkaError._RESOLVE,
    KafkaError.NOT_COORDINATOR,
    KafkaError.COORDINATOR_NOT_AVAILABLE,
    KafkaError.COORDINATOR_LOAD_IN_PROGRESS,
}
