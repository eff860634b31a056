"""A preview equals the outcome, and a confirmation is rejected if the preview's facts have changed.

The truth is what a consumer reads after the change, or which topics are left.
"""

import json
import re
from contextlib import closing
from itertools import count
from random import Random

import pytest
from confluent_kafka import Consumer, KafkaError, Producer
from confluent_kafka import TopicPartition as Assigned

from pykbroker.cli.client import groups, topics
from pykbroker.cli.client.changing import topics as changing_topics
from pykbroker.cli.main import main
from pykbroker.ids import TopicPartition
from pykbroker.protocol.enums import ConfigResourceType
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages import alter_share_group_offsets as alter
from pykbroker.protocol.messages import share_acknowledge, share_fetch
from pykbroker.protocol.messages import streams_group_heartbeat as streams
from pykbroker.protocol.messages.consumer_group_heartbeat import ConsumerGroupHeartbeatRequest
from pykbroker.protocol.messages.share_group_heartbeat import ShareGroupHeartbeatRequest
from pykbroker.testing import KafkaBroker
from pykbroker.workbench.admin import report as kit_report
from pykbroker.workbench.client import Client, admin, offsets
from pykbroker.workbench.web.api.groups import changing, detail
from pykbroker.workbench.web.api.topics import changing as topic_api
from tests.support.seeds import seeds
from tests.support.waiting import eventually

pytestmark = pytest.mark.slow

ACCEPT, RELEASE = 1, 2
KINDS = ("classic", "consumer", "streams", "share")
NUMBERS = count()


@pytest.fixture(scope="module", params=[1, 3])
def kit(request):
    with KafkaBroker(brokers=request.param) as kit:
        yield kit


@pytest.fixture
def history(kit):
    with Client(kit.bootstrap_servers.split(","), {}) as client:
        yield History(kit, client)


@pytest.fixture
def command(kit, capfd, monkeypatch):
    """Returns whether a command succeeded, and its output. `meanwhile` runs while the question is open."""

    def run(line, meanwhile=lambda: None):
        for module in (groups, topics, changing_topics):
            monkeypatch.setattr(module, "confirm", lambda options, question: meanwhile())
        code = main([*line.split(), "-b", kit.bootstrap_servers, "--timeout", "60"])
        return code == 0, "".join(capfd.readouterr())

    return run


class History:
    """A topic with one partition, and a group of the same name. `finished` has the offsets that the group has read."""

    def __init__(self, kit, client):
        self.kit, self.client, self.name = kit, client, f"h{next(NUMBERS)}"
        self.key = TopicPartition(self.name, 0)
        self.create()

    def create(self):
        self.kit.create_topic(self.name, 1)
        self.start, self.end, self.finished = 0, 0, set()

    def recreate(self):
        records = self.end
        self.kit.delete_topic(self.name)
        self.create()
        self.write(records)

    def write(self, records):
        for _ in range(records):
            self.end = self.kit.produce(self.name, "v").offset + 1

    def write_transactions(self, transactions):
        """Takes pairs of a number of records and whether they are committed. Sets the offsets of each kind."""
        name, self.aborted, self.markers = self.name, set(), set()
        settings = {"bootstrap.servers": self.kit.bootstrap_servers, "transactional.id": name, "retry.backoff.ms": 10}
        producer = Producer(settings | {"linger.ms": 0})
        producer.list_topics(name, 60)
        producer.init_transactions(60)
        for records, is_committed in transactions:
            producer.begin_transaction()
            for _ in range(records):
                producer.produce(name, "v")
            assert producer.flush(60) == 0
            (producer.commit_transaction if is_committed else producer.abort_transaction)(60)
            self.aborted |= set() if is_committed else set(range(self.end, self.end + records))
            self.markers.add(self.end + records)
            self.end += records + 1
        self.kit.records(name)  # waits for the markers

    def delete_before(self, offset):
        eventually(lambda: admin.delete_records(self.client, {self.key: offset}) == {self.key: offset})
        self.start = offset

    @property
    def unread(self):
        return set(range(self.start, self.end)) - self.finished

    def join(self, kind):
        """Adds a member to the group. A classic group admits one that uses the consumer protocol."""
        name = self.name
        topology = streams.Topology(0, [streams.Subtopology("0", [name])])
        tasks = {"active_tasks": [], "standby_tasks": [], "warmup_tasks": [], "process_id": "p"}
        joins = {
            "consumer": ConsumerGroupHeartbeatRequest(name, "m", 0, None, None, 60_000, [name], topic_partitions=[]),
            "streams": streams.StreamsGroupHeartbeatRequest(
                name, "m", 0, rebalance_timeout_ms=60_000, topology=topology, **tasks
            ),
            "share": ShareGroupHeartbeatRequest(name, "m", 0, subscribed_topic_names=[name]),
        }
        self._join = joins.get(kind, joins["consumer"])
        assert not self.client.send_to_coordinator(self._join, name).error_code

    def leave(self):
        assert not self.client.send_to_coordinator(type(self._join)(self.name, "m", -1), self.name).error_code

    def create_group(self, kind):
        self.kind, name = kind, self.name
        if kind != "classic":
            self.join(kind)
            self.leave()
        if kind == "share":
            topic = alter.AlterShareGroupOffsetsRequestTopic(name, [alter.AlterShareGroupOffsetsRequestPartition(0, 0)])
            request = alter.AlterShareGroupOffsetsRequest(name, [topic])
            eventually(
                lambda: any(
                    not entry.partitions[0].error_code
                    for entry in self.client.send_to_coordinator(request, name).responses
                )
            )

    def finish(self, wanted):
        """Lets the group finish these records. Only a share group may leave out earlier ones."""
        if self.kind == "share":
            self._share_fetch(wanted)
        else:
            offsets.commit(self.client, self.name, {self.key: max(wanted) + 1})
        self.finished |= set(wanted)

    def read(self, isolation="read_committed"):
        """Returns the offsets that a consumer gets. A share group has its own isolation level."""
        if self.kind == "share":
            self.write(1)
            return self._share_fetch(()) - {self.end - 1}
        settings = {"group.id": self.name, "enable.partition.eof": True, "enable.auto.commit": False}
        settings |= {"bootstrap.servers": self.kit.bootstrap_servers, "fetch.wait.max.ms": 5, "log_level": 0}
        with closing(Consumer(settings | {"isolation.level": isolation})) as consumer:
            consumer.assign([Assigned(self.name, 0)])
            received = set()
            while not (record := consumer.poll(60)).error():
                received.add(record.offset())
            assert record.error().code() == KafkaError._PARTITION_EOF
            return received

    def _share_fetch(self, accepted):
        """Acquires all available records, of which there must be one. Releases those that are not `accepted`."""
        with self.client.clone() as client:  # the leader caches a group's state until its consumers disconnect
            return self._acquire_and_acknowledge(client, accepted)

    def _acquire_and_acknowledge(self, client, accepted):
        [topic] = client.metadata([self.name]).topics
        leader, member = topic.partitions[0].leader_id, f"m{next(NUMBERS)}"
        wanted = [share_fetch.FetchTopic(topic.topic_id, [share_fetch.FetchPartition(0)])]
        request = share_fetch.ShareFetchRequest(self.name, member, 0, 100, 1, 10**6, 500, 500, topics=wanted)

        def acquire():
            entries = [entry for own in client.send(request, leader).responses for entry in own.partitions]
            spans = [span for entry in entries for span in entry.acquired_records]
            return [offset for span in spans for offset in range(span.first_offset, span.last_offset + 1)]

        acquired = eventually(acquire)
        batches = [
            share_acknowledge.AcknowledgementBatch(n, n, [ACCEPT if n in accepted else RELEASE]) for n in acquired
        ]
        done = [
            share_acknowledge.AcknowledgeTopic(topic.topic_id, [share_acknowledge.AcknowledgePartition(0, batches)])
        ]
        response = client.send(share_acknowledge.ShareAcknowledgeRequest(self.name, member, -1, topics=done), leader)
        assert response.responses[0].partitions[0].error_code == ErrorCode.NONE
        return set(acquired)


def is_accepted(kit, endpoint, *arguments):
    try:
        kit._call(endpoint, *arguments)
    except LookupError as error:
        if not re.search("Nothing was changed|active member", str(error)):
            raise
        return False
    return True


MOVERS = [("page", kind) for kind in ("share", "classic", "share", "consumer", "share", "streams")]
MOVERS += [("command", kind) for kind in ("share", *KINDS)]


@pytest.mark.parametrize("seed", seeds(33))
def test_a_group_reads_what_the_preview_of_a_move_has_shown(kit, history, command, seed):
    random, name, (front, kind) = Random(seed), history.name, MOVERS[seed % len(MOVERS)]
    history.write(random.randint(8, 12))
    history.create_group(kind)
    history.finish(
        [*range(random.randint(3, 5)), *(random.sample(range(6, 8), random.randint(0, 2)) * (kind == "share"))]
    )
    history.write(random.randint(0, 3))
    history.delete_before(random.randint(0, 2))
    unread, end, first = history.unread, history.end, min(history.unread)
    by = random.choice([None, None, random.choice([-20, -2, -1, 1, 2, 20])])
    to = random.choice(["start", "start", "end", "4", "-2", "99999", "2098-01-01"])
    if by is None:
        target = {"start": history.start, "4": 4, "-2": end - 2}.get(to, end)
    else:
        target = min(max(first + by, history.start), end)
    change = ("none", "write", "read", "trim", "trim", "write", "recreate", "join")[seed % 8]
    is_outdated = change in ("read", "recreate", "join") or (change == "trim" and min(first, target) == history.start)

    def meanwhile():
        {
            "none": lambda: None,
            "write": lambda: history.write(2),
            "trim": lambda: history.delete_before(history.start + 1),
            "read": lambda: history.finish([max(unread) if kind == "share" else first]),
            "recreate": history.recreate,
            "join": lambda: history.join(kind),
        }[change]()

    if front == "page":
        plan = kit._call(changing.plan_shift, name, by) if by else kit._call(changing.plan_offsets, name, to)
        described = kit._call(detail.group_detail, name)
        assert (described.summary.type, described.partitions[0].offset, described.deleted) == (kind, first, 0)
        meanwhile()
        is_done = is_accepted(kit, changing.set_offsets, name, plan.offsets, tuple(plan.moves))
        shown, warnings = (plan.moves[0].again, plan.moves[0].skipped), " ".join(plan.warnings)
    else:
        report = json.loads(command(f"groups {name} --json")[1])
        assert (report["type"], report["partitions"][0]["committed"], report["lag"]) == (kind, first, len(unread))
        is_done, warnings = command(f"groups reset {name} {f'--shift-by={by}' if by else f'--to={to}'}", meanwhile)
        counts = (re.search(rf"(\d+) records? would be {verb}", warnings) for verb in ("read again", "skipped"))
        shown = tuple(int(match[1]) if match else 0 for match in counts)
    assert is_done != is_outdated
    if change == "join":
        history.leave()
    assert ("at the end" in warnings) == (by == 20 or (by is None and to in ("99999", "2098-01-01")))
    if is_done:
        received = history.read()
        assert shown == (len(received & history.finished), len(unread - received))
        assert received >= set(range(end, end + 2 * (change == "write")))
    elif change != "recreate":
        expected = history.unread  # read() may add a record
        assert history.read() == expected


@pytest.mark.parametrize("seed", seeds(6))
def test_lags_and_previews_fit_the_isolation_level(kit, history, command, seed):
    random, name, front = Random(seed), history.name, ("page", "command")[seed % 2]
    own_level = (None, "read_uncommitted", "read_committed")[seed % 3]
    history.write_transactions([(2, True), *((random.randint(1, 3), random.random() < 0.5) for _ in range(3))])
    written = set(range(history.end)) - history.markers
    visible = {"read_uncommitted": written, "read_committed": written - history.aborted}
    history.create_group("share" if own_level else "classic")
    if own_level == "read_committed":
        admin.alter_configs(history.client, ConfigResourceType.GROUP, name, {"share.isolation.level": own_level})
    if own_level:
        released = random.sample(sorted(visible[own_level]), random.randint(1, 2))
        # A client acknowledges a marker as a gap, but may stop before it has fetched the last one.
        history.finish(set(range(history.end - (seed % 5 == 4))) - set(released))
    else:
        history.finish(range(random.randint(1, history.end - 2)))
    lag = {"records": len(visible[own_level or "read_committed"] - history.finished), "is_exact": True, "held_back": 0}
    by, to = random.choice([-2, -1, 1, 1, 2, None, None, None]), random.choice(["start", "end", "4"])
    if front == "page":
        plan = kit._call(changing.plan_shift, name, by) if by else kit._call(changing.plan_offsets, name, to)
        assert kit._call(detail.group_detail, name).summary.unread._asdict() == lag
        assert f"group {name}: Empty, {lag['records']} behind" in kit._call(kit_report._about_group, name)
        if is_moved := bool(plan.offsets):
            kit._call(changing.set_offsets, name, plan.offsets)
        [move] = plan.moves
        shown = [(effect.again, effect.skipped) for effect in (move, move.if_committed or move)]
    else:
        assert json.loads(command(f"groups {name} --json")[1])["unread"] == lag
        is_done, output = command(f"groups reset {name} {f'--shift-by={by}' if by else f'--to={to}'}")
        assert (is_done, "too high" in output) == (True, False)
        pattern = r"(\d+) records? would be {}(?: \((\d+) with read_committed)?"
        matches = [re.search(pattern.format(verb), output) for verb in ("read again", "skipped")]
        shown = [tuple(int(match[n] or match[1]) if match else 0 for match in matches) for n in (1, 2)]
        is_moved = "Moved" in output
    if not is_moved:
        assert shown == [(0, 0)] * 2
        return
    for level, (again, skipped) in zip([own_level] * 2 if own_level else visible, shown, strict=True):
        received = history.read(level) & written  # a share consumer also acquires markers
        assert (again, skipped) == (len(received & history.finished), len(visible[level] - history.finished - received))
        assert by is None or skipped <= max(by, 0)


def test_a_share_group_has_finished_the_aborted_records_that_its_leader_has_skipped(kit, history, command):
    name = history.name
    history.write(2)
    history.create_group("share")
    admin.alter_configs(history.client, ConfigResourceType.GROUP, name, {"share.isolation.level": "read_committed"})
    history.write_transactions([(1, False)])
    history.write(3)
    history.finish([0, 1, 3, 4, 5])  # in one fetch, so that the stored start offset stays before the aborted record
    assert "1 record would be skipped\n" in command(f"groups reset {name} --shift-by=1 --dry-run")[1]
    [move] = kit._call(changing.plan_shift, name, 1).moves
    assert (move.old, move.new, move.again, move.skipped) == (6, 7, 0, 1)


@pytest.mark.parametrize("seed", seeds(9))
def test_only_the_topic_that_the_preview_has_shown_is_deleted(kit, history, command, seed):
    random, name, front = Random(seed), history.name, ("page", "delete", "purge")[seed % 3]
    history.write(records := random.choice([0, 3]))
    change = random.choice(["none", "write", "write", "recreate", "trim" if records else "write"])
    meanwhile = {
        "none": lambda: None,
        "write": lambda: history.write(2),
        "recreate": history.recreate,
        "trim": lambda: history.delete_before(1),
    }[change]
    if front == "page":
        shown = kit._call(topic_api.list_matching_topics, name)
        assert [row.readable.records for row in shown] == [records]
        meanwhile()
        if is_done := is_accepted(kit, topic_api.check_preview, {row.name: row.basis for row in shown}):
            kit._call(topic_api.remove_topic, name)
    else:
        is_done, output = command(f"topics {front} {random.choice(['', '--match'])} {name}", meanwhile)
        assert re.findall(r"Deleted .*?(\d+) record", output) == [str(history.end)] * is_done
    assert is_done == (change == "none" or (change == "write" and records > 0))
    if is_done and front != "purge":
        eventually(lambda: name not in kit.topics())
    else:
        assert len(kit.records(name)) == (0 if is_done else history.end - history.start)


@pytest.mark.parametrize("seed", seeds(8))
def test_a_topic_is_deleted_only_if_the_preview_has_shown_its_groups(kit, history, command, seed):
    random, name, kind = Random(seed), history.name, KINDS[seed % 4]
    history.write(6)

    def read():
        history.create_group(kind)
        history.finish(range(2))

    if is_shown := seed % 3 == 2:
        read()
    meanwhile = (lambda: history.finish([2])) if is_shown else random.choice([read, lambda: history.join(kind)])
    if seed // 4 % 2:
        shown = kit._call(topic_api.preview_topic, name)
        meanwhile()
        assert is_accepted(kit, topic_api.check_preview, {name: shown.basis}) == is_shown
    else:
        is_done, output = command(f"topics delete {random.choice(['', '--match'])} {name}", meanwhile)
        assert (is_done, f"read by {name}" in output, "began to read" not in output) == (is_shown,) * 3
        eventually(lambda: (name not in kit.topics()) == is_done)


@pytest.mark.parametrize("seed", seeds(12))
def test_only_the_offsets_that_the_preview_has_shown_are_deleted(history, command, seed):
    random, name, kind, change = Random(seed), history.name, KINDS[seed % 4], ("write", "read", "join")[seed % 3]
    history.write(6)
    history.create_group(kind)
    history.finish(range(2))
    meanwhile = {
        "write": lambda: history.write(1),
        "read": lambda: history.finish([2, 3]),
        "join": lambda: history.join(kind),
    }[change]
    is_done, _ = command(
        f"groups delete {random.choice(['', '--match'])} {name} {random.choice(['', f'--topic {name}'])}", meanwhile
    )
    assert is_done == (change == "write")
    if change == "join":
        history.leave()
    if is_done:
        exists, output = command(f"groups {name} --json")
        assert not exists or json.loads(output)["partitions"] == []
    else:
        expected = history.unread  # read() may add a record
        assert history.read() == expected


def test_no_count_is_claimed_if_the_state_of_a_share_group_is_denied(kit, history, command):
    name = history.name
    history.write(6)
    history.create_group("share")
    history.finish([0, 1, 4])
    with kit.fail("ReadShareGroupState", "CLUSTER_AUTHORIZATION_FAILED"):
        assert "may have finished records after its offsets" in command(f"groups {name}")[1]
        is_done, output = command(f"groups reset {name} --shift-by 1")
        assert (is_done, "Use --to" in output) == (False, True)
        is_done, output = command(f"groups reset {name} --to 3")
        assert (is_done, "would be" in output, "number of records is unknown" in output) == (True, False, True)
    assert history.read() == {3, 4, 5}


@pytest.mark.slow
def test_a_reset_is_rejected_if_the_topic_has_got_more_partitions(kit, command):
    name = kit.create_topic(partitions=1)
    grow = ["topics", "alter", name, "-p", "2", "-b", kit.bootstrap_servers]
    has_succeeded, output = command(f"groups reset {name} {name} --to start", lambda: main(grow))
    assert (has_succeeded, "partitions have been added" in output, kit.committed(name, name)) == (False, True, {})
