"""The checks without assertions, on histories: each bug gets its warning, and what only resembles it gets none."""

from collections import defaultdict

import pytest

from pykbroker.ids import TopicPartition
from pykbroker.record.builder import build_batch
from pykbroker.workbench.serde.record import Record
from pykbroker.workbench.shake.observation.baseline import Baseline, Stay, by_current_name
from pykbroker.workbench.shake.observation.clean_run import damage_in_clean_run
from pykbroker.workbench.shake.observation.damage import damage_under_mishap, unreported_loss
from pykbroker.workbench.shake.observation.early_commits import early_commits
from pykbroker.workbench.shake.observation.evidence import Evidence, Stored
from pykbroker.workbench.shake.observation.findings import findings
from pykbroker.workbench.shake.observation.history import Attendance, Commit, Delivery, History, Start, Write, note_use

ORDERS = TopicPartition("orders", 0)
CLEAN = "@0 0-3 a c1 b c2 c c3"
STAYS = Stay(None, False)


def evidence(script, clean=None, *, orders="abc", stay=STAYS, service=None):
    """Returns the run of a group that reads `orders`. The steps of `script`:

    @1 joins and fetches from offset 1, and 1-3 delivers those offsets. c2 commits offset 2, and t2 does so in a
    transaction. Other steps write that value to bills: a! is refused, a? is stored but gets an error, a/x has a header,
    and dead:a goes to another topic. At `wait`, a wait of the kit returns. The group reads and commits all records of
    the topics whose names begin with "retry".
    """
    history, offsets = History(topics=["orders"], written_by_test={"orders"}, attendance={"g": Attendance()}), {}
    history.declared, logs = service, defaultdict(list)
    logs["orders"] = [Record("orders", 0, offset, None, value.encode(), [], 1) for offset, value in enumerate(orders)]
    for step in script.split():
        tick = history.next_tick()
        if step == "wait":
            history.waited_tick = tick
        elif step[0] == "@":
            history.starts.append(Start(tick, "g", ORDERS, int(step[1:]), tick))
        elif step[0].isdigit():
            history.deliveries.append(Delivery(tick, ORDERS, 0, *map(int, step.split("-")), True, frozenset("g")))
        elif step[0] in "ct" and step[1:].isdigit():
            offsets = {ORDERS: int(step[1:])}
            history.moves.append(Commit(tick, "g", offsets, True, step[0] == "t", None))
        else:
            topic, _, text = step.rstrip("!?").rpartition(":")
            (value, _, header), topic = text.encode().partition(b"/"), topic or "bills"
            headers, error = [("h", header)] if header else [], "E" if step[-1] in "!?" else None
            data = bytes(build_batch([(None, value, headers, 1)]))
            history.writes.append(Write(tick, TopicPartition(topic, 0), 1, 1, 1, data, -1, False, error))
            history.written[topic] += error is None
            note_use(history.topics, topic)
            logs[topic] += [] if step[-1] == "!" else [Record(topic, 0, len(logs[topic]), None, value, headers, 1)]
    for partition in (TopicPartition(topic, 0) for topic in logs if topic.startswith("retry")):
        history.starts.append(Start(0, "g", partition, 0, 0))
        offsets = offsets | {partition: len(logs[partition.topic])}
    baseline = None
    if clean:
        run = evidence(clean, orders=orders, service=service)
        baseline = Baseline({topic: run.checksums(topic) for topic in run.history.topics}, {"g": stay}, run.outputs)
    return Evidence(history, {topic: Stored(1, records) for topic, records in logs.items()}, {"g": offsets}, baseline)


def kinds(damage):
    return " ".join(each.kind for each in damage)


@pytest.mark.parametrize(
    ("script", "clean", "expected"),
    [
        pytest.param("@0 0-3 a @0 0-3 a c1 b c c3", CLEAN, "written-twice", id="processed again"),
        pytest.param("@0 0-3 a @0 0-3 c1 b c c3", CLEAN, "", id="deduplicated"),
        pytest.param("@0 0-3 a? a b c c3", None, "written-twice", id="retried"),
        pytest.param("@0 0-3 w @0 0-3 x y z c3", CLEAN, "written-twice", id="processed again, with random values"),
        pytest.param("@0 0-3 a/1 @0 0-3 a/2 b c c3", CLEAN, "written-twice", id="processed again, with a trace id"),
        pytest.param("@0 0-3 x @0 0-3 x x c3", "@0 0-3 x x x c3", "", id="equal in the clean run too"),
        pytest.param("@0 0-3 y @0 0-3 y y c3", "@0 0-3 x x x c3", "", id="equal and random"),
        pytest.param("@0 0-3 x x x x c3", "@0 0-3 x x c3", "", id="more heartbeats in a longer run"),
        pytest.param("@0 0-3 a c c3", CLEAN, "never-written", id="committed without output"),
        pytest.param("@0 0-3 c3", CLEAN, "never-written", id="no output at all"),
        pytest.param("@0 0-3 x y c3", CLEAN, "never-written", id="one of the random values is missing"),
        pytest.param("@0 0-3 a @0 0-3 a c c3", CLEAN, "never-written written-twice", id="as many, but one is missing"),
        pytest.param("@0 0-3 a c1", CLEAN, "", id="stopped early"),
        pytest.param("@0 0-3 abc c3", "@0 0-3 a bc c3", "", id="combined differently"),
        pytest.param("@0 0-3 a b! c c3", CLEAN, "committed-unwritten", id="refusal ignored"),
        pytest.param("@0 0-3 a b! c c3", None, "committed-unwritten", id="refusal ignored, in a replay"),
        pytest.param("@0 0-3 a! c1", CLEAN, "committed-unwritten", id="refusal ignored, and stopped early"),
        pytest.param("@0 0-3 a b! c1", CLEAN, "", id="stopped at the refusal"),
        pytest.param("@0 0-3 a b! b c c3", CLEAN, "", id="sent again"),
        pytest.param("@0 0-3 w x! y z c3", CLEAN, "", id="sent again with a new id"),
        pytest.param("@0 0-3 a b! dead:b c c3", CLEAN, "", id="sent to a dead-letter topic"),
        pytest.param("@0 0-3 a b! dead:b c c3", None, "", id="sent to a dead-letter topic, in a replay"),
        pytest.param("a! b", None, "unreported-loss", id="a producer moves on"),
        pytest.param("@0 0-3 c1 @3", None, "skipped-input", id="resumed at its old position"),
        pytest.param("@0 0-1 @3", None, "skipped-input", id="reset to the end"),
        pytest.param("@0 0-3 c1 @1 1-3", None, "", id="resumed at the commit"),
        pytest.param("@0 0-3 c1 @3 1-3", None, "", id="a stale fetch before the seek"),
        pytest.param("@3", None, "", id="began at the end"),
        pytest.param("@0 0-3 a c1 b @2 2-3 c c3", CLEAN, "", id="stores its own position"),
    ],
)
def test_damage_under_a_mishap(script, clean, expected):
    assert kinds(damage_under_mishap(evidence(script, clean))) == expected


def test_copies_of_input_that_the_test_has_fed_twice_are_not_blamed_on_the_service():
    run = evidence("@0 0-4 a a b c @0 0-4 c4", orders="aabc")
    run.baseline = evidence(CLEAN, CLEAN).baseline
    assert damage_under_mishap(run) == []


@pytest.mark.parametrize(
    ("script", "stay", "absent_seconds", "is_absent_in_wait", "knows_removal", "expected"),
    [
        pytest.param("@0 0-3 a", STAYS, 0, False, True, "left-group", id="it stayed in the clean run"),
        pytest.param("@0 0-3 a", Stay(0, False), 0.5, True, True, "left-group", id="gone while the test waited"),
        pytest.param("@0 0-3 a", Stay(0, False), 9, False, True, "left-group", id="gone long before the end"),
        pytest.param("@0 0-3 a", Stay(0, False), 0.1, False, True, "", id="closed by the test"),
        pytest.param("@0 0-3 a", Stay(0.1, True), 9, True, True, "", id="ends by itself in the clean run too"),
        pytest.param("@0 0-3 a", STAYS, 1, True, False, "", id="timed out before it learned of its removal"),
        pytest.param(CLEAN, STAYS, 1, True, True, "", id="nothing is left to do"),
    ],
)
def test_a_consumer_that_has_left(script, stay, absent_seconds, is_absent_in_wait, knows_removal, expected):
    run = evidence(script, CLEAN, stay=stay)
    run.history.attendance["g"] = Attendance(left_at=1.0, learned_at=0.5 if knows_removal else None)
    run.history.absences, run.history.absent_in_waits = {"g": absent_seconds}, {"g"} if is_absent_in_wait else set()
    assert kinds(damage_under_mishap(run, ["g"])) == expected


@pytest.mark.parametrize(
    ("script", "expected"),
    [
        pytest.param(CLEAN, "", id="correct"),
        pytest.param("@0 0-3 c0 c1 c2", "commit-one-short", id="each record's own offset"),
        pytest.param("@0 0-2 c1 2-3 c2", "", id="stopped after two, in two responses"),
        pytest.param("@0 0-3 a b c c2", "commit-one-short", id="one commit after all output"),
        pytest.param("@0 0-3 a c1 b c2", "", id="stopped after two"),
        pytest.param("@0 0-3 a c1 b c2 c", "", id="stopped before the last commit"),
        pytest.param("@0 c0 0-3 c1 c2", "", id="an automatic commit before the first record"),
        pytest.param("@0 0-4 c1 c2 c3", "", id="only a marker follows"),
        pytest.param("@0 0-3 c3 c0 c2", "", id="rewound on purpose"),
        pytest.param("@0 0-3 c1 a c2 b c3 c", "output-after-commit", id="commits first"),
        pytest.param("@0 0-3 b c c3 a", "output-after-commit", id="commits past work in flight"),
        pytest.param("@0 0-3 a c1 b", "", id="output of uncommitted input"),
        pytest.param("@0 0-3 t3 a b c", "", id="in one transaction"),
        pytest.param("x @0 0-3 c3 x", "", id="a topic that is written anyway"),
    ],
)
def test_damage_in_a_clean_run(script, expected):
    assert kinds(damage_in_clean_run(evidence(script))) == expected


@pytest.mark.parametrize(("first_commit", "expected"), [(2, "commit-one-short"), (3, "")])
def test_the_position_in_a_partition_that_was_fetched_but_not_polled_is_not_one_short(first_commit, expected):
    run, other = evidence(f"@0 0-3 c{first_commit}"), TopicPartition("orders", 1)
    run.stored["orders"].committed.append(Record("orders", 1, 0, None, b"d", [], 1))
    run.history.deliveries.append(Delivery(10, other, 0, 0, 1, True))
    run.history.moves.append(Commit(11, "g", {other: 0}, True, False, None))
    run.offsets["g"][other] = 0
    assert kinds(damage_in_clean_run(run)) == expected


@pytest.mark.parametrize(
    ("delivered_at", "absences", "expected"),
    [(0, {}, "partition-uncommitted"), (10, {}, ""), (0, {"g": 0}, "")],
    ids=["forgotten", "received after the last commit", "stopped by the test"],
)
def test_a_partition_without_a_commit(delivered_at, absences, expected):
    run, other = evidence("@0 0-3 c3", "@0 0-3 c3", stay=Stay(None, False, False, True)), TopicPartition("orders", 1)
    run.stored["orders"].committed.append(Record("orders", 1, 0, None, b"d", [], 1))
    run.history.starts.append(Start(0, "g", other, 0, 0))
    run.history.deliveries.append(Delivery(delivered_at, other, 0, 0, 1, True))
    run.history.absences = absences
    assert kinds(damage_under_mishap(run)) == expected


def test_records_that_differ_only_in_headers_are_not_copies():
    script = " ".join(f"x/{number}" for number in range(19))
    assert findings(evidence(f"{script} x/19? x/19")).damage == [
        "Offsets 19 and 20 of bills have the same key, value and headers, written twice."
    ]


@pytest.mark.parametrize(
    ("script", "clean", "is_early"),
    [
        pytest.param("@0 0-3 b c2 a c c3", None, True, id="past a record in flight"),
        pytest.param("@0 0-3 y c2 x c1 z c3", None, True, id="other values, and the commit is taken back"),
        pytest.param("@0 0-3 a! c c3 a b", CLEAN, True, id="only a mishap makes it show"),
        pytest.param("@0 0-3 b a c2 c c3", CLEAN, False, id="waits for the record in flight"),
        pytest.param("@0 0-3 a b c @0 0-3 c3 a b c", CLEAN, False, id="only copies are late"),
        pytest.param("@0 0-3 a b c c3 c1", CLEAN, False, id="a late retry of a commit"),
        pytest.param("@0 0-3 c1 b c2 c x c3", None, False, id="one input gives nothing, and one gives two"),
        pytest.param("@0 0-3 t2 a b c t3", None, False, id="in a transaction"),
    ],
)
def test_a_commit_that_is_ahead_of_the_output(script, clean, is_early):
    assert kinds(early_commits(evidence(script, clean))) == ("output-after-commit" if is_early else "")


@pytest.mark.parametrize(
    ("script", "clean", "is_lost"),
    [
        pytest.param("a!", "a", True, id="the only write"),
        pytest.param("a b!", "a b", True, id="the last write"),
        pytest.param("a b!", None, True, id="in a replay"),
        pytest.param("a b! b", "a b", False, id="sent again"),
        pytest.param("@0 0-3 a c1 b!", CLEAN, False, id="its input is uncommitted"),
    ],
)
def test_a_refused_record_without_input(script, clean, is_lost):
    assert kinds(unreported_loss(evidence(script, clean))) == ("unreported-loss" if is_lost else "")


def test_a_sentence_about_a_commit_names_the_last_record_that_it_covers():
    run = evidence("@0 0-3 a! b c c3", CLEAN)
    run.history.commits = run.history.moves
    assert "After that rejection, group g committed orders through the record at offset 2." in findings(run).damage


def test_what_a_group_has_not_committed_is_said_once():
    run = evidence("@0 0-3 c2")
    run.history.commits, run.history.groups = run.history.moves, ["g"]
    assert findings(run).unfinished == ["Group g has not committed the record at offset 2 of orders."]
    assert findings(run, ["g"]).unfinished == []


def test_only_copies_beyond_those_of_the_clean_run_are_surplus():
    assert [each.offset for each in evidence("@0 0-3 a? a b b b", "@0 0-3 a b b").surplus("bills")] == [1, 4]


def test_a_consumer_that_resumes_where_the_broker_told_it_to_has_skipped_nothing():
    run = evidence("@0 0-3 c2 @3 c3")
    assert kinds(damage_under_mishap(run)) == "skipped-input"
    run.told_offsets = {("g", ORDERS, 3)}
    assert damage_under_mishap(run) == []


def test_random_names_are_paired_in_order_of_use():
    assert by_current_name({"in-1": 1, "log": 2, "out-1": 3}, ["log", "in-2", "out-2"]) == {
        "in-2": 1,
        "log": 2,
        "out-2": 3,
    }
    assert by_current_name({"in-1": 1, "out-1": 3}, ["in-2"]) == {"in-1": 1, "out-1": 3}
