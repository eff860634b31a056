"""Tests the behaviour of earlier releases, and the report of what they would have rejected.

The expected responses are those of Apache Kafka 3.6.2, 3.7.2 and 3.9.1.
"""

import logging
from contextlib import ExitStack, contextmanager
from importlib import import_module
from types import SimpleNamespace

import pytest

from pykbroker.broker.config.definitions import BROKER, GROUP, TOPIC
from pykbroker.broker.config.parse import load
from pykbroker.broker.controller_link.auto_topic_creation import creatable_topic
from pykbroker.broker.controller_link.internal_replicas import is_our_count
from pykbroker.broker.metadata.image import MetadataImage
from pykbroker.events.removed import Tolerated
from pykbroker.protocol.enums import AclOperation, AlterConfigOp, ConfigResourceType
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.create_acls import AclCreation, CreateAclsRequest
from pykbroker.protocol.messages.delete_records import DeleteRecordsPartition, DeleteRecordsRequest, DeleteRecordsTopic
from pykbroker.protocol.messages.join_group import JoinGroupRequest, JoinGroupRequestProtocol
from pykbroker.protocol.messages.sync_group import SyncGroupRequest, SyncGroupRequestAssignment
from pykbroker.protocol.releases.configs import ADDED, CHANGES
from pykbroker.protocol.releases.release import RELEASES
from pykbroker.testing import KafkaBroker
from pykbroker.testing.link import method
from pykbroker.workbench.admin.report import diagnoses
from pykbroker.workbench.admin.upgrade.observation import Observation, observe_removed
from pykbroker.workbench.admin.upgrade.summary import fails_run, summary
from tests.support.raw_client import RawClient
from tests.support.requests import configs, group_requests
from tests.support.requests.asker import Topic, batch, fetch, produce, wants
from tests.support.requests.socket_asker import SocketAsker
from tests.support.requests.transactions import TransactionalProducer, begun, find_coordinator
from tests.support.waiting import eventually

LATER = "the topic setting compression.zstd.level"
SET = AlterConfigOp.SET


@contextmanager
def started(version, **options):
    with KafkaBroker(version=version, **options) as kafka:
        asker = SocketAsker(kafka.bootstrap_servers)
        with asker.client:
            yield kafka, asker


def create(kafka, name, settings=None):
    kafka.create_topic(name, 1, settings=settings)
    return Topic(name, bytes(16))


def tolerated(kafka):
    return {(use.what, use.subject) for use in method(observe_removed)(kafka).tolerated}


def init_code(asker):
    producer = TransactionalProducer(asker)
    return eventually(lambda: producer.try_init(4), lambda code: code != ErrorCode.COORDINATOR_LOAD_IN_PROGRESS)


def commit_code(asker, topic):
    find_coordinator(asker, "g", 0)
    request = group_requests.offset_commit(group_requests.Names("g", "", (topic,), ""), 8)
    return asker.ask(request, 8).topics[0].partitions[0].error_code


@pytest.mark.parametrize(("version", "is_rejected"), [("3.6", True), ("3.7", False), ("4.4-zookeeper", False)])
def test_min_isr_above_the_replica_count(version, is_rejected):
    with started(version, settings={"min.insync.replicas": 2, "offsets.topic.replication.factor": 1}) as (kafka, asker):
        topic = create(kafka, "t")
        assert produce(asker, topic, [(0, batch())], acks=1)[0].error_code == ErrorCode.NONE
        assert len(kafka.records("t")) == 1
        codes = produce(asker, topic, [(0, batch())])[0].error_code, commit_code(asker, topic)
        assert codes == (
            (ErrorCode.NOT_ENOUGH_REPLICAS, ErrorCode.COORDINATOR_NOT_AVAILABLE) if is_rejected else (0, 0)
        )


@pytest.mark.parametrize(("version", "code"), [("3.6", ErrorCode.COORDINATOR_NOT_AVAILABLE), ("3.7", 0)])
def test_transaction_log_with_one_replica_and_kafkas_default_min_isr(version, code):
    with started(version, settings={"transaction.state.log.replication.factor": 1}) as (kafka, asker):
        assert init_code(asker) == code
        if code:
            assert "__transaction_state-0 refuses" in " ".join(eventually(lambda: method(diagnoses)(kafka)))


@pytest.mark.parametrize("brokers", [1, 2])
def test_our_default_replica_count_of_internal_topics_causes_no_rejection(brokers):
    settings = {"min.insync.replicas": brokers + 1, "transaction.state.log.min.isr": brokers + 1}
    with KafkaBroker(version="2.8", brokers=brokers, settings=settings) as kafka:
        topic = create(kafka, "t")
        askers = [SocketAsker(address) for address in kafka.bootstrap_servers.split(",")]
        with ExitStack() as stack:
            for asker in askers:
                stack.enter_context(asker.client)
            eventually(lambda: 0 in [commit_code(asker, topic) for asker in askers])
            eventually(lambda: 0 in [init_code(asker) for asker in askers])


def test_a_factor_that_we_have_lowered_causes_no_rejection():
    environ = {"KAFKA_DEFAULT_REPLICATION_FACTOR": "3", "KAFKA_TRANSACTION_STATE_LOG_REPLICATION_FACTOR": "3"}
    config = load(None, environ, ["pykbroker.kafka.version=2.8"])
    configs = {each.name: each.value for each in creatable_topic("__transaction_state", config).configs}
    assert configs["min.insync.replicas"] == "1"
    broker = SimpleNamespace(config=config, image=MetadataImage.empty())
    assert [is_our_count(broker, name, 1) for name in ("t", "__transaction_state")] == [True, True]


def write_project(folder, replicas):
    (folder / "t.jsonl").write_text('{"id": 1}\n', encoding="utf-8")
    topic = f'replication_factor = {replicas}\nconfig = {{ "min.insync.replicas" = 2 }}\nrecords = "t.jsonl"'
    (folder / "pykbroker.toml").write_text(f"[topics.t]\n{topic}", encoding="utf-8")
    return folder / "pykbroker.toml"


def test_a_project_topic_whose_replicas_we_have_lowered_accepts_writes(tmp_path):
    with KafkaBroker(version="2.8", project=write_project(tmp_path, 3)) as kafka:
        kafka.produce("t", b"before")
        kafka.stop(1)
        kafka.start(1)
        kafka.produce("t", b"after")
        assert len(kafka.records("t")) == 3


def test_a_stored_min_isr_does_not_stop_the_start_of_a_project(tmp_path):
    settings = {"log.dirs": str(tmp_path / "data"), "offsets.topic.replication.factor": 1}
    with started("2.8", settings=settings) as (kafka, asker):
        topic = create(kafka, "t", {"min.insync.replicas": 2})
        assert configs.incremental(asker, ConfigResourceType.BROKER, "", ("min.insync.replicas", SET, "2"))[0] == 0
    with started("2.8", settings=settings, project=write_project(tmp_path, 1)) as (kafka, asker):
        assert len(kafka.records("t")) == 1
        assert produce(asker, topic, [(0, batch())])[0].error_code == ErrorCode.NOT_ENOUGH_REPLICAS


@pytest.mark.parametrize(("version", "assignment"), [("3.9", b""), ("4.0", b"mine")])
def test_assignments_during_a_rebalance(version, assignment):
    def described():
        return asker.ask(group_requests.describe_groups(group_requests.Names("g", "", ()), 5), 5).groups[0]

    with started(version) as (kafka, asker), RawClient(kafka.bootstrap_servers) as second:
        find_coordinator(asker, "g", 0)
        join = JoinGroupRequest("g", 60_000, 60_000, protocol_type="p", protocols=[JoinGroupRequestProtocol("r")])
        member = asker.ask(join, 3).member_id
        asker.ask(SyncGroupRequest("g", 1, member, assignments=[SyncGroupRequestAssignment(member, b"mine")]), 2)
        assert described().members[0].member_assignment == b"mine"
        second.send(join, 3)
        group = eventually(described, lambda group: group.group_state == "PreparingRebalance")
        assert {each.member_id: each.member_assignment for each in group.members}[member] == assignment


@pytest.mark.parametrize(("version", "is_kept"), [("4.0", True), ("4.1", False)])
def test_the_start_of_a_transaction_after_init_producer_id(version, is_kept):
    with started(version) as (kafka, asker):
        producer = begun(asker)
        assert producer.add(create(kafka, "t"), 0) == 0
        start = producer.described().transaction_start_time_ms
        assert producer.init() == 0
        assert producer.described().transaction_start_time_ms == (start if is_kept else -1)


@pytest.mark.parametrize(("version", "code"), [("3.9", "UNKNOWN_MEMBER_ID"), ("4.0", "ILLEGAL_GENERATION")])
def test_a_transactional_commit_of_a_member_without_a_group(version, code):
    with started(version) as (kafka, asker):
        topic, producer = create(kafka, "t"), begun(asker)
        find_coordinator(asker, "g", 0)
        assert producer.add_offsets("g") == 0
        member = {"member_id": "m", "generation_id_or_member_epoch": 1}
        assert producer.commit_offset("g", topic, 1, version=3, **member) == ErrorCode[code]


@pytest.mark.parametrize("deletes_topic", [False, True])
@pytest.mark.parametrize("version", ["3.9", "4.0"])
def test_an_empty_group_ends_with_its_last_offset(version, deletes_topic):
    with started(version) as (kafka, asker):
        gone, kept = create(kafka, "gone"), create(kafka, "kept")
        find_coordinator(asker, "one", 0)
        groups = [group_requests.Names("one", "", (gone,), ""), group_requests.Names("both", "", (gone, kept), "")]
        for names in groups:
            assert asker.ask(group_requests.offset_commit(names, 8), 8).topics[0].partitions[0].error_code == 0
            if not deletes_topic:
                asker.ask(group_requests.offset_delete(names._replace(topics=(gone,)), 0), 0)
        if deletes_topic:
            kafka.delete_topic("gone")
            eventually(lambda: not kafka.committed("one", "gone"))
        codes = [asker.ask(group_requests.delete_groups(names, 2), 2).results[0].error_code for names in groups]
        assert codes == [ErrorCode.GROUP_ID_NOT_FOUND if version == "3.9" else 0, 0]


@pytest.mark.parametrize(
    ("version", "lines"),
    [
        (
            "3.5",
            [
                "Apache Kafka 3.5 would have rejected these:",
                "  DeleteRecords with an empty cleanup.policy (topic t)",
                "  a Fetch before v10 with compression.type=zstd (topic t)",
                "  a request for the settings of a group (client raw)",
                "  a request for the settings of client metrics (client raw)",
                "  the ACL operation TWO_PHASE_COMMIT (client raw)",
                "  the topic setting compression.zstd.level (topic t)",
                "  the topic setting message.timestamp.after.max.ms (topic t)",
                "Apache Kafka 3.5 would have ignored these:",
                "  the broker setting group.coordinator.append.linger.ms (the broker's configuration)",
                "  the broker setting log.message.timestamp.before.max.ms (client raw)",
            ],
        ),
        (
            "4.1",
            [
                "Apache Kafka 4.1 would have rejected these:",
                "  DeleteRecords with an empty cleanup.policy (topic t)",
                "  the broker setting group.coordinator.append.linger.ms=-1 (the broker's configuration)",
                "  the group setting share.delivery.count.limit (group g)",
            ],
        ),
        ("4.4", []),
    ],
)
def test_the_summary_lists_what_the_release_would_not_have_accepted(version, lines):
    with started(version, settings={"group.coordinator.append.linger.ms": -1}) as (kafka, asker):
        topic = create(kafka, "t", {"compression.type": "zstd", "compression.zstd.level": 1, "cleanup.policy": ""})
        kafka.produce("t", b"x")
        for kind, name, *change in [
            (ConfigResourceType.TOPIC, "t", "message.timestamp.after.max.ms", SET, "1000"),
            (ConfigResourceType.TOPIC, "t", "remote.copy.lag.ms", AlterConfigOp.DELETE, None),
            (ConfigResourceType.BROKER, "", "log.message.timestamp.before.max.ms", SET, "1000"),
            (ConfigResourceType.GROUP, "g", "share.delivery.count.limit", SET, "3"),
        ]:
            assert configs.incremental(asker, kind, name, tuple(change))[0] == 0
        assert configs.describe(asker, ConfigResourceType.CLIENT_METRICS, "m").error_code == 0
        assert fetch(asker, (topic, [wants(0, 0)]), version=9).responses[0].partitions[0].records
        deletion = DeleteRecordsRequest([DeleteRecordsTopic("t", [DeleteRecordsPartition(0, 1)])])
        assert asker.ask(deletion, 2).topics[0].partitions[0].error_code == 0
        asker.ask(CreateAclsRequest([AclCreation(5, "x", 3, "User:a", "*", AclOperation.TWO_PHASE_COMMIT, 3)]), 2)
        seen = method(observe_removed)(kafka)
    assert summary({version: "passed"}, {}, [seen], [])[1:-2] == lines
    assert not fails_run([version], [seen])


def test_the_kit_itself_does_nothing_that_the_oldest_release_rejects():
    with KafkaBroker(version=RELEASES[0], topics=["t"], users={"a": "b"}) as kafka:
        kafka.produce("t", b"x")
        assert tolerated(kafka) == set()


def test_a_rejection_is_logged_once(caplog):
    caplog.set_level(logging.WARNING)
    with KafkaBroker(version="3.1") as kafka:
        for name in "ab":
            create(kafka, name, {"compression.zstd.level": 1})
    warning = f"Apache Kafka 3.1 would have rejected {LATER}"
    assert caplog.messages.count(warning) == 1


def test_many_subjects_share_a_line():
    seen = [Observation("3.6", True, [], False, [Tolerated(LATER, f"topic {name}")]) for name in "abcde"]
    assert summary({"3.6": "passed"}, {}, seen, [])[2] == f"  {LATER} (topic a, topic b, topic c and others)"


def test_the_added_configs_exist():
    known = {"broker": {*BROKER, *(name for name, _, _ in CHANGES["broker"])}, "topic": TOPIC, "group": GROUP}
    assert [(kind, name) for kind, name in ADDED if name.partition("=")[0] not in known[kind]] == []
    assert set(ADDED.values()) <= set(RELEASES[1:])
    assert {name for kind, name in ADDED if kind == "group"} == GROUP.keys()


def test_the_zookeeper_mode_of_4_4_stays_valid_after_a_newer_release(monkeypatch):
    releases = import_module("pykbroker.protocol.releases.release")
    monkeypatch.setattr(releases, "RELEASES", (*releases.RELEASES, "9.9"))
    monkeypatch.setattr(releases, "LATEST_WITH_ZOOKEEPER", "9.9-zookeeper")
    assert str(releases._build.__wrapped__("4.4", "zookeeper")) == "4.4-zookeeper"
