"""`pykbroker trace` and the kit's trace(), which must agree."""

import json
import shlex
from contextlib import closing
from random import Random

import pytest
from confluent_kafka import AcknowledgeType, Consumer, Producer, ShareConsumer, TopicPartition
from confluent_kafka.admin import (
    AclBinding,
    AclOperation,
    AclPermissionType,
    AdminClient,
    AlterConfigOpType,
    ConfigEntry,
    ConfigResource,
    ResourcePatternType,
    ResourceType,
)

from pykbroker.cli.client.screen import Failure
from pykbroker.cli.main import main
from pykbroker.cli.schemas.sources import Source
from pykbroker.testing import KafkaBroker
from pykbroker.workbench.state import trace as timeline
from tests.support import traced_records
from tests.support.seeds import seeds
from tests.support.waiting import eventually

pytestmark = pytest.mark.slow
CODECS = ["none", "gzip", "snappy", "lz4", "zstd"]
WITH_ACLS = {
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "allow.everyone.if.no.acl.found": True,
}


@pytest.fixture(scope="module")
def kit():
    with KafkaBroker() as broker:
        yield broker


@pytest.fixture
def cli(capfd, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)

    def run(kit, line, code=0):
        try:
            returned = main(["trace", "-b", kit.bootstrap_servers, *shlex.split(line)])
        except SystemExit as error:
            returned = error.code
        output = capfd.readouterr()
        assert returned == code, output
        return output

    return run


def producer(kit, **settings):
    return Producer({"bootstrap.servers": kit.bootstrap_servers, "linger.ms": 100, **settings})


def commit(kit, group, topic, offset):
    with closing(Consumer({"bootstrap.servers": kit.bootstrap_servers, "group.id": group})) as consumer:
        consumer.commit(offsets=[TopicPartition(topic, 0, offset)], asynchronous=False)


def as_json(records):
    return [{**record._asdict(), "groups": [each._asdict() for each in record.groups]} for record in records]


def write_generated(kit, random, topic, maker, wanted):
    """Returns the places, `is_whole` and the transaction of each record that has the id, by partition and offset."""
    truth = {}
    kit.create_topic(topic, partitions=3)
    for outcomes in [None, None], ["committed", "aborted", "committed", "open"]:
        settings = {"transactional.id": topic} if outcomes[0] else {}
        writer = producer(kit, **settings, **{"compression.type": random.choice(CODECS)})
        if settings:
            writer.init_transactions()
        for outcome in outcomes:
            if outcome:
                writer.begin_transaction()
            for _ in range(random.randint(10, 25)):
                key, value, headers, _ = made = maker.record(rate=0.1)
                expected = *made.truth(wanted), outcome

                def note(error, message, found=expected):
                    assert error is None
                    if found[0]:
                        truth[message.partition(), message.offset()] = found

                stamp = random.randint(1, 50) + 4 * 10**12
                writer.produce(topic, value, key, random.randrange(3), note, timestamp=stamp, headers=headers)
            assert writer.flush(60) == 0
            if outcome in ("committed", "aborted"):
                (writer.commit_transaction if outcome == "committed" else writer.abort_transaction)()
    return truth


@pytest.mark.parametrize("seed", seeds(1))
@pytest.mark.parametrize(("brokers", "kinds"), [(1, 3), pytest.param(3, 12, marks=pytest.mark.full)])
def test_the_command_and_the_kit_find_the_generated_records(cli, seed, brokers, kinds):
    random = Random(seed)
    with KafkaBroker(brokers=brokers, settings={"log.message.timestamp.after.max.ms": 2**62}) as kit:
        avro = kit.register_schema("a", traced_records.AVRO)
        protobuf = kit.register_schema("p", traced_records.PROTOBUF)
        for number, wanted in enumerate(random.sample(traced_records.ids(random), kinds)):
            topic = f"t{number}"
            truth = write_generated(kit, random, topic, traced_records.Maker(random, wanted, avro, protobuf), wanted)
            records = kit.trace(wanted, topics=topic)
            assert {each[1:3]: (set(each.found_in), each.is_whole, each.transaction) for each in records} == truth
            stamps = [record.timestamp for record in records]
            assert (len(records), stamps) == (len(truth), sorted(stamps))
            line = f"--json --registry {kit.schema_registry_url} --topics {topic} -- {shlex.quote(wanted)}"
            assert json.loads(cli(kit, line, 0 if truth else 1).out)["records"] == as_json(records)


def test_the_timeline_shows_gaps_and_commits_and_changes_no_group(kit, cli):
    kit.produce("shop-orders", {"id": 7}, key="7", timestamp=4000)
    kit.produce("shop-changelog", None, key=(7).to_bytes(8), timestamp=4000)
    kit.produce("shop-payments", {"orderId": 17}, timestamp=4001)
    kit.produce("shop-payments", "7 \x1b[2J\n", headers={"\x1b]0;x": "7"}, timestamp=4015)
    commit(kit, "payment", "shop-orders", 1)
    commit(kit, "shipping", "shop-payments", 1)
    before = len(kit.requests())
    output = cli(kit, "7 --topics shop-*").out
    assert "\x1b" not in output
    rows = [line.split("\t")[1:5] for line in output.splitlines()[1:]]
    assert [row[:2] + row[3:] for row in rows] == [
        ["", "shop-orders:0:0", "payment past"],
        ["=", "shop-changelog:0:0", "no group"],
        ["+15 ms", "shop-payments:0:1", "shipping NOT PAST (at this record, no members)"],
    ]
    assert rows[0][2] == "key,id"
    apis = {request.api for request in kit.requests()[before:]}
    assert "Fetch" in apis
    assert not apis & {"JoinGroup", "ConsumerGroupHeartbeat", "OffsetCommit"}
    assert json.loads(cli(kit, "7 --topics shop-* -J").out)["records"] == as_json(kit.trace("7", topics="shop-*"))
    assert [record.topic for record in kit.trace("7", ["id"], "shop-*", exact=True)] == ["shop-orders"]
    assert "shop-payments:0:1" in cli(kit, "7 --topics shop-* -o @4010").out.splitlines()[1]
    assert [record.offset for record in kit.trace("7", topics="shop-*", start="@4010")] == [1]
    assert "8 was not found in 4 offsets of 3 topics" in cli(kit, "8 --topics shop-*", 1).err
    assert kit.trace("8", topics="shop-*") == []
    assert "not a time" in cli(kit, "8 -o 12", 2).err


def test_partial_hits_are_marked_and_never_displace_whole_ones(kit, cli, monkeypatch):
    monkeypatch.setattr(timeline, "MAX_RECORDS", 2)
    long = {"id": "p-1", "note": "x" * 3000}
    for value in "order:p-1", "Struct{id=P-1}", "/p-1", long, "p-12":
        kit.produce("parts", value)
    assert [(each.offset, each.is_whole) for each in kit.trace("p-1", topics="parts")] == [(0, 0), (1, 0), (3, 1)]
    assert [each.offset for each in kit.trace("p-1", topics="parts", exact=True)] == [3]
    output = cli(kit, "p-1 --topics parts")
    rows = [line.split("\t") for line in output.out.splitlines()[1:]]
    assert [row[3] for row in rows] == ["text (partial)", "text (partial)", "id"]
    assert json.loads(rows[2][5]) == long
    assert "Only 2 of 3 partial hits are listed" in output.err
    assert len(cli(kit, "p-1 --topics parts --exact").out.splitlines()) == 2
    assert "Base64 and payloads that the application has compressed" in cli(kit, "p-2 --topics parts", 1).err


def test_an_enum_is_found_whether_or_not_the_registry_lists_its_schemas(kit, cli, monkeypatch):
    number = kit.register_schema("states-value", {"type": "enum", "name": "State", "symbols": ["NEW", "SENT"]})
    kit.produce("states", b"\0" + number.to_bytes(4) + b"\2")
    assert [each.value for each in kit.trace("sent", topics="states")] == ['"SENT"']
    assert "states:0:0" in cli(kit, "sent --topics states").out

    def get(source, path, get=Source.get, **query):
        if path == "/schemas":
            raise Failure("the registry denies the list")
        return get(source, path, **query)

    monkeypatch.setattr(Source, "get", get)
    assert "states:0:0" in cli(kit, "sent --topics states").out


def fails_alike(kit, cli, text, topics, sentence):
    with pytest.raises(LookupError, match=sentence):
        kit.trace(text, topics=topics)
    output = cli(kit, f"{text} --topics {topics} --json --timeout 3", 1)
    assert sentence in output.err
    return json.loads(output.out)


def test_undecodable_records_and_unknown_topics_are_named(kit, cli):
    for value in b"\xffother", b"\xff\2Ho-1042", b"\0\0\0\0\x63o-1042":
        kit.produce("raw", value)
    fails_alike(kit, cli, "o-1042", "raw", "2 records may have the id, but could not be decoded, first at raw:0:1")
    fails_alike(kit, cli, "o-1", "raw,nope", "The topic nope could not be read")


def test_a_cut_trace_still_knows_how_its_transactions_end(kit, cli, monkeypatch):
    monkeypatch.setattr(timeline, "MAX_RECORDS", 3)
    kit.create_topic("many")
    with producer(kit, **{"transactional.id": "many"}) as writer:
        writer.init_transactions()
        writer.begin_transaction()
        for _ in range(6):  # the marker is in a later fetch
            writer.produce("many", bytes(600_000), key="k")
        writer.flush(60)
        writer.abort_transaction()
    result = fails_alike(kit, cli, "k", "many", "The search stopped after 3 records")
    assert (result["is_cut"], [record["transaction"] for record in result["records"]]) == (True, ["aborted"] * 3)
    assert result["searched_offsets"] == 3


def test_a_share_group_is_past_the_records_that_it_has_finished(cli):
    with KafkaBroker(settings=WITH_ACLS) as kit:
        for _ in range(3):
            kit.produce("jobs", key="k")
        admin = AdminClient({"bootstrap.servers": kit.bootstrap_servers})
        entry = ConfigEntry("share.auto.offset.reset", "earliest", incremental_operation=AlterConfigOpType.SET)
        config = ConfigResource(ResourceType.GROUP, "w", incremental_configs=[entry])
        admin.incremental_alter_configs([config])[config].result()
        settings = {"bootstrap.servers": kit.bootstrap_servers, "share.acknowledgement.mode": "explicit"}
        with closing(ShareConsumer({**settings, "group.id": "w"})) as consumer:
            consumer.subscribe(["jobs"])
            for message in eventually(lambda: consumer.poll(0.5), len):
                consumer.acknowledge(
                    message, AcknowledgeType.RELEASE if message.offset() == 1 else AcknowledgeType.ACCEPT
                )
            consumer.commit_sync(30)
        expected = [[(True, 1)], [(False, 1)], [(True, 1)]]
        assert [[each[1:3] for each in record.groups] for record in kit.trace("k")] == expected
        records = json.loads(cli(kit, "k --json").out)["records"]
        assert [[(each["is_past"], each["committed"]) for each in record["groups"]] for record in records] == expected

        rule = "User:*", "*", AclOperation.CLUSTER_ACTION, AclPermissionType.DENY
        acl = AclBinding(ResourceType.BROKER, "kafka-cluster", ResourcePatternType.LITERAL, *rule)
        admin.create_acls([acl])[acl].result()
        output = cli(kit, "k", 1)
        assert "NOT PAST" not in output.out
        assert "The group w could not be read" in output.err


def test_topics_and_groups_that_acls_deny_are_named(cli):
    with KafkaBroker(settings=WITH_ACLS) as kit:
        for topic in "open", "secret":
            kit.produce(topic, key="k")
        commit(kit, "hidden", "open", 1)
        admin = AdminClient({"bootstrap.servers": kit.bootstrap_servers})
        rules = [
            (ResourceType.TOPIC, "secret", AclPermissionType.ALLOW),  # which denies all other operations
            (ResourceType.GROUP, "hidden", AclPermissionType.DENY),
        ]
        acls = [
            AclBinding(kind, name, ResourcePatternType.LITERAL, "User:*", "*", AclOperation.DESCRIBE, permission)
            for kind, name, permission in rules
        ]
        for future in admin.create_acls(acls).values():
            future.result()
        output = cli(kit, "k", 1)
        assert "open:0:0\tkey\tunknown" in output.out
        assert "1 offset of 1 topic" in output.err
        assert "The topic secret could not be read: ACLs deny" in output.err
        assert "The group hidden could not be read: ACLs deny" in output.err


@pytest.mark.full
def test_a_stopped_broker_leaves_partitions_and_groups_unread(cli):
    settings = {"offsets.topic.replication.factor": 1, "offsets.topic.num.partitions": 3}
    with KafkaBroker(brokers=3, settings=settings) as kit:
        kit.create_topic("spread", partitions=3)
        for number in range(3):
            kit.produce("spread", key="k", partition=number)
        commit(kit, "g", "spread", 1)
        kit.stop(3)
        result = fails_alike(kit, cli, "k", "spread", "of spread could not be read: it has no leader")
        assert (len(result["records"]), [each["kind"] for each in result["unread"]]) == (2, ["group", "partition"])
        with pytest.raises(LookupError, match="a coordinator is not running"):
            kit.trace("k")
