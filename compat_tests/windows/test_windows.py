"""pykbroker on Windows, under Wine. All tests are in one file, so that no other worker waits for Wine's lock."""

import json
import os
import time
from contextlib import closing
from http.client import HTTPConnection
from itertools import islice

import pytest
from confluent_kafka import KafkaException, Producer
from kafka import KafkaConsumer, KafkaProducer, TopicPartition

from compat_tests.windows.clients import Clients
from compat_tests.windows.programs import SECONDS, at_a_terminal, broker, python, run, serve
from tests.support.waiting import eventually
from tools.windows import wine

pytestmark = [pytest.mark.windows, pytest.mark.own_broker, pytest.mark.timeout(SECONDS * 7)]

# These run on Linux too. Add only quick ones: Wine opens files up to 20 times more slowly.
UNIT_TESTS = (
    "tests/system",
    "tests/broker/config/sources/test_backslashes.py",
    "tests/broker/node/test_windows_names.py",
    "tests/testing/test_kafka_broker.py",
    "tests/testing/test_waits.py",
)
# A file in text mode would change the line ends and stop at Ctrl-Z.
VALUES = [b"%d \n \r\n \x1a \xff" % number for number in range(200)]
EAGER = (
    "--set=log.initial.task.delay.ms=0",
    "--set=log.retention.check.interval.ms=200",
    "--set=log.cleaner.backoff.ms=200",
    "--set=log.segment.delete.delay.ms=100",
    "--set=replica.high.watermark.checkpoint.interval.ms=200",
    "--set=group.initial.rebalance.delay.ms=0",
    "--set=offsets.topic.num.partitions=1",
)
HOUR_MS = 3_600_000


@pytest.fixture(scope="module", autouse=True)
def bed():
    with wine.locked(), wine.server():
        yield


@pytest.fixture(scope="class")
def data(tmp_path_factory):
    return tmp_path_factory.mktemp("windows") / "Zoë's data"


@pytest.fixture(scope="class")
def served(data):
    with broker(data, *EAGER) as program:
        yield program


@pytest.fixture
def clients(served):
    return Clients(served.bootstrap)


def hours_ago(hours):
    return int(time.time() * 1000) - hours * HOUR_MS


@pytest.mark.full
def test_selected_unit_tests_pass_on_windows():
    run("-m", "pytest", "-q", "-p", "no:cacheprovider", "-p", "pykbroker.testing.plugin", *UNIT_TESTS)


class TestOneBroker:
    @pytest.mark.parametrize("codec", ["none", "gzip", "snappy", "lz4", "zstd"])
    def test_confluent_kafka_round_trips_every_codec(self, clients, topic, codec):
        values = [*VALUES, os.urandom(900_000)]
        clients.create(topic)
        clients.write(topic, values, codec)
        assert clients.read(topic) == values

    def test_kafka_python_consumes_and_commits_in_a_group(self, served, topic, group):
        with closing(KafkaProducer(bootstrap_servers=served.bootstrap)) as producer:
            sent = [producer.send(topic, value) for value in VALUES]
            assert [one.get(SECONDS).offset for one in sent] == list(range(len(VALUES)))
        settings = {"group_id": group, "auto_offset_reset": "earliest", "consumer_timeout_ms": SECONDS * 1000}
        with closing(KafkaConsumer(topic, bootstrap_servers=served.bootstrap, **settings)) as consumer:
            assert [record.value for record in islice(consumer, len(VALUES))] == VALUES
            consumer.commit()
            assert consumer.committed(TopicPartition(topic, 0)) == len(VALUES)

    def test_produce_consume_and_the_web_page_work(self, served, topic, tmp_path):
        (file := tmp_path / "Zoë.csv").write_text("id;name\r\n7;Zoë\r\n", "utf-16")
        run("-m", "pykbroker", "produce", topic, wine.path(file), "-b", served.bootstrap)
        printed = run("-m", "pykbroker", "consume", topic, "-e", "-b", served.bootstrap)
        assert json.loads(printed) == {"id": "7", "name": "Zoë"}
        address = served.expect(r"The page is at http://(\S+)\s")[1]
        with closing(HTTPConnection(address, timeout=SECONDS * 2)) as connection:
            for path, text in (("/page/views/now.js", "import"), ("/api/flow", topic), ("/metrics", topic)):
                connection.request("GET", path)
                assert text in connection.getresponse().read().decode()

    def test_deleted_topic_is_removed_from_disk_and_can_be_created_again(self, clients, data, topic):
        clients.create(topic)
        clients.write(topic, VALUES)
        assert clients.read(topic) == VALUES
        assert list(data.glob(f"{topic}*"))
        clients.delete(topic)
        eventually(lambda: not list(data.glob(f"{topic}*")))
        clients.create(topic)
        clients.write(topic, [b"new"])
        assert clients.read(topic) == [b"new"]

    def test_retention_deletes_old_segments(self, clients, data, topic):
        clients.create(topic, {"retention.ms": str(HOUR_MS), "segment.ms": str(HOUR_MS)})
        clients.write(topic, VALUES, timestamp=hours_ago(5))
        clients.write(topic, [b"new"])
        eventually(lambda: clients.read(topic) == [b"new"])
        eventually(lambda: not list(data.glob(f"{topic}-0/{0:020}.*")))

    def test_compaction_keeps_the_last_value(self, clients, topic):
        clients.create(topic, {"cleanup.policy": "compact", "segment.ms": str(HOUR_MS)})
        clients.write(topic, VALUES, key=b"old", timestamp=hours_ago(5))
        clients.write(topic, [b"new"], key=b"new")
        eventually(lambda: clients.read(topic) == [VALUES[-1], b"new"])

    def test_second_broker_cannot_use_the_same_directory(self, served, data):
        with python(*serve(data), "--stop-with-stdin") as second:
            assert second.finish() != 0
            assert "in use by another broker" in second.output
            assert "Traceback" not in second.output

    def test_broker_keeps_running_while_another_program_holds_its_checkpoint(self, clients, data, topic):
        checkpoint = data / "replication-offset-checkpoint"
        clients.create(topic)
        clients.write(topic, [b"before"])
        eventually(lambda: checkpoint.exists() and f"{topic} 0 1\n" in checkpoint.read_text())
        with python("-m", "compat_tests.windows.hold", wine.path(checkpoint)) as scanner:
            scanner.expect("holding")
            # Waiting for retention and file deletion gives the checkpoint time to become due.
            clients.write(topic, [b"meanwhile"])
            self.test_retention_deletes_old_segments(clients, data, f"{topic}-brief")
            assert f"{topic} 0 1\n" in checkpoint.read_text()
            assert scanner.finish() == 0
        eventually(lambda: f"{topic} 0 2\n" in checkpoint.read_text())
        assert clients.read(topic) == [b"before", b"meanwhile"]


@pytest.mark.full
def test_topic_names_that_are_problematic_on_windows_are_handled(tmp_path):
    names = ("con.x", "Orders", "x" * 249)
    with broker(tmp_path) as first:
        clients = Clients(first.bootstrap)
        for name in names:
            clients.create(name)
            clients.write(name, [name.encode()])
        with pytest.raises(KafkaException, match="collides with existing topic: Orders"):
            clients.create("orders")
    with broker(tmp_path, *EAGER) as second:
        clients = Clients(second.bootstrap)
        for name in names:
            assert clients.read(name) == [name.encode()]
            clients.delete(name)
        eventually(lambda: not list(tmp_path.glob("xxx*")))


@pytest.mark.full
def test_generated_client_files_connect_with_tls_and_sasl(tmp_path, topic):
    with broker(tmp_path, "--tls", "--user", "alice:secret") as secured:
        settings = dict(line.split("=", 1) for line in (tmp_path / "librdkafka.conf").read_text().splitlines())
        assert settings["security.protocol"].upper() == "SASL_SSL"
        settings["ssl.ca.location"] = settings["ssl.ca.location"].removeprefix("Z:").replace("\\", "/")
        clients = Clients(secured.bootstrap, settings)
        clients.create(topic)
        clients.write(topic, VALUES)
        assert clients.read(topic) == VALUES
        errors = []
        mistaken = Producer({**clients.settings, "sasl.password": "wrong", "error_cb": errors.append})
        eventually(lambda: mistaken.poll(0) and "_AUTHENTICATION" in [error.name() for error in errors])


def test_a_kill_loses_no_acknowledged_record(tmp_path, topic):
    acknowledged = {}

    def note(error, message):
        if error is None:
            acknowledged[message.offset()] = message.value()

    with python(*serve(tmp_path)) as first:
        Clients(first.bootstrap).create(topic)
        producer = Producer({"bootstrap.servers": first.bootstrap, "batch.num.messages": 10})
        for number in range(90_000):
            producer.produce(topic, b"%d" % number, on_delivery=note)
        while len(acknowledged) < 2000:
            assert producer.poll(SECONDS)
        first.process.kill()
        first.finish()
        producer.purge()
        producer.flush(SECONDS)
    assert not (tmp_path / ".kafka_cleanshutdown").exists()
    # The consumer causes the creation of __consumer_offsets, which must be complete when the broker stops.
    with broker(tmp_path, "--set=offsets.topic.num.partitions=1") as second:
        clients = Clients(second.bootstrap)
        clients.write(topic, [b"after"])
        kept = clients.read(topic)
    assert acknowledged.items() <= dict(enumerate(kept)).items()
    assert kept[-1] == b"after"
    run("-m", "pykbroker", "check-dir", wine.path(tmp_path))


@pytest.mark.full
def test_ctrl_c_stops_the_broker_gracefully(tmp_path):
    with at_a_terminal(*serve(tmp_path)) as (program, keyboard):
        program.expect("ready:")
        os.write(keyboard, b"\x03")
        assert program.finish() == 0
    assert (tmp_path / ".kafka_cleanshutdown").exists()


@pytest.mark.full
def test_three_brokers_are_killed_started_and_stopped(tmp_path, topic):
    def cluster(*arguments):
        return run("-m", "pykbroker", "cluster", *arguments, "--data-dir", wine.path(tmp_path))

    def rows():
        return json.loads(cluster("status", "--json"))["brokers"]

    with at_a_terminal(*serve(tmp_path), "--brokers", "3") as (console, keyboard):
        console.expect("ready:")
        clients = Clients(",".join(row["address"] for row in rows()))
        clients.create(topic, replicas=3)
        clients.write(topic, VALUES)
        leader = clients.topics()[topic].partitions[0].leader
        cluster("kill", str(leader))
        clients.write(topic, [b"after the kill"])
        cluster("start", str(leader))
        eventually(lambda: len(clients.topics()[topic].partitions[0].isrs) == 3)
        other = leader % 3 + 1
        cluster("stop", str(other))
        clients.write(topic, [b"after the stop"])
        assert clients.read(topic) == [*VALUES, b"after the kill", b"after the stop"]
        states = {row["broker"]: row["state"] for row in rows()}
        assert states == {1: "serving", 2: "serving", 3: "serving", other: "stopped"}
        os.write(keyboard, b"\x03")
        assert console.finish() == 0
        assert "Traceback" not in console.output
    assert len(list(tmp_path.glob("broker-*/.kafka_cleanshutdown"))) == 3


def test_a_background_broker_is_started_reset_and_stopped(tmp_path, topic, monkeypatch):
    def command(*arguments):
        # finish() would wait for the end of the output, which Wine keeps open while the broker runs.
        with python("-m", "pykbroker", *arguments, "--json", "--project", wine.path(tmp_path)) as program:
            assert program.process.wait(SECONDS * 5) == 0
            return json.loads(program.expect(r"(\{.*\})\s")[1])

    monkeypatch.setenv("PYKBROKER_RUNTIME_DIR", wine.path(tmp_path / "runtime"))
    (tmp_path / "pykbroker.toml").write_text("[topics.orders]")
    address = command("up", "--host", "127.0.0.1", "--port", "0")["bootstrap_servers"]
    try:
        Clients(address).create(topic)
        assert command("reset", "--yes")["bootstrap_servers"] == address
        assert list(Clients(address).topics()) == ["orders"]
    finally:
        stopped = command("down")
    assert stopped == {"stopped": True}
    assert (tmp_path / ".pykbroker" / "data" / ".kafka_cleanshutdown").exists()
