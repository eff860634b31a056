"""A kit creates a declared topic's logs at their first use, and nothing can tell that from creating them at once."""

import re
import time
from contextlib import ExitStack

import pytest
import trio
from hypothesis import example, given, settings
from hypothesis import strategies as st

from pykbroker.broker.log.housekeeping_loop import Housekeeping
from pykbroker.protocol.messages.delete_records import DeleteRecordsPartition, DeleteRecordsRequest, DeleteRecordsTopic
from pykbroker.protocol.messages.describe_log_dirs import DescribeLogDirsRequest
from pykbroker.protocol.messages.fetch import FetchPartition, FetchRequest, FetchTopic
from pykbroker.protocol.messages.list_offsets import ListOffsetsPartition, ListOffsetsRequest, ListOffsetsTopic
from pykbroker.protocol.messages.metadata import MetadataRequest
from pykbroker.protocol.messages.offset_for_leader_epoch import (
    OffsetForLeaderEpochRequest,
    OffsetForLeaderPartition,
    OffsetForLeaderTopic,
)
from pykbroker.record.batch import iterate_batches
from pykbroker.testing import ConfigError, KafkaBroker, KafkaError
from pykbroker.workbench.admin.project import dormant
from pykbroker.workbench.admin.topics import add_partitions, alter_configs
from pykbroker.workbench.serde import saved_topic
from pykbroker.workbench.serde.record import NewRecord

DAY_MS = 86_400_000
NAMES = ("a", "b", "c")
CONFIGS = (
    {},
    {"cleanup.policy": "compact"},
    {"cleanup.policy": "compact,delete", "retention.ms": DAY_MS},
    {"retention.ms": DAY_MS},
    {"retention.bytes": 1},
    {"message.timestamp.type": "LogAppendTime"},
    {"message.timestamp.before.max.ms": DAY_MS},
    {"max.message.bytes": 200},
    {"compression.type": "gzip"},
    {"min.insync.replicas": 2},
    {"flush.messages": 1},
)
# A record has a key, a size, and an age in days or the time of the start.
rows = st.tuples(st.sampled_from([None, b"k", b"l"]), st.sampled_from([1, 300]), st.sampled_from([None, 2, 30]))
topics = st.tuples(st.integers(1, 3), st.sampled_from(CONFIGS), st.lists(rows, max_size=5), st.booleans())
projects = st.fixed_dictionaries(dict.fromkeys(NAMES, topics))


def write_project(folder, project, replicas=1):
    lines, now = [], time.time_ns() // 1_000_000
    for name, (partitions, config, records, is_saved) in project.items():
        lines += [f"[topics.{name}]", f"partitions = {partitions}", f"replication_factor = {replicas}"]
        lines += [f'config."{key}" = "{value}"' for key, value in config.items()]
        if records and is_saved:
            saved = [
                NewRecord(b"v" * size, key, [], number % partitions, now - (age or 0) * DAY_MS)
                for number, (key, size, age) in enumerate(records)
            ]
            text = [saved_topic.head_line(name, partitions, {}), *map(saved_topic.record_line, saved)]
            (folder / f"{name}.jsonl").write_text("".join(text) + saved_topic.END_LINE)
            lines.append(f'records = "{name}.jsonl"')
        elif records:
            (folder / f"{name}.txt").write_text("".join(f"{key}:{'v' * size}\n" for key, size, _ in records))
            lines += [f'records = "{name}.txt"', 'key_separator = ":"']
    (path := folder / "pykbroker.toml").write_text("\n".join(lines))
    return path


def ask(kafka, name, request, version=None):
    """Sends the request to the leader of the topic's first partition."""

    async def send(kit, leader):
        return await kit.nodes.all[leader].client.ask(request, version)

    return kafka._call(send, kafka.leader(name))


def age_in_days(timestamp):
    return round((time.time() * 1000 - timestamp) / DAY_MS)


def read(kafka, name):
    return [(r.partition, r.offset, r.key, r.value, age_in_days(r.timestamp)) for r in kafka.records(name)]


def fetch(kafka, name):
    wanted = FetchTopic(name, partitions=[FetchPartition(0, fetch_offset=0, partition_max_bytes=2**20)])
    [got] = ask(kafka, name, FetchRequest(topics=[wanted]), 12).responses[0].partitions
    batches = [
        (header.base_offset, header.record_count, header.attributes, header.partition_leader_epoch)
        for header, _ in iterate_batches(bytes(got.records or b""))
    ]
    return got.error_code, got.log_start_offset, got.last_stable_offset, got.high_watermark, batches


def list_offsets(kafka, name):
    requests = (ListOffsetsTopic(name, [ListOffsetsPartition(0, timestamp=at)]) for at in (-3, -2, -1, 0))
    responses = (ask(kafka, name, ListOffsetsRequest(-1, 0, [topic]), 7) for topic in requests)
    return [(got.error_code, got.offset, got.leader_epoch) for each in responses for got in each.topics[0].partitions]


def epoch_end(kafka, name):
    topic = OffsetForLeaderTopic(name, [OffsetForLeaderPartition(0, leader_epoch=0)])
    [got] = ask(kafka, name, OffsetForLeaderEpochRequest(topics=[topic])).topics[0].partitions
    return got.error_code, got.leader_epoch, got.end_offset


def delete_records(kafka, name):
    request = DeleteRecordsRequest([DeleteRecordsTopic(name, [DeleteRecordsPartition(0, 1)])], 10_000)
    return [(got.error_code, got.low_watermark) for got in ask(kafka, name, request).topics[0].partitions]


def log_dirs(kafka, name):
    [directory] = ask(kafka, name, DescribeLogDirsRequest(topics=None)).results
    return sorted(
        (topic.name, got.partition_index, got.partition_size > 0)
        for topic in directory.topics
        for got in topic.partitions
    )


def counters(kafka, _):
    async def count(kit):
        brokers = [node.broker for node in kit.nodes.serving()]
        return {
            name: sum(stats.records_in for stats in {each.stats for each in partitions})
            for name in NAMES
            if (partitions := [each for b in brokers for each in b.replicas if each.topic_partition.topic == name])
        }

    return kafka._call(count)


def apply_retention(kafka, _):
    async def run(kit):
        for node in kit.nodes.serving():
            await Housekeeping(node.broker.logs, node.broker.config).apply_retention()

    kafka._call(run)


def with_full_disk(kafka, name):
    with kafka.full_disk():
        return read(kafka, name)


def restart(kafka, _, end):
    end(kafka, 1)
    kafka.start()


def recreate(kafka, name):
    kafka.delete_topic(name)
    kafka.create_topic(name)


def produce(kafka, name):
    record = kafka.produce(name, "new", key="k", partition=0)
    return record.offset


# The outcome of these does not depend on which brokers a partition has got.
ANYWHERE = {
    "read": read,
    "fetch": fetch,
    "list_offsets": list_offsets,
    "epoch_end": epoch_end,
    "delete_records": delete_records,
    "describe": lambda kafka, name: kafka.describe_topic(name),
    "produce": produce,
    "copy": lambda kafka, name: kafka.copy(name, "b" if name == "a" else "a"),
    "counters": counters,
    "retention": apply_retention,
    "compact": lambda kafka, name: kafka._call(alter_configs, name, {"cleanup.policy": "compact"}),
    "append_time": lambda kafka, name: kafka._call(alter_configs, name, {"message.timestamp.type": "LogAppendTime"}),
    "add_partition": lambda kafka, name: kafka._call(add_partitions, name, 4),
    "recreate": recreate,
    "clear": lambda kafka, _: kafka.clear(),
}
ALONE = {
    "log_dirs": log_dirs,
    "advance": lambda kafka, _: kafka.clock.advance(days=3),
    "full_disk": with_full_disk,
    "stop": lambda kafka, name: restart(kafka, name, KafkaBroker.stop),
    "kill": lambda kafka, name: restart(kafka, name, KafkaBroker.kill),
}
IN_CLUSTER = {"move_leader": lambda kafka, name: bool(kafka.move_leader(name))}
OPERATIONS = ANYWHERE | ALONE | IN_CLUSTER


def steps_of(operations):
    return st.lists(st.tuples(st.sampled_from(sorted(operations)), st.sampled_from(NAMES)), max_size=4)


def outcomes(path, steps, brokers, *, is_dormant):
    with ExitStack() as stack:
        if not is_dormant:
            declare, patch = dormant.declare, stack.enter_context(pytest.MonkeyPatch.context())
            patch.setattr(dormant, "declare", lambda kit, _: declare(kit, ()))
        try:
            # The cleaner's thread would race with the steps.
            own = {"log.cleaner.min.compaction.lag.ms": 365 * DAY_MS}
            kafka = stack.enter_context(KafkaBroker(project=path, brokers=brokers, settings=own))
        except ConfigError as error:
            return re.sub(r"\d{13}", "TIME", str(error))
        results = []
        for operation, name in (*steps, *(("read", name) for name in NAMES)):
            try:
                results.append(OPERATIONS[operation](kafka, name))
            except KafkaError as error:
                results.append(error.code)
        return results


def compare(folder, project, steps, brokers):
    path = write_project(folder, project, brokers)
    assert outcomes(path, steps, brokers, is_dormant=True) == outcomes(path, steps, brokers, is_dormant=False)


def plain(config):
    return dict.fromkeys(NAMES, (2, config, [(b"k", 1, 2), (b"l", 1, None), (b"k", 1, None)], True))


@pytest.mark.slow
@settings(max_examples=25)
@given(projects, steps_of(ANYWHERE | ALONE))
@example(plain({"retention.ms": DAY_MS}), [("retention", "a")])
@example(plain({"retention.bytes": 1}), [("retention", "a")])
@example(plain({}), [("append_time", "a"), ("full_disk", "b")])
@example(plain({}), [("kill", "a")])
def test_dormant_topics_behave_as_created_ones(tmp_path_factory, project, steps):
    compare(tmp_path_factory.mktemp("project"), project, steps, 1)


@pytest.mark.full
@pytest.mark.parametrize("brokers", [1, 3])
@settings(max_examples=60)
@given(projects, st.data())
def test_dormant_topics_behave_as_created_ones_in_more_cases_and_clusters(tmp_path_factory, brokers, project, data):
    steps = data.draw(steps_of(ANYWHERE | (ALONE if brokers == 1 else IN_CLUSTER)))
    compare(tmp_path_factory.mktemp("project"), project, steps, brokers)


def awake(kafka):
    async def names(kit):
        return {each.topic_partition.topic for node in kit.nodes.serving() for each in node.broker.replicas.awake()}

    return kafka._call(names) & set(NAMES)


@pytest.mark.parametrize("brokers", [1, 3])
def test_only_the_topics_that_are_used_get_logs(tmp_path, brokers):
    with KafkaBroker(project=write_project(tmp_path, plain({}), brokers), brokers=brokers) as kafka:
        assert kafka.topics() == list(NAMES)
        assert len(ask(kafka, "a", MetadataRequest(topics=None)).topics) == len(NAMES)
        kafka.create_topic("other")
        apply_retention(kafka, "")
        assert awake(kafka) == set()
        assert produce(kafka, "b") == 2
        kafka.wait_until_quiet(0.01)
        assert awake(kafka) == {"b"}


def test_a_follower_has_the_first_records_when_it_becomes_the_leader(tmp_path):
    with KafkaBroker(project=write_project(tmp_path, plain({}), 3), brokers=3) as kafka:
        kafka.kill(kafka.leader("a"))
        assert len(kafka.records("a")) == 3


@pytest.mark.parametrize("operation", ["advance", "full_disk", "kill", "stop", "clear", "log_dirs"])
def test_other_tasks_run_while_all_topics_wake(tmp_path, operation):
    counts = set()

    async def watch(kit):
        async def count():
            topics = kit.nodes.any().broker.logs.dormancy
            while topics:
                counts.add(len(topics))
                await trio.lowlevel.checkpoint()

        kit.nursery.start_soon(count)

    project = {f"{name}{number}": topic for name, topic in plain({}).items() for number in ("", 1, 2, 3)}
    with KafkaBroker(project=write_project(tmp_path, project)) as kafka:
        kafka._call(watch)
        OPERATIONS[operation](kafka, "a")
    assert len(counts) > len(project) / 3
