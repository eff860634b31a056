"""The commands, the page and the kit show the number of records that a consumer gets."""

import json
import sys
from contextlib import closing

import pytest
from confluent_kafka import Consumer, Producer, TopicPartition

from pykbroker.cli.client import topic_facts
from pykbroker.cli.main import main
from pykbroker.protocol.enums import AclOperation, AclPermissionType, PatternType, ResourceType
from pykbroker.protocol.messages.create_acls import AclCreation, CreateAclsRequest
from pykbroker.protocol.messages.find_coordinator import FindCoordinatorRequest
from pykbroker.protocol.messages.offset_fetch import OffsetFetchRequest
from pykbroker.testing import KafkaBroker
from pykbroker.workbench.admin import topics
from pykbroker.workbench.state import topics as state_topics
from tests.support.http_broker import served
from tests.support.raw_client import RawClient
from tests.support.waiting import eventually

pytestmark = pytest.mark.slow
AUTHORIZER = {
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "allow.everyone.if.no.acl.found": True,
}
TWELVE = {"records": 12, "is_exact": True, "held_back": 0}


def write_transactions(bootstrap):
    """Commits 12 transactions of one record and aborts another. The group g has read two records."""
    settings = {"bootstrap.servers": bootstrap, "log_level": 0}
    producer = Producer(settings | {"transactional.id": "x", "linger.ms": 0})
    producer.list_topics("t", 60)
    producer.init_transactions(60)
    for number in range(13):
        producer.begin_transaction()
        producer.produce("t", b"x")
        producer.flush(60)
        (producer.abort_transaction if number == 5 else producer.commit_transaction)(60)
    with closing(Consumer(settings | {"group.id": "g"})) as consumer:
        consumer.commit(offsets=[TopicPartition("t", 0, 3)], asynchronous=False)
    return producer


@pytest.fixture
def piped(capsys):
    def piped(bootstrap, command, *words):
        """Returns standard output and standard error."""
        capsys.readouterr()
        assert main([command, "-b", bootstrap, "--timeout", "60", *words]) == 0
        return capsys.readouterr()

    return piped


@pytest.fixture
def run(piped, monkeypatch):
    def run(*arguments):
        """Returns what a terminal shows."""
        with monkeypatch.context() as patch:
            patch.setattr(sys.stdout, "isatty", lambda: True)
            output, errors = piped(*arguments)
        assert errors == ""
        return " ".join(output.split())

    return run


@pytest.fixture(autouse=True)
def _no_time_limit(monkeypatch):
    monkeypatch.setattr(topic_facts, "_COUNT_SECONDS", 60)


@pytest.fixture(scope="module")
def kafka():
    with KafkaBroker(topics={"t": 1}) as kafka:
        write_transactions(kafka.bootstrap_servers)
        eventually(lambda: kafka.describe_topic("t").offsets[0] == (0, 26))
        yield kafka


def test_the_command_and_the_report_leave_out_markers_and_aborted_records(kafka, run):
    assert "1 partition 12 records" in run(kafka.bootstrap_servers, "topics")
    [topic] = json.loads(run(kafka.bootstrap_servers, "topics", "--json"))
    assert (topic["records"], topic["readable"]) == (26, TWELVE)
    assert "t-0 0 to 26, which hold 12 records\ngroup g: Empty, 10 behind" in kafka.report()


def test_lag_and_a_reset_are_shown_in_records(kafka, run, monkeypatch):
    shown = run(kafka.bootstrap_servers, "groups", "g")
    assert "10 behind, no members topic partition committed end lag client t 0 3 26 10 -" in shown
    group = json.loads(run(kafka.bootstrap_servers, "groups", "g", "--json"))
    assert (group["lag"], group["unread"]) == (22, TWELVE | {"records": 10})
    reset = "groups", "reset", "g", "--dry-run", "--to"
    assert "3 → 0 2 records would be read again" in run(kafka.bootstrap_servers, *reset, "start")
    monkeypatch.setattr(topic_facts, "_COUNT_BYTES", 100)
    assert "up to 22 behind" in run(kafka.bootstrap_servers, "groups")
    assert "3 → 26 up to 23 records would be skipped" in run(kafka.bootstrap_servers, *reset, "end")


@pytest.mark.parametrize(
    ("line", "name", "cells"),
    [
        ("topics", "t", ["\t26 records\t"]),
        ("topics t", "t", ["1 partition, 26 records, "]),
        ("groups", "g", ["\t22 behind\t"]),
        ("groups g", "g", [": 22 behind, ", "\t3\t26\t22\t"]),
        ("groups reset g --dry-run --to end", "t", ["\t23 records would be skipped"]),
    ],
)
def test_in_a_pipe_an_upper_bound_is_a_number_and_the_doubt_is_a_notice(kafka, piped, monkeypatch, line, name, cells):
    assert piped(kafka.bootstrap_servers, *line.split()).err == ""
    monkeypatch.setattr(topic_facts, "_COUNT_BYTES", 100)
    output, errors = piped(kafka.bootstrap_servers, *line.split())
    assert [cell for cell in cells if cell not in output] == []
    assert errors == f"Not all records could be counted, so the numbers for {name} may be too high.\n"
    assert piped(kafka.bootstrap_servers, *line.split(), "--json").err == ""


def test_counting_causes_no_diagnosis(kafka, run):
    for _ in range(12):
        run(kafka.bootstrap_servers, "topics")
        kafka.clock.advance(seconds=2)
    assert kafka.events() == []


def test_a_topic_above_the_limit_is_not_read(kafka, run, monkeypatch):
    monkeypatch.setattr(topic_facts, "_COUNT_BYTES", 1000)
    before = len(kafka.requests("Fetch"))
    assert "up to 26 records" in run(kafka.bootstrap_servers, "topics")
    assert len(kafka.requests("Fetch")) == before


def test_a_failed_fetch_gives_an_upper_bound(kafka, run):
    for fault in (lambda: kafka.fail("Fetch", "TOPIC_AUTHORIZATION_FAILED"), lambda: kafka.disconnect("Fetch")):
        with fault():
            assert "up to 26 records" in run(kafka.bootstrap_servers, "topics")


def test_a_topic_that_acls_protect_is_not_fetched(run):
    with KafkaBroker(topics={"t": 1}, settings=AUTHORIZER) as kafka, RawClient(kafka.bootstrap_servers) as client:
        kafka.produce("t", "x")
        acl = AclCreation(
            ResourceType.TOPIC, "t", PatternType.LITERAL, "User:*", "*", AclOperation.DESCRIBE, AclPermissionType.ALLOW
        )
        assert not client.ask(CreateAclsRequest([acl]), 2).results[0].error_code
        assert "up to 1 record" in run(kafka.bootstrap_servers, "topics")
        assert kafka.requests("Fetch") == []


def test_a_topic_is_counted_over_several_fetches(kafka, run, monkeypatch):
    monkeypatch.setattr(topic_facts, "_FETCH_BYTES", 100)
    assert "1 partition 12 records" in run(kafka.bootstrap_servers, "topics")


def test_a_broker_counts_in_steps_and_again_after_compaction(run, monkeypatch):
    monkeypatch.setattr(topics, "MAX_HEADERS", 1)
    monkeypatch.setattr(state_topics, "_COUNT_READ_BYTES", 100)
    with KafkaBroker() as kafka:
        kafka.create_topic("t", settings={"cleanup.policy": "compact"})
        for key in "abcabcabcd":
            kafka.produce("t", "x", key=key)
        assert "t-0 0 to 10\n" in kafka.report()
        kafka.clock.advance(days=8)
        eventually(lambda: len(kafka.records("t")) == 4)
        assert "which hold up to " in kafka.report()
        eventually(lambda: "which hold 4 records" in kafka.report())
        assert "1 partition 4 records" in run(kafka.bootstrap_servers, "topics")


def is_coordinator_ready(bootstrap, group):
    with RawClient(bootstrap.split(",")[0]) as client:
        found = client.ask(FindCoordinatorRequest(key=group), 2)
    if found.error_code:
        return False
    with RawClient(f"{found.host}:{found.port}") as client:
        return not client.ask(OffsetFetchRequest(group_id=group, topics=None), 5).error_code


def test_the_page_counts_like_the_command_in_a_cluster(run, piped):
    with served("--brokers", "2") as cluster:
        cluster.call("topics/create", name="t", partitions=1, replicas=2)
        # A broker can name the coordinator before that one knows its role, and librdkafka then fails the commit.
        eventually(lambda: is_coordinator_ready(cluster.bootstrap, "g"))
        producer = write_transactions(cluster.bootstrap)
        eventually(lambda: cluster.get("topics/describe", name="t")["topic"]["records"] == 26)
        assert cluster.get("topics/describe", name="t")["topic"]["readable"] == TWELVE
        eventually(lambda: [row["readable"] for row in cluster.get("topics/list", match="[t]")["topics"]] == [TWELVE])
        eventually(lambda: [topic["readable"] for topic in cluster.get("flow")["topics"]] == [TWELVE])
        unread = [(22, TWELVE | {"records": 10})]
        eventually(lambda: [(group["lag"], group["unread"]) for group in cluster.get("groups")["groups"]] == unread)
        producer.begin_transaction()
        producer.produce("t", b"open")
        producer.flush(60)
        assert cluster.get("topics/describe", name="t")["topic"]["readable"] == TWELVE | {"held_back": 1}
        assert "12 records (and up to 1 held back by an open transaction)" in run(cluster.bootstrap, "topics")
        output, errors = piped(cluster.bootstrap, "topics")
        assert ("\t12 records\t" in output, errors) == (True, "Open transactions hold back up to 1 more record of t.\n")
        producer.abort_transaction(60)
