"""Sends the same random requests and events to two brokers, of which only one uses the short path of Produce."""

import errno
from collections import Counter
from contextlib import ExitStack, closing, contextmanager, suppress
from pathlib import Path
from random import Random
from types import SimpleNamespace
from unittest.mock import patch

from pykbroker.broker.config.topic_config import TopicConfig
from pykbroker.broker.dispatch.dispatcher import Dispatcher
from pykbroker.broker.dispatch.served import SERVED
from pykbroker.broker.handlers.broker import produce
from pykbroker.broker.log.records import plain_batch
from pykbroker.broker.log.slow_disk import LARGE
from pykbroker.broker.metadata.topics import TopicImage
from pykbroker.broker.quota.quota_managers import QuotaManagers
from pykbroker.broker.replica.partition import OldMinIsr, Partition
from pykbroker.errors import KafkaError, MalformedFrame
from pykbroker.ids import Uuid
from pykbroker.protocol.apis import ApiKey
from pykbroker.protocol.headers import encode_request_header
from pykbroker.protocol.primitives import INT32_MAX
from pykbroker.record.batch import compute_crc
from pykbroker.record.builder import build_batch
from pykbroker.record.compression import Codec
from tests.support.memory_replicas import NODE_ID, MemoryBroker, partition_image
from tests.support.requests.asker import Topic, for_version, produce_request

STEPS, FULL_DISK_AT = 250, 240
ALONE = partition_image(NODE_ID, 0)
REPLICATED = ALONE._replace(replicas=(NODE_ID, 2), isr=(NODE_ID, 2))
IMAGES = {
    "plain": ALONE,
    "replicated": REPLICATED,
    "followed": REPLICATED._replace(leader=2),
    "__share_group_state": ALONE,
}
CONFIGS = [
    *[{}] * 3,
    {"message.timestamp.type": "LogAppendTime"},
    {"compression.type": "gzip"},
    {"cleanup.policy": "compact", "max.message.bytes": "200", "max.compaction.lag.ms": "500"},
    {"flush.messages": "2"},
    {"segment.bytes": "600"},
    {"segment.ms": "500"},
    {"segment.index.bytes": "48", "index.interval.bytes": "0"},
    {"index.interval.bytes": "200"},
    {"min.insync.replicas": "2"},
    {"message.timestamp.before.max.ms": "100", "message.timestamp.after.max.ms": "100"},
]


def fields(value):
    return {name: getattr(value, name) for name in value.__slots__}


class Observed(MemoryBroker):
    """A broker with one connection. `seen` collects what it does besides responding and writing."""

    def __init__(self, folder: Path, has_short_path: bool) -> None:
        super().__init__(folder)
        self.folder, self.has_short_path, self.seen, self.short_appends = folder, has_short_path, [], 0
        self.register(NODE_ID, 2)
        for name in IMAGES:
            self.create_with_id(name, 0)
        self.dispatcher = Dispatcher(self, {ApiKey.PRODUCE: SERVED[ApiKey.PRODUCE]})
        self.dispatcher.apis[ApiKey.PRODUCE].load()
        self.session = self.dispatcher.open_session("PLAINTEXT", "PLAINTEXT", ("127.0.0.1", 5), ("127.0.0.1", 9092))
        self.writers, _ = self.replicas.stats.watch_clients()
        self.checks = set()  # The short path repeats its check if the general path takes over.

    def create_with_id(self, name, number):
        self.set_topic(TopicImage(name, topic_id(name, number), {0: IMAGES[name], 1: IMAGES[name]}))

    @contextmanager
    def _paths(self):
        append_plain, decompress = Partition.append_plain, plain_batch.decompress

        def counted_append(*arguments):
            count = append_plain(*arguments) if self.has_short_path else 0
            self.short_appends += bool(count)
            return count

        def counted_decompress(*arguments):
            self.seen.append("decompressed")
            return decompress(*arguments)

        with ExitStack() as stack:
            stack.enter_context(patch.object(Partition, "append_plain", counted_append))
            stack.enter_context(patch.object(plain_batch, "decompress", counted_decompress))
            if not self.has_short_path:
                stack.enter_context(patch.object(produce, "read_destination", lambda *_: None))
            yield

    async def outcome(self, frame: bytes):
        with self._paths():
            try:
                # Each broker gets its own buffer, because an append writes the offsets into it.
                response = self.session.begin(memoryview(bytearray(frame)), self.clock.monotonic())
                if not isinstance(response, bytearray | None):
                    response = await response.finish(), response.throttle_time
                    response = response if response[1] else response[0]
            except MalformedFrame as error:
                response = str(error)
        session, seen, checks = self.session, self.seen, self.checks
        self.seen, self.checks, session.is_intercepted = [], set(), False
        return {
            "response": response,
            "seen": seen,
            "checks": checks,
            "partitions": [state_of(partition) for partition in self.replicas],
            "flows": {key: fields(flow) for key, flow in self.writers.items()},
            "history": (session.history.written, session.history.errors, session.history.throttle),
            "connection": (session.last_request, session.client_id, session.apis[ApiKey.PRODUCE].requests),
        }

    def files(self):
        vars(self.logs.files).pop("pwrite", None)  # the disk may not have been written since it became full
        for partition in self.replicas:
            partition.log.active.write_indexes()
        paths = [path for path in self.folder.glob("data/*-[01]/*") if path.is_file()]
        return {path.relative_to(self.folder): path.read_bytes() for path in paths}


def state_of(partition):
    log, segment = partition.log, partition.log.active
    return (
        (log.log_end_offset, log.high_watermark, log.last_stable_offset, log.recovery_point, len(log.segments)),
        (segment.size, segment.max_timestamp, segment.offset_of_max_timestamp, segment.bytes_since_last_index_entry),
        (len(segment.offset_index), len(segment.time_index), segment._tail.find(log.log_end_offset - 1, segment.size)),
        (segment.ahead is None, log.leader_epochs.written_epoch, log.disk._began, log.producer_state.map_end_offset),
        [fields(entry) for entry in log.producer_state.active()],
        (partition.acknowledged_end, fields(partition.stats)),
    )


def topic_id(name, number):
    return Uuid(f"{number}{name}".encode().ljust(16)[:16])


class Waiter:
    def __init__(self, broker):
        self._broker = broker

    def on_append(self, partition, size):
        self._broker.seen.append(("append", size, partition.log.high_watermark))

    def on_change(self):
        self._broker.seen.append("change")


class Events:
    """Each method changes a broker as something else than a Produce request can. Both get equal draws."""

    def __init__(self, broker: Observed, draw: Random) -> None:
        self.broker, self.draw = broker, draw
        self.partition = broker.replicas.find("plain", 0)
        self.log = self.partition.log

    def change_config(self):
        overrides = dict(self.draw.choice(CONFIGS))
        segment_bytes = overrides.pop("segment.bytes", 1 << 20)  # a smaller one is valid only in an older release
        config = TopicConfig.build(self.broker.config, overrides)
        config.segment_bytes = int(segment_bytes)
        self.log.update_config(config)

    def elect(self):
        leader = self.draw.choice([NODE_ID, NODE_ID, NODE_ID, -1])
        self.broker.elect("plain", leader, self.partition.leader_epoch + 1)

    def delete_and_create(self):
        old = self.partition
        self.broker.delete("plain")
        self.broker.create_with_id("plain", self.draw.randrange(2))
        self.broker.seen.append(old.is_leader)
        self.broker.kept = self.draw.choice([old, None])  # as a waiting fetch can keep it

    def delete_records(self):
        self.log.increment_log_start_offset(self.log.high_watermark)

    def truncate(self):
        self.broker.logs.truncate_to(self.log, self.draw.choice([self.log.active.base_offset, self.log.log_end_offset]))

    def close_file(self):
        self.log.active.close_file()

    def write_ahead(self):
        self.log.active.write_ahead(bytes(100))

    def approach_the_last_offset_of_the_segment(self):
        gap = self.log.active.base_offset + INT32_MAX - self.log.log_end_offset - 4
        if gap > 0:
            self._append(build_batch([(b"k", b"v", [], self.broker.clock.wall_ms())], last_offset=gap))

    def begin_transaction(self):
        fields = {"producer_id": 9, "producer_epoch": 0, "base_sequence": 0, "is_transactional": True}
        self._append(build_batch([(b"k", b"v", [], self.broker.clock.wall_ms())], **fields))

    def _append(self, batch):
        if self.partition.is_leader:
            self.partition.append(batch, 1, self.broker.clock.wall_ms(), "coordinator")

    def wait_for_records(self):
        self.partition.waiters = set() if self.partition.waiters else {Waiter(self.broker)}

    def listen(self):
        self.partition.listeners = [] if self.partition.listeners else [lambda end: self.broker.seen.append(end)]

    def become_idle(self):
        waiter, self.partition.waiters = Waiter(self.broker), set()

        def release(reader):
            self.broker.seen.append("released")
            del self.log.idle_readers[reader]
            self.partition.waiters.add(waiter)  # as the fetch of an idle partition does

        self.log.idle_readers["reader"] = release

    def act_as_old_release(self):
        self.partition.old_min_isr = None if self.partition.old_min_isr else OldMinIsr(lambda *_: False)
        self.broker.overrides["plain"] = {"min.insync.replicas": "2"}
        self.broker.replicas.update_topic_config("plain")

    def change_acls(self):
        broker, kind = self.broker, self.draw.choice(["none", "none", "recording", "configured"])

        def authorize(ctx, *check, is_requested):
            broker.checks.add((ctx.principal, ctx.client_id, *check, is_requested))
            return kind == "recording" or ctx.principal == "User:alice"

        authorizer = SimpleNamespace(is_configured=kind == "configured", access_log=None, authorize=authorize)
        broker.authorizer = None if kind == "none" else authorizer

    def authenticate(self):
        self.broker.session.authenticated(self.draw.choice(["User:alice", "User:bob"]))

    def change_quotas(self):
        quotas = QuotaManagers(self.broker.config, self.broker.clock)
        quotas.update({(("client-id", None),): {"producer_byte_rate": 10.0}})
        self.broker.dispatcher.enforce(self.draw.choice([quotas, None, None]))

    def change_faults(self):
        def fail_or_pass(session, frame, received_at):
            self.broker.seen.append("intercepted")
            if frame[7] % 2:
                return bytearray(b"a fault")
            session.is_intercepted = True
            return session.begin(frame, received_at)

        self.broker.dispatcher.set_intercept(self.draw.choice([fail_or_pass, None, None]))

    def sample_next_request(self):
        def sample(session, frame, received_at, serve):
            self.broker.seen.append("sampled")
            session.untapped = frozenset([ApiKey.PRODUCE])
            return serve()

        self.broker.dispatcher.tap = SimpleNamespace(sample=sample)
        self.broker.session.untapped = frozenset()

    def write_in_pieces(self):
        files = self.log.files
        files.pwrite = lambda fd, data, position: type(files).pwrite(files, fd, data[:50], position)

    def fill_disk(self):
        files = self.log.files

        def pwrite(fd, data, position):
            type(files).pwrite(files, fd, data[:10], position)
            del files.pwrite
            raise OSError(errno.ENOSPC, "No space left on device")

        files.pwrite = pwrite


EVENTS = [name for name in vars(Events) if not name.startswith("_") and name != "fill_disk"] + ["change_config"] * 6


class Client:
    """Mostly repeats the start of its request, and sends valid batches."""

    def __init__(self, draw: Random) -> None:
        self._draw, self._sequence = draw, draw.choice([0, INT32_MAX - 20])
        self._version, self._acks, self._id = draw.choice([9, 12, 13]), draw.choice([-1, 1]), "app"

    def _mostly(self, usual, *others):
        return self._draw.choice(others) if self._draw.random() < 0.06 else usual

    def _batch(self, now_ms):
        draw, mostly = self._draw, self._mostly
        count, size = mostly(draw.choice([1, 1, 3]), 1100), mostly(draw.choice([5, 100]), 9000, 17000, LARGE)
        time = mostly(now_ms, now_ms - 1000, now_ms + 1000, -1)
        records = [(mostly(b"k", None), b"x" * (size if count < 3 else 1), [], time)] * count
        options = {"codec": mostly(Codec.NONE, Codec.GZIP, Codec.LZ4), "is_transactional": mostly(False, False, True)}
        if draw.random() < 0.4:
            sequence = mostly(self._sequence, self._sequence - 1, self._sequence + 5, 0) & INT32_MAX
            options |= {"producer_id": mostly(7, 9), "producer_epoch": mostly(1, 1, 0), "base_sequence": sequence}
        batch = build_batch(records, **options)
        if mostly(False, True):
            batch[draw.choice([7, 11, 16, 22, 26, 42, 60, 61, -1])] ^= 1
            batch[17:21] = compute_crc(batch, 0, len(batch)).to_bytes(4)
        return bytes(mostly(batch, batch[:-1] + b"!", batch[:-1], batch[:30], batch * 2, b""))

    def frame(self, number, broker):
        mostly, partition = self._mostly, broker.replicas.find("plain", 0)
        if partition and (entry := partition.log.producer_state.producers.get(7)):
            self._sequence = entry.last_sequence + 1
        name = mostly(mostly("plain", "missing"), *IMAGES)
        current = broker.image.topics.get(name)
        topic = Topic(name, mostly(current.id if current else topic_id(name, 0), topic_id(name, 0)))
        rows = [(index, self._batch(broker.clock.wall_ms())) for index in mostly(mostly([0], [2]), [0, 1])]
        acks, version = mostly(self._acks, -1, 0, 1, 2), mostly(self._version, 7, 9, 13)
        frame = bytearray()
        encode_request_header(frame, ApiKey.PRODUCE, version, number, mostly(self._id, "other", "", None))
        for_version(produce_request(topic, rows, acks=acks), version).encode_into(frame, version)
        if len(batch := rows[0][1]) > 1 << 14 and self._draw.random() < 0.5:
            return bytes(frame.replace(b"\1" + batch, batch))  # its length lacks the third byte
        ends = b"", b"\1", b"\1\5\1\0"  # in place of the number of tags
        return bytes(mostly(frame, frame[: self._draw.randrange(12, 50)], *(frame[:-1] + end for end in ends)))


async def compare(folder: Path, seed: int) -> Counter:
    """Asserts that both brokers behave alike. Returns how often each event and the short append have occurred."""
    draw, uses = Random(seed), Counter()
    client = Client(draw)
    with closing(Observed(folder / "short", True)) as short, closing(Observed(folder / "general", False)) as general:
        for number in range(STEPS):
            if number == FULL_DISK_AT or (number < FULL_DISK_AT and draw.random() < 0.15):
                event = "fill_disk" if number == FULL_DISK_AT else draw.choice(EVENTS)
                uses[event] += 1
                for broker in (short, general):
                    with suppress(KafkaError):  # a small segment can reject the event's own batch
                        getattr(Events(broker, Random(seed + number)), event)()
            for broker in (short, general):
                broker.clock.advance(0.02)
            frame = client.frame(number, general)
            expected = await general.outcome(frame)
            actual = await short.outcome(frame)
            differences = {key: (actual[key], value) for key, value in expected.items() if actual[key] != value}
            assert not differences, f"seed {seed}, request {number}: {differences}"
        assert short.files() == general.files()
        return uses + Counter(short_append=short.short_appends)
