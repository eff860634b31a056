"""The table's rulings on recorded histories, without clients or clocks. evidence() explains the scripts."""

import pytest

from pykbroker.ids import TopicPartition
from pykbroker.workbench.project.service import Service
from pykbroker.workbench.shake.mishaps.evict_before_commit import EvictBeforeCommit
from pykbroker.workbench.shake.observation.clean_run import damage_in_clean_run
from pykbroker.workbench.shake.observation.damage import damage_under_mishap
from pykbroker.workbench.shake.observation.facts import Strike, facts_of, reportable
from pykbroker.workbench.shake.observation.history import Attendance, Commit, Delivery, Start
from pykbroker.workbench.shake.program_errors import with_program_errors
from pykbroker.workbench.shake.runs.doubt import Doubt
from pykbroker.workbench.shake.runs.operations import MishapState
from pykbroker.workbench.shake.runs.plan import undeclared_topics
from pykbroker.workbench.shake.runs.table import TABLE, Fact, Ruling, decide
from tests.workbench.shake.test_shake_damage import CLEAN, ORDERS, STAYS, evidence, kinds

STRICT = Service(groups=("g",), writes=("bills",))
LENIENT = STRICT._replace(duplicates="allowed", restarts=True, dead_letters=("park*",))
FAILED_WRITE, EVICTION = Strike("write-failed", tick=2), Strike("evict-before-commit", 3, ["g"])


def with_output(strike, facts, service, output):
    state = MishapState(strike.name, True, 0, "", "", "", [], False, facts=list(facts))
    return with_program_errors(state, [], service, output)[0].facts


def rulings(run, strike, *, has_waited=True, output=""):
    """Returns the rulings for a test that passes and for one that fails."""
    facts = facts_of(run, strike, damage_under_mishap(run, strike.evicted_groups, has_waited=has_waited))
    facts = with_output(strike, facts, run.history.declared, output)
    return "/".join(decide(run.history.declared, has_passed, facts).ruling for has_passed in (True, False))


def after_leaving(script, service):
    run = evidence(script, CLEAN, service=service)
    run.history.attendance["g"], run.history.absences = Attendance(left_at=0.1, learned_at=0.1), {"g": 0.5}
    return run


CASES = {  # with the rulings without a declaration, with the strict one and with the lenient one
    "lost": (FAILED_WRITE, "@0 0-3 a! b c c3", "warning/broke broke/broke broke/broke"),
    "written again": (FAILED_WRITE, "@0 0-3 a! a b c c3", "passed/doubt passed/broke passed/broke"),
    "dead letter": (FAILED_WRITE, "@0 0-3 a! parked:a b c c3", "doubt/doubt broke/broke passed/allowed"),
    "not committed yet": (FAILED_WRITE, "@0 0-3 a! b c", "doubt/doubt doubt/broke doubt/doubt"),
    "written twice": (EVICTION, "@0 0-3 a @0 0-3 a b c c3", "warning/broke broke/broke allowed/allowed"),
    "charged twice": (EVICTION, "@0 0-3 a @0 0-3 b c c3 wait", "passed/warning passed/broke passed/allowed"),
    "written twice and lost": (EVICTION, "@0 0-3 a @0 0-3 a c c3", "warning/broke broke/broke broke/broke"),
    "other values": (EVICTION, "@0 0-3 a @0 0-3 x c c3 wait", "passed/broke passed/broke passed/doubt"),
    "no damage": (Strike("small-fetches"), CLEAN, "passed/broke passed/broke passed/broke"),
}


@pytest.mark.parametrize(("strike", "script", "expected"), CASES.values(), ids=CASES)
def test_the_declaration_decides(strike, script, expected):
    runs = (evidence(script, CLEAN, service=service) for service in (None, STRICT, LENIENT))
    assert [rulings(run, strike) for run in runs] == expected.split()


@pytest.mark.parametrize("topic", ["reminders", "deadlines"])
@pytest.mark.parametrize(("service", "expected"), [(None, "warning/broke"), (LENIENT, "broke/broke")])
def test_the_name_of_a_topic_excuses_no_loss(topic, service, expected):
    run = evidence(f"@0 0-3 a! {topic}:a b c c3", f"@0 0-3 a {topic}:a b c c3", service=service)
    assert rulings(run, FAILED_WRITE) == expected


@pytest.mark.parametrize(
    ("name", "output", "expected"),
    [
        ("write-failed", "", "warning/warning warning/broke warning/warning"),
        ("write-failed", "KafkaError{code=UNKNOWN,val=-1}", "doubt/doubt warning/broke doubt/doubt"),
        ("write-outage", "%3|1.0|REQERR| Not enough in-sync replicas", "warning/broke warning/broke warning/broke"),
        ("write-outage", "Local: Message timed out", "doubt/doubt warning/broke doubt/doubt"),
    ],
)
def test_a_producer_that_drops_a_record_never_passes(name, output, expected):
    runs = (evidence("a! b", "a b", service=service) for service in (None, STRICT, LENIENT))
    assert [rulings(run, Strike(name, awaits_retry=True), output=output) for run in runs] == expected.split()


@pytest.mark.parametrize(("ended_at", "closed_at", "expected"), [(5, 6, "broke"), (5, 1, "doubt"), (1, 6, "doubt")])
def test_a_restart_excuses_a_dropped_reply_only_if_the_service_may_have_stopped(ended_at, closed_at, expected):
    run = evidence("0-3 a! b c", "0-3 a b c", service=LENIENT._replace(groups=()))
    run.history.attendance.clear()
    strike = FAILED_WRITE._replace(ended_at=ended_at, closed_at=closed_at)
    assert rulings(run, strike, output="UnknownError") == f"doubt/{expected}"


@pytest.mark.parametrize(
    ("failure", "expected"),
    [
        ("Traceback:\n  commit()\ncimpl.KafkaException: KafkaError{code=UNKNOWN_MEMBER_ID,val=25}\n", "broke"),
        ('Exception in thread "main" CommitFailedException: no\n\tat Main.main', "broke"),
        ("kafka.errors.CommitFailedError: logged by close()\nAssertionError: assert None == 3", "doubt"),
        ("TimeoutError: group g has a lag of 2, and its last commit got UNKNOWN_MEMBER_ID", "doubt"),
    ],
)
def test_a_crash_at_the_last_commit_is_not_taken_for_the_commit_of_close(failure, expected):
    facts = with_output(EVICTION, [Fact.AT_CLOSE, Fact.LATE, Fact.UNFINISHED], STRICT, failure)
    assert decide(STRICT, False, facts).ruling == expected


@pytest.mark.parametrize(
    ("strike", "script", "undeclared"),
    [(EVICTION, "@0 0-3 a", "warning/broke"), (FAILED_WRITE, "@0 0-3 a!", "doubt/doubt")],
)
def test_a_service_may_stop_only_if_it_restarts(strike, script, undeclared):
    found = [rulings(after_leaving(script, service), strike) for service in (None, STRICT, LENIENT)]
    assert found == [undeclared, "broke/broke", "allowed/allowed"]


@pytest.mark.parametrize(("script", "expected"), [("@0 0-3 a b c", "doubt"), ("@0 0-3 a b c c3", "passed")])
def test_a_consumer_that_the_test_may_have_closed_passes_only_if_it_has_finished(script, expected):
    run = evidence(script, CLEAN, stay=STAYS._replace(absent_seconds=0.1), service=STRICT)
    run.history.attendance["g"], run.history.absences = Attendance(left_at=0.1, learned_at=0.1), {"g": 0.5}
    assert rulings(run, EVICTION).startswith(expected)


def test_a_consumer_that_had_no_time_to_return_is_a_doubt():
    run = after_leaving("@0 0-3 a", STRICT)
    assert rulings(run, EVICTION._replace(seconds=3, ended_at=10), has_waited=False) == "doubt/doubt"
    assert "did not return" not in damage_under_mishap(run, ["g"], has_waited=False)[0].text


@pytest.mark.parametrize(("script", "expected"), [("parked:a! b c c3", "broke/broke"), ("parked:a!", "doubt/doubt")])
def test_a_dead_letter_is_lost_if_its_input_is_committed(script, expected):
    run = evidence(f"@0 0-3 {script}", "@0 0-3 parked:a b c c3", service=LENIENT)
    assert rulings(run, FAILED_WRITE) == expected


@pytest.mark.parametrize(
    ("strike", "script", "restarts", "left_at", "expected"),
    [
        (FAILED_WRITE, "@0 0-3 a!", True, 1, "allowed"),
        (FAILED_WRITE, "@0 0-3 a!", True, 9, "doubt"),
        (EVICTION, "@0 0-3 a @0 0-3 b c", False, 1, "doubt"),
        (EVICTION, "@0 0-3 a @0 0-3 b c", False, 9, "broke"),
    ],
)
def test_no_declaration_allows_a_service_to_hang(strike, script, restarts, left_at, expected):
    stay, service = STAYS._replace(has_committed_all=True), LENIENT._replace(restarts=restarts)
    run = evidence(script, CLEAN, stay=stay, service=service)
    run.history.attendance["g"].left_at = left_at
    assert rulings(run, strike).endswith(f"/{expected}")


@pytest.mark.parametrize(("again", "expected"), [("", "passed/doubt"), ("@0 0-3", "passed/broke")])
def test_a_failed_commit_may_explain_an_exit_but_no_forbidden_duplicate(again, expected):
    run = evidence(f"@0 0-3 a {again} b c c3", CLEAN, service=STRICT._replace(restarts=True))
    run.history.commits.append(Commit(3, "g", {ORDERS: 1}, True, False, "COORDINATOR_LOAD_IN_PROGRESS"))
    assert rulings(run, Strike("coordinator-loading", 3)) == expected


def test_a_group_with_a_random_name_is_recognized_although_the_tests_reader_never_starts():
    run = evidence("@0 0-3 a", CLEAN, service=STRICT._replace(groups=("g*",)))
    run.baseline = run.baseline._replace(groups={"g-4711": STAYS, "reader": STAYS})
    assert run.clean_groups == {"g": STAYS}


def test_an_output_that_is_not_declared_is_named():
    assert undeclared_topics(evidence("setup:a @0 0-3 a audit:a parked:b", service=LENIENT).history) == ["audit"]


def test_a_retry_that_the_clean_run_has_too_allows_no_failure():
    run = evidence("@0 0-3 a 1-3 b c c3", CLEAN, service=LENIENT)
    run.baseline = run.baseline._replace(redelivered=2)
    assert rulings(run, Strike("small-fetches")) == "passed/broke"


def test_an_allowed_duplicate_hides_no_other_damage():
    run = evidence("@0 0-1 a @0 0-1 a @3", CLEAN, service=LENIENT)
    damage = damage_under_mishap(run)
    assert kinds(damage) == "skipped-input written-twice"
    assert kinds(reportable(LENIENT, damage, facts_of(run, EVICTION, damage))) == "skipped-input"


@pytest.mark.parametrize(
    ("name", "script", "ended_at", "expected"),
    [
        ("delivery-pause", "@0 0-1 a c1", 1, "broke"),
        ("delivery-pause", "@0 0-1 a c1", 2, "doubt"),
        ("delivery-pause", "@0 0-1 a c1", 30, "broke"),
        ("slow-first-join", "", 2.5, "broke"),
        ("slow-first-join", CLEAN, 2.5, "doubt"),
    ],
)
def test_a_timeout_that_may_belong_to_the_test_is_a_doubt(name, script, ended_at, expected):
    strike = Strike(name, seconds=3, ended_at=ended_at)
    assert rulings(evidence(script, CLEAN, service=STRICT), strike) == f"passed/{expected}"


@pytest.mark.parametrize("service", [None, LENIENT])
def test_a_watching_group_neither_commits_nor_reads_for_the_service(service):
    run = evidence("@0 0-3 a b c", service=service)
    run.history.deliveries.append(Delivery(2, ORDERS, 5, 0, 3, True, frozenset(["watcher"])))
    run.history.moves.append(Commit(2, "watcher", {ORDERS: 3}, True, False, None))
    assert (damage_in_clean_run(run), run.redelivered) == ([], 0)


@pytest.mark.parametrize("service", [None, STRICT])
def test_a_second_input_topic_is_no_output(service):
    run, payments = evidence("@0 0-3 c3 payments:x", service=service), TopicPartition("payments", 0)
    run.history.starts.append(Start(9, "g", payments, 0, 9))
    run.history.deliveries.append(Delivery(10, payments, 0, 0, 1, True, frozenset("g")))
    assert (run.outputs, damage_in_clean_run(run)) == ([], [])


def test_each_row_can_decide_and_no_failed_test_passes():
    for index, row in enumerate(TABLE):
        assert not any(earlier.facts <= row.facts for earlier in TABLE[:index])
        assert decide(None, False, row.facts).ruling is not Ruling.PASSED
        assert row.ruling is not Ruling.DOUBT or isinstance(row.reason, Doubt)
    assert decide(STRICT, False, [Fact.CUT_BATCH]).ruling is Ruling.WARNING


def test_no_failure_is_allowed_if_the_records_could_not_be_checked():
    for row in TABLE:
        if row.ruling is Ruling.ALLOWED:
            assert decide(LENIENT, False, {*row.facts, Fact.UNCHECKED}).reason is Doubt.NOT_CHECKED


@pytest.mark.parametrize("rest", ["b c c3", "c3"])
@pytest.mark.parametrize(("again", "expected"), [("parked:a/2", "broke/broke"), ("", "passed/broke")])
def test_a_dead_letter_that_is_written_twice_is_a_duplicate(rest, again, expected):
    service = STRICT._replace(dead_letters=("parked",))
    run = evidence(f"@0 0-3 parked:a/1 @0 0-3 {again} {rest} wait", f"@0 0-3 parked:a/0 {rest}", service=service)
    assert rulings(run, EVICTION) == expected


@pytest.mark.parametrize(("service", "expected"), [(None, [1, 4]), (LENIENT, [1, 2, 4])])
def test_a_commit_is_tried_for_each_declared_output(service, expected):
    history = evidence("@0 0-4 parked:a c1 b c2 c c3 parked:d c4", orders="abcd", service=service).history
    history.groups, history.commits = ["g"], history.moves
    assert [options["nth"] for options in EvictBeforeCommit.plan(history)] == expected


@pytest.mark.parametrize("restarts", [False, True])
@pytest.mark.parametrize(
    ("script", "expected"),
    [
        pytest.param("@0 0-3 wait", "doubt", id="never delivered again"),
        pytest.param("@0 0-3 wait @0 0-3 c3", "doubt", id="delivered again after the last wait"),
        pytest.param("@0 0-3 x @0 0-3 c3", "doubt", id="no wait"),
        pytest.param("@0 0-3 wait @0 0-3 c3 wait", "passed", id="delivered again before a wait returned"),
        pytest.param("@0 0-3 wait c3", "passed", id="nothing is left to repeat"),
    ],
)
def test_an_assertion_that_may_precede_a_forbidden_redelivery_is_a_doubt(script, expected, restarts):
    services = (STRICT._replace(restarts=restarts), LENIENT, None)
    found = [rulings(evidence(script, "@0 0-3 c3", service=service), EVICTION).split("/")[0] for service in services]
    assert found == [expected, "passed", "passed"]


def test_a_restart_does_not_allow_a_redelivery_that_the_test_has_not_seen():
    assert rulings(after_leaving("@0 0-3 a", STRICT._replace(restarts=True)), EVICTION) == "doubt/allowed"


@pytest.mark.parametrize(("tick", "expected"), [(3, "doubt"), (9, "passed")])
def test_a_test_that_reads_the_later_output_has_waited_for_the_redelivery(tick, expected):
    run = evidence("@0 0-3 a @0 0-3 b c c3", CLEAN, service=STRICT)
    run.history.deliveries.append(Delivery(tick, TopicPartition("bills", 0), 5, 0, 1, True))
    assert rulings(run, EVICTION).startswith(expected)


RETRYING = LENIENT._replace(writes=("bills", "retry*"))


@pytest.mark.parametrize(
    ("script", "clean", "expected"),
    [
        pytest.param("parked:b! 1-3 c3", "parked:b c3", "passed", id="read again"),
        pytest.param("a parked:b! 1-3 b c c3", "a parked:b c c3", "passed", id="read again, with output"),
        pytest.param("parked:b! c1 1-3 c3", "parked:b c3", "passed", id="commits the earlier input first"),
        pytest.param("parked:x! 1-3 c3", "parked:x c3", "passed", id="the dead letter has another value"),
        pytest.param("a retry:b! 1-3 b c c3", "a retry:b c c3 b", "passed", id="a retry topic"),
        pytest.param("parked:b! 1-3 c1", "parked:b c3", "doubt", id="read again, but not committed"),
        pytest.param("parked:b! c3", "parked:b c3", "broke", id="not read again"),
        pytest.param("retry:b! c3", "retry:b c3", "broke", id="a retry topic, not read again"),
        pytest.param("parked:b! 2-3 c3", "parked:b c3", "broke", id="seeks past it"),
        pytest.param("parked:x! c2 2-3 c3", "parked:x c3", "broke", id="commits it and starts again"),
        pytest.param("parked:b! 1-3 parked:b! c3", "parked:b c3", "broke", id="gives up at the second failure"),
        pytest.param("a parked:b! 1-3 c c3", "a parked:b c c3", "broke", id="read again, but skipped"),
    ],
)
def test_a_dead_letter_is_not_lost_if_its_input_is_read_again(script, clean, expected):
    run = evidence(f"@0 0-3 {script}", f"@0 0-3 {clean}", service=RETRYING)
    assert rulings(run, FAILED_WRITE).startswith(expected)


@pytest.mark.parametrize(
    ("strike", "script", "clean"),
    [
        (Strike("write-unconfirmed", 3), "retry:a/1? retry:a/1 retry:a/2", "retry:a/1 retry:a/2"),
        (EVICTION, "retry:a/1 @0 0-3 retry:a/1 retry:a/2", "retry:a/1 retry:a/2"),
        (EVICTION, "retry:a/noon @0 0-3 retry:a/night", "retry:a/morning"),
        (EVICTION, "retry:a1 @0 0-3 retry:a1", "retry:a1 retry:a2"),
    ],
    ids=["a repeated write", "repeated input", "with a time in a header", "with the attempt in the value"],
)
@pytest.mark.parametrize("is_also_written_by_test", [False, True])
def test_a_copy_in_a_retry_topic_is_a_duplicate(strike, script, clean, is_also_written_by_test):
    for duplicates, expected in [("allowed", "allowed/allowed"), ("forbidden", "broke/broke")]:
        run = evidence(f"@0 0-3 {script} c3", f"@0 0-3 {clean} c3", service=RETRYING._replace(duplicates=duplicates))
        run.history.written_by_test |= {"retry"} if is_also_written_by_test else set()
        assert rulings(run, strike) == expected


@pytest.mark.parametrize("clean", [None, "@0 0-3 retry:a/1 b c c3 a"])
def test_a_further_attempt_after_a_failed_write_is_no_duplicate(clean):
    run = evidence("@0 0-3 retry:a/1 1-3 b c c3 a! retry:a/2 a", clean, service=RETRYING)
    assert damage_under_mishap(run) == []
