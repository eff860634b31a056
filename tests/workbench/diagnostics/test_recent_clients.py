"""The account of recent clients, from single requests. compat_tests/diagnostics/test_account.py uses stock clients."""

import json
import re

import pytest

from pykbroker.broker.network import turn_loop
from pykbroker.cli.main import main
from pykbroker.events import history
from pykbroker.protocol.messages.create_topics import CreatableTopic, CreateTopicsRequest
from pykbroker.protocol.messages.describe_topic_partitions import DescribeTopicPartitionsRequest, TopicRequest
from pykbroker.protocol.messages.fetch import FetchPartition, FetchRequest, FetchTopic
from pykbroker.protocol.messages.find_coordinator import FindCoordinatorRequest
from pykbroker.protocol.messages.leave_group import LeaveGroupRequest
from pykbroker.protocol.messages.list_offsets import ListOffsetsPartition, ListOffsetsRequest, ListOffsetsTopic
from pykbroker.protocol.messages.metadata import MetadataRequest, MetadataRequestTopic
from pykbroker.protocol.messages.offset_commit import (
    OffsetCommitRequest,
    OffsetCommitRequestPartition,
    OffsetCommitRequestTopic,
)
from pykbroker.protocol.messages.offset_fetch import OffsetFetchRequest, OffsetFetchRequestTopic
from pykbroker.testing import KafkaBroker
from pykbroker.workbench.diagnostics import closed_connections
from pykbroker.workbench.diagnostics.clients import identity
from tests.broker.coordinator.group.classic.test_adaptive_delay import DELAY, assignment
from tests.support import http_broker, kit_client
from tests.support.kit_client import Wire, produce
from tests.support.raw_client import RawClient
from tests.support.waiting import eventually
from tests.workbench.diagnostics.test_group_advice import JOIN, form_group

END = -1


@pytest.fixture
def kafka():
    with KafkaBroker(topics={"t": 1, "wide": 3}, settings={DELAY: 0}) as broker:
        yield broker


def write(kafka, count, topic="t"):
    for _ in range(count):
        kafka.produce(topic, "v", partition=0)


def fetch(wire, offset, topic="t", max_bytes=1 << 20):
    if offset == END:
        request = ListOffsetsRequest(-1, 0, [ListOffsetsTopic(topic, [ListOffsetsPartition(0, timestamp=END)])])
        offset = wire.ask(request, 5).topics[0].partitions[0].offset
    partitions = [FetchPartition(0, fetch_offset=offset, partition_max_bytes=max_bytes)]
    return wire.ask(FetchRequest(topics=[FetchTopic(topic, partitions=partitions)]), 12).responses[0].partitions[0]


def look_up(wire, topic, *, creates=False):
    wire.ask(MetadataRequest([MetadataRequestTopic(name=topic)], creates), 9)


def look_up_offset(wire, group):
    wire.ask(FindCoordinatorRequest(key=group), 2)
    wire.ask(OffsetFetchRequest(group, [OffsetFetchRequestTopic("t", [0])]), 5)


def commit(wire, offset, version=8, **fields):
    topics = [OffsetCommitRequestTopic("t", partitions=[OffsetCommitRequestPartition(0, offset)])]
    return wire.ask(OffsetCommitRequest("g", topics=topics, **fields), version).topics[0].partitions[0].error_code


def account(kafka):
    """Returns the name, whether it is connected, and the text of each client, without durations."""
    lines = re.findall(r"(?m)^  (\S.*?)  +(here for|left) [\d.]+ \w+(?: ago)?  +(.*)$", kafka.report())
    return [(name, how == "here for", re.sub(r"[\d.]+ (m?s|min|h)\b", "TIME", text)) for name, how, text in lines]


def texts(kafka):
    return [text for _, _, text in account(kafka)]


def all_have_left(kafka):
    return eventually(lambda: account(kafka), lambda clients: not any(is_here for _, is_here, _ in clients))


def test_every_written_record_is_counted_although_only_some_requests_are_sampled(kafka):
    with Wire(kafka, "shop") as wire:
        for _ in range(200):
            wire.ask(produce("wide", partitions=(1,)), 9)
        wire.ask(produce("wide", "t", partitions=(0,)), 9)
    expected = "wrote 1 record to t; wrote 201 records to wide (partitions 0 and 1 of 3)"
    assert all_have_left(kafka) == [("shop", False, expected)]


def test_a_rejected_write_is_an_error_and_no_record(kafka):
    kafka.create_topic("small", settings={"max.message.bytes": 100})
    with Wire(kafka) as wire:
        for size in [1] * 50 + [1000]:
            wire.ask(produce("small", value=b"x" * size), 9)
        assert texts(kafka) == ["wrote 50 records to small; got MESSAGE_TOO_LARGE for Produce of small"]


def test_an_injected_error_is_one_that_the_client_got(kafka):
    kafka.fail("Produce", "POLICY_VIOLATION")
    with Wire(kafka) as wire:
        look_up(wire, "t")
        wire.ask(produce("t"), 9)
        assert texts(kafka)[0].endswith("got POLICY_VIOLATION for Produce")


@pytest.mark.parametrize(
    ("records", "offsets", "expected"),
    [
        (0, [0], "read t, which was empty, and received nothing"),
        (3, [3], "read t from offset 3, which was the end, and received no later records"),
        (3, [END], "started at the end of t, after 3 records, and received nothing"),
        (3, [0, 3], "read t from the beginning, and was sent 3 records"),
        (3, [1], "read t from offset 1, and was sent 2 records"),
        (
            3,
            [0, 0, 0],
            "read t from the beginning, and was sent 3 records; "
            "its fetches went back at least 2 times in t-0, last to offset 0",
        ),
        (
            3,
            [END, 1],
            "started at the end of t, after 3 records, and was sent 2 records; "
            "its fetches went back to offset 1 of t-0",
        ),
        (3, [9, 0], "read t from the beginning, and was sent 3 records; got OFFSET_OUT_OF_RANGE for Fetch of t"),
    ],
)
def test_a_reader_has_its_start_and_the_records_that_it_was_sent(kafka, records, offsets, expected):
    write(kafka, records)
    with Wire(kafka) as wire:
        for offset in offsets:
            fetch(wire, offset)
        assert texts(kafka) == [f"no group: {expected}"]


def test_a_response_that_its_size_limit_cuts_off_counts_only_its_whole_batches(kafka):
    write(kafka, 10)
    with Wire(kafka) as wire:
        batch = len(fetch(wire, 0, max_bytes=1).records)
        fetch(wire, 1, max_bytes=batch * 5 // 2)
        assert texts(kafka)[0].endswith("was sent 3 records; it has not fetched 7 later records")
        fetch(wire, 8, max_bytes=1)
        assert texts(kafka)[0].endswith(
            "was sent 4 records; its fetches skipped ahead to offset 8; it has not fetched 1 later record"
        )


@pytest.mark.parametrize("has_turn_loop", [True, False])
def test_a_fetch_that_still_waits_after_its_client_has_left_sends_it_nothing(monkeypatch, has_turn_loop):
    if not has_turn_loop:
        monkeypatch.setattr(turn_loop, "open_epoll", lambda: None)
    with KafkaBroker(topics=["t"]) as kafka:
        with Wire(kafka) as wire:
            wire.send(kit_client.fetch("t", max_wait_ms=60_000, min_bytes=1))
            kafka.wait_for_request("Fetch")
            eventually(lambda: texts(kafka) == ["no group: read t, which was empty, and received nothing"])
        write(kafka, 1)
        ((_, _, text),) = all_have_left(kafka)
    assert text.endswith("received nothing in TIME")


def test_a_client_that_has_left_has_missed_only_the_records_that_existed_before(kafka):
    write(kafka, 3)
    with Wire(kafka) as wire:
        fetch(wire, 0, max_bytes=1)
    all_have_left(kafka)
    write(kafka, 5)
    assert texts(kafka)[0].endswith("was sent 1 record; it has not fetched 2 later records")


def test_records_that_can_no_longer_be_counted_give_a_range(kafka):
    write(kafka, 3)
    with Wire(kafka) as wire:
        fetch(wire, 0)
        kafka.delete_topic("t")
        assert texts(kafka) == ["no group: read t (deleted since) from the beginning, and was sent up to 3 records"]


@pytest.mark.parametrize("version", [2, 8])
def test_a_consumer_has_its_committed_offset_and_its_commit(kafka, version):
    write(kafka, 5)
    with Wire(kafka, "earlier") as earlier:
        look_up_offset(earlier, "g")
        commit(earlier, 1)
    with Wire(kafka) as coordinator, Wire(kafka) as leader:
        look_up_offset(coordinator, "g")
        fetch(leader, 1)
        start = "group g, without joining it: read t from its committed offset 1, and was sent 4 records"
        assert texts(kafka)[-1] == f"{start}; committed nothing"
        for offset in [2] * 20 + [4]:
            commit(coordinator, offset, version)
        assert commit(coordinator, 5, version, generation_id_or_member_epoch=7, member_id="m")
        assert texts(kafka)[-1] == (
            f"{start}; committed offset 4, 1 offset before the end of what it was sent; "
            "got UNKNOWN_MEMBER_ID for OffsetCommit"
        )


def test_clients_with_one_id_are_separate_if_they_start_one_after_the_other(kafka):
    write(kafka, 2)
    with Wire(kafka) as first, Wire(kafka) as first_leader, Wire(kafka) as second, Wire(kafka) as second_leader:
        look_up_offset(first, "a")
        fetch(first_leader, 0)
        kafka.clock.advance(seconds=1)
        look_up_offset(second, "b")
        fetch(second_leader, END)
        assert texts(kafka) == [
            "group b, without joining it: started at the end of t, after 2 records, and received nothing",
            "group a, without joining it: read t from the beginning, and was sent 2 records; committed nothing",
        ]


def test_clients_with_one_id_that_start_together_are_said_to_be_indistinguishable(kafka):
    write(kafka, 2)
    with Wire(kafka) as first, Wire(kafka) as first_leader, Wire(kafka) as second, Wire(kafka) as second_leader:
        look_up_offset(first, "a")
        look_up_offset(second, "b")
        fetch(first_leader, 0)
        fetch(second_leader, 2)
        (text,) = texts(kafka)
    assert text.startswith("2 clients that cannot be told apart, groups a and b, without joining")
    assert "was sent 2 records" in text


def test_lookups_and_other_requests_are_named(kafka):
    with Wire(kafka, "mailer") as mailer, Wire(kafka, "typo") as typo, Wire(kafka, "admin") as admin:
        look_up(mailer, "mails", creates=True)
        look_up(mailer, "mails")
        for topic in ("ordres", "late"):
            look_up(typo, topic)
        kafka.events()  # the rules pass the samples on
        admin.ask(CreateTopicsRequest([CreatableTopic(name, 1, 1) for name in ("late", "t")], 60_000), 5)
        assert {name: text for name, _, text in account(kafka)} == {
            "mailer": "looked up mails, and sent no records",
            "typo": "looked up ordres (no such topic) and late (created only after its last lookup), "
            "and sent no records",
            "admin": "sent CreateTopics for late and t; got TOPIC_ALREADY_EXISTS for CreateTopics of t",
        }


@pytest.mark.parametrize(
    ("ending", "expected"),
    [
        ("leave", "left the group"),
        ("close", "disconnected without leaving the group, which still counts it as a member"),
        ("expire", "disconnected without leaving the group"),
    ],
)
def test_a_member_has_how_it_left(kafka, ending, expected):
    with RawClient(kafka.bootstrap_servers) as client:
        member = form_group(client, assignment())
        if ending == "leave":
            client.ask(LeaveGroupRequest("g", member), 1)
    all_have_left(kafka)
    if ending == "expire":
        kafka.clock.advance(hours=1)
    assert texts(kafka) == [f"group g: subscribed to t; was assigned no partitions; {expected}"]


def test_a_rebalance_that_waits_names_its_member_and_its_times(kafka):
    with RawClient(kafka.bootstrap_servers, "old") as old, RawClient(kafka.bootstrap_servers, "new") as new:
        form_group(old, assignment("t"))
        new.send(JOIN, 3)
        sentence = (
            r"\nGroup g is rebalancing, and has waited \d+ s for its member old to rejoin, which a consumer does only "
            r"when it polls\.\n"
        )
        eventually(lambda: re.search(sentence, kafka.report()))
        by_name = {name: text for name, _, text in account(kafka)}
    assert by_name["old"].endswith("the rebalance waits for it")
    assert by_name["new"].endswith("has had no partitions since it began to join, TIME ago")


def test_the_kits_own_calls_are_not_listed_and_clear_forgets_the_clients(kafka):
    write(kafka, 1)
    kafka.records("t")
    assert account(kafka) == []
    with Wire(kafka, "gone") as gone, Wire(kafka, "here") as here:
        for wire in (gone, here):
            wire.ask(produce("t"), 9)
        gone.__exit__()
        eventually(lambda: ("gone", False, "wrote 1 record to t") in account(kafka))
        kafka.clear()
        here.ask(produce("t"), 9)
        assert account(kafka) == [("here", True, "wrote 1 record to t")]


def test_the_account_outlasts_a_restart_in_a_kit(kafka):
    for _ in range(2):
        with Wire(kafka, "shop") as wire:
            wire.ask(produce("t"), 9)
        kafka.kill()
        kafka.start()
    assert texts(kafka) == ["wrote 1 record to t (the same for 1 more client with this id)"]
    assert "does not know" not in kafka.report()


@pytest.mark.slow
def test_a_broker_that_starts_with_data_says_that_it_does_not_know_the_time_before(tmp_path, monkeypatch):
    command = [f"--data-dir={tmp_path}" if word == "--ephemeral" else word for word in http_broker.COMMAND]
    monkeypatch.setattr(http_broker, "COMMAND", command)
    for is_restart in (False, True):
        with http_broker.served("--topic=t") as api, RawClient(api.bootstrap) as client:
            client.ask(produce("t"), 9)
            last = api.get("why")["recent"]["lines"][-1]
            assert last.endswith("does not know what its clients did before that.") == is_restart


def test_a_retriable_error_of_a_write_is_shown_after_a_success(kafka):
    with Wire(kafka) as wire:
        wire.ask(produce("t"), 9)
        kafka.fail("Produce", "NOT_ENOUGH_REPLICAS")
        wire.ask(produce("t"), 9)
        assert texts(kafka)[0].startswith("wrote 1 record to t; got NOT_ENOUGH_REPLICAS for Produce")


def test_a_seek_is_noticed_after_max_bytes_has_cut_a_response(kafka):
    write(kafka, 10)
    with Wire(kafka) as wire:
        topics = [FetchTopic("t", partitions=[FetchPartition(0, fetch_offset=0, partition_max_bytes=1 << 20)])]
        wire.ask(FetchRequest(max_bytes=1, topics=topics), 12)
        fetch(wire, 8)
        assert texts(kafka)[0].endswith("was sent 3 records; its fetches skipped ahead to offset 8")


def test_records_that_a_compaction_has_removed_since_give_a_range(kafka):
    kafka.create_topic("keyed", settings={"cleanup.policy": "compact"})
    for _ in range(5):
        kafka.produce("keyed", "v", key="k")
    with Wire(kafka) as wire:
        fetch(wire, 0, "keyed")
        kafka.clock.advance(days=8)
        kafka.produce("keyed", "v", key="other")  # rolls the segment
        kafka.clock.advance(minutes=1)
        assert len(kafka.records("keyed")) == 2
        assert "read keyed from the beginning, and was sent up to 5 records" in texts(kafka)[0]
    kafka.stop()
    kafka.start()
    assert "was sent up to 5 records" in texts(kafka)[0]


def test_a_client_whose_write_was_rejected_is_not_said_to_be_idle(kafka):
    with Wire(kafka) as wire:
        wire.ask(produce("t"), 9)
    all_have_left(kafka)
    kafka.clock.advance(seconds=5)
    kafka.create_topic("small", settings={"max.message.bytes": 1})
    with Wire(kafka) as wire:
        look_up(wire, "small")
        wire.ask(produce("small"), 9)
        assert texts(kafka)[0] == "looked up small; got MESSAGE_TOO_LARGE for Produce of small"


def test_an_idle_connection_may_be_the_early_bootstrap_of_a_producer(kafka):
    with Wire(kafka) as bootstrap:
        bootstrap.ask(MetadataRequest([]), 9)
    all_have_left(kafka)
    kafka.clock.advance(seconds=5)
    with Wire(kafka) as wire:
        wire.ask(produce("t"), 9)
        idle, writer = texts(kafka)
    assert idle.endswith("(or is a further connection of another client with this id)")
    assert writer == "wrote 1 record to t"


def test_a_client_is_not_said_to_have_sent_the_requests_of_another_with_its_id(kafka):
    with Wire(kafka) as waiting, Wire(kafka) as admin:
        look_up(waiting, "late")
        admin.ask(CreateTopicsRequest([CreatableTopic("late", 1, 1)], 60_000), 5)
        assert sorted(texts(kafka)) == [
            "looked up late (created only after its last lookup), and sent no records",
            "sent CreateTopics for late",
        ]


def test_too_many_connections_with_one_id_are_one_entry(kafka, monkeypatch):
    monkeypatch.setattr(identity, "MAX_COMPARED", 1)
    with Wire(kafka) as first, Wire(kafka) as second, Wire(kafka) as reader:
        for wire in (first, second):
            wire.ask(produce("t"), 9)
        fetch(reader, END)
        assert texts(kafka) == [
            "no group: started at the end of t, after 2 records, and received nothing",
            "2 or more clients that cannot be told apart, wrote 2 records to t",
        ]


def test_a_client_id_is_no_command(kafka):
    with Wire(kafka, "`pykbroker topics delete t`") as wire:
        wire.ask(produce("t"), 9)
        assert account(kafka)[0][0] == r"'\x60pykbroker topics delete t`'"


def test_a_client_id_stays_text(kafka):
    with Wire(kafka, "a\n  b  here for 1 s  \x1b[2J") as wire:
        wire.ask(produce("t"), 9)
        report = kafka.report()
    assert "\x1b" not in report
    assert r"  'a\n  b  here for 1 s  \x1b[2J'  here for" in report


def test_a_program_that_keeps_reconnecting_does_not_displace_other_clients(kafka, monkeypatch):
    monkeypatch.setattr(closed_connections, "MAX_CLOSED_OF_A_NAME", 3)
    for name in ["rare", *["often"] * 10]:
        with Wire(kafka, name) as wire:
            wire.ask(produce("t"), 9)
    clients = all_have_left(kafka)
    assert {name for name, _, _ in clients} == {"often", "rare"}
    assert sum(name == "often" for name, _, _ in clients) <= 3
    assert "Further clients have been forgotten" in kafka.report()


def test_a_figure_is_a_lower_bound_if_a_limit_has_dropped_a_partition(kafka, monkeypatch):
    monkeypatch.setattr(history, "MAX_ENTRIES", 2)
    with Wire(kafka) as wire:
        wire.ask(produce("wide", partitions=(0, 1, 2)), 9)
        assert texts(kafka)[0].startswith("wrote at least 2 records to wide")


@pytest.mark.parametrize("names", [1, 100_000])
def test_the_closed_connections_are_bounded(names):
    closed, room = closed_connections.ClosedConnections(), history.Room()
    for count in range(100_000 if names > 1 else 1000):
        each = history.ConnectionHistory(room, "host")
        each.client, each.closed_at = str(count % names), float(count)
        each.put(each.written, ("t", 0), 1)
        closed.add(each)
        each.release()
    assert len(list(closed)) == (
        closed_connections.MAX_CLOSED if names > 1 else closed_connections.MAX_CLOSED_OF_A_NAME
    )
    assert len(closed.work_dropped_at) <= 1000
    assert room.left == history.MAX_OPEN_ENTRIES


@pytest.mark.slow
def test_why_prints_the_account_and_keeps_its_exit_codes(capsys):
    def why(*arguments):
        capsys.readouterr()
        return main(["why", "--url", api.url, *arguments]), capsys.readouterr().out

    with http_broker.served("--topic=t", "--topic=other") as api:
        assert "No client has sent a request since the start" in why()[1]
        assert main(["consume", "t", "--exit", "-b", api.bootstrap]) == 0
        for number in range(15):
            with RawClient(api.bootstrap, f"shop-{number}") as client:
                client.ask(produce("t"), 9)
        with RawClient(api.bootstrap, "tail") as client:
            fetch(client, 0, "other")
        assert api.ask("/registry/subjects/other-value/versions", method="GET")[0] == 404
        code, text = eventually(why, lambda result: "here for" not in result[1])
        lines = text.splitlines()
        assert (code, len(lines)) == (0, 16)
        assert lines[0].endswith(". These clients were here in the last 15 minutes:")
        assert [line.split()[0] for line in lines[1:3]] == ["tail", "shop-14"]
        assert lines[13].startswith(f"  and 4 more. `pykbroker why NAME --url {api.url}` shows")
        assert lines[14] == "The schema registry rejected these requests:"
        assert why("t")[1].count("wrote 1 record to t") == 15
        code, text = why("other")
        assert (code, "tail" in text, "shop" in text, "other-value/versions: 404" in text) == (0, True, False, True)
        code, text = why("tail")
        assert (code, "Check the name" in text, "read other, which was empty" in text) == (1, False, True)
        clients = json.loads(why("--json")[1])["recent"]["clients"]
        assert clients[1]["writes"][0]["records"] == {"least": 1, "most": 1}
        assert [each["name"] for each in api.get("clients/recent")["clients"]] == [each["name"] for each in clients]
        api.call("advance_clock", seconds=16 * 60)
        assert "No client has sent a request in the last 15 minutes, apart from pykbroker's commands.\n" in why()[1]


@pytest.mark.slow
def test_why_shows_a_problem_that_has_ended(capsys):
    with http_broker.served("--topic=t", "--set=message.max.bytes=100") as api:
        with RawClient(api.bootstrap, "shop") as client:
            client.ask(produce("t", value=b"x" * 1000), 9)
        assert main(["why", "--url", api.url]) == 1
        api.call("advance_clock", seconds=300)
        eventually(lambda: main(["why", "--url", api.url]) == 0)
    assert re.search(r"(?m)^Earlier, [\d.]+ min ago: Client shop .*\.$", capsys.readouterr().out)


@pytest.mark.slow
def test_a_client_is_not_well_while_a_problem_of_its_topic_is_open():
    with http_broker.served("--topic=t", "--topic=other", "--set=message.max.bytes=100") as api:
        with RawClient(api.bootstrap, "reader") as reader, RawClient(api.bootstrap, "apart") as apart:
            fetch(reader, 0)
            fetch(apart, 0, "other")
            assert api.get("why", name="reader")["about"][0].startswith("Client reader is well")
            with RawClient(api.bootstrap, "shop") as shop:
                shop.ask(produce("t", value=b"x" * 1000), 9)
            report = api.get("why", name="reader")
            assert api.get("why", name="apart")["about"][0].startswith("Client apart is well")
        assert (report["events"], report["about"]) == ([], ["Client reader: 1 connection, in no group."])
        assert report["notes"][0].startswith("This problem may concern it: Client shop")


def test_a_member_that_reconnects_after_a_restart_stays_one_client(kafka):
    write(kafka, 2)
    with RawClient(kafka.bootstrap_servers) as coordinator, RawClient(kafka.bootstrap_servers) as leader:
        member = form_group(coordinator, assignment("t"))
        fetch(leader, 0)
    kafka.stop()
    kafka.start()
    with RawClient(kafka.bootstrap_servers) as coordinator, RawClient(kafka.bootstrap_servers) as leader:
        fetch(leader, 2)
        eventually(lambda: commit(coordinator, 2, generation_id_or_member_epoch=1, member_id=member) == 0)
        (text,) = texts(kafka)
    assert text.startswith("group g: read t from the beginning, and was sent 2 records; committed offset 2")


def test_a_lookup_of_a_coordinator_does_not_show_whether_the_client_joins(kafka):
    with Wire(kafka) as wire:
        wire.ask(FindCoordinatorRequest(key="g"), 2)
        assert texts(kafka) == ["group g: connected, and neither wrote nor fetched records"]


def test_a_command_in_a_kits_report_goes_to_that_kit(kafka):
    write(kafka, 1)
    with Wire(kafka) as wire:
        look_up_offset(wire, "g")
        commit(wire, 5)
        for _ in range(5):
            kafka.events()
            kafka.clock.advance(seconds=5)
        (command,) = set(re.findall("`pykbroker groups reset .*?`", kafka.report()))
    assert command.endswith(f" -b {kafka.bootstrap_servers}`")


@pytest.mark.parametrize("helper", ["app-StreamThread-1-restore-consumer", "app-5b1c-0f3e9a7c2d41-admin"])
def test_the_idle_clients_of_kafka_streams_come_last(kafka, helper):
    write(kafka, 1)
    with Wire(kafka, "app-consumer") as consumer, Wire(kafka, helper) as idle:
        fetch(consumer, 0)
        look_up(idle, "app-changelog")  # Streams does so before it creates the topic
        idle.ask(DescribeTopicPartitionsRequest([TopicRequest("app-changelog")]), 0)
        assert [line.split()[0] for line in kafka.report().splitlines() if line.startswith("  app-")] == [
            "app-consumer",
            helper,
        ]


@pytest.mark.slow
def test_a_start_at_the_end_of_many_partitions_is_seen(kafka):
    numbers = range(120)
    kafka.create_topic("many", partitions=len(numbers))
    with Wire(kafka, "shop") as wire:
        wire.ask(produce("many", partitions=numbers), 9)
    with Wire(kafka, "tail") as wire:
        ends = [ListOffsetsPartition(number, timestamp=END) for number in numbers]
        wire.ask(ListOffsetsRequest(-1, 0, [ListOffsetsTopic("many", ends)]), 5)
        partitions = [FetchPartition(number, fetch_offset=1) for number in numbers]
        wire.ask(FetchRequest(topics=[FetchTopic("many", partitions=partitions)]), 12)
        assert texts(kafka)[0].startswith("no group: started at the end of many (all 120 partitions), after 120 ")
