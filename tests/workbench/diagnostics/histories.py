"""One application's history: harmless steps while its consumers read everything, and then a planted problem."""

import time
from contextlib import ExitStack
from typing import NamedTuple

import pytest

from pykbroker.ids import ZERO_UUID
from pykbroker.protocol.messages.api_versions import ApiVersionsRequest
from pykbroker.protocol.messages.produce import PartitionProduceData, ProduceRequest, TopicProduceData
from pykbroker.protocol.sentinels import LATEST
from pykbroker.record.batch import MAGIC_OFFSET
from pykbroker.record.builder import build_batch
from pykbroker.workbench.client import Client, admin
from pykbroker.workbench.serde.partitioners import CRC32, MURMUR2
from tests.support.raw_client import ConnectionClosed, RawClient
from tests.support.requests.asker import Topic
from tests.support.requests.transactions import TransactionalProducer
from tests.support.waiting import eventually


class History:
    """Its topic, groups and client ids end with `tag`, which tells it from the other histories on its cluster.

    `true_rules` are the rules whose findings its steps have made true.
    """

    def __init__(self, kafka, tag, random, consumer_type, processes):
        self.kafka, self.tag, self.random, self.processes = kafka, tag, random, processes
        self.topic, self.group = f"orders{tag}", f"billing{tag}"
        self.partitions, self.written, self.steps = random.randint(1, 2), set(), []
        self.consumers, self.paused, self.true_rules = [], [], set()
        self.started = []  # also those that have ended
        self._type, self._lists_ends = consumer_type, random.random() < 0.3
        self._addresses = kafka.bootstrap_servers.split(",")
        kafka.create_topic(self.topic, partitions=self.partitions, replicas=len(self._addresses))
        self.write()
        self.start()

    def close(self):
        while self.consumers:
            self.consumers.pop().close()

    def start(self, group="billing", client="biller", topic="orders", **options):
        names = (name + self.tag for name in (group, client, topic))
        self.consumers.append(consumer := self._type(self.kafka, *names, lists_ends=self._lists_ends, **options))
        self.started.append(consumer)
        return consumer

    def take_consumer(self):
        return self.consumers.pop(self.random.randrange(len(self.consumers)))

    @property
    def have_all_received(self):
        return all(each.read for each in self.started)

    def write(self):
        for number in range(self.partitions):
            self.written.add((number, self.kafka.produce(self.topic, "v", partition=number).offset))

    def poll(self):
        results = [consumer.step() for consumer in self.consumers if consumer not in self.paused]
        return all(results)

    def catch_up(self):
        """Polls until each partition has one owner, and each record has been read."""

        def has_read_everything():
            is_well, owned = self.poll(), sorted(number for each in self.consumers for number in each.owned)
            read = set().union(*(each.read for each in self.started))
            return is_well and owned == list(range(self.partitions)) and self.written <= read

        eventually(has_read_everything)

    def broker(self, number, client="shop"):
        return RawClient(self._addresses[number - 1], client + self.tag)

    def client(self):
        return Client(self._addresses, {"client.id": f"admin{self.tag}"})


# Harmless steps. A generator yields to let 50 seconds pass.


def add_consumer(history):
    history.start()
    if len(history.consumers) > history.partitions:
        history.true_rules.add("idle_member")


def restart_consumer(history):
    history.take_consumer().leave()
    history.start()


def kill_consumer(history):
    def notes():
        return [each.id for each in history.kafka.events() if (each.rule, each.group) == ("dead_member", history.group)]

    history.true_rules.add("dead_member")
    history.kafka.events()
    history.take_consumer().kill(history.processes)
    eventually(notes)
    history.start()


def lose_consumer(history):
    """The broker cannot see the process, so the member stays until its session expires."""
    history.true_rules.add("dead_member")
    history.take_consumer().close()
    history.start()
    yield


def pause_consumer(history):
    history.paused = [history.random.choice(history.consumers)]
    history.write()
    yield
    history.paused = []


def suspend_consumer(history):
    """The consumer is away for longer than its session, and then joins again."""
    consumer = history.random.choice(history.consumers)
    history.true_rules.add("dead_member")
    history.paused, before = [consumer], consumer.expulsions
    eventually(consumer.step)
    consumer.close()
    yield
    history.paused = []
    eventually(consumer.step)
    assert consumer.expulsions > before


def add_partition(history):
    history.partitions += 1
    with history.client() as client:
        admin.add_partitions(client, {history.topic: admin.NewPartitions(history.partitions)})
    eventually(lambda: history.kafka.describe_topic(history.topic).partitions == history.partitions)
    history.catch_up()  # a real client needs real time to notice it, and would otherwise be late after the clock's jump


def abort_transaction(history):
    kafka, name, topic = history.kafka, f"shop{history.tag}", Topic(history.topic, ZERO_UUID)
    number = history.random.randrange(history.partitions)
    with (
        history.broker(kafka.coordinator(transactional_id=name)) as coordinator,
        history.broker(kafka.leader(topic.name, number)) as leader,
    ):
        producer = TransactionalProducer(coordinator, name)
        assert producer.init() == 0
        producer.asker = leader
        assert producer.produce(topic, number, timestamp=time.time_ns() // 1_000_000).error_code == 0
        producer.asker = coordinator
        assert producer.end(commit=False) == 0
        assert producer.ended().transaction_state == "CompleteAbort"


def move_leader(history):
    number = history.random.randrange(history.partitions)
    first = history.kafka.leader(history.topic, number)
    assert history.kafka.move_leader(history.topic, number) != first
    if history.random.random() < 0.5:
        history.write()
        history.catch_up()
        history.kafka.move_leader(history.topic, number, first)


# Other clients that come by. They leave the history's own random steps as they are.


def read_once(history):
    """A consumer of another group reads everything and leaves. More records follow."""
    visitor, earlier = history.start("export", "exporter"), set(history.written)
    history.write()  # an earlier visitor may have committed the other records
    eventually(lambda: visitor.step() and history.written - earlier <= visitor.read)
    history.consumers.pop().leave()
    history.started.pop()  # catch_up() must not count what it has read
    history.write()


def _batch(keys):
    return bytes(build_batch([(key, b"v", [], time.time_ns() // 1_000_000) for key in keys]))


def _produce(topic, number, batch, acks=1):
    entries = [PartitionProduceData(number, batch)]
    return ProduceRequest(None, acks, 30_000, [TopicProduceData(topic, partition_data=entries)])


def send_invalid_batch(history):
    """With acks=0, the broker closes the connection instead of responding."""
    batch = bytearray(_batch([None]))
    batch[MAGIC_OFFSET] = 9
    with history.broker(history.kafka.leader(history.topic), "sensor") as sensor:
        sensor.ask(ApiVersionsRequest(), 0)
        with pytest.raises(ConnectionClosed):
            sensor.ask(_produce(history.topic, 0, bytes(batch), acks=0), 9)


def follow_without_commits(history):
    """Returns a consumer that has read a new topic completely. It starts at the end, and never commits."""
    topic = history.kafka.create_topic(f"events{history.tag}")
    follower = history.start("follow", "follower", "events", reset=LATEST, commits=False)
    history.started.remove(history.consumers.pop())
    eventually(lambda: follower.step() and follower.fetched)
    history.kafka.produce(topic, "v")
    eventually(lambda: follower.step() and follower.read)
    return follower


# Planted problems. Each yields what the front ends must report next, or None to let some seconds pass.


class Expected(NamedTuple):
    """Without a `rule`, the words are expected in the list of clients and in a timeout."""

    rule: str | None
    words: str
    group: str = "billing"
    level: str = "warning"
    writes: bool = False  # whether records arrive in the meantime


def skipped_records(history):
    auditor = history.start("audit", "auditor", reset=LATEST)
    # After a jump of the clock, the broker would not connect a real client's ListOffsets with its first Fetch.
    eventually(lambda: auditor.step() and len(auditor.fetched) == history.partitions)
    yield Expected("starts_at_end", f"began at the end of {history.topic}", "audit")


def idle_member(history):
    while len(history.consumers) <= history.partitions:
        history.start()
    words = f"has {len(history.consumers)} members for {history.partitions} partition"
    yield Expected("idle_member", words, writes=True)


def shared_group_id(history):
    while history.partitions <= len(history.consumers):
        add_partition(history)
    history.start(client="mailer")
    yield Expected("shared_group_id", f"mailer{history.tag}")


def _lead_from_coordinator(history):
    """Moves partition 0 to the broker that coordinates all of the kit's groups."""
    kafka = history.kafka
    if kafka.leader(history.topic) != (coordinator := kafka.coordinator(history.group)):
        kafka.move_leader(history.topic, 0, coordinator)


def stalled_member(history):
    _lead_from_coordinator(history)
    history.catch_up()
    yield None
    history.poll()  # the broker samples only a few fetches in a second, and may have missed those before
    next(each for each in history.consumers if 0 in each.owned).fetches = False
    history.write()
    yield Expected("stalled_member", f"holds {history.topic}-")


def member_that_never_fetches(history):
    _lead_from_coordinator(history)  # only then can one broker see this
    auditor = history.start("audit", "auditor", fetches=False)
    yield Expected("stalled_member", "has fetched none of its partitions", "audit", "info")
    auditor.fetches = True
    yield Expected("stalled_member", "", "audit", "over")


def misspelt_topic(history):
    typo = f"ordres{history.tag}"
    history.start(topic="ordres")
    yield Expected("unknown_topic", typo)
    with history.client() as other:
        other.metadata([typo], auto_create=True)
    yield Expected("unknown_topic", f"reads the empty topic {typo}")
    assert not [event for event in history.kafka.events() if event.topic == typo and event.resolved]


def no_commits(history):
    auditor = history.start("audit", "auditor", commits=False)
    eventually(lambda: auditor.step() and history.written <= auditor.read)
    yield None
    history.consumers.pop().leave()
    yield None
    history.start("audit", "auditor", commits=False)
    yield Expected("no_commits", "got no commit from its last run", "audit", "info")


def retry_loop(history):
    """No rule reports it, because a consumer that waits until a record is due sends the same requests."""
    history.write()
    history.catch_up()
    consumer = history.random.choice([each for each in history.consumers if each.owned])
    number = history.random.choice(consumer.owned)
    offset = consumer.retries[number] = max(offset for each, offset in history.written if each == number)
    for _ in range(3):
        eventually(consumer.step)
    yield Expected(None, f" times in {history.topic}-{number}, last to offset {offset}")
    assert not [each for each in history.kafka.events() if (each.rule, each.group) == ("stuck_record", history.group)]


def two_partitioners(history):
    kafka, count, keys = history.kafka, 6, [b"user-%d" % number for number in range(40)]
    topic = kafka.create_topic(f"users{history.tag}", partitions=count)
    leaders = {number: kafka.leader(topic, number) for number in range(count)}
    with ExitStack() as stack:
        producers = {
            (partitioner, leader): stack.enter_context(history.broker(leader, client))
            for partitioner, client in ((MURMUR2, "java"), (CRC32, "rdkafka"))
            for leader in set(leaders.values())
        }
        for _ in range(3):
            for partitioner in (MURMUR2, CRC32):
                for number, leader in leaders.items():
                    batch = _batch(key for key in keys if partitioner.partition(key, count) == number)
                    producers[partitioner, leader].ask(_produce(topic, number, batch), 9)
            yield None
        assert [(each.rule, each.ended) for each in kafka.events() if each.topic == topic] == [("split_key", False)]
