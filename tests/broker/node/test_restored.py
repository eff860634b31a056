"""A broker starts from a snapshot that is a year old."""

from contextlib import ExitStack, contextmanager
from pathlib import Path

import pytest

from pykbroker.broker.log.directory.log_dir import RESTORED
from pykbroker.broker.node.advanceable_clock import MACHINE, AdvanceableClock
from pykbroker.broker.node.restored import restore
from pykbroker.broker.node.restored.groups_loop import RestoredGroups
from pykbroker.broker.node.snapshot.file import Snapshot
from pykbroker.ids import ZERO_UUID, TopicPartition
from pykbroker.protocol.messages.join_group import JoinGroupRequest, JoinGroupRequestProtocol
from pykbroker.protocol.messages.sync_group import SyncGroupRequest
from pykbroker.testing import KafkaBroker, StartError
from pykbroker.workbench.client import Client, admin
from pykbroker.workbench.state.groups import coordinated_groups
from tests.support.raw_client import RawClient
from tests.support.requests import group_requests as requests
from tests.support.requests.asker import Topic
from tests.support.requests.socket_asker import SocketAsker
from tests.support.requests.transactions import begun, find_coordinator
from tests.support.waiting import eventually
from tests.testing.test_snapshot import save

pytestmark = pytest.mark.slow
YEAR_MS = 365 * 24 * 3600 * 1000
ORDERS = Topic("orders", ZERO_UUID)
COMMITTED = ("classic", "consumer", "simple", "left")
EAGER = {
    "log.initial.task.delay.ms": 0,
    "log.retention.check.interval.ms": 50,
    "offsets.retention.check.interval.ms": 1,
}


@contextmanager
def a_year_ago(**options):
    with pytest.MonkeyPatch.context() as patch:
        wall_ms = AdvanceableClock.wall_ms
        patch.setattr(AdvanceableClock, "wall_ms", lambda clock: wall_ms(clock) - YEAR_MS)
        with KafkaBroker(topics=["orders"], **options) as kafka:
            yield kafka


def ask(kafka, request, version):
    """Sends a request to its group's coordinator, and repeats it while that loads."""
    with RawClient(kafka.bootstrap_servers.split(",")[(kafka.coordinator(request.group_id) or 1) - 1]) as client:
        return eventually(
            lambda: client.ask(request, version), lambda got: getattr(got, "error_code", 0) not in (14, 16)
        )


def names(group):
    return requests.Names(group, "", (ORDERS,))


def join_classic(kafka, group):
    protocols = [JoinGroupRequestProtocol("range", b"")]
    join = JoinGroupRequest(group, 1_800_000, 60_000, "", "static", "other", protocols)
    joined = ask(kafka, join, 5)
    assert ask(kafka, SyncGroupRequest(group, joined.generation_id, joined.member_id, "static"), 3).error_code == 0
    return joined.member_id


def fill(kafka):
    kafka.produce("orders", "old", timestamp=MACHINE.time_ns() // 10**6 - YEAR_MS)
    with RawClient(kafka.bootstrap_servers.split(",")[0]) as client:
        for group in (*COMMITTED, "share", "streams"):
            find_coordinator(client, group, requests.GROUP_KEY)
    for group in COMMITTED:
        commit = requests.offset_commit(names(group), 8)
        eventually(lambda commit=commit: ask(kafka, commit, 8).topics[0].partitions[0].error_code == 0)
    join_classic(kafka, "classic")
    ask(kafka, requests.leave_group(names("left")._replace(member=join_classic(kafka, "left")), 3), 3)
    consumer = requests.consumer_group_heartbeat(names("consumer"), 1)
    consumer.instance_id = "static"
    streams = requests.streams_group_heartbeat(names("streams"), 0)
    for request, version in (consumer, 1), (requests.share_group_heartbeat(names("share"), 1), 1), (streams, 0):
        assert ask(kafka, request, version).error_code == 0
    assert with_members(kafka) == {"classic", "consumer", "share", "streams"}


def with_members(kafka):
    async def find(kit):
        groups = (group for node in kit.nodes.serving() for group in coordinated_groups(node.broker))
        return {view.name for view in groups if view.group.members}

    return kafka._running.call(find)


def assert_is_kept(kafka):
    kafka.clock.advance(days=6)
    assert [record.text for record in kafka.records("orders")] == ["old"]
    assert [kafka.committed(group, "orders") for group in COMMITTED] == [{0: 1}] * len(COMMITTED)


@pytest.fixture(scope="module")
def files(tmp_path_factory):
    """Returns the snapshot for a number of brokers."""
    folder = tmp_path_factory.mktemp("snapshots")

    def file(brokers, min_isr=1):
        if not (path := folder / f"{brokers}-{min_isr}.zip").exists():
            with a_year_ago(brokers=brokers, settings={"min.insync.replicas": min_isr}) as kafka:
                fill(kafka)
                save(kafka, path)
        return path

    return file


@pytest.mark.parametrize("brokers", [1, pytest.param(3, marks=pytest.mark.full)])
def test_the_members_are_gone_and_expiry_counts_from_the_restore(files, brokers):
    with KafkaBroker(snapshot=files(brokers), settings=EAGER) as kafka:
        folder = Path(kafka._running._nodes.folder)
        assert (with_members(kafka), list(folder.glob(f"*/{RESTORED}"))) == (set(), [])
        assert {name for node in folder.iterdir() if (own := restore.load([str(node)])) for name in own.protected} == {
            "orders"
        }
        assert_is_kept(kafka)
        assert kafka.events() == []
        kafka.notices()  # the kit learns the groups' names, so that it does not take them for typos later
        kafka.clock.advance(days=2)
        assert kafka.records("orders") == []
        assert not any(kafka.committed(group, "orders") for group in COMMITTED)


@pytest.mark.full
def test_the_first_broker_waits_for_enough_replicas(files):
    with KafkaBroker(snapshot=files(3, 2)) as kafka:
        kafka.kill(kafka.coordinator("classic"))
        eventually(lambda: kafka.committed("classic", "orders"))
        assert with_members(kafka) == set()


@pytest.mark.parametrize("brokers", [1, pytest.param(3, marks=pytest.mark.full)])
def test_a_restart_keeps_the_data_and_the_new_members(files, brokers):
    with KafkaBroker(snapshot=files(brokers), settings=EAGER) as kafka:
        join_classic(kafka, "new")
        kafka.kill()
        kafka.start()
        eventually(lambda: with_members(kafka) == {"new"})
        assert_is_kept(kafka)


def test_a_start_that_ends_early_is_repeated(files, tmp_path, monkeypatch):
    Snapshot(str(files(1))).unpack(str(tmp_path))
    options = {"settings": {"log.dirs": tmp_path, **EAGER}}
    with monkeypatch.context() as patch:

        async def fail(groups, _):
            groups._broker._fail("ended")

        patch.setattr(RestoredGroups, "_prepare", fail)
        with pytest.raises(StartError, match="ended"):
            KafkaBroker(**options).start()
    with KafkaBroker(**options) as kafka:
        assert with_members(kafka) == set()
    with KafkaBroker(**options) as kafka:
        assert kafka.records("orders")


@pytest.mark.full
def test_a_later_leader_removes_the_members_if_the_first_has_not(files, monkeypatch):
    async def skip(groups, number):
        groups._unprepared.clear()

    with ExitStack() as stack:
        with monkeypatch.context() as patch:
            patch.setattr(RestoredGroups, "_prepare", skip)
            kafka = stack.enter_context(KafkaBroker(snapshot=files(3)))
            assert "classic" in with_members(kafka)
        kafka.kill(kafka.coordinator("classic"))
        eventually(lambda: kafka.committed("classic", "orders") and not with_members(kafka))
        assert_is_kept(kafka)


def test_a_client_waits_until_the_members_are_gone(files, monkeypatch):
    prepare, clients = RestoredGroups._prepare, []
    describe = requests.describe_groups(names("classic"), 0)

    async def prepare_after_a_request(groups, number):
        broker = groups._broker
        if not clients and hasattr(broker, "socket_server"):
            clients.append(RawClient(f"127.0.0.1:{broker.bound_endpoints[0].port}"))
            clients[0].send(describe, 0)
            rounds.extend(range(3))
        if clients and not (rounds and rounds.pop()):
            await prepare(groups, number)

    rounds = []
    monkeypatch.setattr(RestoredGroups, "_prepare", prepare_after_a_request)
    with KafkaBroker(snapshot=files(1)), clients[0] as client:
        assert client.receive(describe.API_KEY, 0).groups[0].group_state == "Empty"


def test_only_the_records_of_the_snapshot_count_from_the_restore(tmp_path):
    old_ms = MACHINE.time_ns() // 10**6 - YEAR_MS
    with a_year_ago() as kafka:
        kafka.create_topic("empty")
        kafka.produce("orders", "saved", timestamp=old_ms)
        file = save(kafka, tmp_path / "old.zip")
    with KafkaBroker(snapshot=file) as kafka:
        for topic in ("orders", "empty"):
            kafka.produce(topic, "new", timestamp=old_ms)
        kafka.clock.advance(hours=1)
        assert kafka.records("empty") == []
        assert [record.text for record in kafka.records("orders")] == ["saved", "new"]  # they share a segment


def test_tombstones_schemas_and_a_commit_behind_an_open_transaction_stay(tmp_path):
    def values(kafka):
        return [record.value for record in kafka.records("table")]

    with a_year_ago() as kafka:
        fill(kafka)
        schema = kafka.register_schema("orders-value", '"string"')
        kafka.create_topic("table", settings={"cleanup.policy": "compact", "segment.ms": 1000})
        for value in ("first", None):
            kafka.produce("table", value, key="k", timestamp=MACHINE.time_ns() // 10**6 - YEAR_MS)
        kafka.clock.advance(seconds=2)
        eventually(lambda: values(kafka) == [None])  # the cleaner has given the tombstone its deadline
        asker = SocketAsker(kafka.bootstrap_servers)
        with asker.client:
            producer = begun(asker, "open")
            assert producer.add_offsets("simple") == 0
            assert producer.commit_offset("simple", ORDERS, 5, version=3) == 0
        file = save(kafka, tmp_path / "old.zip")
    with KafkaBroker(snapshot=file) as kafka:

        def compact(value):
            for each in ("superseded" * 100, value):
                kafka.produce("table", each, key="other")
            for _ in range(3):
                kafka.clock.advance(seconds=20)
            return eventually(lambda: values(kafka), lambda got: b"superseded" * 100 not in got)

        kafka.clock.advance(hours=20)
        assert compact("early") == [None, b"early"]
        kafka.clock.advance(hours=5)
        assert compact("late") == [b"late"]
        assert kafka.committed("simple", "orders") == {0: 1}
        assert kafka.register_schema("other", '"long"') == schema + 1


def test_the_age_of_an_open_transaction_counts_from_the_restore(tmp_path):
    with a_year_ago() as kafka:
        asker = SocketAsker(kafka.bootstrap_servers)
        with asker.client:
            producer = begun(asker, "open", timeout_ms=600_000)
            assert producer.add(ORDERS, 0) == 0
        file = save(kafka, tmp_path / "old.zip")
    with KafkaBroker(snapshot=file) as kafka:
        producer.asker = SocketAsker(kafka.bootstrap_servers)
        with producer.asker.client:
            kafka.clock.advance(minutes=5)
            assert producer.at_rest().transaction_state == "Ongoing"
            kafka.clock.advance(minutes=6)
            assert producer.ended().transaction_state == "CompleteAbort"


def test_old_records_are_kept_on_a_broker_that_gets_their_partition_after_the_restore(tmp_path):
    with a_year_ago(brokers=2) as kafka:
        kafka.create_topic("single", replicas=1)
        kafka.produce("single", "old", timestamp=MACHINE.time_ns() // 10**6 - YEAR_MS)
        save(kafka, path := tmp_path / "old.zip")
    with KafkaBroker(snapshot=path, settings=EAGER) as kafka, Client(kafka.bootstrap_servers.split(","), {}) as client:
        other = 3 - kafka.leader("single")
        admin.reassign(client, {TopicPartition("single", 0): [other]})
        eventually(lambda: kafka.leader("single") == other)
        kafka.clock.advance(days=6)
        assert [record.text for record in kafka.records("single")] == ["old"]
