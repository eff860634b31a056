"""Compares each command with the Kafka tool that it replaces, on pykbroker and on Apache Kafka."""

import re
from contextlib import closing
from pathlib import Path

import pytest
from confluent_kafka import Consumer, Producer

from compat_tests.java import tools
from tests.support.brokers import oracle, pykbroker
from tests.support.waiting import eventually

pytestmark = pytest.mark.own_broker
TOPICS, PRODUCER = "TopicCommand", "ConsoleProducer"
CONSUMER, GROUPS = "consumer.ConsoleConsumer", "consumer.group.ConsumerGroupCommand"
SETTINGS = (
    "group.initial.rebalance.delay.ms=0",
    "offsets.topic.num.partitions=1",
    "transaction.state.log.num.partitions=1",
    "group.consumer.min.heartbeat.interval.ms=200",
    "group.consumer.heartbeat.interval.ms=200",
)
LINES = "".join(f"{'k' * (number % 5)}é{number}:value {number}\n" for number in range(30))


@pytest.fixture(scope="module", params=["pykbroker", pytest.param("kafka", marks=pytest.mark.java)])
def address(request, tmp_path_factory):
    if request.param == "kafka":
        with oracle(*SETTINGS) as bootstrap:
            yield bootstrap
    else:
        with pykbroker(tmp_path_factory.mktemp("commands") / "data", *SETTINGS) as broker:
            yield broker.bootstrap


@pytest.fixture(scope="module")
def shell():
    with tools.ToolShell() as running:
        yield running


@pytest.fixture
def java(shell, address):
    return lambda tool, line: shell.run(f"org.apache.kafka.tools.{tool}", "--bootstrap-server", address, *line.split())


@pytest.fixture
def filled(cli, topic):
    Path("lines").write_text(LINES, encoding="utf-8")
    cli(f"topics create {topic} -p 3 -c retention.ms=1d")
    assert cli.json(f"produce {topic} lines -K : -H from=desk")["records"] == 30
    return topic


def read_by_java(java, topic, count):
    shown = " ".join(f"--formatter-property print.{one}=true" for one in ("timestamp", "partition", "headers", "key"))
    text = java(CONSUMER, f"--topic {topic} --from-beginning --max-messages {count} --timeout-ms 60000 {shown}")
    lines = sorted(re.findall(r"^CreateTime.*", text, re.M))
    assert len(lines) == count, text
    return lines


def rows_of(text, group):
    return sorted(line.split()[1:] for line in text.splitlines() if line.startswith(group))


@pytest.mark.java
def test_topics_agrees_with_kafka_topics(cli, java, topic):
    theirs = f"{topic}-java"
    java(TOPICS, f"--create --topic {theirs} --partitions 3 --config retention.ms=86400000")
    cli(f"topics create {topic} -p 2 -c segment.bytes=10MB")
    assert "already exists" in cli(f"topics create {topic}", 1)
    cli(f"topics create {topic} --if-not-exists")
    assert "INVALID_PARTITIONS" in cli(f"topics alter {topic} -p 1 -c segment.ms=1h", 1)
    cli(f"topics alter {topic} -p 3 -c retention.ms=1d --unset segment.bytes")
    described = [re.sub(r"Topic(Id)?: \S+", "", java(TOPICS, f"--describe --topic {one}")) for one in (topic, theirs)]
    assert described[0] == described[1]
    ours = cli.json(f"topics {theirs}")
    assert ours["configs"] == {"retention.ms": "86400000"}
    assert re.findall(r"Partition: (\d)\tLeader: (\d)\tReplicas: (\d)\tIsr: (\d)", described[1]) == [
        tuple(map(str, (row["partition"], row["leader"], *row["replicas"], *row["in_sync"])))
        for row in ours["partitions"]
    ]
    assert "--yes" in cli(f"topics delete {topic}", 2)
    assert [one["name"] for one in cli.json("topics --all")] == java(TOPICS, "--list").split()
    cli(f"topics delete {topic} --yes")
    eventually(lambda: topic not in java(TOPICS, "--list").split())
    assert f"did you mean {theirs}?" in cli(f"topics {topic}", 1)


@pytest.mark.java
def test_produce_and_consume_agree_with_the_console_tools(cli, java, filled):
    ours = cli(rf"consume {filled} -e -f 'CreateTime:%T\tPartition:%p\t%h\t%k\t%v\n'")
    assert sorted(ours.replace("=", ":").splitlines()) == read_by_java(java, filled, 30)
    cli(f"topics create {filled}-java -p 3")
    line = f"--bootstrap-server {cli.address} --topic {filled}-java --reader-property parse.key=true"
    tools.run(f"org.apache.kafka.tools.{PRODUCER}", *line.split(), stdin=LINES.replace(":", "\t"))
    placed = [sorted(cli(rf"consume {one} -e -f '%p %o %k %v\n'").splitlines()) for one in (filled, f"{filled}-java")]
    assert placed[0] == placed[1]
    about = cli.json(f"topics {filled}")
    assert (about["records"], len(about["producers"])) == (30, 1)
    assert about["bytes"] > len(LINES)


@pytest.mark.java
def test_groups_agrees_with_kafka_consumer_groups(cli, java, filled, group):
    first = cli(f"consume {filled} -g {group} -o start -n 7")
    assert f"{group}\t{filled}\t23 behind\tno members" in cli("groups")
    assert cli.json(f"topics {filled}")["groups"] == [group]
    ours = [line.split()[:5] for line in cli(f"groups {group}").splitlines()[3:]]
    assert ours == [row[:5] for row in rows_of(java(GROUPS, f"--describe --group {group}"), group)]
    rest = cli(f"consume {filled} -g {group} -e")
    assert sorted((first + rest).splitlines()) == sorted(f"value {number}" for number in range(30))
    for to, option in {
        "start": "to-earliest",
        "-2": "shift-by -2",
        "1h": "by-duration PT1H",
        "3": "to-offset 3",
    }.items():
        moves = cli.json(f"groups reset {group} --to {to} --dry-run")["partitions"]
        theirs = java(GROUPS, f"--reset-offsets --group {group} --all-topics --dry-run --{option}")
        assert [(str(one["partition"]), str(one["to"])) for one in moves] == sorted(
            re.findall(rf"{filled} +(\d) +(\d+)", theirs)
        )
    assert "Nothing was changed" in cli(f"groups reset {group} --to start", 2)
    assert "2 records would be read again" in cli(f"groups reset {group} {filled} -p 1 --to -2 --yes")
    assert [row[4] for row in rows_of(java(GROUPS, f"--describe --group {group}"), group)] == ["0", "2", "0"]
    cli(f"groups delete {group} --yes")
    assert group not in java(GROUPS, "--list")


@pytest.mark.java
@pytest.mark.parametrize("protocol", ["classic", "consumer"])
def test_a_group_with_a_member_is_described_but_not_reset_or_deleted(cli, java, filled, group, protocol):
    settings = {"group.id": group, "group.protocol": protocol, "client.id": "desk", "auto.offset.reset": "earliest"}
    with closing(Consumer({"bootstrap.servers": cli.address, **settings})) as consumer:
        consumer.subscribe([filled])
        assert len(consumer.consume(30, 60)) == 30
        consumer.commit(asynchronous=False)
        ours = cli.json(f"groups {group}")
        assert (ours["type"], ours["lag"]) == (protocol, 0)
        members = [
            [one["id"], f"/{one['host']}", one["client"], str(len(one["partitions"]))] for one in ours["members"]
        ]
        assert members == rows_of(java(GROUPS, f"--describe --members --group {group}"), group)
        assert "stop desk first" in cli(f"groups reset {group} --to start --yes", 1)
        assert "stop desk first" in cli(f"groups delete {group} --yes", 1)
    eventually(lambda: not cli.json(f"groups {group}")["members"])
    cli(f"groups reset {group} --to start --yes")
    assert cli.json(f"groups {group}")["lag"] == 30


@pytest.mark.java
def test_the_java_consumer_reads_the_same_records_after_save_and_load(cli, java, filled):
    producer = Producer({"bootstrap.servers": cli.address})
    producer.produce(filled, None, None)
    producer.produce(filled, b"", b"k", headers=[("a", None), ("a", b"2")])
    assert producer.flush(60) == 0
    assert cli.json(f"save {filled}")["records"] == cli.json(f"load {filled}.kafka {filled}-copy")["records"] == 32
    assert read_by_java(java, f"{filled}-copy", 32) == read_by_java(java, filled, 32)
    assert "retention.ms=86400000" in java(TOPICS, f"--describe --topic {filled}-copy")


def test_consume_stops_at_the_last_stable_offset(cli, topic):
    cli(f"topics create {topic}")
    producer = Producer({"bootstrap.servers": cli.address, "transactional.id": topic})
    producer.init_transactions(60)
    producer.list_topics(topic, 60)
    for value, end in (("kept", producer.commit_transaction), ("aborted", producer.abort_transaction), ("open", None)):
        producer.begin_transaction()
        producer.produce(topic, value)
        assert producer.flush(60) == 0
        if end:
            end(60)
    assert cli(f"consume {topic} -e") == "kept\n"
    assert "An open transaction hides the last 1 record from read_committed consumers." in cli.remarks
    assert cli(f"consume {topic} -e --isolation-level read_uncommitted") == "kept\naborted\nopen\n"
    assert cli.json(f"save {topic}")["records"] == 1
    producer.abort_transaction(60)
